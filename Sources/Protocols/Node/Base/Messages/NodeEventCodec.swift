// Names services: it has a line for each case of `NodeEvent`.

/// The binary encoding of node events.
///
/// A kind byte is followed by the fields in `ByteWriter` encoding. A peer message is a
/// length-prefixed `PeerMessage`. Decoding is strict: anything other than exactly one event is an
/// error. Strings are bounded only by the input, which the caller must limit.
extension NodeEvent: Wire {
    public static let formVersion: UInt8 = 7

    /// Encodes a standalone event, prefixed with the format version.
    public func encoded() -> [UInt8] {
        var writer = ByteWriter(capacity: 64)
        writer.write(byte: NodeEvent.formVersion)
        write(to: &writer)
        return writer.bytes
    }

    /// Decodes the output of `encoded()`.
    public init(decoding bytes: [UInt8]) throws(DecodeError) {
        var reader = ByteReader(bytes)
        guard try reader.byte() == NodeEvent.formVersion else { throw .malformed }
        self = try NodeEvent(from: &reader)
        try reader.finish()
    }

    /// Omits the format version, for containers that state it once.
    public func write(to writer: inout ByteWriter) {
        switch self {
        case .tick: writer.write(kind: 1)
        case .peerUp(let peer): writer.write(kind: 2, peer)
        case .peerDown(let peer): writer.write(kind: 3, peer)
        case .peer(let peer, let message): writer.write(kind: 4, peer, message.encoded())
        case .persisted(let token): writer.write(kind: 5, token)
        case .snapshotSaved(let token): writer.write(kind: 6, token)
        case .connected(let connection): writer.write(kind: 7, connection)
        case .request(let connection, let request): writer.write(kind: 8, connection, request)
        case .disconnected(let connection): writer.write(kind: 9, connection)
        case .backlog(let connection, let bytes): writer.write(kind: 10, connection, bytes)
        case .wallClock(let wall): writer.write(kind: 11, wall)
        case .drain: writer.write(kind: 12)
        case .transfer(let target): writer.write(kind: 13, target)
        case .called(let id, let result): writer.write(kind: 14, id, result)
        case .imageFile(let number, let result): writer.write(kind: 15, number, result)
        case .found: writer.write(kind: 16)
        case .access(let connection, let access, let lasts):
            writer.write(kind: 17, connection, access, lasts)
        case .timeZone(let name, let file): writer.write(kind: 18, name, file)
        case .job(let connection, let lease): writer.write(kind: 19, connection, lease)
        case .storage(let result): writer.write(kind: 24, result)
        case .diskUsage(let usage): writer.write(kind: 25, usage)
        case .paused(let pause): writer.write(kind: 26, pause)
        case .verifyBlocks: writer.write(kind: 50)
        case .giveUpBlocks(let names): writer.write(kind: 51, names)
        case .verifyImages: writer.write(kind: 52)
        case .giveUpImages(let ids): writer.write(kind: 53, ids)
        case .adoptImageDirectory: writer.write(kind: 63)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 1: self = .tick
        case 2: self = .peerUp(try reader.read())
        case 3: self = .peerDown(try reader.read())
        case 4:
            let peer: NodeID = try reader.read()
            self = .peer(peer, try PeerMessage(decoding: try reader.byteString()))
        case 5: self = .persisted(try reader.read())
        case 6: self = .snapshotSaved(try reader.read())
        case 7: self = .connected(try reader.read())
        case 8: self = .request(try reader.read(), try reader.read())
        case 9: self = .disconnected(try reader.read())
        case 10: self = .backlog(try reader.read(), bytes: try reader.read())
        case 11: self = .wallClock(try reader.read())
        case 12: self = .drain
        case 13: self = .transfer(try reader.read())
        case 14: self = .called(CallID(try reader.number()), try reader.read())
        case 15: self = .imageFile(try reader.read(), try reader.read())
        case 16: self = .found
        case 17: self = try reader.read(Self.access)
        case 18: self = .timeZone(try reader.read(), tzif: try reader.read())
        case 19: self = .job(try reader.read(), try reader.read())
        case 24: self = .storage(try reader.read())
        case 25: self = .diskUsage(try reader.read())
        case 26: self = .paused(try reader.read())
        case 50: self = .verifyBlocks
        case 51: self = .giveUpBlocks(try reader.read())
        case 52: self = .verifyImages
        case 53: self = .giveUpImages(try reader.read())
        case 63: self = .adoptImageDirectory
        default: throw .malformed
        }
    }
}
