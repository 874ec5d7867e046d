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

    /// Masks or unmasks bytes in place. They start at offset `position` in the payload.
    static func apply(_ key: UInt32, at position: Int, to bytes: UnsafeMutableRawBufferPointer) {
        guard key != 0 else { return }
        copy(UnsafeRawBufferPointer(bytes), at: position, to: bytes, key: key)
    }

    /// Copies and masks in one pass. The buffers must have the same size, and may be the same
    /// buffer.
    static func copy(
        _ source: UnsafeRawBufferPointer, at position: Int = 0,
        to bytes: UnsafeMutableRawBufferPointer, key: UInt32
    ) {
        let word = repeated(key, at: position)
        var index = 0
        while index + 8 <= source.count {
            let masked = source.loadUnaligned(fromByteOffset: index, as: UInt64.self) ^ word
            bytes.storeBytes(of: masked, toByteOffset: index, as: UInt64.self)
            index += 8
        }
        var rest = word.littleEndian
        while index < source.count {
            bytes[index] = source[index] ^ UInt8(truncatingIfNeeded: rest)
            rest >>= 8
            index += 1
        }
    }

    /// The key repeated twice in memory order, rotated to align with payload offset `position`.
    private static func repeated(_ key: UInt32, at position: Int) -> UInt64 {
        let shift = UInt32(position & 3) * 8
        let rotated = shift == 0 ? key : key << shift | key >> (32 - shift)
        return (UInt64(rotated) << 32 | UInt64(rotated)).bigEndian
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
        frame.reserveCapacity(payload.count + 14)
        frame.append((isFinal ? 0x80 : 0) | (isCompressed ? 0x40 : 0) | opcode.rawValue)
        append(length: payload.count, maskBit: mask == nil ? 0 : 0x80, to: &frame)
        if let mask { append(UInt64(mask.key), width: 4, to: &frame) }
        let start = frame.count
        frame.append(contentsOf: payload)
        if let mask {
            frame.withUnsafeMutableBytes {
                WebSocketMask.apply(
                    mask.key, at: 0, to: UnsafeMutableRawBufferPointer(rebasing: $0[start...]))
            }
        }
        return frame
    }

    /// Appends an unmasked frame with a complete text message.
    public static func append(text: ArraySlice<UInt8>, to frames: inout [UInt8]) {
        frames.append(0x80 | WebSocketOpcode.text.rawValue)
        append(length: text.count, maskBit: 0, to: &frames)
        frames.append(contentsOf: text)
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

    private static func append(length: Int, maskBit: UInt8, to frame: inout [UInt8]) {
        switch length {
        case ...125:
            frame.append(maskBit | UInt8(length))
        case ...0xFFFF:
            frame.append(maskBit | 126)
            append(UInt64(length), width: 2, to: &frame)
        default:
            frame.append(maskBit | 127)
            append(UInt64(length), width: 8, to: &frame)
        }
    }

    private static func append(_ number: UInt64, width: Int, to frame: inout [UInt8]) {
        for shift in stride(from: (width - 1) * 8, through: 0, by: -8) {
            frame.append(UInt8(truncatingIfNeeded: number >> UInt64(shift)))
        }
    }
}
