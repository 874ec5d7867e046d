/// A strict, incremental parser for the HTTP/1 requests of one connection (RFC 9112).
///
/// ## Overview
/// Input may arrive in segments of any size; the result does not depend on the segmentation. Errors
/// are final: the parser keeps throwing the same error and reads nothing more.
///
/// ## Function
/// `feed` adds bytes. `next` returns one step at a time and never reads past the request that it
/// returns, so after an upgrade `takeRest` returns exactly the bytes of the new protocol. A request
/// without a length has no body. It does not get a 411, because `curl -X POST` sends no length.
public struct HTTP1Parser: Equatable, Sendable {
    /// The result of `next`.
    public enum Step: Equatable, Sendable {
        /// More input is needed.
        case needsBytes
        /// The client waits for `100 Continue` before it sends the body (RFC 9110, 10.1.1).
        case expectsContinue
        /// A complete request, or the head of one whose body is streamed.
        case request(HTTPRequest)
        /// The next part of a streamed body.
        case part([UInt8])
        /// The streamed body is complete.
        case end
    }

    enum Phase: Equatable, Sendable {
        /// Before a request line; one empty line may precede it (RFC 9112, 2.2).
        case requestLine(skippedEmptyLine: Bool)
        case fields
        case fixedBody(remaining: Int)
        case chunkSize
        case chunkData(remaining: Int)
        case chunkEnd(position: Int)
        case trailers
        /// Before a status line; used only when parsing responses.
        case statusLine
        /// In a response body that is delimited by the close of the connection.
        case closeDelimitedBody
        case failed(HTTP1Error)
    }

    public let limits: HTTP1Limits
    var buffer: [UInt8] = []
    /// The offset of the first unconsumed byte.
    var start = 0
    /// The offset up to which no LF was found, so that input that trickles in is not rescanned.
    var searched = 0
    var phase: Phase = .requestLine(skippedEmptyLine: false)
    /// The request being parsed.
    var draft = HTTP1Parser.emptyDraft
    /// The bytes of field lines, or later of chunk extensions or trailers, that count against the
    /// limit.
    var chargedBytes = 0
    var chargedLines = 0
    /// True after a request's head was returned, while its body is being streamed.
    public private(set) var isStreaming = false
    /// The state of the response that `HTTP1ResponseParser` is parsing; nil for requests.
    var response: ResponseHead?

    static var emptyDraft: HTTPRequest { HTTPRequest(method: .get, target: "") }

    public init(limits: HTTP1Limits = HTTP1Limits()) { self.limits = limits }

    /// True if no byte of the next request has arrived.
    public var isIdle: Bool {
        if case .requestLine(skippedEmptyLine: false) = phase {
            start == buffer.count
        } else {
            false
        }
    }

    /// True if the head of a request is complete and its body is not.
    public var isInBody: Bool {
        switch phase {
        case .fixedBody, .chunkSize, .chunkData, .chunkEnd, .trailers, .closeDelimitedBody: true
        case .requestLine, .fields, .statusLine, .failed: false
        }
    }

    /// The number of bytes fed but not yet consumed.
    public var bufferedBytes: Int { buffer.count - start }

    /// `bufferedBytes` plus the fields and body of the incomplete request.
    public var heldBytes: Int {
        bufferedBytes + draft.fields.textBytes + draft.body.count
    }

    public mutating func feed(_ bytes: [UInt8]) {
        if start == buffer.count {
            buffer = bytes
            start = 0
            searched = 0
        } else {
            buffer.append(contentsOf: bytes)
        }
    }

    /// Removes and returns the unconsumed bytes, for the protocol that follows an upgrade.
    public mutating func takeRest() -> [UInt8] {
        let rest = start == 0 ? buffer : Array(buffer[start...])
        releaseAll()
        return rest
    }

    /// Returns the next step; call it until it returns `needsBytes`. Throws if the request must be
    /// rejected.
    public mutating func next() throws(HTTP1Error) -> Step {
        do {
            return try nextKeepingHead()
        } catch {
            phase = .failed(error)
            draft = HTTP1Parser.emptyDraft
            releaseAll()
            throw error
        }
    }

