/// Decides whether a node serves one connection at all, before any request is routed.
///
///     ACCESS                      addresses    pages
///     closed                      all          all, since each needs a token
///     open or watch               all          those of `AllowedOrigins`
///     not set, and not closed     loopback     those of `AllowedOrigins`
public struct ClientFilter: Equatable, Sendable {
    /// Why a client is not served.
    public enum Refusal: Equatable, Sendable {
        /// It has another address than loopback.
        case address
        /// It asks for a member's link from such an address, and no key could tell it from one.
        case link
        /// It is a browser, and uses this unknown host name; nil if the name is invalid.
        case host(String?)
        /// It is a page of this origin; nil if the browser does not name one.
        case origin(String?)
        /// The node may yet learn that its cluster is closed, so the client should try again.
        indirect case provisional(Refusal)
    }

    /// The pages that the node serves.
    public let origins: AllowedOrigins
    private let servesAddress: Bool
    private let admitsRemoteMembers: Bool
    private let isProvisional: Bool

    /// Refuses nobody.
    public static let unrestricted = ClientFilter(
        isClosed: true, hasAccessSetting: true, admitsRemoteMembers: true, origins: .all,
        isLoopback: true)

    /// - Parameters:
    ///   - admitsRemoteMembers: The members have a key, or the operator has waived it.
    ///   - isLoopback: The client has a loopback address.
    ///   - isCaughtUp: The node knows whether its cluster is recorded as closed.
    public init(
        isClosed: Bool, hasAccessSetting: Bool, admitsRemoteMembers: Bool, origins: AllowedOrigins,
        isLoopback: Bool, isCaughtUp: Bool = true
    ) {
        self.origins = isClosed ? .all : origins
        servesAddress = isClosed || hasAccessSetting || isLoopback
        self.admitsRemoteMembers = admitsRemoteMembers
        isProvisional = !hasAccessSetting && !isCaughtUp
    }

    /// Why the client is refused, whatever it asks for; nil if its address is served.
    public var refusalOfAddress: Refusal? { servesAddress ? nil : .address }

    /// Why the connection cannot become a member's link; nil if it can.
    public var refusalOfLink: Refusal? { servesAddress || admitsRemoteMembers ? nil : .link }

    /// Why an HTTP request or a WebSocket handshake is refused; nil if it is not.
    public func refusal(of request: HTTPRequest) -> Refusal? {
        let refusal =
            !servesAddress && !request.isHealthCheck ? .address : origins.refusal(of: request)
        return isProvisional ? refusal.map(Refusal.provisional) : refusal
    }
}

extension ClientFilter.Refusal {
    /// What is wrong, and what to set.
    public var text: String {
        switch self {
        case .address:
            "This node serves only loopback addresses, because ACCESS is not set. Set ACCESS=closed "
                + "to require tokens, or ACCESS=open to serve everybody who can reach it."
        case .link: "Members on other machines need CLUSTER_KEY: set it on all members."
        case .host(let name):
            "An open node serves browsers only under the host names that it knows. If "
                + "\(name ?? "this") is one of its names, add it to ALLOWED_ORIGINS."
        case .origin(let origin?):
            "An open node refuses pages of other sites. To allow this one, add \(origin) to "
                + "ALLOWED_ORIGINS."
        case .origin(nil):
            "An open node refuses pages that do not name their origin, such as files. Serve the "
                + "page from localhost or a site in ALLOWED_ORIGINS, and let it send a Referer."
        case .provisional(let refusal):
            "This node does not know yet whether its cluster is closed; nothing was done. "
                + refusal.text
        }
    }

    var response: HTTPResponse {
        let status: UInt16 = if case .provisional = self { 503 } else { 403 }
        return .problem(HTTPStatus(status), text, closes: true)
    }
}

extension HTTPRequest {
    /// The target without its query.
    var path: Substring { target.prefix { $0 != "?" } }

    /// A WebSocket can be opened at any path.
    var isWebSocketUpgrade: Bool { fields.contains(token: "websocket", in: "upgrade") }

    fileprivate var isHealthCheck: Bool {
        (method == .get || method == .head) && !isWebSocketUpgrade
            && ["/health", "/health/", "/ready", "/ready/"].contains(path)
    }
}
