/// The bytes of an HTTP/1 request, and what a strict server must make of them (RFC 9112).
struct GeneratedRequest {
    var bytes: [UInt8] = []
    var summary = RequestSummary()
    /// The offsets after the request line and after the head.
    var lineEnd = 0
    var headEnd = 0
    /// Where the bytes of the body are, without the framing of chunks.
    var bodyRanges: [Range<Int>] = []
    /// The request must be rejected as soon as `offset` bytes have arrived, and not earlier.
    var rejection: (offset: Int, status: UInt16)?
    /// The line of the `Origin` field, which a rejection needs for its CORS fields.
    var originLine: Range<Int>?
    /// The size of the names and values of the fields.
    var fieldBytes = 0
    var isChunked = false
    var isStreamed = false
    var asksContinue = false
    var keepsAlive = true
    var upgradesToPeer = false

    static let origin = "https://shop.example"

    /// The body bytes within this range of the request.
    func body(in range: Range<Int>) -> [UInt8] {
        bodyRanges.flatMap { bytes[$0.clamped(to: range)] }
    }
}

/// Generates a request that is often exactly at one of the limits, and sometimes has one defect.
struct RequestGenerator {
    private enum Defect: CaseIterable {
        case start
        case requestLine
        case lineEnd
        case field
        case host
        case length
        case coding
        case expectation
        case chunk
    }

    private let limits: HTTP1Limits
    private let allowsWebSocket: Bool
    private let defect: Defect?
    private var prng: Prng
    private var request = GeneratedRequest()
    private var fields: [(name: String, value: String)] = []
    /// The status for a head whose lines are valid one by one, but not together.
    private var headStatus: UInt16?
    /// What the current section, the head or the trailers, has used of the limits.
    private var sectionBytes = 0
    private var sectionLines = 0

    private static let alphanumerics = "abcmxyzABCMXYZ0123456789"
    private static let tokenCharacters = alphanumerics + "!#$%&'*+-.^_`|~"

    static func generate(_ limits: EdgeLimits, _ prng: inout Prng) -> GeneratedRequest {
        var generator = RequestGenerator(limits, prng.split())
        generator.writeRequestLine()
        generator.chooseHost()
        generator.chooseOptions()
        let body = generator.chooseFraming()
        generator.chooseExpectation()
        generator.writeFields()
        generator.writeBody(body)
        return generator.request
    }

    private init(_ limits: EdgeLimits, _ prng: Prng) {
        self.limits = limits.http
        self.prng = prng
        allowsWebSocket = limits.allowsWebSocket
        defect = self.prng.oneIn(3) ? self.prng.oneOf(Defect.allCases) : nil
    }

    // MARK: Lines

    /// The first reason for a rejection wins.
    private mutating func reject(_ status: UInt16, at offset: Int? = nil) {
        if request.rejection == nil { request.rejection = (offset ?? request.bytes.count, status) }
    }

    private mutating func writeLine(_ text: String, limit: Int, else status: UInt16) {
        let isBare = defect == .lineEnd && prng.oneIn(4)
        let start = request.bytes.count
        request.bytes += text.utf8
        request.bytes += isBare ? [0x0A] : [0x0D, 0x0A]
        if request.bytes.count - start > limit + 2 { reject(status, at: start + limit + 2) }
        if isBare { reject(400) }
    }

    private mutating func writeFieldLine(_ text: String) {
        writeLine(text, limit: max(0, limits.maximumFieldBytes - sectionBytes), else: 431)
        sectionBytes += text.utf8.count
        sectionLines += 1
        if sectionLines > limits.maximumFields { reject(431) }
    }

    /// Ends the head or the trailers, sometimes after filling them up to a limit.
    private mutating func endSection(isHead: Bool) {
        if defect == .field, !isHead || prng.chance(3, in: 4) {
            let name = "a" + prng.text(1, of: "\"(),/;<=>?@[\\]{} \u{7F}")
            let lines = [
                " a: b", "\ta: b", ": b", "a", "a : b", "a: \u{0}", "a: b\u{7F}", "a: \rb",
            ]
            writeFieldLine(prng.oneIn(2) ? name + ": b" : prng.oneOf(lines))
            reject(400)
        }
        var padding: [String] = []
        if prng.oneIn(12) {
            padding = Array(repeating: "", count: prng.near(limits.maximumFields - sectionLines))
        } else if prng.oneIn(12) {
            let count = prng.near(limits.maximumFieldBytes - sectionBytes - 2)
            padding = [String(repeating: "p", count: count)]
        }
        for value in padding {
            writeFieldLine("p:" + value)
            if isHead { record("p", value) }
        }
        writeLine("", limit: max(0, limits.maximumFieldBytes - sectionBytes), else: 431)
        sectionBytes = 0
        sectionLines = 0
    }

