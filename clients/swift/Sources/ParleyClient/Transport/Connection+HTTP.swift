import Foundation

/// The subset of HTTP/1.1 (RFC 9112) needed to talk to nodes and the proxies in front of them.
extension Connection {
    static func request(
        _ method: String, _ target: String, to address: Address, headers: [String: String] = [:],
        body: Data? = nil
    ) throws -> [UInt8] {
        var head = "\(method) \(address.prefix)\(target) HTTP/1.1\r\n"
        head += "Host: \(address.authority)\r\n"
        head += "User-Agent: parley-swift/\(Route.version)\r\n"
        for (name, value) in headers {
            guard value.utf8.allSatisfy({ $0 >= 0x20 && $0 != 0x7F }) else {
                throw ParleyError("The value of \(name) has a control character.")
            }
            head += "\(name): \(value)\r\n"
        }
        if method != "GET", method != "HEAD" { head += "Content-Length: \(body?.count ?? 0)\r\n" }
        return Array((head + "\r\n").utf8) + (body ?? Data())
    }

    /// Reads the status line and the header fields.
    func readHead(from node: String, until deadline: Double) async throws -> Parley.Answer {
        let words = try await line(until: deadline).split(separator: " ")
        guard words.count >= 2, words[0].hasPrefix("HTTP/1."), let status = Int(words[1]) else {
            throw ConnectionError("the response is not HTTP")
        }
        var headers: [String: String] = [:]
        while case let field = try await line(until: deadline), !field.isEmpty {
            guard let colon = field.firstIndex(of: ":"), headers.count < 200 else {
                throw ConnectionError("the response has malformed header fields")
            }
            headers[field[..<colon].lowercased()] =
                field[colon...].dropFirst().trimmingCharacters(in: .whitespaces)
        }
        if status < 200, status != 101 { return try await readHead(from: node, until: deadline) }
        return Parley.Answer(status: status, headers: headers, node: node)
    }

    func readBody(after head: Parley.Answer, until deadline: Double) async throws -> Data {
        if head.status == 204 || head.status == 304 { return Data() }
        if head.headers["transfer-encoding"]?.lowercased() == "chunked" {
            return try await readChunks(until: deadline)
        }
        if let length = head.headers["content-length"] {
            return try await take(Int(length), until: deadline)
        }
        do {
            while true { try await readMore(until: deadline) }
        } catch let failure as ConnectionError where failure.cause == Self.ended {
            return Data(exchange(&input, with: []))
        }
    }

    private func readChunks(until deadline: Double) async throws -> Data {
        var body = Data()
        while true {
            let size = Int(try await line(until: deadline).prefix(while: \.isHexDigit), radix: 16)
            if size == 0 { break }
            body += try await take(size, until: deadline)
            _ = try await line(until: deadline)
        }
        while try await !line(until: deadline).isEmpty {}
        return body
    }

    private func take(_ count: Int?, until deadline: Double) async throws -> Data {
        guard let count, count >= 0 else {
            throw ConnectionError("the response has a malformed length")
        }
        while input.count < count { try await readMore(until: deadline) }
        defer { input = ArraySlice(Array(input.dropFirst(count))) }
        return input.prefix(count).withUnsafeBytes { Data($0) }
    }

    private func line(until deadline: Double) async throws -> String {
        while true {
            if let end = input.firstIndex(of: 0x0A) {
                let line = input[..<end]
                input = input[(end + 1)...]
                return String(decoding: line.dropLast(line.last == 0x0D ? 1 : 0), as: UTF8.self)
            }
            guard input.count < 65_536 else { throw ConnectionError("the response is not HTTP") }
            try await readMore(until: deadline)
        }
    }

    private func readMore(until deadline: Double) async throws {
        guard try await read(until: deadline) else { throw ConnectionError("timed out") }
    }
}
