import LiveCodecs
import LiveLoop
import Protocols

/// A sequence of WebSocket text messages for any number of clients. Each message is encoded into
/// its frame. The compressed frames are built lazily, at most once.
struct OutgoingMessages {
    /// Frames stored back to back.
    private struct Frames {
        var bytes: [UInt8] = []
        /// The end offset of each frame.
        private(set) var ends: [Int] = []
        /// The shared form of `bytes`, once a stream has needed it.
        private var payload: SharedPayload?

        mutating func endFrame() {
            ends.append(bytes.count)
            payload = nil
        }

        mutating func removeAll() {
            guard !ends.isEmpty else { return }
            bytes.removeAll(keepingCapacity: payload == nil && bytes.capacity <= 256 << 10)
            ends.removeAll(keepingCapacity: true)
            payload = nil
        }

        mutating func write(from first: Int, to stream: Stream) {
            guard first < ends.count else { return }
            let range = (first == 0 ? 0 : ends[first - 1])..<bytes.count
            guard range.count >= Stream.sharedPayloadLength else {
                return stream.write { $0.append(bytes: bytes, in: range) }
            }
            guard first == 0 else { return stream.write(Array(bytes[range])) }
            // A slow client must not pin a buffer that is mostly empty.
            let isSparse = bytes.count < bytes.capacity / 2
            let shared =
                payload ?? SharedPayload(isSparse ? bytes.withUnsafeBytes(Array.init) : bytes)
            payload = shared
            stream.write(shared: shared)
        }
    }

    private var plain = Frames()
    private var compressed = Frames()
    private var textLengths: [Int] = []

    private static let fullBytes = 64 << 10

    var count: Int { textLengths.count }
    var byteCount: Int { plain.bytes.count }
    /// True when adding more messages would only delay the first.
    var isFull: Bool { byteCount >= Self.fullBytes }

    /// Makes room for messages with this total `estimatedSize`, which is less than their JSON takes.
    mutating func reserve(estimatedSize: Int) {
        plain.bytes.reserveCapacity(min(estimatedSize * 3 / 2, Self.fullBytes) + 1_024)
    }

    /// Adds a message, whose bytes `encode` appends.
    mutating func append(_ encode: (inout [UInt8]) -> Void) {
        textLengths.append(WebSocketFrame.appendText(to: &plain.bytes, encode))
        plain.endFrame()
    }

    /// Removes all messages. Streams may still hold the frames.
    mutating func removeAll() {
        plain.removeAll()
        compressed.removeAll()
        textLengths.removeAll(keepingCapacity: true)
    }

    /// Writes the frames of the messages starting at index `first`. With a codec, each is
    /// compressed if that makes it shorter.
    mutating func write(from first: Int, _ codec: MessageDeflate?, to stream: Stream) {
        guard let codec else { return plain.write(from: first, to: stream) }
        for index in compressed.ends.count..<count {
            let text = plain.bytes[..<plain.ends[index]].suffix(textLengths[index])
            compressed.bytes.append(bytes: Self.frame(Array(text), codec))
            compressed.endFrame()
        }
        compressed.write(from: first, to: stream)
    }

    /// The frame of a text message for one client.
    static func frame(_ text: [UInt8], _ codec: MessageDeflate?) -> [UInt8] {
        let deflated = codec?.deflated(text)
        return WebSocketFrame.encoded(.text, deflated ?? text, isCompressed: deflated != nil)
    }
}
