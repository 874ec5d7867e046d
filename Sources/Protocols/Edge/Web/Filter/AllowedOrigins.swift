/// The web pages that may use a node, and the host names under which browsers may reach it.
///
/// A browser sends requests to any address for any page, so a firewall does not protect a node
/// from the sites that its users visit. Such a site has two ways in:
///
///     a cross-origin request    Host: localhost:8000       Origin: https://news.example
///     DNS rebinding             Host: news.example:8000    no Origin, or that of the Host
public enum AllowedOrigins: Equatable, Sendable {
    /// Any origin. This is safe if the node requires tokens, because a browser never adds one
    /// itself.
    case all
    /// These sites, loopback, and the host that the request is addressed to. A site without a
    /// scheme or a port stands for all of them.
    case only([Site])

    /// Why a request is refused; nil if it comes from a program or an allowed page.
    public func refusal(of request: HTTPRequest) -> ClientFilter.Refusal? {
        guard case .only(let sites) = self else { return nil }
        let isBrowser = request.mayBeFromBrowser
        guard isBrowser || request.fields.contains("origin") else { return nil }
        let host = Site(request.host)
        if isBrowser, !Self.isKnown(host, among: sites) { return .host(host?.host) }
        // A link from any site may open the console, whose page contains no data.
        let isLink = request.method == .get && request.path == "/" && !request.isWebSocketUpgrade
        guard let source = request.fields["origin"] ?? (isLink ? nil : request.fields["referer"])
        else { return isLink || !Self.isHiddenSite(request, host) ? nil : .origin(nil) }
        guard let page = Site(source) else { return .origin(nil) }
        // Some WebSocket libraries send the URL that they connect to as their origin.
        let isAllowed =
            page.isLoopback || page.host == host?.host || sites.contains { $0.includes(page) }
        return isAllowed ? nil : .origin(page.text)
    }

    private static func isKnown(_ host: Site?, among sites: [Site]) -> Bool {
        guard let host else { return false }
        return host.isAddress || host.isLoopback || sites.contains { $0.host == host.host }
    }

    /// True if the browser says that a page of another host, which it does not name, has caused
    /// the request. `same-site` includes the other hosts of a domain.
    private static func isHiddenSite(_ request: HTTPRequest, _ host: Site?) -> Bool {
        switch request.fields["sec-fetch-site"] {
        case "cross-site": true
        case "same-site": host?.isAddress != true && host?.isLoopback != true
        default: false
        }
    }

    /// The node addresses that are usable by a browser that sends this `Host`. For a remote
    /// browser, a loopback address would lead to its own machine.
    public static func addresses(_ all: [String], requestHost host: String) -> [String] {
        Site(host)?.isLoopback == true ? all : all.filter { Site($0)?.isLoopback != true }
    }
}

extension Site {
    fileprivate func includes(_ page: Site) -> Bool {
        host == page.host && (scheme == nil || scheme == page.scheme)
            && (port == nil || port == page.port)
    }
}
