/// Parsing of the request head: the request line, the fields and the framing of the body.
extension HTTP1Parser {
    /// Reads `method SP target SP version` (RFC 9112, 3).
    mutating func parseRequestLine(_ line: Range<Int>) throws(HTTP1Error) {
        let first = buffer.endOfRun(in: line, while: HTTP1Parser.isTokenByte)
        let last = line.upperBound - 9
        guard first < last, buffer[first] == 0x20, buffer[last] == 0x20 else {
            throw .badRequestLine
        }
        let version = try Self.parseVersion(buffer, at: last + 1)
        guard let method = HTTPMethod(buffer, in: line.lowerBound..<first) else {
            throw .unknownMethod
        }
        draft.method = method
        draft.version = version
        try parseTarget((first + 1)..<last)
    }

    /// Reads the eight bytes at `base`.
    static func parseVersion(_ bytes: [UInt8], at base: Int) throws(HTTP1Error) -> HTTPVersion {
        guard bytes.equals("HTTP/", in: base..<base + 5),
            HTTP1Parser.isDigit(bytes[base + 5]), bytes[base + 6] == UInt8(ascii: "."),
            HTTP1Parser.isDigit(bytes[base + 7])
        else { throw .badRequestLine }
        guard bytes[base + 5] == UInt8(ascii: "1") else { throw .unsupportedVersion }
        return bytes[base + 7] == UInt8(ascii: "0") ? .http10 : .http11
    }

    /// Accepts origin form, absolute form and, for OPTIONS, `*` (RFC 9112, 3.2).
    private mutating func parseTarget(_ range: Range<Int>) throws(HTTP1Error) {
        let valid = buffer.endOfRun(in: range) { $0 > 0x20 && $0 < 0x7F && $0 != UInt8(ascii: "#") }
        guard valid == range.upperBound, !range.isEmpty else { throw .badTarget }
        let first = buffer[range.lowerBound]
        if first == UInt8(ascii: "/") {
            draft.target = buffer.text(in: range)
            return
        }
        let bytes = buffer[range]
        if first == UInt8(ascii: "*") {
            guard bytes.count == 1, draft.method == .options else { throw .badTarget }
            draft.target = "*"
            return
        }
        let folded = bytes.prefix(8).map(HTTPFields.folded)
        let scheme =
            folded.starts(with: "http://".utf8) ? 7 : folded == Array("https://".utf8) ? 8 : 0
        guard scheme > 0 else { throw .badTarget }
        let rest = bytes.dropFirst(scheme)
        let end = rest.firstIndex { $0 == UInt8(ascii: "/") || $0 == UInt8(ascii: "?") }
        let authority = rest[..<(end ?? rest.endIndex)]
        guard !authority.isEmpty, HTTP1Parser.isHost(buffer, in: authority.indices) else {
            throw .badTarget
        }
        draft.host = String(decoding: authority, as: UTF8.self)
        let path = String(decoding: rest[(end ?? rest.endIndex)...], as: UTF8.self)
        draft.target = path.utf8.first == UInt8(ascii: "/") ? path : "/" + path
    }

    /// Consumes a field line. Returns empty ranges at the end of the section, and nil if the line
    /// is incomplete.
    mutating func nextField() throws(HTTP1Error) -> (name: Range<Int>, value: Range<Int>)? {
        // One pass usually both validates the line and finds its end.
        let checked = searched > start ? start : buffer.firstControl(in: start..<buffer.count)
        searched = max(searched, checked)
        guard
            let line = try nextLine(
                limit: limits.maximumFieldBytes - chargedBytes, else: .fieldsTooLarge)
        else { return nil }
        guard !line.isEmpty else { return (line, line) }
        chargedBytes += line.count
        chargedLines += 1
        guard chargedLines <= limits.maximumFields else { throw .tooManyFields }
        return try parseField(line, mayHaveControls: checked < line.upperBound)
    }

    /// Reads `name ":" OWS value OWS` (RFC 9112, 5); no space may precede the colon.
    @inline(__always)
    func parseField(
        _ line: Range<Int>, mayHaveControls: Bool = true
    ) throws(HTTP1Error) -> (name: Range<Int>, value: Range<Int>) {
        guard buffer[line.lowerBound] != 0x20, buffer[line.lowerBound] != 0x09 else {
            throw .foldedField
        }
        let colon = buffer.endOfRun(in: line, while: HTTP1Parser.isTokenByte)
        guard colon > line.lowerBound, colon < line.upperBound, buffer[colon] == UInt8(ascii: ":")
        else { throw .badField }
        if mayHaveControls, !buffer.hasNoControls(in: line) { throw .badField }
        return (
            line.lowerBound..<colon, HTTPFields.trimmed(buffer, (colon + 1)..<line.upperBound)
        )
    }

    /// Determines the body's framing (RFC 9112, 6.3). Returns true if the client expects `100
    /// Continue`.
    mutating func finishHead(streams: Bool) throws(HTTP1Error) -> Bool {
        try checkHost()
        let hasBody = try chooseFraming(streams: streams)
        chargedBytes = 0
        chargedLines = 0
        guard draft.fields.contains("expect") else { return false }
        let expectations = draft.fields.tokens(of: "expect")
        guard !expectations.isEmpty, draft.version == .http11 else { return false }
        guard expectations == ["100-continue"] else { throw .unknownExpectation }
        // Decide by the framing alone. The client may have sent the body without waiting, but
        // whether it has arrived yet depends on TCP segmentation.
        return hasBody
    }

