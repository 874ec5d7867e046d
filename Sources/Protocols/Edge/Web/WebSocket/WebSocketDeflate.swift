/// Negotiates WebSocket compression: permessage-deflate (RFC 7692).
///
/// ## Overview
/// Both sides start each message with an empty window ("no context takeover"). So an idle
/// connection keeps no compressor or window, and a message for many receivers is compressed only
/// once.
///
/// ## Function
/// The server accepts the first offer that it can support. Outgoing messages need a window of
/// `sentWindowBits`, so an offer that limits the server to less is declined. Incoming messages may
/// use any window. An offer with an unknown, repeated or out-of-range parameter is declined, as RFC
/// 7692, 7.1 requires, and the connection continues without compression.
public enum WebSocketDeflate {
    public static let name = "permessage-deflate"
    /// The base-2 logarithm of the window size for outgoing messages: 4 KiB.
    ///
    /// Common clients offer no more, and chat messages are rarely longer.
    public static let sentWindowBits = 12
    /// Shorter messages are sent uncompressed, because little would be saved.
    public static let minimumBytes = 256

    /// The offer that Parley's clients send.
    public static let offer = WebSocketExtension(
        name, [.init(serverNoContextTakeover), .init(clientNoContextTakeover)])

    private static let serverNoContextTakeover = "server_no_context_takeover"
    private static let clientNoContextTakeover = "client_no_context_takeover"
    private static let serverWindow = "server_max_window_bits"
    private static let clientWindow = "client_max_window_bits"

    /// The server's response to the first offer that it can support; nil to continue uncompressed.
    public static func response(to offers: [WebSocketExtension]) -> WebSocketExtension? {
        for offer in offers where offer.name == name {
            guard let parameters = Parameters(offer, isOffer: true),
                parameters.serverWindow ?? 15 >= sentWindowBits
            else { continue }
            var response = WebSocketDeflate.offer
            if parameters.serverWindow != nil {
                response.parameters.append(.init(serverWindow, "\(sentWindowBits)"))
            }
            return response
        }
        return nil
    }

    /// True if a server's response is a valid acceptance of `offer`.
    public static func isValidResponse(_ response: WebSocketExtension) -> Bool {
        guard let parameters = Parameters(response, isOffer: false) else { return false }
        // The offer does not allow limiting the client's window, so the server must not ask for it
        // (7.1.2.2).
        return parameters.serverNoContextTakeover && !parameters.limitsClient
    }

    /// The parameters of an offer or a response (RFC 7692, 7.1).
    private struct Parameters {
        var serverNoContextTakeover = false
        var serverWindow: Int?
        var limitsClient = false

        init?(_ element: WebSocketExtension, isOffer: Bool) {
            let names = element.parameters.map(\.name)
            guard element.name == WebSocketDeflate.name, Set(names).count == names.count else {
                return nil
            }
            for parameter in element.parameters {
                let isBare = parameter.value == nil
                // A number without leading zeros.
                let bits = (8...15).first { "\($0)" == parameter.value }
                switch parameter.name {
                case WebSocketDeflate.serverNoContextTakeover where isBare:
                    serverNoContextTakeover = true
                case WebSocketDeflate.clientNoContextTakeover where isBare: break
                case WebSocketDeflate.serverWindow where bits != nil: serverWindow = bits
                // Only a client may omit the value, to signal that it supports the parameter.
                case WebSocketDeflate.clientWindow where bits != nil || isBare && isOffer:
                    limitsClient = true
                default: return nil
                }
            }
        }
    }
}

extension WebSocketExtension {
    /// The extension in header field syntax.
    public var encoded: String {
        var text = name
        for parameter in parameters {
            text += "; " + parameter.name
            if let value = parameter.value { text += "=" + value }
        }
        return text
    }
}
