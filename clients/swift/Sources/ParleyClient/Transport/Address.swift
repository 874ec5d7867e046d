import Foundation

/// Where a node listens.
struct Address: Sendable, Hashable {
    let isEncrypted: Bool
    /// A host name or an IP address. IPv6 addresses are in brackets.
    let host: String
    /// The host, and the port unless the scheme implies it.
    let authority: String
    /// The path under which a proxy serves the node, without a trailing slash; usually empty.
    let prefix: String

    var url: String { (isEncrypted ? "https://" : "http://") + authority + prefix }

    var isNumeric: Bool { host.contains(":") || host.allSatisfy { $0.isNumber || $0 == "." } }

    /// Parses addresses separated by commas, semicolons or whitespace.
    static func list(_ text: String) throws -> [Address] {
        let words = text.split { $0 == "," || $0 == ";" || $0.isWhitespace }
        guard !words.isEmpty else { throw ParleyError("The list of nodes is empty.") }
        return try words.map { try Address(String($0)) }
    }

    private init(_ text: String) throws {
        let schemes = ["http": false, "ws": false, "https": true, "wss": true]
        guard let parts = URLComponents(string: text.contains("://") ? text : "http://" + text),
            let isEncrypted = schemes[parts.scheme?.lowercased() ?? ""],
            let host = parts.encodedHost, !host.isEmpty, (1...65_535).contains(parts.port ?? 80),
            parts.user == nil, parts.query == nil, parts.fragment?.isEmpty != false
        else { throw ParleyError("\(text) is not an address such as http://10.0.0.1:8000.") }
        (self.isEncrypted, self.host) = (isEncrypted, host)
        prefix = parts.percentEncodedPath.split(separator: "/").map { "/" + $0 }.joined()
        let port = parts.port ?? (text.contains("://") ? nil : 8000)
        authority = host + (port.map { ":\($0)" } ?? "")
    }
}
