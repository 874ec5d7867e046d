/// Identifies the files and blocks that are kept for one backup. A restart releases all pins.
public struct BackupPin: Hashable, Sendable {
    fileprivate let number: UInt64
}

/// Postpones the deletion of files for as long as a backup is being read from them.
struct BackupPins: Equatable, Sendable {
    fileprivate struct Pinned: Equatable, Sendable {
        let pin: BackupPin
        let names: Set<String>
        let snapshot: LogIndex?
    }

    fileprivate var backups: [Pinned] = []
    fileprivate var postponed: [String] = []
    fileprivate var lastNumber: UInt64 = 0

    /// The snapshots whose blocks backups need.
    var snapshots: [LogIndex] { backups.compactMap(\.snapshot) }

    /// The operations of a compaction, without the deletions that must wait, and with those that
    /// need not wait any longer.
    mutating func postponing(_ compaction: [FileOperation]) -> [FileOperation] {
        for case .delete(let name) in compaction { postponed.append(name) }
        let free = postponed.filter { name in !backups.contains { $0.names.contains(name) } }
        postponed.removeAll(where: Set(free).contains)
        return free.isEmpty ? [] : free.map { .delete($0) } + [.syncDirectory]
    }
}

extension LogWriter {
    /// False while two backups keep files that the node no longer needs. Each further one could
    /// keep another snapshot and log, until the disk is full.
    public var admitsBackup: Bool {
        pins.backups.count { !$0.names.isDisjoint(with: pins.postponed) } < 2
    }

    /// Keeps a snapshot, its blocks, and the entries after it through `applied`. Until `release`,
    /// they can be read with the current value of `files`.
    public mutating func pin(snapshot: LogIndex?, through applied: LogIndex) -> BackupPin {
        var names = files.segmentNames(after: snapshot ?? .zero, through: applied)
        if let snapshot { names.append(DataFile.snapshotName(snapshot)) }
        pins.lastNumber += 1
        let pin = BackupPin(number: pins.lastNumber)
        pins.backups.append(BackupPins.Pinned(pin: pin, names: Set(names), snapshot: snapshot))
        return pin
    }

    /// The work that removes what only this backup has kept.
    public mutating func release(_ pin: BackupPin) -> [StorageWork] {
        pins.backups.removeAll { $0.pin == pin }
        return remove([])
    }
}
