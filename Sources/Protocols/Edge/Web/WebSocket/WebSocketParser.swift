/// A strict, incremental parser that turns one endpoint's frames into messages (RFC 6455, 5).
///
/// ## Overview
/// Input may arrive in segments of any size; the result does not depend on the segmentation. Errors
/// are final. Text is validated as it arrives, so invalid UTF-8 fails before its message is
/// complete.
///
/// ## Function
/// `feed` adds bytes. `next` returns a message or control frame, or nil if it needs more input.
/// Everything after a close frame is ignored (RFC 6455, 5.5.1). Memory is bounded by the message
/// limit plus one segment. Compressed messages (RFC 7692) are returned still compressed: the caller
/// must limit their inflated size and validate inflated text as UTF-8.
public struct WebSocketParser: Equatable, Sendable {
    /// The role of the local endpoint.
    public enum Role: UInt8, Equatable, Sendable {
        /// Incoming frames must be masked.
        case server
        /// Incoming frames must not be masked.
        case client
    }

    /// A message or control frame from the peer.
    public enum Input: Equatable, Sendable {
        /// A complete text message, valid UTF-8.
        case text([UInt8])
        /// A complete binary message.
        case binary([UInt8])
        /// A complete text or binary message that is still compressed.
        case compressed(WebSocketOpcode, [UInt8])
        /// A ping and its payload, at most 125 bytes.
        case ping([UInt8])
        /// A pong and its payload, at most 125 bytes.
        case pong([UInt8])
        /// A close frame. Its code, if present, is sendable.
        case close(WebSocketCloseCode?, reason: String)
    }

    struct Header: Equatable, Sendable {
        var opcode: WebSocketOpcode
        var isFinal: Bool
        var isCompressed: Bool
        var key: UInt32
        var length: Int
        /// The number of payload bytes already consumed; data frames only.
        var position: Int = 0
    }

    enum Phase: Equatable, Sendable {
        case header
        case payload(Header)
        case closed
        case failed(WebSocketError)
    }

    public let role: Role
    /// The maximum size of a message on the wire, summed over its fragments.
    public let maximumMessageBytes: Int
    /// True if the handshake negotiated permessage-deflate.
    public let allowsCompression: Bool
    private var buffer: [UInt8] = []
    private var start = 0
    private var phase: Phase = .header
    /// The opcode of the fragmented message being received: text or binary.
    private var messageKind: WebSocketOpcode?
    private var message: [UInt8] = []
    /// True if that message is compressed.
    private var isCompressed = false
    private var utf8 = UTF8Validator()

    /// The input starts at the first byte after the handshake. The limit must not be negative.
    public init(
        role: Role, maximumMessageBytes: Int = 65_536, allowsCompression: Bool = false
    ) {
        precondition(
            maximumMessageBytes >= 0, "the limit must not be negative: \(maximumMessageBytes)")
        self.role = role
        self.maximumMessageBytes = maximumMessageBytes
        self.allowsCompression = allowsCompression
    }

    /// The buffered bytes of incomplete frames and messages.
    public var heldBytes: Int { buffer.count - start + message.count }

    /// True if the next byte starts a message or a control frame.
    public var isBetweenMessages: Bool {
        phase == .header && start == buffer.count && messageKind == nil
    }

    public mutating func feed(_ bytes: [UInt8]) {
        if start == buffer.count {
            buffer = bytes
            start = 0
        } else {
            buffer.append(bytes: bytes)
        }
    }

    /// Returns the next message or control frame; call it until it returns nil. Throws if the
    /// connection must be failed.
    public mutating func next() throws(WebSocketError) -> Input? {
        do throws(WebSocketError) {
            while true {
                switch phase {
                case .header:
                    guard let header = try readHeader() else { return compact() }
                    phase = .payload(header)
                case .payload(let header):
                    let available = buffer.count - start
                    if header.opcode.isControl {
                        guard available >= header.length else { return compact() }
                        phase = .header
                        return try readControl(header)
                    }
                    guard available > 0 || header.length == header.position else {
                        return compact()
                    }
                    if let input = try readData(header) { return input }
                case .closed:
                    releaseAll()
                    return nil
                case .failed(let error):
                    throw error
                }
            }
        } catch {
            phase = .failed(error)
            messageKind = nil
            releaseAll()
            throw error
        }
    }

    // MARK: Headers

