/// What a fuzzer compares after feeding bytes to a client's connection. It changes no connection.
///
/// An effect of the edge, without what a client must not depend on: reason phrases, the order of
/// header fields, the wording of problems, and how bytes are divided into writes.
enum Output: Equatable {
    /// `fields` are sorted lines of the form `Name: value`.
    case response(UInt16, fields: [String], body: [UInt8])
    /// A well-formed problem (RFC 9457), with its fields other than its type and length.
    case problem(UInt16, fields: [String])
    case closeFrame(UInt16?, reason: String)
    /// Any other write.
    case bytes([UInt8])
    case request(RequestSummary)
    case head(RequestSummary, expectsContinue: Bool)
    case refusing
    case upgradePeer(RequestSummary, leftover: [UInt8])
    case edge(EdgeEffect)
    case conversation(ConversationEffect)

    static let interim = Output.response(100, fields: [], body: [])

    /// The effects with which the edge rejects a request and closes the connection.
    static func rejection(_ status: UInt16, fields: [String] = ["Connection: close"]) -> [Output] {
        [
            .problem(status, fields: fields.sorted()), .edge(.refused(HTTPStatus(status))),
            .edge(.endOutput),
        ]
    }

    /// Parses a write, independently of the edge's own parsers.
    fileprivate init(write bytes: [UInt8]) {
        if bytes.count >= 2, bytes[0] == 0x88, Int(bytes[1]) == bytes.count - 2, bytes[1] <= 125 {
            let code = bytes.count < 4 ? nil : UInt16(bytes[2]) << 8 | UInt16(bytes[3])
            self = .closeFrame(code, reason: String(decoding: bytes.dropFirst(4), as: UTF8.self))
        } else {
            self = Self.response(in: bytes) ?? .bytes(bytes)
        }
    }

    private static func response(in bytes: [UInt8]) -> Output? {
        guard bytes.starts(with: "HTTP/1.1 ".utf8), bytes.count > 16, bytes[12] == 0x20,
            bytes[13] != 0x0D,
            let status = UInt16(String(decoding: bytes[9..<12], as: UTF8.self))
        else { return nil }
        var fields: [String] = []
        var start = 0
        while true {
            guard let end = bytes[start...].firstIndex(of: 0x0A), bytes[end - 1] == 0x0D else {
                return nil
            }
            let line = bytes[start..<end - 1]
            if start > 0, !line.isEmpty { fields.append(String(decoding: line, as: UTF8.self)) }
            start = end + 1
            if line.isEmpty { break }
        }
        fields.sort()
        let body = Array(bytes[start...])
        let framing = ["Content-Length: \(body.count)", "Content-Type: application/problem+json"]
        guard framing.allSatisfy(fields.contains),
            body.starts(with: "{\"type\":".utf8), body.suffix(2).elementsEqual("\"}".utf8),
            body.split(separator: 0x2C).contains(Array("\"status\":\(status)".utf8)[...])
        else { return .response(status, fields: fields, body: body) }
        return .problem(status, fields: fields.filter { !framing.contains($0) })
    }
}

/// An HTTP request in plain values.
struct RequestSummary: Equatable {
    var method = ""
    var isHTTP10 = false
    var target = ""
    var host = ""
    /// Lines of the form `name:value`, in order.
    var fields: [String] = []
    var body: [UInt8] = []

    var withoutBody: RequestSummary {
        var head = self
        head.body = []
        return head
    }
}

extension RequestSummary {
    init(_ request: HTTPRequest) {
        self.init(
            method: request.method.name, isHTTP10: request.version == .http10,
            target: request.target, host: request.host,
            fields: request.fields.pairs.map { "\($0.name):\($0.value)" }, body: request.body)
    }
}

extension [Output] {
    /// Appends an effect, joined to the previous one if it continues a body.
    mutating func add(_ effect: EdgeEffect) {
        switch (last, effect) {
        case (.edge(.part(let earlier))?, .part(let bytes)):
            self[count - 1] = .edge(.part(earlier + bytes))
        case (.response(let status, let fields, [])?, .write(let bytes)) where status > 101:
            let next = Output(write: bytes)
            guard next == .bytes(bytes) else { return append(next) }
            self[count - 1] = .response(status, fields: fields, body: bytes)
        case (_, .write(let bytes)): append(Output(write: bytes))
        case (_, .request(let request)): append(.request(RequestSummary(request)))
        case (_, .head(let head, let expectsContinue)):
            append(.head(RequestSummary(head), expectsContinue: expectsContinue))
        case (_, .refusing): append(.refusing)
        case (_, .upgradePeer(let request, let leftover)):
            append(.upgradePeer(RequestSummary(request), leftover: leftover))
        default: append(.edge(effect))
        }
    }

    /// The same outputs, without the reasons in close frames.
    var withoutCloseReasons: [Output] {
        map { if case .closeFrame(let code, _) = $0 { .closeFrame(code, reason: "") } else { $0 } }
    }
}
