/// One start of the machine that a node runs on; a power cut or a reset begins the next.
public struct MachineBoot: Equatable, Sendable {
    /// A number that no other start of any machine has.
    public let rawValue: UInt64
    /// Makes a boot from its number.
    public init(_ rawValue: UInt64) { self.rawValue = rawValue }
}

/// How far the log was synced, kept in a small file beside it.
///
/// Damage in the last synced batch looks like a batch that a crash tore, because no later batch says
/// that it was synced. The mark does. It is written over after each sync and never synced itself:
///
/// ```
/// the node died, the machine did not:  the mark is exact; what lies behind it was never acknowledged
/// the machine lost power:              the mark may be old; what lies behind it may have been
/// ```
struct SyncMark: Equatable, Sendable {
    /// The start of the machine in which the mark was written.
    var machine: MachineBoot
    /// Everything before this place was durable.
    var position: LogPosition
    /// True while the log may lack entries that the node acknowledged and has not got back from the others.
    var mayLackTail: Bool

    private static let fieldBytes = 28

    func encoded() -> [UInt8] {
        var fields = ByteWriter(capacity: SyncMark.fieldBytes)
        fields.write(fixed64: machine.rawValue)
        fields.write(fixed64: position.segment)
        fields.write(fixed64: UInt64(position.offset))
        fields.write(fixed32: mayLackTail ? 1 : 0)
        return FileHeader.seal("PARLEYSM", fields.bytes)
    }

}

extension SyncMark {
    /// Reads the content of the file; nil if it is damaged.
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

    /// The step that writes over the mark in its file.
    var overwriteOperation: FileOperation { .overwrite(DataFile.syncMarkName, encoded()) }

    /// The steps that put the mark into a new file: after a crash it is the old one or this one.
    func saveOperations() -> [FileOperation] {
        DataFile.replaceOperations(DataFile.syncMarkName, encoded())
    }
}