    /// Like `next`, but preserves `partialHead` after an error. The parser must then be discarded.
    mutating func nextKeepingHead() throws(HTTP1Error) -> Step {
        while true {
            if let step = try advance() {
                if case .needsBytes = step { compact() }
                return step
            }
        }
    }

    // MARK: Phases

    /// Runs the current phase. Returns nil if the next phase can run immediately.
    private mutating func advance() throws(HTTP1Error) -> Step? {
        switch phase {
        case .requestLine(let skipped): return try readRequestLine(skippedEmptyLine: skipped)
        case .fields: return try readFields()
        case .fixedBody(let remaining): return readFixedBody(remaining)
        case .chunkSize: return try readChunkSize()
        case .chunkData(let remaining): return readChunkData(remaining)
        case .chunkEnd(let position): return try readChunkEnd(position)
        case .trailers: return try readTrailerLine()
        case .statusLine: return try readStatusLine()
        case .closeDelimitedBody: return try readCloseDelimitedBody()
        case .failed(let error): throw error
        }
    }

    private mutating func readRequestLine(skippedEmptyLine: Bool) throws(HTTP1Error) -> Step? {
        guard start < buffer.count else { return .needsBytes }
        // Reject a TLS handshake or other garbage at its first byte, rather than by a timeout.
        if buffer[start] == 0x0D {
            guard start + 1 < buffer.count else { return .needsBytes }
            guard buffer[start + 1] == 0x0A, !skippedEmptyLine else { throw .badRequestLine }
            consume(2)
            phase = .requestLine(skippedEmptyLine: true)
            return nil
        }
        guard buffer[start] != 0x0A else { throw .bareLineFeed }
        guard HTTP1Parser.isTokenByte(buffer[start]) else { throw .badRequestLine }
        guard let line = try nextLine(limit: limits.maximumRequestLineBytes, else: .targetTooLong)
        else { return .needsBytes }
        try parseRequestLine(line)
        phase = .fields
        chargedBytes = 0
        chargedLines = 0
        return nil
    }

    private mutating func readFields() throws(HTTP1Error) -> Step? {
        while true {
            guard let (name, value) = try nextField() else { return .needsBytes }
            if name.isEmpty { break }
            draft.fields.append(name: name, value: value, in: buffer)
        }
        if response != nil { return try finishResponseHead() }
        // Some clients can only send POST, and put the intended method in this field.
        if limits.streamsPatches, draft.method == .post,
            let range = draft.fields.firstValueRange(of: "x-http-method-override"),
            let method = HTTPMethod(draft.fields.bytes, in: range),
            [.patch, .delete].contains(method)
        {
            draft.method = method
        }
        let streams = shouldStreamBody
        let expects = try finishHead(streams: streams)
        guard !streams else { return beginStreaming() }
        return expects ? .expectsContinue : bodyIsEmpty ? finishRequest() : nil
    }

    var bodyIsEmpty: Bool { if case .fixedBody(remaining: 0) = phase { true } else { false } }

    @inline(__always)
    private var shouldStreamBody: Bool {
        guard limits.streamsPatches, draft.method == .patch || draft.method == .post,
            draft.target.hasPrefix("/images")
        else { return false }
        return draft.method == .patch || draft.fields.mediaType == "application/offset+octet-stream"
    }

    /// Returns the request before its body. The caller must handle `Expect: 100-continue`.
    private mutating func beginStreaming() -> Step {
        isStreaming = true
        let request = draft
        draft = HTTP1Parser.emptyDraft
        return .request(request)
    }

    /// The next part of a streamed body; nil if no bytes have arrived.
    private mutating func takePart() -> Step? {
        guard isStreaming, !draft.body.isEmpty else { return nil }
        let part = draft.body
        draft.body = []
        return .part(part)
    }

    private mutating func readFixedBody(_ remaining: Int) -> Step? {
        let rest = remaining - moveToBody(remaining)
        phase = .fixedBody(remaining: rest)
        // Return any pending part before the end of the body.
        return takePart() ?? (rest == 0 ? finishRequest() : .needsBytes)
    }

