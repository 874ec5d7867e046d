import LiveLoop
import Protocols

/// The settings that say whom a node serves without a token.
extension NodeSettings {
    /// True if clients with other addresses than loopback are refused.
    public var servesOnlyLoopback: Bool { filter(isLoopback: false).refusalOfAddress != nil }

    /// The filter for a client. It depends on `access`, so it must not be kept.
    func filter(isLoopback: Bool, isCaughtUp: Bool = true) -> ClientFilter {
        ClientFilter(
            isClosed: access == .closed, hasAccessSetting: configuredAccess != nil,
            admitsRemoteMembers: keySource != .none || isInsecure, origins: allowedOrigins,
            isLoopback: isLoopback, isCaughtUp: isCaughtUp)
    }

    /// Reads `ALLOWED_ORIGINS`, and adds the nodes' own hosts.
    mutating func readAllowedOrigins(_ source: SettingSource) throws(SettingError) {
        let items = PeerList.items(source["ALLOWED_ORIGINS"] ?? "")
        var sites = ownHosts
        for item in items where item != "*" {
            // A path would suggest that the site's other pages are refused.
            let hasPath = item.split(separator: "/").count > (item.contains("://") ? 2 : 1)
            guard let site = Site(item), !hasPath else {
                throw SettingError(
                    "ALLOWED_ORIGINS", item,
                    "expected an origin such as https://app.example.org, a host name, or *")
            }
            sites.append(site)
        }
        allowedOrigins = items.contains("*") ? .all : .only(sites)
    }

    /// Without schemes and ports.
    private var ownHosts: [Site] {
        let endpoints = members.map(\.endpoint) + [webSocket, http, xmlRPC, tcp].compactMap { $0 }
        let addresses = configuredURLs + endpoints.map(\.description) + [Self.hostName]
        return addresses.compactMap { Site($0) }.compactMap { Site($0.host) }
    }
}
