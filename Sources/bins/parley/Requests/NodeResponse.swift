import LiveCodecs
import Protocols

// Tells a node's responses from those of a proxy in front of it. Only reads.

extension HTTPResponse {
    /// False if the response comes from a proxy, load balancer or captive portal. Its status then
    /// says nothing about locks, jobs or values: a 404 from a proxy without a backend does not mean
    /// that a lock is lost. `clients/tests/test_origins.py` has the cases, shared with the libraries.
    func isFromNode(method: String, path: String) -> Bool {
        let type = fields["content-type"]?.prefix { $0 != ";" }.filter { !$0.isWhitespace }
            .lowercased()
        let isTus = fields["tus-resumable"] != nil
        // A response to HEAD has no body to inspect.
        if method == "HEAD", path.hasPrefix("/images"), !isTus { return false }
        switch status.code {
        case 304: return true
        case 416 where isTus: return true
        case 400...:
            guard type == "application/problem+json" else { return false }
            let reader = JSONReader(maximumBytes: 64 << 20)
            return method == "HEAD"
                || (try? reader.parse(body)) != nil && reader.string("title") != nil
        case 200..<300:
            if path.hasPrefix("/images"), isTus || status.code == 206 { return true }
            if path == "/backup" || path == "/metrics" { return true }
            if method == "GET", path.hasPrefix("/cache/"), type == "application/octet-stream" {
                return fields["etag"].flatMap { UInt64($0.dropFirst().dropLast()) } != nil
            }
            // The caller parses the body anyway, and a large one is not worth parsing twice.
            let isObject =
                body.first { $0 > 0x20 } == UInt8(ascii: "{")
                && body.last { $0 > 0x20 } == UInt8(ascii: "}")
            return type == "application/json"
                && (method == "HEAD" || isObject && hasSignature(of: path, method))
        default: return false
        }
    }

    /// By path prefix, a field that every successful response from a node has. A proxy's
    /// `{"status": "ok"}` lacks it. The first match counts.
    private static let signatures = [
        ("/lock/", "lock_name"), ("/queue/", "queue"), ("/cache/", "key"), ("/registers/", "key"),
        ("/batch", "answers"), ("/images", "next"), ("/rooms/", "room_id"), ("/rooms", "rooms"),
        ("/users/", "rooms"), ("/cache", "values"), ("/registers", "registers"),
    ]

    private func hasSignature(of path: String, _ method: String) -> Bool {
        let path = path.prefix { $0 != "?" }
        if path == "/cache", method == "DELETE" { return mentions("prefix") }
        // `/cache/` is the list of keys.
        guard path != "/cache/",
            let (_, field) = Self.signatures.first(where: { path.hasPrefix($0.0) })
        else { return true }
        return mentions(field)
    }

    /// `Collection.contains(_:)` for a subsequence is not specialized, and far slower.
    private func mentions(_ field: String) -> Bool {
        let name = Array("\"\(field)\"".utf8)
        return body.indices.contains { body[$0] == name[0] && body[$0...].starts(with: name) }
    }

    /// For a response that is not from a node: whether the request may have reached one. Some proxies send 503 after
    /// they have forwarded a request.
    var mayHaveBeenForwarded: Bool { !(300..<500).contains(status.code) }

    /// The error message for a response that is not from a node.
    var notFromNodeMessage: String {
        "a response with status \(status.code) that is not from a node"
    }
}