    // MARK: The request line

    private static let invalidLines: [(line: String, status: UInt16)] =
        [
            "GET /", "GET HTTP/1.1", "GET  HTTP/1.1", "G(T / HTTP/1.1", "GET / HTTP/1.1 ",
            "GET / HTTP/1.10", "GET / http/1.1", "GET / HTTP/x.1", "GET / HTTP/1,1",
            "GET / HTTP/1./", "GET / HTTP/1.:", "OPTIONS *a HTTP/1.1",
        ].map { ($0, 400) }
        + [
            "/a b", "/a#b", "/\u{7F}", "/é", "*", "a", "ftp://a/", "http://", "http:///a",
            "http://a@b/", "https:/ab", "http://a:x/",
        ].map { ("GET \($0) HTTP/1.1", 400) }
        + ["get", "CONNECT", "PROPFIND"].map { ("\($0) / HTTP/1.1", 501) }
        + ["2.0", "0.9", "9.1"].map { ("GET / HTTP/\($0)", 505) }

    private mutating func writeRequestLine() {
        if prng.oneIn(8) { request.bytes += [0x0D, 0x0A] }
        if defect == .start {
            let extraLine = request.bytes.isEmpty ? "\r\n\r\n" : "\r\n"
            request.bytes += prng.oneOf(["\u{16}", " ", "\n", "\rG", extraLine]).utf8
            reject(400)
        }
        let method = prng.oneOf([
            "GET", "GET", "HEAD", "POST", "POST", "PUT", "DELETE", "OPTIONS", "PATCH", "PATCH",
        ])
        let version = prng.oneOf(["1.1", "1.1", "1.1", "1.1", "1.9", "1.0"])
        request.summary.method = method
        request.summary.isHTTP10 = version == "1.0"
        var line = "\(method) \(chooseTarget(method)) HTTP/\(version)"
        var status: UInt16?
        if defect == .requestLine {
            let invalid = prng.oneOf(Self.invalidLines)
            line = invalid.line
            status = invalid.status
        }
        writeLine(line, limit: limits.maximumRequestLineBytes, else: 414)
        if let status { reject(status) }
        request.lineEnd = request.bytes.count
    }

    private mutating func chooseTarget(_ method: String) -> String {
        var path = prng.oneOf(["/", "/images", "/images/a", "/a/images", "/!~?a=%20&b"])
        if method == "OPTIONS", prng.oneIn(2) {
            path = "*"
        } else if prng.oneIn(6) {
            path = prng.oneOf([path, "", "?a"])
            request.summary.host = validHost()
            request.summary.target = path.hasPrefix("/") ? path : "/" + path
            return prng.anyCase(prng.oneOf(["http://", "https://"])) + request.summary.host + path
        } else if prng.oneIn(10) {
            let used = "\(method) \(path) HTTP/1.1".utf8.count
            path += String(repeating: "t", count: prng.near(limits.maximumRequestLineBytes - used))
        }
        request.summary.target = path
        return path
    }

    // MARK: Fields

    private mutating func validHost() -> String {
        let name =
            prng.oneIn(4)
            ? prng.oneOf(["[::1]", "[fe80::1%eth0]"])
            : prng.text(prng.int(in: 1..<6), of: Self.alphanumerics + "-._~!$%&'()*+;=")
        return name + prng.oneOf(["", "", ":", ":80", ":65099"])
    }

