/// Identifies one boot of the machine that a node runs on. A power failure or reboot starts a new
/// one.
public struct MachineBoot: Equatable, Sendable {
    /// Unique among all boots of all machines.
    public let rawValue: UInt64
    public init(_ rawValue: UInt64) { self.rawValue = rawValue }
}

/// Records how far the log was synced, in a small file next to it.
///
/// Damage to the last synced batch looks like a torn write, because no later batch records that it
/// was synced. The mark does record it. It is overwritten after each sync, and no
/// acknowledgment waits until it is durable itself:
///
/// ```
/// the process crashed:     the mark is exact; data after it was never acknowledged
/// the machine lost power:  the mark may be stale; data after it may have been acknowledged
/// ```
struct SyncMark: Equatable, Sendable {
    /// The machine boot during which the mark was written.
    var machine: MachineBoot
    /// Everything before this position was durable.
    var position: LogPosition
    /// True while the log may lack acknowledged entries that have not been recovered from peers.
    var mayLackTail: Bool

    private static let fieldBytes = 28

    func encoded() -> [UInt8] {
        FileHeader.seal("PARLEYSM", fieldBytes: SyncMark.fieldBytes) { fields in
            fields.put(fixed: machine.rawValue)
            fields.put(fixed: position.segment)
            fields.put(fixed: UInt64(position.offset))
            fields.put(fixed: UInt32(mayLackTail ? 1 : 0))
        }
    }
}

extension SyncMark {
    /// Returns nil if the file is damaged.
    init?(decoding bytes: [UInt8]) {
        guard var fields = try? FileHeader.open("PARLEYSM", bytes, fieldBytes: SyncMark.fieldBytes),
            let machine = try? fields.fixed64(), let segment = try? fields.fixed64(),
            let offset = try? fields.fixed64(), let lacks = try? fields.fixed32(),
            let offset = Int(exactly: offset)
        else { return nil }
        self.machine = MachineBoot(machine)
        position = LogPosition(segment: segment, offset: offset)
        mayLackTail = lacks != 0
    }

    /// Overwrites the mark in place.
    var overwriteOperation: FileOperation { .overwrite(DataFile.syncMarkName, encoded()) }

    /// Replaces the mark's file atomically.
    func saveOperations() -> [FileOperation] {
        DataFile.replaceOperations(DataFile.syncMarkName, encoded())
    }
}
