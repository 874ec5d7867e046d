/// A sequence of WebSocket text messages for any number of clients. The plain and the compressed
/// frame of each message are built lazily, at most once.
struct OutgoingMessages {
    /// Byte strings stored back to back.
    private struct PackedBytes {
        var bytes: [UInt8] = []
        /// The start offset of each piece except the first.
        private var starts: [Int] = []
        private(set) var count = 0
        /// The shared form of `bytes`, once a stream has needed it.
        var payload: SharedPayload?

        func start(of piece: Int) -> Int {
            piece == 0 ? 0 : piece < count ? starts[piece - 1] : bytes.count
        }

        mutating func append(_ write: (inout [UInt8]) -> Void) {
            if count > 0 { starts.append(bytes.count) }
            count += 1
            payload = nil
            write(&bytes)
        }

        mutating func removeAll() {
            bytes.removeAll(keepingCapacity: bytes.capacity <= 256 << 10)
            starts.removeAll(keepingCapacity: true)
            count = 0
        }
    }

    private var texts = PackedBytes()
    private var plain = PackedBytes()
    private var compressed = PackedBytes()

    var count: Int { texts.count }
    var byteCount: Int { texts.bytes.count }
    /// True when adding more messages would only delay the first.
    var isFull: Bool { texts.bytes.count >= 64 << 10 }

    /// Adds a message, whose bytes `encode` appends.
    mutating func append(_ encode: (inout [UInt8]) -> Void) { texts.append(encode) }

    /// Removes all messages and keeps the storage of their texts. Streams may still hold the frames.
    mutating func removeAll() {
        texts.removeAll()
        (plain, compressed) = (PackedBytes(), PackedBytes())
    }

    /// Writes the frames of the messages starting at index `first`. With a codec, each is
    /// compressed if that makes it shorter.
    mutating func write(from first: Int, _ codec: MessageDeflate?, to stream: Stream) {
        if codec == nil {
            Self.write(texts, from: first, &plain, nil, to: stream)
        } else {
            Self.write(texts, from: first, &compressed, codec, to: stream)
        }
    }

    /// The frame of a text message for one client.
    static func frame(_ text: [UInt8], _ codec: MessageDeflate?) -> [UInt8] {
        let deflated = codec?.deflated(text)
        return WebSocketFrame.encoded(.text, deflated ?? text, isCompressed: deflated != nil)
    }

    private static func write(
        _ texts: PackedBytes, from first: Int, _ frames: inout PackedBytes,
        _ codec: MessageDeflate?,
        to stream: Stream
    ) {
        if frames.count == 0 { frames.bytes.reserveCapacity(texts.bytes.count + 4 * texts.count) }
        for piece in frames.count..<texts.count {
            let text = texts.bytes[texts.start(of: piece)..<texts.start(of: piece + 1)]
            if let deflated = codec?.deflated(Array(text)) {
                frames.append { $0 += WebSocketFrame.encoded(.text, deflated, isCompressed: true) }
            } else {
                frames.append { WebSocketFrame.append(text: text, to: &$0) }
            }
        }
        guard first == 0 else {
            let rest = frames.bytes[frames.start(of: first)...]
            guard rest.count < Stream.sharedPayloadLength else { return stream.write(Array(rest)) }
            if !rest.isEmpty { stream.write { $0 += rest } }
            return
        }
        guard frames.bytes.count >= Stream.sharedPayloadLength else {
            return stream.write(frames.bytes)
        }
        let payload = frames.payload ?? SharedPayload(frames.bytes)
        frames.payload = payload
        stream.write(shared: payload)
    }
}