    private mutating func chooseHost() {
        var hosts = [prng.oneIn(16) ? "" : validHost()]
        if request.summary.isHTTP10, prng.oneIn(2) { hosts = [] }
        if defect == .host {
            let invalid = [
                "a b", "a/b", "a,b", "a@b", "a:123456", "a:8x", "a:1:2", "[::1", "[]", "[::1]1",
                "[a/b]",
            ]
            hosts = prng.oneIn(3) ? prng.oneOf([[], ["a", "a"]]) : [prng.oneOf(invalid)]
            if !hosts.isEmpty || !request.summary.isHTTP10 { headStatus = 400 }
        }
        fields += hosts.map { ("Host", $0) }
        if request.summary.host.isEmpty { request.summary.host = hosts.first ?? "" }
    }

    private mutating func chooseOptions() {
        if prng.oneIn(2) { fields.append(("Origin", GeneratedRequest.origin)) }
        if prng.oneIn(2) {
            let name = "z" + prng.text(prng.int(in: 0..<6), of: Self.tokenCharacters)
            fields.append((name, prng.oneOf(["", "a\tb", "é", "a: b, \"c\" ~"])))
        }
        var options = ["close", "keep-alive", "upgrade", "closed"].filter { _ in prng.oneIn(7) }
        if request.summary.isHTTP10, prng.oneIn(2) { options.append("keep-alive") }
        request.keepsAlive =
            !options.contains("close")
            && (!request.summary.isHTTP10 || options.contains("keep-alive"))
        if request.summary.method == "GET", prng.oneIn(5) {
            let name = prng.oneOf(["parley-peer", allowsWebSocket ? "h2c" : "websocket"])
            fields.append(("Upgrade", prng.anyCase(name)))
            if prng.oneIn(2) { options.append("upgrade") }
            request.upgradesToPeer =
                name == "parley-peer" && options.contains("upgrade") && !request.summary.isHTTP10
        }
        if options.count == 2, prng.oneIn(2) {
            fields += options.map { ("Connection", $0) }
        } else if !options.isEmpty {
            let separator = prng.oneOf([",", " ,\t", ", ,"])
            fields.append(("Connection", prng.anyCase(options.joined(separator: separator))))
        }
        chooseStreaming()
    }

    private mutating func chooseStreaming() {
        if prng.oneIn(5) {
            let method = prng.oneOf(["PATCH", "DELETE", "PUT"])
            fields.append(("X-HTTP-Method-Override", method))
            if limits.streamsPatches, request.summary.method == "POST", method != "PUT" {
                request.summary.method = method
            }
        }
        var isUpload = false
        if request.summary.method.hasPrefix("P"), prng.chance(2, in: 3) {
            isUpload = prng.chance(3, in: 4)
            let type = isUpload ? "application/offset+octet-stream" : "text/plain"
            fields.append(("Content-Type", prng.anyCase(type) + prng.oneOf(["", " ; a=b"])))
        }
        let method = request.summary.method
        request.isStreamed =
            limits.streamsPatches && request.summary.target.hasPrefix("/images")
            && (method == "PATCH" || method == "POST" && isUpload)
    }

    /// Returns the body.
    private mutating func chooseFraming() -> [UInt8] {
        if defect == .length || defect == .coding {
            headStatus = defect == .length ? chooseInvalidLength() : chooseInvalidCoding()
            return []
        }
        guard prng.chance(2, in: 3) || defect == .chunk else { return [] }
        var count = prng.oneIn(4) ? prng.near(limits.maximumBodyBytes) : prng.int(in: 0..<30)
        // The head of a request with a longer body is reported separately.
        if limits.maximumBodyBytes > 4_096, prng.oneIn(2) { count = prng.near(4_096) }
        request.isChunked = !request.summary.isHTTP10 && (prng.oneIn(2) || defect == .chunk)
        if request.isChunked {
            fields.append(("Transfer-Encoding", prng.oneOf(["chunked", "Chunked", ", chunked ,"])))
        } else {
            fields.append(("Content-Length", prng.oneOf(["", "", "00"]) + "\(count)"))
            if count > limits.maximumBodyBytes, !request.isStreamed {
                headStatus = headStatus ?? 413
            }
        }
        return prng.letters(count)
    }

    private mutating func chooseInvalidLength() -> UInt16 {
        let (lengths, status): ([String], UInt16) = prng.oneOf([
            ([""], 400), (["+1"], 400), (["1,1"], 400), (["0x1"], 400), (["1", "1"], 400),
            (["99999999999999999999"], 413),
        ])
        fields += lengths.map { ("Content-Length", $0) }
        guard prng.oneIn(4) else { return status }
        fields.append(("Transfer-Encoding", "chunked"))
        return 400
    }