    /// Consumes a frame header (RFC 6455, 5.2). Returns nil if it is incomplete.
    ///
    /// Each byte is validated in order as soon as it arrives, so that errors do not depend on
    /// segmentation.
    private mutating func readHeader() throws(WebSocketError) -> Header? {
        let available = buffer.count - start
        guard available >= 1 else { return nil }
        let first = buffer[start]
        guard first & (allowsCompression ? 0x30 : 0x70) == 0 else { throw .reservedBits }
        guard let opcode = WebSocketOpcode(rawValue: first & 0x0F) else { throw .reservedOpcode }
        let isFinal = first & 0x80 != 0
        // Only the first frame of a message may have the compression bit (RFC 7692, 6.1).
        let isCompressed = first & 0x40 != 0
        guard !isCompressed || opcode == .text || opcode == .binary else { throw .reservedBits }
        switch opcode {
        case .continuation: guard messageKind != nil else { throw .unexpectedContinuation }
        case .text, .binary: guard messageKind == nil else { throw .interleavedMessage }
        case .close, .ping, .pong: guard isFinal else { throw .fragmentedControl }
        }
        guard available >= 2 else { return nil }
        let second = buffer[start + 1]
        let isMasked = second & 0x80 != 0
        switch role {
        case .server: guard isMasked else { throw .missingMask }
        case .client: guard !isMasked else { throw .unexpectedMask }
        }
        let short = Int(second & 0x7F)
        guard short <= 125 || !opcode.isControl else { throw .oversizeControl }
        let width = short <= 125 ? 0 : short == 126 ? 2 : 8
        guard available >= 2 + width else { return nil }
        let length = try readLength(short, width: width)
        if !opcode.isControl {
            guard length <= maximumMessageBytes - message.count else { throw .messageTooBig }
        }
        guard available >= 2 + width + (isMasked ? 4 : 0) else { return nil }
        var key: UInt32 = 0
        if isMasked {
            key = buffer.load32(at: start + 2 + width).byteSwapped
        }
        start += 2 + width + (isMasked ? 4 : 0)
        return Header(
            opcode: opcode, isFinal: isFinal, isCompressed: isCompressed, key: key, length: length)
    }

    private func readLength(_ short: Int, width: Int) throws(WebSocketError) -> Int {
        guard width > 0 else { return short }
        var length: UInt64 = 0
        for offset in 0..<width { length = length << 8 | UInt64(buffer[start + 2 + offset]) }
        guard length >= (width == 2 ? 126 : 0x1_0000), length >> 63 == 0 else { throw .badLength }
        return Int(length)
    }

    // MARK: Payloads

    private mutating func readControl(_ header: Header) throws(WebSocketError) -> Input {
        let payload = takeUnmasked(header.length, key: header.key)
        switch header.opcode {
        case .ping: return .ping(payload)
        case .pong: return .pong(payload)
        case .close:
            let close = try readClose(payload)
            phase = .closed
            messageKind = nil
            message = []
            return close
        case .continuation, .text, .binary:
            preconditionFailure("\(header.opcode) is not a control frame")
        }
    }

    private func readClose(_ payload: [UInt8]) throws(WebSocketError) -> Input {
        guard !payload.isEmpty else { return .close(nil, reason: "") }
        guard payload.count >= 2 else { throw .badClose }
        let code = WebSocketCloseCode(UInt16(payload[0]) << 8 | UInt16(payload[1]))
        guard code.isSendable else { throw .badClose }
        guard let reason = String(validating: payload[2...], as: UTF8.self) else {
            throw .invalidUTF8
        }
        return .close(code, reason: reason)
    }

    /// Consumes the available payload of a data frame. Returns the message once it is complete.
    private mutating func readData(_ header: Header) throws(WebSocketError) -> Input? {
        if header.opcode != .continuation {
            messageKind = header.opcode
            isCompressed = header.isCompressed
        }
        let isText = messageKind == .text && !isCompressed
        let count = min(header.length - header.position, buffer.count - start)
        let mask = WebSocketMask.word(of: header.key, at: header.position)
        let end = message.count
        buffer.withSpan(in: start..<start + count) { masked in
            message.append(atMost: count) { $0.put(masked, xor: mask) }
        }
        start += count
        guard !isText || message.withSpan(in: end..<end + count, { utf8.accept($0) }) else {
            throw .invalidUTF8
        }
        guard header.position + count == header.length else {
            var rest = header
            rest.position += count
            phase = .payload(rest)
            return nil
        }
        phase = .header
        guard header.isFinal else { return nil }
        guard utf8.isAtBoundary else { throw .invalidUTF8 }
        let payload = exchange(&message, with: [])
        let kind = messageKind ?? header.opcode
        messageKind = nil
        if isCompressed {
            isCompressed = false
            return .compressed(kind, payload)
        }
        return isText ? .text(payload) : .binary(payload)
    }

    private mutating func takeUnmasked(_ count: Int, key: UInt32) -> [UInt8] {
        var payload: [UInt8] = []
        buffer.withSpan(in: start..<start + count) { masked in
            payload.append(atMost: count) { $0.put(masked, xor: WebSocketMask.word(of: key)) }
        }
        start += count
        return payload
    }

    // MARK: Buffer

    /// Frees the consumed bytes, so that an idle connection holds no buffer.
    private mutating func compact() -> Input? {
        if start > 0 {
            buffer = start == buffer.count ? [] : Array(buffer[start...])
            start = 0
        }
        return nil
    }

    private mutating func releaseAll() {
        buffer = []
        start = 0
        if messageKind == nil { message = [] }
    }
}
