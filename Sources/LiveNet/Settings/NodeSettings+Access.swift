import EdgeCodecs
import Protocols

/// The settings that say who may use a node.
extension NodeSettings {
    /// Where browsers reach the nodes. The ports of the members' links speak HTTP, too.
    var publicURLs: [String] {
        guard namedURLs.isEmpty else { return namedURLs }
        // Without an address of its own, the node's entry only completes the list.
        return members.filter { $0.id != node || !address.isEmpty }.map { "\($0.endpoint)" }
    }

    /// The web pages that may use the node.
    var pages: WelcomePages { access == .closed ? .all : .on(hosts: publicURLs) }

    mutating func readAccess(_ source: SettingSource) throws(SettingError) {
        access =
            try source.value("ACCESS", "open, watch or closed") { text in
                AccessMode.allCases.first { "\($0)" == text.lowercased() }
            } ?? .open
        for part in (source["ACCESS_ISSUERS"] ?? "").split(separator: ",") {
            let part = String(part.drop { $0.isWhitespace })
            // An issuer's name may have an equals sign, as a query has; a file's path seldom does.
            guard let mark = part.lastIndex(of: "="), mark != part.startIndex else {
                throw SettingError(
                    "ACCESS_ISSUERS", part,
                    "expected an issuer and its key: https://id.example.org=/etc/parley/id.pem")
            }
            let path = String(
                part[part.index(after: mark)...].reversed().drop { $0.isWhitespace }.reversed())
            do {
                issuers[String(part[..<mark])] = try IssuerKey(pem: try readBytes(path))
            } catch {
                throw SettingError("ACCESS_ISSUERS", path, "\(error)")
            }
        }
        for url in PeerList.items(source["PUBLIC_URLS"] ?? "") {
            let parts = url.split(separator: "/")
            let hasScheme = ["http:", "https:"].contains(parts.first?.lowercased())
            guard parts.count == (hasScheme ? 2 : 1), !url.contains("@") else {
                throw SettingError(
                    "PUBLIC_URLS", url, "expected an address such as https://host:8000")
            }
            namedURLs.append(parts.joined(separator: "//"))
        }
        guard access == .open || keySource == .cluster else {
            throw SettingError(
                "ACCESS=\(access) needs CLUSTER_KEY: it keeps strangers from being members, and the keys for "
                    + "tokens follow from it. Make one with `openssl rand -hex 32` and give it to all members"
            )
        }
    }
}
