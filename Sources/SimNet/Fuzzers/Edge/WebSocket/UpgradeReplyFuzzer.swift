/// Checks the client's side of the opening handshake against servers that deviate in one point
/// (RFC 6455, 4.1).
struct UpgradeReplyFuzzer {
    private var prng: Prng

    static func run(_ prng: Prng) throws(Violation) {
        var fuzzer = UpgradeReplyFuzzer(prng: prng)
        try fuzzer.checkRequest()
        for _ in 0..<3 { try fuzzer.checkReply() }
    }

    private mutating func checkRequest() throws(Violation) {
        let key = WebSocketHandshake.key(drawing: &prng)
        try expect(Base64.decode(key.utf8)?.count, 16, "the size of the key \(key)")
        let offers = prng.oneIn(2)
        let request = WebSocketHandshake.request(
            host: "node:80", target: "/a", key: key, offersCompression: offers)
        let expected =
            "GET /a HTTP/1.1\r\nHost: node:80\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
            + "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: \(key)\r\n"
            + (offers ? "Sec-WebSocket-Extensions: \(HandshakeGenerator.deflate)\r\n\r\n" : "\r\n")
        try expect(String(decoding: request, as: UTF8.self), expected, "a client's handshake")
    }

    /// What servers may answer to the offer of compression, and whether a client can work with it.
    private static let extensions = [
        (HandshakeGenerator.deflate, true),
        ("permessage-deflate; server_no_context_takeover; server_max_window_bits=8", true),
        ("permessage-deflate", false), ("x-other; server_no_context_takeover", false), (";", false),
        (HandshakeGenerator.deflate + "; client_max_window_bits=12", false),
        (HandshakeGenerator.deflate + "; client_max_window_bits", false),
        (HandshakeGenerator.deflate + ", x-other", false),
    ]

    private mutating func checkReply() throws(Violation) {
        let (key, acceptance) = prng.oneOf(HandshakeGenerator.keys)
        var lines = [
            "HTTP/1.1 101" + prng.oneOf(["", " ", " Switching"]), "upgrade: WebSocket",
            "Connection: keep-alive, Upgrade", "Sec-WebSocket-Accept: \(acceptance)",
        ]
        let offered = prng.chance(3, in: 4)
        var isAccepted = false
        var status = UInt16?.some(101)
        switch prng.int(in: 0..<12) {
        case 0:
            let code: UInt16 = prng.oneOf([100, 200, 599])
            lines[0] = "HTTP/1.1 \(code) A"
            status = code
        case 1, 2:
            let rest = ["1.0 101", "1.1 10", "1.1 1010", "1.1 1x1", "1.1 099", "1.1 600"]
            lines[0] = "HTTP/" + prng.oneOf(rest)
            status = nil
        case 3: lines.remove(at: prng.int(in: 1..<4))
        case 4: lines[3] += "a"
        case 5: lines.append(prng.oneOf([lines[3], "Upgrade: h2c", "Sec-WebSocket-Protocol: a"]))
        case 6, 7: isAccepted = true
        default:
            let (value, isValid) = prng.oneOf(Self.extensions)
            lines.append("Sec-WebSocket-Extensions: \(value)")
            isAccepted = isValid && offered
        }
        let head = Array((lines.joined(separator: "\r\n") + "\r\n\r\n").utf8)
        let rest = prng.letters(prng.int(in: 0..<4))
        let reply = try? UpgradeReply.read(head + rest)
        try expect(reply?.status.code, status, quoted(head))
        guard let reply else { return }
        try expect(reply.rest, rest, "the bytes after \(quoted(head))")
        try expect(
            WebSocketHandshake.accepts(reply, key: key, offeredCompression: offered), isAccepted,
            "accepting \(quoted(head))")
        let part = Array(head[..<prng.int(in: 0..<head.count)])
        try expect(try? UpgradeReply.read(part) == nil, true, "waiting after \(quoted(part))")
    }
}
