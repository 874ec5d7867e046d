/// The reason that an opening handshake is rejected (RFC 6455, 4.2).
public enum WebSocketRefusal: UInt8, Error, Equatable, Sendable, CaseIterable {
    /// Plain HTTP, or an upgrade to another protocol.
    case notAnUpgrade
    /// A method other than GET.
    case wrongMethod
    /// A request with a body, whose bytes could be mistaken for frames.
    case unexpectedBody
    /// The version is missing or is not 13.
    case unsupportedVersion
    /// A key that is missing, repeated or not 16 bytes in base64.
    case badKey
    /// The extension list violates the grammar of RFC 6455, 9.1.
    case badExtensions

    /// The error response, after which the connection is closed.
    public var response: HTTPResponse {
        switch self {
        case .notAnUpgrade:
            .problem(
                .upgradeRequired, "This port speaks WebSocket (RFC 6455), not plain HTTP.",
                fields: ["Upgrade": "websocket", "Sec-WebSocket-Version": "13"], closes: true)
        case .wrongMethod:
            .problem(
                .methodNotAllowed, "A WebSocket is opened with GET.", fields: ["Allow": "GET"],
                closes: true)
        case .unexpectedBody:
            .problem(.badRequest, "A WebSocket handshake has no body.", closes: true)
        case .unsupportedVersion:
            .problem(
                .upgradeRequired, "Only WebSocket version 13 is supported.",
                fields: ["Upgrade": "websocket", "Sec-WebSocket-Version": "13"], closes: true)
        case .badKey:
            .problem(
                .badRequest, "Sec-WebSocket-Key must be 16 bytes in base64.", closes: true)
        case .badExtensions:
            .problem(
                .badRequest, "Sec-WebSocket-Extensions is not a list of extensions.", closes: true)
        }
    }
}

/// The opening handshake, for both client and server (RFC 6455, 4).
public enum WebSocketHandshake {
    /// The response that accepts the upgrade. Enables permessage-deflate if it is `allowed` and one
    /// of the offers is acceptable. Selects the first subprotocol offered, because a browser that
    /// offers any fails unless one is selected (RFC 6455, 4.2.2), and all clients use the same
    /// protocol here.
    public static func answer(
        to request: HTTPRequest, compression allowed: Bool = false
    ) throws(WebSocketRefusal) -> HTTPResponse {
        guard request.asksUpgrade(to: "websocket") else { throw .notAnUpgrade }
        guard request.method == .get else { throw .wrongMethod }
        guard request.body.isEmpty else { throw .unexpectedBody }
        guard request.fields.count(of: "sec-websocket-version") == 1,
            request.fields["sec-websocket-version"] == "13"
        else { throw .unsupportedVersion }
        guard request.fields.count(of: "sec-websocket-key") == 1,
            let key = request.fields["sec-websocket-key"], let bytes = Base64.decode(key.utf8),
            bytes.count == 16, Base64.encode(bytes) == key
        else { throw .badKey }
        guard let offers = WebSocketExtension.list(in: request.fields) else { throw .badExtensions }
        var fields: HTTPFields = [
            "Upgrade": "websocket", "Sec-WebSocket-Accept": acceptance(of: key),
        ]
        if allowed, let agreed = WebSocketDeflate.response(to: offers) {
            fields.append(WebSocketExtension.field, agreed.encoded)
        }
        let first = request.fields["sec-websocket-protocol"]?.split(separator: ",").first
        if let name = first?.utf8.filter({ $0 != 0x20 && $0 != 0x09 }), !name.isEmpty {
            fields.append("Sec-WebSocket-Protocol", String(decoding: name, as: UTF8.self))
        }
        return HTTPResponse(.switchingProtocols, fields: fields)
    }

    /// The `Sec-WebSocket-Accept` value for a key (RFC 6455, 4.2.2).
    public static func acceptance(of key: String) -> String {
        Base64.encode(
            WebSocketHash.sha1(Array((key + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11").utf8)))
    }

    /// Generates a random `Sec-WebSocket-Key`.
    public static func key(drawing prng: inout Prng) -> String {
        var bytes: [UInt8] = []
        bytes.append(atMost: 16) {
            $0.put(fixed: prng.next())
            $0.put(fixed: prng.next())
        }
        return Base64.encode(bytes)
    }

    /// The client's request; `host` is `name:port`, `target` starts with `/`.
    public static func request(
        host: String, target: String, key: String, offersCompression: Bool = false
    ) -> [UInt8] {
        var fields: HTTPFields = ["Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": key]
        if offersCompression {
            fields.append(WebSocketExtension.field, WebSocketDeflate.offer.encoded)
        }
        return UpgradeReply.request(
            host: host, target: target, upgrade: "websocket", fields: fields)
    }

    /// True if the reply accepts the upgrade that was requested with this key (RFC 6455, 4.1) and
    /// selects nothing that was not offered.
    public static func accepts(
        _ reply: UpgradeReply, key: String, offeredCompression: Bool = false
    ) -> Bool {
        reply.status == .switchingProtocols
            && reply.fields.tokens(of: "upgrade") == ["websocket"]
            && reply.fields.contains(token: "upgrade", in: "connection")
            && reply.fields.count(of: "sec-websocket-accept") == 1
            && reply.fields["sec-websocket-accept"] == acceptance(of: key)
            && (!agreesToExtension(reply) || offeredCompression && agreesToCompression(reply))
            && reply.fields.count(of: "sec-websocket-protocol") == 0
    }

    /// True if the reply accepts `WebSocketDeflate.offer` and no other extension.
    public static func agreesToCompression(_ reply: UpgradeReply) -> Bool {
        guard let agreed = WebSocketExtension.list(in: reply.fields), agreed.count == 1 else {
            return false
        }
        return WebSocketDeflate.isValidResponse(agreed[0])
    }

    private static func agreesToExtension(_ reply: UpgradeReply) -> Bool {
        reply.fields.count(of: WebSocketExtension.field) > 0
    }
}
