/// The frame opcodes (RFC 6455, 5.2). The other ten are reserved.
public enum WebSocketOpcode: UInt8, Equatable, Sendable, CaseIterable {
    /// Continues a fragmented message.
    case continuation = 0
    /// Starts a UTF-8 message.
    case text = 1
    /// Starts a binary message.
    case binary = 2
    /// Starts or completes the closing handshake.
    case close = 8
    /// Asks for a pong with the same payload.
    case ping = 9
    case pong = 10

    /// Control frames are short and never fragmented (RFC 6455, 5.5).
    public var isControl: Bool { rawValue >= 8 }
}

/// The masking key of a client's frame, chosen at random for each frame (RFC 6455, 5.3).
public struct WebSocketMask: Equatable, Sendable {
    /// The most significant byte comes first on the wire.
    public let key: UInt32

    public init(_ key: UInt32) { self.key = key }

    /// The mask for `ByteCursor.put(_:xor:)`, for bytes that start at `position` in the payload.
    static func word(of key: UInt32, at position: Int = 0) -> UInt64 {
        let shift = UInt32(position & 3) * 8
        let rotated = shift == 0 ? key : key << shift | key >> (32 - shift)
        return (UInt64(rotated) << 32 | UInt64(rotated)).byteSwapped
    }
}

/// The status code of a close frame (RFC 6455, 7.4).
public struct WebSocketCloseCode: Hashable, Sendable {
    public let rawValue: UInt16

    public init(_ rawValue: UInt16) { self.rawValue = rawValue }

    /// Normal closure.
    public static let normal = WebSocketCloseCode(1000)
    /// The endpoint is shutting down or navigating away.
    public static let goingAway = WebSocketCloseCode(1001)
    /// A frame violates the protocol.
    public static let protocolError = WebSocketCloseCode(1002)
    /// Reported for a close frame without a code; never sent.
    public static let noStatus = WebSocketCloseCode(1005)
    /// Reported if the connection ends without a close frame; never sent.
    public static let abnormal = WebSocketCloseCode(1006)
    /// The payload is invalid, such as text that is not UTF-8.
    public static let invalidData = WebSocketCloseCode(1007)
    /// A message exceeds the limit.
    public static let messageTooBig = WebSocketCloseCode(1009)
    /// The endpoint cannot continue.
    public static let internalError = WebSocketCloseCode(1011)
    /// This node is restarting; reconnect to another one.
    public static let serviceRestart = WebSocketCloseCode(1012)
    /// This node is overloaded; reconnect later.
    public static let tryAgainLater = WebSocketCloseCode(1013)

    /// True for the codes that are allowed in a close frame (RFC 6455, 7.4.2, and IANA's registry).
    public var isSendable: Bool {
        switch rawValue {
        case 1000...1003, 1007...1014, 3000...4999: true
        default: false
        }
    }
}

/// Encodes frames. An unmasked frame can be sent to any number of clients.
public enum WebSocketFrame {
    /// Encodes one frame. A client must pass a mask, and a server must not (RFC 6455, 5.1).
    ///
    /// A control frame must be final and have at most 125 bytes of payload. `isCompressed` marks
    /// the message that starts with this frame as compressed (RFC 7692, 6).
    public static func encoded(
        _ opcode: WebSocketOpcode, _ payload: [UInt8], isFinal: Bool = true,
        isCompressed: Bool = false, mask: WebSocketMask? = nil
    ) -> [UInt8] {
        precondition(
            !isCompressed || opcode == .text || opcode == .binary,
            "a frame of \(opcode) cannot start a message")
        precondition(
            !opcode.isControl || (isFinal && payload.count <= 125),
            "a control frame must be final and at most 125 bytes, not \(payload.count)")
        var frame: [UInt8] = []
        frame.append(atMost: payload.count + 14) { cursor in
            cursor.put(byte: (isFinal ? 0x80 : 0) | (isCompressed ? 0x40 : 0) | opcode.rawValue)
            put(length: payload.count, maskBit: mask == nil ? 0 : 0x80, &cursor)
            guard let mask else { return cursor.put(payload) }
            cursor.put(fixed: mask.key.byteSwapped)
            let word = WebSocketMask.word(of: mask.key)
            payload.withSpan(in: payload.indices) { cursor.put($0, xor: word) }
        }
        return frame
    }

    /// Appends an unmasked frame with a complete text message.
    public static func append(text: ArraySlice<UInt8>, to frames: inout [UInt8]) {
        frames.append(atMost: text.count + 10) { cursor in
            cursor.put(byte: finalText)
            put(length: text.count, maskBit: 0, &cursor)
            cursor.put(slice: text)
        }
    }

    /// Appends an unmasked frame with the text that `encode` appends. Returns the text's length.
    @inlinable
    package static func appendText(to frames: inout [UInt8], _ encode: (inout [UInt8]) -> Void)
        -> Int
    {
        let start = frames.count
        frames.append(atMost: 4) { $0.put(fixed: UInt32(0)) }
        encode(&frames)
        return fillHeader(at: start, in: &frames)
    }

    /// Most messages need the four bytes that were left for the header. The others are moved.
    @usableFromInline
    static func fillHeader(at start: Int, in frames: inout [UInt8]) -> Int {
        let length = frames.count - start - 4
        if (126...0xFFFF).contains(length) {
            frames[start] = finalText
            frames[start + 1] = 126
            frames[start + 2] = UInt8(length >> 8)
            frames[start + 3] = UInt8(length & 0xFF)
        } else {
            let text = Array(frames.suffix(length))
            frames.removeLast(length + 4)
            append(text: text[...], to: &frames)
        }
        return length
    }

    /// Encodes a close frame. The reason is truncated to 123 bytes at a scalar boundary.
    ///
    /// Without a code, the payload is empty, as in the reply to such a frame. A code must be
    /// sendable.
    public static func close(
        _ code: WebSocketCloseCode?, reason: String = "", mask: WebSocketMask? = nil
    ) -> [UInt8] {
        guard let code else { return encoded(.close, [], mask: mask) }
        precondition(code.isSendable, "close code \(code.rawValue) must not be sent")
        var payload = [UInt8(truncatingIfNeeded: code.rawValue >> 8)]
        payload.append(UInt8(truncatingIfNeeded: code.rawValue))
        for scalar in reason.unicodeScalars {
            let bytes = UTF8.encode(scalar)!
            guard payload.count + bytes.count <= 125 else { break }
            payload.append(contentsOf: bytes)
        }
        return encoded(.close, payload, mask: mask)
    }

    private static var finalText: UInt8 { 0x80 | WebSocketOpcode.text.rawValue }

    @inline(__always)
    private static func put(length: Int, maskBit: UInt8, _ cursor: inout ByteCursor) {
        switch length {
        case ...125:
            cursor.put(byte: maskBit | UInt8(length))
        case ...0xFFFF:
            cursor.put(byte: maskBit | 126)
            cursor.put(fixed: UInt16(length).byteSwapped)
        default:
            cursor.put(byte: maskBit | 127)
            cursor.put(fixed: UInt64(length).byteSwapped)
        }
    }
}
