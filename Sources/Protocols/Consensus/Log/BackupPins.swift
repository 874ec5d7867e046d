/// Identifies the blocks that are kept for one backup. A restart releases all pins.
public struct BackupPin: Hashable, Sendable {
    fileprivate let number: UInt64
}

/// Keeps blocks in the packs for as long as a backup is being read from them.
struct BackupPins: Equatable, Sendable {
    fileprivate struct Pinned: Equatable, Sendable {
        let pin: BackupPin
        let uses: ClosedRange<LogIndex>
    }

    fileprivate var backups: [Pinned] = []
    fileprivate var lastNumber: UInt64 = 0

    /// Backups need the blocks that were used at these indexes.
    var uses: [ClosedRange<LogIndex>] { backups.map(\.uses) }
}

extension LogWriter {
    /// False while two backups have outlasted a snapshot. Each further one could keep other blocks
    /// and another version of the state, until the disk or the memory is full.
    public var admitsBackup: Bool {
        pins.uses.count { $0.lowerBound < snapshots.last ?? .zero } < 2
    }

    /// Keeps the blocks of the state at `applied`: the snapshot names them, or they were written
    /// since. Until `release`, they can be read with the current value of `files`.
    public mutating func pin(snapshot: LogIndex?, through applied: LogIndex) -> BackupPin {
        pins.lastNumber += 1
        let pin = BackupPin(number: pins.lastNumber)
        let uses = min(snapshot ?? .zero, applied)...applied
        pins.backups.append(BackupPins.Pinned(pin: pin, uses: uses))
        return pin
    }

    /// The work that removes what only this backup has kept.
    public mutating func release(_ pin: BackupPin) -> [StorageWork] {
        pins.backups.removeAll { $0.pin == pin }
        return remove([])
    }
}