    private mutating func checkHost() throws(HTTP1Error) {
        guard let value = try onlyValue(of: "host", else: .badHost) else {
            guard draft.version == .http10 else { throw .badHost }
            return
        }
        guard HTTP1Parser.isHost(draft.fields.bytes, in: value) else { throw .badHost }
        if draft.host.isEmpty { draft.host = draft.fields.text(in: value) }
    }

    /// The value of a field that must not be repeated.
    @inline(__always)
    private func onlyValue(of name: String, else repeated: HTTP1Error) throws(HTTP1Error)
        -> Range<Int>?
    {
        guard let value = draft.fields.firstValueRange(of: name) else { return nil }
        guard draft.fields.mayRepeatNames else { return value }
        guard draft.fields.firstValueRange(of: name, from: value.upperBound) == nil else {
            throw repeated
        }
        return value
    }

    /// Enters the phase that reads the body. Returns true if there is a body.
    mutating func chooseFraming(streams: Bool) throws(HTTP1Error) -> Bool {
        guard draft.fields.contains("transfer-encoding") else {
            let length = try contentLength(limit: streams ? Int.max / 16 : limits.maximumBodyBytes)
            phase = .fixedBody(remaining: length)
            return length > 0
        }
        if draft.fields.contains("content-length") { throw .conflictingLength }
        let codings = draft.fields.tokens(of: "transfer-encoding")
        guard draft.version == .http11, codings.last == "chunked",
            !codings.dropLast().contains("chunked")
        else {
            // A single unknown coding is well formed, but unsupported.
            let unknown = draft.version == .http11 && codings.count == 1
            throw unknown ? .unknownTransferCoding : .badTransferCoding
        }
        guard codings.count == 1 else { throw .unknownTransferCoding }
        phase = .chunkSize
        return true
    }

    @inline(__always)
    private func contentLength(limit: Int) throws(HTTP1Error) -> Int {
        guard let value = try onlyValue(of: "content-length", else: .badContentLength) else {
            return 0
        }
        guard !value.isEmpty,
            draft.fields.bytes.endOfRun(in: value, while: HTTP1Parser.isDigit) == value.upperBound
        else { throw .badContentLength }
        var length = 0
        for index in value {
            length = length * 10 + Int(draft.fields.bytes[index] - 0x30)
            guard length <= limit || fitsAcknowledgment(length) else { throw .bodyTooLarge }
        }
        return length
    }

    /// True if a body that exceeds the usual limit is allowed for this request's route.
    @inline(never)
    func fitsAcknowledgment(_ length: Int) -> Bool {
        let path = draft.target.utf8.prefix { $0 != UInt8(ascii: "?") }
        return length - HTTP1Limits.acknowledgmentEnvelopeBytes <= limits.maximumBodyBytes
            && path.starts(with: "/queue/".utf8) && path.count { $0 == UInt8(ascii: "/") } == 3
            && path.suffix(4).elementsEqual("/ack".utf8)
    }

    // MARK: Character classes

    /// True for the characters of a token (RFC 9110, 5.6.2).
    static func isTokenByte(_ byte: UInt8) -> Bool {
        switch byte {
        case _ where isLetter(byte), 0x30...0x39: true
        case 0x21, 0x23...0x27, 0x2A, 0x2B, 0x2D, 0x2E, 0x5E, 0x5F, 0x60, 0x7C, 0x7E: true
        default: false
        }
    }

    static func isLetter(_ byte: UInt8) -> Bool { (byte | 0x20) &- 0x61 < 26 }

    static func isDigit(_ byte: UInt8) -> Bool { byte >= 0x30 && byte <= 0x39 }

    /// True for `host [":" port]`, where the host may be empty or an IP literal in brackets.
    static func isHost(_ bytes: [UInt8], in range: Range<Int>) -> Bool {
        let start = range.lowerBound
        let end = range.upperBound
        var colon = bytes.endOfRun(in: range, while: isHostByte)
        if start < end, bytes[start] == UInt8(ascii: "[") {
            // Allow hexadecimal groups, an embedded IPv4 address, and the zone ID that some clients
            // send.
            let close = bytes.endOfRun(in: start + 1..<end) {
                isTokenByte($0) || $0 == UInt8(ascii: ":")
            }
            guard close > start + 1, close < end, bytes[close] == UInt8(ascii: "]") else {
                return false
            }
            colon = close + 1
        }
        guard colon < end else { return true }
        return bytes[colon] == UInt8(ascii: ":") && end - colon <= 6
            && bytes.endOfRun(in: colon + 1..<end, while: isDigit) == end
    }

    /// True for the characters of a registered name (RFC 3986, 3.2.2).
    private static func isHostByte(_ byte: UInt8) -> Bool {
        switch byte {
        case _ where isLetter(byte), 0x30...0x39: true
        case 0x2D, 0x2E, 0x5F, 0x7E: true  // - . _ ~
        case 0x21, 0x24, 0x25, 0x26, 0x27, 0x28, 0x29, 0x2A, 0x2B, 0x3B, 0x3D: true
        default: false
        }
    }
}
