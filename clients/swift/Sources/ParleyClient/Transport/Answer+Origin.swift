import Foundation

extension Parley.Answer {
    /// False for a response from a proxy, a load balancer or a captive portal. Its status says
    /// nothing about locks, jobs or values: a 404 from a proxy without a backend does not mean "no
    /// value".
    func isFromNode(method: String, path: String) -> Bool {
        let isTus = headers["tus-resumable"] != nil
        // A response to HEAD has no body to identify it by.
        if method == "HEAD", path.hasPrefix("/images"), !isTus { return false }
        switch status {
        case 304: return true
        case 416 where isTus: return true
        case 400...:
            guard mediaType == "application/problem+json" else { return false }
            return method == "HEAD" || json["title"].string != nil
        case 200..<300:
            if path.hasPrefix("/images"), isTus || status == 206 { return true }
            if ["/metrics", "/openapi.yaml", "/backup", "/clients/"].contains(where: path.hasPrefix)
            {
                return true
            }
            if path.hasPrefix("/cache/"), method == "GET" || method == "HEAD", versionOfBytes != nil
            {
                return true
            }
            return mediaType == "application/json"
                && (method == "HEAD" || isInBraces && hasSignature(of: "\(method) \(path) "))
        default: return false
        }
    }

    /// Nil unless the body is a cached value of bytes. A proxy that compresses makes the tag weak.
    var versionOfBytes: Int? {
        guard mediaType == Request.bytesType else { return nil }
        return headers["etag"].flatMap { Int($0.trimmingPrefix("W/").filter { $0 != "\"" }) }
    }

    /// By route, a field in every successful response of a node. A proxy's `{"status": "ok"}` lacks
    /// it. The first match counts.
    private static let signatures = [
        (" /lock/", "lock_name"), (" /queue/", "queue"), (" /cache/", "key"),
        (" /registers/", "key"), ("DELETE /cache ", "prefix"), (" /cache ", "values"),
        (" /registers ", "registers"),
        (" /batch", "answers"), (" /bulk", "responses"), (" /images", "next"),
        ("/signals ", "status"), ("GET /rooms ", "rooms"), ("/inbox ", "rooms"),
        ("/badge ", "badge_count"), (" /rooms", "room_id"),
    ].map { (route: Data($0.0.utf8), field: Data("\"\($0.1)\"".utf8)) }

    private func hasSignature(of route: String) -> Bool {
        let route = Data(route.utf8)
        let signature = Self.signatures.first { route.range(of: $0.route) != nil }
        return signature.map { bytes.range(of: $0.field) != nil } ?? true
    }

    /// Lower case and without parameters (RFC 9110, section 8.3.1).
    private var mediaType: String {
        let type = headers["content-type"]?.prefix { $0 != ";" } ?? ""
        return type.trimmingCharacters(in: .whitespaces).lowercased()
    }

    /// The caller parses the body anyway, and a large one is not worth parsing twice.
    private var isInBraces: Bool {
        bytes.first { $0 > 0x20 } == UInt8(ascii: "{")
            && bytes.last { $0 > 0x20 } == UInt8(ascii: "}")
    }
}
