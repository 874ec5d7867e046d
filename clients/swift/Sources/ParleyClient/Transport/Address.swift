import Foundation

/// Where a node listens.
struct Address: Sendable {
    let isEncrypted: Bool
    /// The host, and the port unless it is that of the scheme.
    let authority: String

    var url: String { (isEncrypted ? "https://" : "http://") + authority }

    /// Reads addresses with commas, semicolons or white space between them.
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
            parts.path.allSatisfy({ $0 == "/" }), parts.user == nil, parts.query == nil
        else { throw ParleyError("\(text) is no address such as http://10.0.0.1:8000.") }
        self.isEncrypted = isEncrypted
        let port = parts.port ?? (text.contains("://") ? nil : 8000)
        authority = host + (port.map { ":\($0)" } ?? "")
    }
}
