/// An incremental parser for the HTTP/1 responses of one connection (RFC 9112). It shares the
/// strict rules of `HTTP1Parser` for lines, fields, lengths and chunks.
///
/// Informational responses are skipped. 101 is an error, because no upgrade was requested. Errors
/// are final.
public struct HTTP1ResponseParser: Equatable, Sendable {
    private var parser: HTTP1Parser

    /// With `isForHead`, responses have no body, whatever length they declare.
    public init(limits: HTTP1Limits = HTTP1Limits(), isForHead: Bool = false) {
        parser = HTTP1Parser(limits: limits)
        parser.phase = .statusLine
        parser.response = HTTP1Parser.ResponseHead(isForHead: isForHead)
    }

    /// True if no byte of the next response has arrived.
    public var isIdle: Bool { parser.phase == .statusLine && parser.bufferedBytes == 0 }

    public mutating func feed(_ bytes: [UInt8]) { parser.feed(bytes) }

    /// Returns the next complete response, or nil if more input is needed. If the response's
    /// `closes` is true, the connection cannot be reused.
    public mutating func next() throws(HTTP1Error) -> HTTPResponse? {
        switch try parser.next() {
        case .needsBytes: return nil
        case .expectsContinue, .part, .end:
            preconditionFailure("responses have no expectations and are not streamed")
        case .request(let message): return takeResponse(message)
        }
    }

    /// Removes and returns the part of the current body that has arrived, so that a long one need
    /// not fit into memory. Returns nothing unless the response's head satisfies `isTaken`.
    package mutating func takeBody(if isTaken: (HTTPStatus, HTTPFields) -> Bool) -> [UInt8] {
        guard let head = parser.response, !parser.draft.body.isEmpty,
            isTaken(head.status, parser.draft.fields)
        else { return [] }
        return exchange(&parser.draft.body, with: [])
    }

    /// Call when the server has closed the connection. Returns the response if its body is
    /// delimited by the close, and nil between responses. Throws if a response is truncated.
    public mutating func end() throws(HTTP1Error) -> HTTPResponse? {
        guard parser.phase == .closeDelimitedBody,
            case .request(let message) = parser.finishRequest()
        else {
            if isIdle { return nil }
            throw .truncated
        }
        return takeResponse(message)
    }

    private mutating func takeResponse(_ message: HTTPRequest) -> HTTPResponse {
        let head = parser.response ?? HTTP1Parser.ResponseHead()
        parser.response = HTTP1Parser.ResponseHead(isForHead: head.isForHead)
        return HTTPResponse(
            head.status, fields: message.fields, body: message.body,
            closes: head.isCloseDelimited || !message.keepsAlive)
    }
}

extension HTTP1Parser {
    /// The state of a response, apart from its fields and body.
    struct ResponseHead: Equatable, Sendable {
        var isForHead = false
        var status = HTTPStatus.ok
        /// The body ends when the connection closes.
        var isCloseDelimited = false
        /// The number of informational responses skipped so far.
        var skipped = 0
    }

    /// The maximum number of informational responses before the final one.
    private static let maximumInformational = 8

    /// Parses `version SP status SP reason` (RFC 9112, 4). Some servers omit the last space.
    mutating func readStatusLine() throws(HTTP1Error) -> Step? {
        guard bufferedBytes > 0 else { return .needsBytes }
        // Reject another protocol's greeting at its first byte.
        guard buffer[start] == UInt8(ascii: "H") else { throw .badStatusLine }
        guard let line = try nextLine(limit: limits.maximumRequestLineBytes, else: .badStatusLine)
        else { return .needsBytes }
        guard line.count >= 12, buffer[line.lowerBound + 8] == 0x20,
            line.count == 12 || buffer[line.lowerBound + 12] == 0x20,
            buffer.hasNoControls(in: line)
        else { throw .badStatusLine }
        do {
            draft.version = try Self.parseVersion(buffer, at: line.lowerBound)
        } catch {
            throw error == .unsupportedVersion ? error : .badStatusLine
        }
        var code: UInt16 = 0
        for digit in buffer[line.lowerBound + 9..<line.lowerBound + 12] {
            guard HTTP1Parser.isDigit(digit) else { throw .badStatusLine }
            code = code * 10 + UInt16(digit - 0x30)
        }
        guard code >= 100, code <= 599, code != 101 else { throw .badStatusLine }
        response?.status = HTTPStatus(code)
        phase = .fields
        chargedBytes = 0
        chargedLines = 0
        return nil
    }

    /// Determines the body's framing (RFC 9112, 6.3).
    mutating func finishResponseHead() throws(HTTP1Error) -> Step? {
        guard let head = response else { preconditionFailure("this parser reads requests") }
        if head.status.code < 200 {
            guard head.skipped < HTTP1Parser.maximumInformational else { throw .badStatusLine }
            response?.skipped += 1
            draft = HTTP1Parser.emptyDraft
            phase = .statusLine
            return nil
        }
        if head.isForHead || head.status.forbidsBody { return finishRequest() }
        guard draft.fields.contains("content-length") || draft.fields.contains("transfer-encoding")
        else {
            response?.isCloseDelimited = true
            phase = .closeDelimitedBody
            return nil
        }
        _ = try chooseFraming(streams: false)
        chargedBytes = 0
        chargedLines = 0
        return bodyIsEmpty ? finishRequest() : nil
    }

    /// Consumes all buffered bytes. The body is complete when `end` is called.
    mutating func readCloseDelimitedBody() throws(HTTP1Error) -> Step? {
        guard bufferedBytes <= limits.maximumBodyBytes - draft.body.count else {
            throw .bodyTooLarge
        }
        _ = moveToBody(bufferedBytes)
        return .needsBytes
    }
}
