// Names services: it has a line for each case of `PeerMessage`.

/// The binary encoding of messages between members.
///
/// A version byte and a kind byte are followed by the fields in `ByteWriter` encoding. The indexes
/// of appended entries are derived from the previous entry rather than sent, so they cannot
/// disagree. A snapshot chunk is at most `Snapshot.maximumChunk` bytes; the enclosing frame bounds
/// everything else.
extension PeerMessage {
    private typealias Kind = PeerMessageKind

    static let version: UInt8 = 1

    public func encoded() -> [UInt8] {
        var writer = ByteWriter(capacity: 64)
        write(to: &writer)
        return writer.bytes
    }

    package func write(to writer: inout ByteWriter) {
        writer.write(byte: PeerMessage.version)
        switch self {
        case .hello(let hello):
            guard let restored = hello.restored else {
                return writer.write(kind: Kind.hello.rawValue, hello)
            }
            writer.write(kind: Kind.restoredHello.rawValue, hello, restored, hello.clock)
        case .raft(let message): message.write(to: &writer)
        case .images(let message): writer.write(kind: Kind.images.rawValue, message)
        case .assignID(let id): writer.write(kind: Kind.assignID.rawValue, id)
        case .clusterStatus(let isLive): writer.write(kind: Kind.clusterStatus.rawValue, isLive)
        case .clock(let time, let term): writer.write(kind: Kind.clock.rawValue, time, term)
        case .removed: writer.write(byte: Kind.removed.rawValue)
        case .signal(let signal, let index): writer.write(kind: Kind.signal.rawValue, signal, index)
        case .storage(let message): Self.write(message, to: &writer)
        case .deliveries(let caller, let work):
            writer.write(kind: Kind.deliveries.rawValue, caller, work)
        case .retirementReport(let report):
            writer.write(kind: Kind.retirementReport.rawValue, report)
        }
    }

    private static func write(_ message: NodeStorage.Message, to writer: inout ByteWriter) {
        switch message {
        case .diskBudget(let budget): writer.write(kind: Kind.diskBudget.rawValue, budget)
        case .snapshotRequest(let index): writer.write(kind: Kind.snapshotRequest.rawValue, index)
        case .applied(let index): writer.write(kind: Kind.applied.rawValue, index)
        case .blockRequest(let names): writer.write(kind: Kind.blockRequest.rawValue, names)
        case .blocks(let blocks): writer.write(kind: Kind.blocks.rawValue, blocks)
        case .blocksUnavailable(let names):
            writer.write(kind: Kind.blocksUnavailable.rawValue, names)
        case .repairRequest(let request): writer.write(kind: Kind.repairRequest.rawValue, request)
        case .repairReply(let reply): writer.write(kind: Kind.repairReply.rawValue, reply)
        }
    }

    /// Throws unless the bytes are exactly one message.
    public init(decoding bytes: [UInt8]) throws(DecodeError) {
        try self.init(decoding: ByteReader(bytes))
    }

    package init(decoding frame: ByteReader) throws(DecodeError) {
        var reader = frame
        guard try reader.byte() == PeerMessage.version, let kind = Kind(rawValue: try reader.byte())
        else { throw .malformed }
        switch kind {
        case .hello: self = .hello(try reader.read())
        case .restoredHello:
            var hello: PeerHello = try reader.read()
            hello.restored = try RestoredState(from: &reader)
            hello.clock = try reader.read()
            self = .hello(hello)
        case .images: self = .images(try reader.read())
        case .assignID: self = .assignID(try reader.read())
        case .clusterStatus: self = .clusterStatus(isLive: try reader.read())
        case .clock: self = try reader.read(Self.clock)
        case .removed: self = .removed
        case .signal: self = .signal(try reader.read(), after: try reader.read())
        case .snapshotRequest: self = .storage(.snapshotRequest(after: try reader.read()))
        case .applied: self = .storage(.applied(try reader.read()))
        case .deliveries: self = try reader.read(Self.deliveries)
        case .diskBudget: self = .storage(.diskBudget(try reader.read()))
        case .blocksUnavailable: self = .storage(.blocksUnavailable(try reader.read()))
        case .blockRequest: self = .storage(.blockRequest(try reader.read()))
        case .blocks: self = .storage(.blocks(try reader.read()))
        case .repairRequest: self = .storage(.repairRequest(try reader.read()))
        case .repairReply: self = .storage(.repairReply(try reader.read()))
        case .retirementReport: self = .retirementReport(try reader.read())
        default: self = .raft(try RaftMessage(kind, from: &reader))
        }
        try reader.finish()
    }
}

/// The fields that every hello has.
extension PeerHello: Wire {
    public func write(to writer: inout ByteWriter) {
        writer.write(fields: incarnation, oldestVersion, newestVersion, configured, founders)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(
            incarnation: try reader.read(), oldestVersion: try reader.read(),
            newestVersion: try reader.read(), configured: try reader.values(limit: 1_024),
            founders: try reader.values(limit: 1_024))
        guard oldestVersion <= newestVersion else { throw .malformed }
    }
}

extension StoredPiece {
    /// Writes the peer message with this piece, except for `bytes`, which must follow it.
    package func writeHeadOfMessage(to writer: inout ByteWriter) {
        var empty = self
        empty.bytes = []
        PeerMessage.images(.store(empty)).write(to: &writer)
        writer.bytes.removeLast()
        writer.write(count: bytes.count)
    }
}
