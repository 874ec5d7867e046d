import LiveLoop
import LiveRoutes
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

    /// The providers that have a prefix, if the caller may export or erase their users.
    func prefixedIssuers(shownTo caller: Access?) -> [Issuer] {
        let rooms = Permission(Permission.moderate, nil, isWrite: false)
        guard access != .closed || caller?.allows(rooms) == true else { return [] }
        return providers.map(\.issuer).filter { $0.policy.userPrefix != .empty }
    }

    /// The identity providers from `ACCESS_ISSUERS` or `CONFIG_FILE`, for command-line tools.
    public static func providers(
        in environment: [String: String]
    ) throws(SettingError) -> [IdentityProvider] {
        let source = try SettingSource(arguments: [], environment: environment)
        return try IssuerList.providers(source)
    }

    mutating func readAccess(_ source: SettingSource) throws(SettingError) {
        configuredAccess = try source.value("ACCESS", "open, watch or closed") { text in
            AccessMode.allCases.first { "\($0)" == text.lowercased() }
        }
        providers = try IssuerList.providers(source)
        access = configuredAccess ?? (providers.isEmpty ? .open : .closed)
        for url in PeerList.items(source["PUBLIC_URLS"] ?? "") {
            let parts = url.split(separator: "/")
            let hasScheme = ["http:", "https:"].contains(parts.first?.lowercased())
            guard parts.count == (hasScheme ? 2 : 1), !url.contains("@") else {
                throw SettingError(
                    "PUBLIC_URLS", url, "expected an address such as https://host:8000")
            }
            configuredURLs.append(parts.joined(separator: "//"))
        }
        let isTLSRequired = try source.flag("TLS_REQUIRED")
        allowsPlainTokens = !isTLSRequired && source["TLS_REQUIRED"] != nil
        if isTLSRequired, certificate == nil || configuredAccess ?? .closed != .closed {
            throw SettingError("TLS_REQUIRED needs ACCESS=closed, TLS_CERT and TLS_KEY")
        }
        if let missingKeyError { throw missingKeyError }
    }

    /// No setting determines the mode, so the cluster's `AccessRecord` does.
    var followsAccessRecord: Bool { configuredAccess == nil && providers.isEmpty }

    /// Whether tokens from other machines are refused without TLS.
    var requiresTLS: Bool { access == .closed && certificate != nil && !allowsPlainTokens }

    /// Set if the node's mode needs a key that it lacks.
    var missingKeyError: SettingError? {
        guard access != .open, keySource != .cluster else { return nil }
        guard !followsAccessRecord else {
            return SettingError(
                "this node's data belongs to a closed cluster, but CLUSTER_KEY is not set: give it the "
                    + "members' key, or set ACCESS=open to serve that data without tokens")
        }
        return SettingError(
            (configuredAccess == nil ? "ACCESS_ISSUERS closes the node, which" : "ACCESS=\(access)")
                + " needs CLUSTER_KEY: it authenticates the members, and the keys for "
                + "tokens are derived from it. Generate one with `openssl rand -hex 32` and give it to all members"
        )
    }
}
