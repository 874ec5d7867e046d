/// The reason that a WebSocket connection is failed. No later frame is read (RFC 6455, 7.1.7).
public enum WebSocketError: String, Error, Equatable, Sendable, CaseIterable {
    /// An RSV bit is set that no negotiated extension defines for this frame.
    case reservedBits = "reserved bits are set"
    /// An opcode that is not in `WebSocketOpcode`.
    case reservedOpcode = "the opcode is reserved"
    case missingMask = "a client's frames must be masked"
    case unexpectedMask = "a server's frames must not be masked"
    case fragmentedControl = "a control frame is fragmented"
    case oversizeControl = "a control frame is longer than 125 bytes"
    /// A length is not minimally encoded, or has its most significant bit set.
    case badLength = "a length is not in its shortest form"
    /// A continuation frame outside a fragmented message.
    case unexpectedContinuation = "unexpected continuation frame"
    /// A new message starts inside a fragmented one.
    case interleavedMessage = "a new message starts inside a fragmented one"
    /// A close frame with a one-byte payload, or with a code that must not be sent.
    case badClose = "the close frame is malformed"
    /// A text message or close reason is not valid UTF-8.
    case invalidUTF8 = "text is not UTF-8"
    /// A compressed message is truncated or cannot be inflated.
    case badCompression = "a compressed message cannot be read"
    case messageTooBig = "the message is too big"

    public var closeCode: WebSocketCloseCode {
        switch self {
        case .reservedBits, .reservedOpcode, .missingMask, .unexpectedMask, .fragmentedControl,
            .oversizeControl, .badLength, .unexpectedContinuation, .interleavedMessage, .badClose:
            .protocolError
        case .invalidUTF8, .badCompression: .invalidData
        case .messageTooBig: .messageTooBig
        }
    }

    /// The reason to send in the close frame.
    public var explanation: String { rawValue }
}
