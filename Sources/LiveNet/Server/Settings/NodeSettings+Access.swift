import EdgeCodecs
import LiveCore
import Protocols

/// Access control settings.
extension NodeSettings {
    /// The addresses at which browsers reach the nodes.
    ///
    /// A node knows only its own HTTP port, so it assumes the same port offset on all nodes: if it
    /// uses 7001 and 8001, the peer at 7002 serves HTTP on 8002. Without an HTTP port, clients use
    /// the peer ports.
    var publicURLs: [String] {
        guard configuredURLs.isEmpty else { return configuredURLs }
        // If this node has no configured address, its entry is only a placeholder.
        let listed = members.filter { $0.id != node || !address.isEmpty }
        guard let http else { return listed.map { "\($0.endpoint)" } }
        let localMember = listed.first { $0.id == node }
        return listed.map { member in
            let offset = localMember.map { Int(member.endpoint.port) - Int($0.endpoint.port) } ?? 0
            let port = UInt16(exactly: Int(http.port) + offset) ?? http.port
            return "\(Endpoint(host: member.endpoint.host, port: port))"
        }
    }

    /// The identity providers, by every `iss` that their tokens may have.
    public var issuers: [String: Issuer] { IdentityProvider.issuers(of: providers) }

    /// The identity providers from `ACCESS_ISSUERS` or `CONFIG_FILE`, for command-line tools.
    public static func providers(
        in environment: [String: String]
    ) throws(SettingError) -> [IdentityProvider] {
        let source = try SettingSource(arguments: [], environment: environment)
        return try IssuerList.providers(source["ACCESS_ISSUERS"] ?? "")
    }

    mutating func readAccess(_ source: SettingSource) throws(SettingError) {
        configuredAccess = try source.value("ACCESS", "open, watch or closed") { text in
            AccessMode.allCases.first { "\($0)" == text.lowercased() }
        }
        access = configuredAccess ?? .open
        providers = try IssuerList.providers(source["ACCESS_ISSUERS"] ?? "")
        for url in PeerList.items(source["PUBLIC_URLS"] ?? "") {
            let parts = url.split(separator: "/")
            let hasScheme = ["http:", "https:"].contains(parts.first?.lowercased())
            guard parts.count == (hasScheme ? 2 : 1), !url.contains("@") else {
                throw SettingError(
                    "PUBLIC_URLS", url, "expected an address such as https://host:8000")
            }
            configuredURLs.append(parts.joined(separator: "//"))
        }
        requiresTLS = try source.flag("TLS_REQUIRED")
        guard !requiresTLS || access == .closed && certificate != nil else {
            throw SettingError("TLS_REQUIRED needs ACCESS=closed, TLS_CERT and TLS_KEY")
        }
        guard access == .open || keySource == .cluster else {
            throw SettingError(
                "ACCESS=\(access) needs CLUSTER_KEY: it authenticates the members, and the keys for "
                    + "tokens are derived from it. Generate one with `openssl rand -hex 32` and give it to all members"
            )
        }
    }
}
