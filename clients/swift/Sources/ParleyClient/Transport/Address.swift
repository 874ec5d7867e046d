import Foundation

/// Where a node listens.
struct Address: Sendable, Hashable {
    private(set) var isEncrypted: Bool
    /// A host name or an IP address. IPv6 addresses are in brackets.
    let host: String
    /// The host, and the port unless the scheme implies it.
    let authority: String
    /// The path under which a proxy serves the node, without a trailing slash; usually empty.
    let prefix: String

    var url: String { (isEncrypted ? "https://" : "http://") + authority + prefix }

    var isNumeric: Bool { host.contains(":") || host.allSatisfy { $0.isNumber || $0 == "." } }

    /// True if others on the network can read the requests.
    var isExposed: Bool {
        let isLocal = ["localhost", "[::1]", "[::]", "0.0.0.0"].contains(host.lowercased())
        return !isEncrypted && !isLocal && !(isNumeric && host.hasPrefix("127."))
    }

    /// Parses addresses separated by commas, semicolons or whitespace. One without a scheme uses
    /// TLS if the environment says that its node does.
    static func list(_ text: String) throws -> [Address] {
        func words(_ text: String?) -> [String] {
            (text ?? "").split { $0 == "," || $0 == ";" || $0.isWhitespace }.map(String.init)
        }
        guard !words(text).isEmpty else { throw ParleyError("The list of nodes is empty.") }
        let environment = ProcessInfo.processInfo.environment
        let listed = words(environment["PARLEY_HTTP_NODES"]).compactMap { try? Address($0) }
            .filter(\.isEncrypted)
            .map { ($0.authority == $0.host ? "\($0.host):443" : $0.authority).lowercased() }
        let requiresTLS = words(environment["TLS_REQUIRED"]) == ["1"]
        return try words(text).map { word in
            var address = try Address(word)
            guard !word.contains("://") else { return address }
            address.isEncrypted =
                listed.contains(address.authority.lowercased()) || requiresTLS && address.isExposed
            return address
        }
    }

    private init(_ text: String) throws {
        let schemes = ["http": false, "ws": false, "https": true, "wss": true]
        guard let parts = URLComponents(string: text.contains("://") ? text : "http://" + text),
            let isEncrypted = schemes[parts.scheme?.lowercased() ?? ""],
            let host = parts.encodedHost, !host.isEmpty, (1...65_535).contains(parts.port ?? 80),
            parts.user == nil, parts.query == nil, parts.fragment?.isEmpty != false
        else { throw ParleyError("\(text) is not an address such as http://10.0.0.1:8000.") }
        self.isEncrypted = isEncrypted
        self.host = host
        prefix = parts.percentEncodedPath.split(separator: "/").map { "/" + $0 }.joined()
        let port = parts.port ?? (text.contains("://") ? nil : 8000)
        authority = host + (port.map { ":\($0)" } ?? "")
    }
}
