import Foundation

/// The format of `POST /bulk`, which carries independent operations and a response for each.
enum Bulk {
    /// The operations that a connection has recently carried in bulks.
    struct Load {
        /// A node's default `RATE_LIMIT`, per second.
        private static let rate = 1_000.0
        private var drainedAt = 0.0

        var hasRoom: Bool { drainedAt - now() < 1 }

        mutating func add(_ count: Int) {
            drainedAt = max(drainedAt, now()) + Double(count) / Self.rate
        }
    }

    static let maxOperations = 256
    /// A node accepts 1 MiB.
    static let maxBytes = 512 << 10
    static let maxReceives = 8

    /// How many of the first requests fit into one bulk.
    static func fittingCount(of requests: some Sequence<Request>) -> Int {
        var count = 0
        var bytes = 0
        var receives = 0
        for request in requests.prefix(maxOperations) {
            bytes += 256 + request.target.utf8.count + (request.body?.count ?? 0)
            if request.route.path.hasSuffix("/receive") { receives += 1 }
            guard request.isShareable, bytes <= maxBytes, receives <= maxReceives else { break }
            count += 1
        }
        return count
    }

    /// The requests must be all reads or all changes.
    static func request(_ requests: [Request]) throws -> Request {
        var bulk = try Request("bulk")
        bulk.headers["Content-Type"] = "application/json"
        bulk.operations = requests
        bulk.isRead = requests[0].isRead
        bulk.isRetryable = requests.allSatisfy(\.isRetryable)
        bulk.waitsForRoom = false
        return bulk
    }

    static func body(of requests: [Request]) throws -> Data {
        Parley.Operation.body(of: try requests.map(Parley.Operation.init))
    }

    /// The node, or a proxy, has done nothing because it does not accept this bulk or list.
    static func isRefused(_ answer: Parley.Answer) -> Bool {
        (400..<500).contains(answer.status) && ![401, 408, 429].contains(answer.status)
    }

    /// The response to each operation; nil if the body is malformed. A failure of the whole
    /// request applies to all operations.
    static func responses(in answer: Parley.Answer, count: Int) -> [Parley.Answer]? {
        guard answer.status == 200, !answer.isForeign else {
            return Array(repeating: answer, count: count)
        }
        let list = members(of: answer.bytes)["responses"] ?? Data()
        let responses: [Parley.Answer] = parts(of: list).compactMap { text in
            let fields = members(of: text)
            guard let status = decode(Int.self, fields["status"]) else { return nil }
            var headers = decode([String: String].self, fields["headers"]) ?? [:]
            headers[LeaderTracker.header] = answer.headers[LeaderTracker.header]
            return Parley.Answer(
                status: status, headers: headers, node: answer.node,
                bytes: Data(fields["body"] ?? Data()), sentAt: answer.sentAt,
                isRetryInDoubt: answer.isRetryInDoubt)
        }
        return responses.count == count ? responses : nil
    }

    private static func decode<Value: Decodable>(_ type: Value.Type, _ text: Data?) -> Value? {
        text.flatMap { try? JSONDecoder().decode(type, from: $0) }
    }

    /// The members of an object, still encoded, so that numbers keep their digits.
    private static func members(of object: Data) -> [String: Data] {
        var members: [String: Data] = [:]
        for part in parts(of: object) {
            guard let colon = part.firstIndex(of: UInt8(ascii: ":")) else { continue }
            let name = part[..<colon].filter { $0 > UInt8(ascii: "\"") }
            members[String(decoding: name, as: UTF8.self)] = part[(colon + 1)...]
        }
        return members
    }

    /// Splits an array or an object at its own commas.
    private static func parts(of text: Data) -> [Data] {
        var parts: [Data] = []
        var depth = 0
        var start = text.startIndex
        var isInString = false
        var isEscaped = false
        for (index, byte) in zip(text.indices, text) {
            if isInString {
                isInString = isEscaped || byte != UInt8(ascii: "\"")
                isEscaped = !isEscaped && byte == UInt8(ascii: "\\")
                continue
            }
            switch Unicode.Scalar(byte) {
            case "\"": isInString = true
            case "[", "{":
                depth += 1
                if depth == 1 { start = index + 1 }
            case "]", "}":
                depth -= 1
                if depth == 0 { return parts + [text[start..<index]] }
            case "," where depth == 1:
                parts.append(text[start..<index])
                start = index + 1
            default: break
            }
        }
        return []
    }
}