    private mutating func chooseInvalidCoding() -> UInt16 {
        let (coding, status): (String, UInt16) = prng.oneOf([
            ("gzip", 501), ("gzip, chunked", 501), ("chunked, gzip", 400), ("", 400),
            ("chunked, chunked", 400),
        ])
        let isHTTP10 = request.summary.isHTTP10
        fields.append(("Transfer-Encoding", isHTTP10 && prng.oneIn(2) ? "chunked" : coding))
        return isHTTP10 ? 400 : status
    }

    /// HTTP/1.0 has no expectations (RFC 9110, 10.1.1).
    private mutating func chooseExpectation() {
        if defect == .expectation {
            fields.append(("Expect", prng.oneOf(["200-ok", "100-continue, more"])))
            if !request.summary.isHTTP10 { headStatus = headStatus ?? 417 }
        } else if prng.oneIn(3) {
            fields.append(("Expect", prng.anyCase("100-continue")))
            request.asksContinue = !request.summary.isHTTP10
        }
    }

    private mutating func writeFields() {
        while !fields.isEmpty {
            let field = fields.remove(at: prng.int(in: 0..<fields.count))
            let name = prng.anyCase(field.name)
            let start = request.bytes.count
            let (before, after) = prng.oneOf([(" ", ""), (" ", ""), ("", ""), ("\t ", " \t")])
            writeFieldLine(name + ":" + before + field.value + after)
            record(name, field.value)
            if field.name == "Origin" { request.originLine = start..<request.bytes.count }
        }
        endSection(isHead: true)
        if let headStatus { reject(headStatus) }
        request.headEnd = request.bytes.count
    }

    private mutating func record(_ name: String, _ value: String) {
        request.summary.fields.append("\(name):\(value)")
        request.fieldBytes += name.utf8.count + value.utf8.count
    }

    // MARK: The body

    private mutating func writeBody(_ body: [UInt8]) {
        request.summary.body = body
        guard request.isChunked else { return writeData(body[...]) }
        var rest = body[...]
        while true {
            let count =
                rest.isEmpty || prng.oneIn(2) ? rest.count : prng.int(in: 0..<rest.count) + 1
            writeChunkSize(count)
            let total = body.count - rest.count + count
            if total > limits.maximumBodyBytes, !request.isStreamed { reject(413) }
            if count == 0 { break }
            writeData(rest.prefix(count))
            rest = rest.dropFirst(count)
            if defect == .chunk, prng.oneIn(3) {
                request.bytes += prng.oneOf(["x", "\n", "\rx"]).utf8
                reject(400)
            }
            request.bytes += [0x0D, 0x0A]
        }
        sectionBytes = 0
        if prng.oneIn(3) { writeFieldLine("Checksum: abc") }
        endSection(isHead: false)
    }

    private mutating func writeData(_ data: ArraySlice<UInt8>) {
        request.bodyRanges.append(request.bytes.count..<request.bytes.count + data.count)
        request.bytes += data
    }

    /// A size has at most 15 digits and its line 256 bytes. Extensions share the limit of fields.
    private mutating func writeChunkSize(_ count: Int) {
        if defect == .chunk, prng.oneIn(3) {
            writeLine(prng.oneOf(["", "x", ";a", "1 ", "1x", "1;\u{1}"]), limit: 256, else: 400)
            return reject(400)
        }
        var size = String(count, radix: 16, uppercase: prng.oneIn(2))
        if prng.oneIn(12) {
            size = String(repeating: "0", count: prng.near(15) - size.count) + size
        }
        var extra = prng.oneIn(6) ? ";a=b" : ""
        if prng.oneIn(10) {
            let room = prng.oneOf([256 - size.count, limits.maximumFieldBytes - sectionBytes])
            extra = ";" + String(repeating: "e", count: prng.near(room - 1))
        }
        writeLine(size + extra, limit: 256, else: 400)
        if size.count > 15 { reject(400) }
        sectionBytes += extra.utf8.count
        if sectionBytes > limits.maximumFieldBytes { reject(413) }
    }
}