    private mutating func readChunkSize() throws(HTTP1Error) -> Step? {
        // A size has at most 15 hex digits. Extensions are allowed and ignored (RFC 9112, 7.1.1).
        guard let line = try nextLine(limit: 256, else: .badChunk) else { return .needsBytes }
        var index = line.lowerBound
        var size = 0
        while index < line.upperBound, let digit = buffer[index].hexadecimalValue {
            guard index - line.lowerBound < 15 else { throw .badChunk }
            size = size << 4 | Int(digit)
            index += 1
        }
        guard index > line.lowerBound else { throw .badChunk }
        if index < line.upperBound {
            guard buffer[index] == UInt8(ascii: ";") else { throw .badChunk }
            guard buffer.hasNoControls(in: index..<line.upperBound) else { throw .badChunk }
            chargedBytes += line.upperBound - index
            guard chargedBytes <= limits.maximumFieldBytes else { throw .bodyTooLarge }
        }
        guard
            isStreaming || size <= limits.maximumBodyBytes - draft.body.count
                || fitsAcknowledgment(draft.body.count + min(size, .max / 2))
        else {
            throw .bodyTooLarge
        }
        if size == 0 {
            phase = .trailers
            chargedBytes = 0
            chargedLines = 0
        } else {
            phase = .chunkData(remaining: size)
        }
        return nil
    }

    private mutating func readChunkData(_ remaining: Int) -> Step? {
        let count = moveToBody(remaining)
        guard count == remaining else {
            phase = .chunkData(remaining: remaining - count)
            return takePart() ?? .needsBytes
        }
        phase = .chunkEnd(position: 0)
        return takePart()
    }

    private mutating func readChunkEnd(_ position: Int) throws(HTTP1Error) -> Step? {
        guard start < buffer.count else { return .needsBytes }
        guard buffer[start] == (position == 0 ? 0x0D : 0x0A) else { throw .badChunk }
        consume(1)
        phase = position == 0 ? .chunkEnd(position: 1) : .chunkSize
        return nil
    }

    private mutating func readTrailerLine() throws(HTTP1Error) -> Step? {
        guard let (name, _) = try nextField() else { return .needsBytes }
        return name.isEmpty ? finishRequest() : nil
    }

    /// Completes the current message. A response's fields and body are returned as a request.
    mutating func finishRequest() -> Step {
        let request = exchange(&draft, with: HTTP1Parser.emptyDraft)
        let step = isStreaming ? Step.end : .request(request)
        isStreaming = false
        phase = response == nil ? .requestLine(skippedEmptyLine: false) : .statusLine
        if start == buffer.count { releaseAll() }
        return step
    }

    // MARK: Buffer

    /// Consumes a line and returns its range without the CRLF; nil if the line is incomplete.
    mutating func nextLine(
        limit: Int, else tooLong: HTTP1Error
    ) throws(HTTP1Error) -> Range<Int>? {
        // Check the length first, so that the error does not depend on segmentation.
        guard let end = buffer.firstIndex(of: 0x0A, from: max(start, searched)) else {
            searched = buffer.count
            guard buffer.count - start <= limit + 1 else { throw tooLong }
            return nil
        }
        guard end - start <= limit + 1 else { throw tooLong }
        guard end > start, buffer[end - 1] == 0x0D else { throw .bareLineFeed }
        let line = start..<end - 1
        consume(end + 1 - start)
        return line
    }

    mutating func moveToBody(_ remaining: Int) -> Int {
        let count = min(remaining, buffer.count - start)
        if draft.body.isEmpty, count == buffer.count {
            // Most of a long body arrives in buffers that hold nothing else, and need no copy.
            draft.body = buffer
        } else {
            draft.body.append(bytes: buffer, in: start..<start + count)
        }
        consume(count)
        return count
    }

    private mutating func consume(_ count: Int) {
        start += count
        searched = start
    }

    /// Frees the consumed bytes, so that an idle connection holds no buffer.
    private mutating func compact() {
        guard start > 0 else { return }
        searched -= start
        buffer = start == buffer.count ? [] : Array(buffer[start...])
        start = 0
    }

    private mutating func releaseAll() {
        buffer = []
        start = 0
        searched = 0
    }
}
