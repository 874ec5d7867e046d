/// Invalid input from a client.
enum Junk: UInt8, CaseIterable, Sendable {
    /// Random bytes, with reserved bits set.
    case noise
    /// A frame that claims to be longer than the limit.
    case oversized
    /// Invalid UTF-8 in a WebSocket text frame.
    case notUTF8
    /// A frame without a mask.
    case unmasked
    /// A new text before the previous one is complete.
    case interleaved
    /// A part of a frame, and then silence.
    case half

    /// True if the node must reject it on arrival. It cannot reject a partial frame, which may
    /// still be completed.
    var mustBeRejected: Bool { self != .half }

    /// The bytes sent on an open WebSocket.
    func frames(_ prng: inout Prng) -> [UInt8] {
        let mask = WebSocketMask(UInt32(truncatingIfNeeded: prng.next()))
        switch self {
        case .noise:
            var bytes = (0..<prng.int(in: 16..<64)).map { _ in UInt8(prng.below(256)) }
            // The first reserved bit would be valid after compression is negotiated.
            bytes[0] |= 0x10 << UInt8(prng.below(2))
            return bytes
        case .oversized:
            let length = UInt64(EdgeLimits().maximumMessageBytes + 1)
            let bytes = (0..<8).map { UInt8(truncatingIfNeeded: length >> (56 - 8 * $0)) }
            return [0x81, 0xFF] + bytes + [0, 0, 0, 0]
        case .notUTF8: return WebSocketFrame.encoded(.text, [0x22, 0xC3, 0x28, 0x22], mask: mask)
        case .unmasked: return WebSocketFrame.encoded(.text, Array("{}".utf8))
        case .interleaved:
            return WebSocketFrame.encoded(.text, [0x7B], isFinal: false, mask: mask)
                + WebSocketFrame.encoded(.text, [0x7D], mask: mask)
        case .half:
            let frame = WebSocketFrame.encoded(.text, [UInt8](repeating: 97, count: 90), mask: mask)
            return Array(frame[..<prng.int(in: 1..<frame.count)])
        }
    }

    /// The bytes sent in place of a handshake.
    func handshake(_ prng: inout Prng) -> [UInt8] {
        switch self {
        case .noise: (0..<prng.int(in: 16..<64)).map { _ in UInt8(prng.below(256)) }
        case .oversized: Array("GET /".utf8) + [UInt8](repeating: 97, count: 20_000)
        case .notUTF8: Array("GET / HTTP/1.1\r\nHost: \u{1}\r\n\r\n".utf8)
        case .unmasked: Array("GET / HTTP/1.1\r\nHost: node\r\n\r\n".utf8)
        case .interleaved: Array("GET / HTTP/1.1\r\nHost : node\r\n\r\n".utf8)
        case .half: Array("GET / HTTP/1.1\r\nHos".utf8)
        }
    }
}
