/// Sends one request from some address, program or page to a node with some settings, and checks
/// that it is served exactly if docs/building/Access.md says so.
enum FilterFuzzer {
    private enum Request: CaseIterable {
        case read
        case write
        case longWrite
        case health
        case handshake
        case link
    }

    /// `listed.example` is in `ALLOWED_ORIGINS`.
    private static let hosts = [
        ("localhost", true), ("127.0.0.1", true), ("[::1]", true), ("10.0.0.1", true),
        ("listed.example", true), ("news.example", false), ("localhost.example", false),
        ("10.0.0.1.example", false), ("news", false),
    ]
    private static let pages = [
        ("http://localhost:3000", true), ("http://127.0.0.1", true),
        ("https://listed.example", true), ("https://other.example", false),
        ("http://listed.example.org", false), ("http://10.0.0.2", false), ("null", false),
    ]

    static func run(_ seeded: Prng) throws(Violation) {
        var prng = seeded
        let isClosed = prng.oneIn(4)
        let hasAccessSetting = prng.oneIn(2)
        let hasKey = prng.oneIn(2)
        let isLoopback = prng.oneIn(2)
        let request = prng.oneOf(Request.allCases)
        let (host, isKnownHost) = prng.oneOf(hosts)

        var fields = "Host: \(prng.anyCase(host))\(prng.oneOf(["", ":8000"]))\r\n"
        var isAllowedPage = true
        if request != .link, prng.oneIn(2) {
            let (page, isAllowed) = prng.oneIn(3) ? ("http://\(host)", true) : prng.oneOf(pages)
            fields += browserFields(page: page, isRead: request == .read, &prng)
            isAllowedPage = isAllowed && isKnownHost
        } else {
            fields += programFields(host: host, &prng)
        }
        let isExempt = request == .health || request == .link && hasKey
        let isServed = isClosed || isAllowedPage && (hasAccessSetting || isLoopback || isExempt)

        var limits = EdgeLimits()
        limits.allowsWebSocket = true
        limits.reportsHeads = true
        let kind: EdgeKind = request == .handshake && prng.oneIn(2) ? .webSocket : .http
        var edge = ClientEdge(kind: kind, limits: limits, at: .zero)
        edge.filter = ClientFilter(
            isClosed: isClosed, hasAccessSetting: hasAccessSetting, admitsRemoteMembers: hasKey,
            origins: .only(["listed.example"].compactMap { Site($0) }), isLoopback: isLoopback)
        let text = head(of: request, &prng) + fields + "\r\n"
        var out = Outbox<EdgeEffect>()
        edge.step(.received(Array(text.utf8)), at: .zero, into: &out)
        try expect(
            [out.effects.contains(where: isProgress), out.effects.contains(.refused(forbidden))],
            [isServed, !isServed], "served and refused for \(text) with \(edge.filter)")
    }

    private static let forbidden = HTTPStatus(403)

    private static func isProgress(_ effect: EdgeEffect) -> Bool {
        switch effect {
        case .request, .head, .opened, .upgradePeer: true
        default: false
        }
    }

    private static func head(of request: Request, _ prng: inout Prng) -> String {
        // Only a plain read of /health is a health check.
        let path = prng.oneOf(["/", "/health", "/cache/a"])
        switch request {
        case .read: return "GET \(prng.oneOf(["/backup", "/images/a", "/health/a"])) HTTP/1.1\r\n"
        case .write: return "\(prng.oneOf(["POST", "DELETE", "OPTIONS"])) \(path) HTTP/1.1\r\n"
        case .longWrite: return "POST \(path) HTTP/1.1\r\nContent-Length: 9000\r\n"
        case .health: return prng.oneOf(["GET /health", "HEAD /ready?a"]) + " HTTP/1.1\r\n"
        case .handshake:
            return "GET \(path) HTTP/1.1\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
                + "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: \(HandshakeGenerator.keys[0].0)\r\n"
        case .link: return "GET / HTTP/1.1\r\nUpgrade: parley-peer\r\nConnection: Upgrade\r\n"
        }
    }

    /// A page may pose as a program. For `<img>` and the like, its browser sends no `Origin`.
    private static func browserFields(page: String, isRead: Bool, _ prng: inout Prng) -> String {
        let identity = prng.oneOf([
            "User-Agent: Mozilla/5.0 Gecko/20100101\r\nAccept-Language: en\r\n",
            "User-Agent: node\r\nAccept-Language: *\r\nAccept-Encoding: gzip, deflate\r\n",
        ])
        guard isRead, prng.oneIn(2) else { return identity + "Origin: \(page)\r\n" }
        return identity
            + (page == "null" ? "Sec-Fetch-Site: cross-site\r\n" : "Referer: \(page)/a?b\r\n")
    }

    private static func programFields(host: String, _ prng: inout Prng) -> String {
        prng.oneOf([
            "", "Origin: http://\(host):8000\r\n", "Referer: https://other.example/\r\n",
            "User-Agent: Mozilla/5.0 (Windows NT 10.0) PowerShell/7.4\r\n",
            "Accept-Language: *\r\nSec-Fetch-Mode: cors\r\n",
            "Accept-Language: *\r\nAccept-Encoding: gzip,br\r\n",
        ])
    }
}
