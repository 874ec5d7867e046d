/// Builds request targets and URLs from their parts, and expects the edge to find those parts again.
struct AddressFuzzer {
    private var prng: Prng

    static func run(_ prng: Prng) throws(Violation) {
        var fuzzer = AddressFuzzer(prng: prng)
        for _ in 0..<3 {
            try fuzzer.checkTarget()
            try fuzzer.checkURL()
            try FilterFuzzer.run(fuzzer.prng.split())
        }
    }

    // MARK: Targets (RFC 3986, 3.3 and 3.4)

    /// A component as it is sent and as it is meant.
    private mutating func component(isInQuery: Bool) -> (sent: String, meant: String) {
        let parts = [
            ("a", "a"), ("Z9", "Z9"), ("%2F", "/"), ("%2b", "+"), ("%26%3D", "&="),
            ("%c3%A9", "é"), ("+", isInQuery ? " " : "+"),
        ]
        let chosen = (0..<prng.int(in: 0..<3)).map { _ in prng.oneOf(parts) }
        return (chosen.map(\.0).joined(), chosen.map(\.1).joined())
    }

    private mutating func checkTarget() throws(Violation) {
        let segments = (0..<prng.int(in: 1..<4)).map { _ in component(isInQuery: false) }
        var items: [String] = []
        var query: [[String]] = []
        for _ in 0..<prng.int(in: 0..<4) {
            var name = component(isInQuery: true)
            if prng.oneIn(5) { name = ("access_token", "access_token") }
            let value = prng.oneIn(4) ? nil : component(isInQuery: true)
            items.append(name.sent + (value.map { "=" + $0.sent } ?? ""))
            if items.last != "" { query.append([name.meant, value?.meant ?? ""]) }
        }
        let path = "/" + segments.map(\.sent).joined(separator: "/")
        let text = items.isEmpty ? path : path + "?" + items.joined(separator: "&")
        let target = try? HTTPTarget(text)
        try expect(target?.segments, path == "/" ? [] : segments.map(\.meant), text)
        try expect(target?.query.map { [$0.name, $0.value] }, query, text)
        for name in query.map({ $0[0] }) + ["absent"] {
            try expect(target?[name], query.first { $0[0] == name }?[1], "\(name) in \(text)")
        }
        try expect(
            HTTPRequest(method: .get, target: text).hasTokenInQuery,
            items.contains { $0.hasPrefix("access_token=") }, "a token in \(text)")
        let invalid = text + prng.oneOf(["%", "%4", "%4g", "%g4", "%ff", "%c3"])
        try expect(try? HTTPTarget(invalid), nil, invalid)
    }

    // MARK: WebSocket URLs

    private mutating func checkURL() throws(Violation) {
        let isEncrypted = prng.oneIn(2)
        let scheme = isEncrypted ? "wss://" : "ws://"
        let (sentHost, host) = prng.oneOf([("a.b", "a.b"), ("[::1]", "::1"), ("!~", "!~")])
        let port: UInt16? = prng.oneOf([nil, 1, 65_535])
        let (path, target) = prng.oneOf([
            ("", "/"), ("/", "/"), ("/a:b?c", "/a:b?c"), ("?a", "/?a"), ("#a", "/"), ("/a#b", "/a"),
        ])
        let rest = sentHost + (port.map { ":\($0)" } ?? "") + path
        let url = WebSocketURL(address: isEncrypted || prng.oneIn(2) ? scheme + rest : rest)
        let authority = "\(sentHost):\(port ?? (isEncrypted ? 443 : 80))"
        let full = scheme + authority + (target == "/" ? "" : target)
        try expect(
            url.map { [$0.host, $0.target, $0.authority, $0.description, $0.address] },
            [host, target, authority, full, isEncrypted || target != "/" ? full : authority], rest)
        let invalid = prng.oneOf([
            "http://a", "ws://", "ws://:1", "ws://a:0", "ws://a:65536", "ws://a:", "ws://u@a",
            "ws://a b", "ws://a\u{7F}",
        ])
        try expect(WebSocketURL(invalid), nil, invalid)
    }
}
