/// A client's opening handshake, and the effects that it must cause (RFC 6455, 4; RFC 7692, 7.1).
struct HandshakeGenerator {
    private(set) var bytes: [UInt8] = []
    private(set) var expected: [Output] = []
    private(set) var isAccepted = true
    private(set) var isCompressed = false
    /// False for a request that an HTTP port would treat as an ordinary one.
    private(set) var isUpgrade = true

    /// Keys and their `Sec-WebSocket-Accept`, computed elsewhere. The first is from RFC 6455, 1.3.
    static let keys = [
        ("dGhlIHNhbXBsZSBub25jZQ==", "s3pPLMBiTxaQ9kYGzzhZRbK+xOo="),
        ("x3JJHMbDL1EzLkh9GBhXDw==", "HSmrc0sMlYUkAGmm5OPpG2HaGWk="),
    ]
    static let deflate =
        "permessage-deflate; server_no_context_takeover; client_no_context_takeover"

    private var prng: Prng
    private var line = "GET /chat HTTP/1.1"
    /// The values of each field.
    private var upgrade = ["websocket"]
    private var connection = ["Upgrade"]
    private var version = ["13"]
    private var key: [String] = []
    private var offers: [String] = []
    private var body = ""

    init(allowsCompression: Bool, _ seeded: Prng) {
        prng = seeded
        let (sent, acceptance) = prng.oneOf(Self.keys)
        key = [sent]
        if prng.oneIn(3) {
            upgrade = ["h2c, WebSocket"]
            connection = ["keep-alive, upgrade"]
        }
        var fields = [
            "Connection: Upgrade", "Sec-WebSocket-Accept: \(acceptance)", "Upgrade: websocket",
        ]
        if let agreed = chooseOffers(), allowsCompression {
            fields.append("Sec-WebSocket-Extensions: \(agreed)")
            isCompressed = true
        }
        let subprotocols = prng.oneOf([[], [], [""], ["chat"], ["chat\t , other"]])
        if subprotocols.first?.isEmpty == false { fields.append("Sec-WebSocket-Protocol: chat") }
        let origins = prng.oneOf([[], ["http://node"], ["http://other"]])
        expected = [.response(101, fields: fields.sorted(), body: []), .edge(.opened)]
        if prng.oneIn(4) { addDefect() }
        var text = line + "\r\nHost: node\r\n"
        for (name, values) in [
            ("Upgrade", upgrade), ("Connection", connection), ("Sec-WebSocket-Version", version),
            ("Sec-WebSocket-Key", key), ("Sec-WebSocket-Extensions", offers), ("Origin", origins),
            ("Sec-WebSocket-Protocol", subprotocols), ("Content-Length", ["\(body.count)"]),
        ] {
            for value in values { text += "\(name): \(value)\r\n" }
        }
        bytes = Array((text + "\r\n" + body).utf8)
    }

    /// The parameters of an offer. A server window of less than 12 bits is too small.
    private static let parameters: [(name: String, value: String, isAcceptable: Bool)] = [
        ("server_no_context_takeover", "", true), ("server_no_context_takeover", "=1", false),
        ("client_no_context_takeover", "", true), ("client_no_context_takeover", "=1", false),
        ("server_max_window_bits", "=12", true), ("server_max_window_bits", " =\t\"1\\5\"", true),
        ("server_max_window_bits", "=11", false), ("server_max_window_bits", "=16", false),
        ("server_max_window_bits", "", false), ("client_max_window_bits", "", true),
        ("client_max_window_bits", "=8", true), ("client_max_window_bits", "=7", false),
        ("client_max_window_bits", "=09", false), ("other", "", false),
    ]

    /// Returns the response to the first acceptable offer.
    private mutating func chooseOffers() -> String? {
        var agreed: String?
        for _ in 0..<prng.int(in: 0..<4) {
            let name = prng.oneIn(5) ? "x-other" : "permessage-deflate"
            let chosen = (0..<prng.int(in: 0..<3)).map { _ in prng.oneOf(Self.parameters) }
            var text = prng.anyCase(name)
            for parameter in chosen {
                text += prng.oneOf([";", "; ", " ;\t"]) + prng.anyCase(parameter.name)
                text += parameter.value
            }
            if offers.isEmpty || prng.oneIn(3) {
                offers.append(text + prng.oneOf(["", "", ","]))
            } else {
                offers[offers.count - 1] += prng.oneOf([",", " , ", ", ,"]) + text
            }
            guard agreed == nil, name != "x-other", chosen.allSatisfy(\.isAcceptable),
                chosen.count < 2 || chosen[0].name != chosen[1].name
            else { continue }
            let limitsServer = chosen.contains { $0.name == "server_max_window_bits" }
            agreed = Self.deflate + (limitsServer ? "; server_max_window_bits=12" : "")
        }
        return agreed
    }

    private mutating func addDefect() {
        let upgradeRequired = Output.rejection(
            426,
            fields: [
                "Connection: Upgrade, close", "Upgrade: websocket", "Sec-WebSocket-Version: 13",
            ])
        isAccepted = false
        isCompressed = false
        expected = Output.rejection(400)
        switch prng.int(in: 0..<9) {
        case 0:
            upgrade = prng.oneOf([[], ["h2c"]])
            isUpgrade = false
        case 1:
            connection = prng.oneOf([[], ["keep-alive"]])
            isUpgrade = false
        case 2:
            line = "GET /chat HTTP/1.0"
            isUpgrade = false
        case 3:
            version = prng.oneOf([[], ["8"], ["13", "13"]])
            expected = upgradeRequired
        case 4:
            line = "POST /chat HTTP/1.1"
            expected = Output.rejection(405, fields: ["Allow: GET", "Connection: close"])
        case 5: body = "a"
        case 6:
            let unpadded = String(key[0].dropLast(2))
            key = prng.oneOf([[], key + key, [unpadded], ["AAAA"], [unpadded + "AA"], ["?"]])
        default:
            offers.append(
                prng.oneOf([
                    "", ",", "a b", "a;", "a; b=", "a; b=\"\"", "a; b=\"c", "a; b=\"c d\"", "=",
                    "a; b=\"\\", "a; b=c=d", "a, ;",
                ]))
        }
        if !isUpgrade { expected = upgradeRequired }
    }
}
