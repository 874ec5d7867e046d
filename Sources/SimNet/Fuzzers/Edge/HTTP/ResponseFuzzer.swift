/// Sends the responses of one connection to the client's `HTTP1ResponseParser` in arbitrary
/// segments, and ends the connection at any point.
struct ResponseFuzzer {
    private struct Response: Equatable {
        var status: UInt16
        var fields: [String]
        var body: [UInt8]
        var closes: Bool
    }

    private static let limits = HTTP1Limits(
        maximumRequestLineBytes: 30, maximumFieldBytes: 70, maximumFields: 3, maximumBodyBytes: 20)

    private var prng: Prng
    private let isForHead: Bool
    private var stream: [UInt8] = []
    /// The complete responses, each with the offset of its end.
    private var responses: [(end: Int, response: Response)] = []
    /// The response that only the end of the connection completes, and where its body starts.
    private var unframed: (start: Int, response: Response)?
    /// The error that is due once this many bytes have arrived.
    private var failure: (offset: Int, error: HTTP1Error)?

    static func run(_ seeded: Prng) throws(Violation) {
        var prng = seeded
        var fuzzer = ResponseFuzzer(prng: prng.split(), isForHead: prng.oneIn(5))
        for _ in 0..<prng.int(in: 1..<4) where fuzzer.failure == nil && fuzzer.unframed == nil {
            fuzzer.writeResponse()
        }
        try fuzzer.check()
    }

    private init(prng: Prng, isForHead: Bool) {
        self.prng = prng
        self.isForHead = isForHead
    }

    private mutating func write(_ text: String, fails error: HTTP1Error? = nil) {
        stream += text.utf8
        if let error, failure == nil { failure = (stream.count, error) }
    }

    private static let invalidLines = [
        "HTTP/1.1 20", "HTTP/1.1_200", "HTTP/1.1 2000", "HTTP/1.1 2x0", "HTTP/1.1 099 A",
        "HTTP/1.1 600 A", "HTTP/1.1 101 A", "HTTP/1.1 200 \u{1}", "HTTP/1,1 200 A",
    ]

    private mutating func writeResponse() {
        // A client tolerates eight informational responses.
        for number in 0..<prng.oneOf([0, 0, 0, 0, 1, 8, 9]) {
            let status = prng.oneOf([100, 102, 199])
            write("HTTP/1.1 \(status) A\r\nA: b\r\n\r\n", fails: number < 8 ? nil : .badStatusLine)
        }
        switch prng.int(in: 0..<20) {
        case 0: write("S", fails: .badStatusLine)
        case 1: write("HTTP/2.0 200 OK\r\n", fails: .unsupportedVersion)
        case 2, 3, 4: write(prng.oneOf(Self.invalidLines) + "\r\n", fails: .badStatusLine)
        default: break
        }
        let status: UInt16 = prng.oneOf([200, 200, 200, 204, 304, 599])
        let isHTTP10 = prng.oneIn(5)
        write("HTTP/1.\(isHTTP10 ? 0 : 1) \(status)\(prng.oneOf(["", " ", " OK"]))\r\n")
        let option = prng.oneOf(["close", "keep-alive", "other", "other"])
        var response = Response(
            status: status, fields: ["Connection:\(option)", "B:c"],
            body: prng.letters(prng.oneOf([0, 5, 5, 20, 21])),
            closes: option == "close" || isHTTP10 && option != "keep-alive")
        let framing = prng.oneOf([
            nil, "Content-Length:\(response.body.count)",
            isHTTP10 ? nil : "Transfer-Encoding:chunked",
        ])
        if let framing { response.fields.append(framing) }
        write(response.fields.map { $0 + "\r\n" }.joined() + "\r\n")
        if isForHead || status == 204 || status == 304 {
            response.body = []
        } else if let framing {
            writeBody(response.body, isChunked: framing.hasPrefix("T"))
        } else {
            response.closes = true
            unframed = (stream.count, response)
            stream += response.body
            return write("", fails: response.body.count > 20 ? .bodyTooLarge : nil)
        }
        if failure == nil { responses.append((stream.count, response)) }
    }

    private mutating func writeBody(_ body: [UInt8], isChunked: Bool) {
        let hasChunk = isChunked && !body.isEmpty
        // The extension and the trailer fit only if the head does not count against their limits.
        let size = String(body.count, radix: 16) + ";" + String(repeating: "e", count: 50) + "\r\n"
        write(hasChunk ? size : "", fails: body.count > 20 ? .bodyTooLarge : nil)
        stream += body
        if isChunked { write((hasChunk ? "\r\n" : "") + "0\r\nC: d\r\n\r\n") }
    }

    private mutating func check() throws(Violation) {
        var parser = HTTP1ResponseParser(limits: Self.limits, isForHead: isForHead)
        let last = prng.oneIn(4) ? prng.int(in: 0..<stream.count) : stream.count
        let landmarks = responses.map(\.end) + [failure?.offset ?? last]
        var received = 0
        while received < last {
            let end = prng.segmentEnd(from: received, to: last, landmarks: landmarks)
            parser.feed(Array(stream[received..<end]))
            var parsed: [Response] = []
            var thrown: HTTP1Error?
            do throws(HTTP1Error) {
                while let response = try parser.next() { parsed.append(summary(response)) }
            } catch {
                thrown = error
            }
            let complete = responses.filter { (received + 1...end).contains($0.end) }
            try expect(parsed, complete.map(\.response), "parsing \(quoted(stream[..<end]))")
            let due = failure.flatMap { $0.offset <= end ? $0.error : nil }
            try expect(thrown, due, "the error for \(quoted(stream[..<end]))")
            guard due == nil else {
                return try require((try? parser.next() == nil) == nil, "an error is not final")
            }
            received = end
        }
        try checkEnd(&parser, at: last)
    }

    private func checkEnd(_ parser: inout HTTP1ResponseParser, at end: Int) throws(Violation) {
        let result = Result { () throws(HTTP1Error) in try parser.end() }.map { $0.map(summary) }
        var expected = Result<Response?, HTTP1Error>.failure(.truncated)
        if case (let start, var response)? = unframed, end >= start {
            response.body = Array(stream[start..<end])
            expected = .success(response)
        } else if end == 0 || responses.contains(where: { $0.end == end }) {
            expected = .success(nil)
        } else if stream[..<end].reversed().starts(with: "A: b\r\n\r\n".utf8.reversed()) {
            // After an informational response, a connection looks idle.
            return
        }
        try expect(result, expected, "the end after \(quoted(stream[..<end]))")
    }

    private func summary(_ response: HTTPResponse) -> Response {
        Response(
            status: response.status.code,
            fields: response.fields.pairs.map { "\($0.name):\($0.value)" }, body: response.body,
            closes: response.closes)
    }
}
