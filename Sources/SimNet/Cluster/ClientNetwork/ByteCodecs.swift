/// Encodes and decodes the requests and messages of chat clients. The program supplies it, because
/// the codec uses a library that `SimNet` does not import.
public struct ByteCodecs: Sendable {
    var encodeRequest: @Sendable (ClientRequest) -> [UInt8]
    var decodeRequest: @Sendable ([UInt8]) -> Reading
    var encodeMessage: @Sendable (ServerMessage) -> [UInt8]
    /// Returns nil for bytes that are not a valid message.
    var decodeMessage: @Sendable ([UInt8]) -> ServerMessage?
    /// For clients that speak HTTP; nil if none do.
    public var http: HTTPCodecs?
    /// Without these, WebSocket clients send only requests, and those that need a token send values.
    package var session: SessionCodecs?

    /// The result of decoding a client's text message.
    public enum Reading: Sendable {
        case request(ClientRequest)
        case authenticate(token: String)
        case ping
        /// The text is not a valid request; these bytes are the error reply.
        case refused([UInt8])
    }

    /// All four functions must be pure.
    public init(
        encodeRequest: @escaping @Sendable (ClientRequest) -> [UInt8],
        decodeRequest: @escaping @Sendable ([UInt8]) -> Reading,
        encodeMessage: @escaping @Sendable (ServerMessage) -> [UInt8],
        decodeMessage: @escaping @Sendable ([UInt8]) -> ServerMessage?
    ) {
        self.encodeRequest = encodeRequest
        self.decodeRequest = decodeRequest
        self.encodeMessage = encodeMessage
        self.decodeMessage = decodeMessage
    }
}
