/// The codecs of a WebSocket's session that use libraries which `SimNet` does not import.
package struct SessionCodecs: Sendable {
    /// Takes a message, its kind, and the limit on its length.
    package typealias Inflate =
        @Sendable ([UInt8], WebSocketOpcode, Int) -> Result<[UInt8], WebSocketError>

    var encode: @Sendable (LocalAnswer) -> [UInt8]
    var inflate: Inflate

    /// Both functions must be pure.
    package init(encode: @escaping @Sendable (LocalAnswer) -> [UInt8], inflate: @escaping Inflate) {
        self.encode = encode
        self.inflate = inflate
    }
}

/// Stands in for the signature of a token, because the simulator cannot sign. It is the first
/// character of the token, and the encoded rights follow.
enum TokenSignature: Character {
    case valid = "v"
    /// Valid, but the node must first load the key.
    case newKey = "n"
    case invalid = "i"

    func token(for access: Access) -> String { String(rawValue) + Base64.encode(access.encoded()) }
}

extension HostCodec {
    var enforcesTokens: Bool { requiresTokens }

    func decode(message text: [UInt8]) -> WebSocketInput {
        switch codecs.decodeRequest(text) {
        case .request(let request): .request(request, ignored: nil)
        case .authenticate(let token): .authenticate(token: token)
        case .ping: .ping
        case .refused(let reply): .invalid(reply: reply)
        }
    }

    func encode(_ answer: LocalAnswer) -> [UInt8] { codecs.session?.encode(answer) ?? [] }

    func inflate(_ bytes: [UInt8], as kind: WebSocketOpcode, limit: Int) throws(WebSocketError)
        -> [UInt8]
    {
        guard let session = codecs.session else { throw .badCompression }
        return try session.inflate(bytes, kind, limit).get()
    }

    func lacksKey(for token: String) -> Bool { token.first == TokenSignature.newKey.rawValue }

    /// A token that has expired or was revoked passes, as if that had happened a moment later.
    func verify(token: String) throws(HTTPProblem) -> Access? {
        guard token.first != TokenSignature.invalid.rawValue,
            let bytes = Base64.decode(token.utf8.dropFirst()),
            let access = try? Access(decoding: bytes)
        else { throw HTTPProblem(.unauthenticated) }
        return access
    }
}
