/// The `cause` field of an error: a moderator's or an operator's decision about the user.
public enum RefusalCause: String, Sendable {
    case banned
    case muted
    case revoked
}

/// What a client is told about an error, beyond its code.
public struct FailureCause: Equatable, Sendable {
    /// Replaces the error's general explanation.
    public let text: String
    public let limit: Limit?
    public let name: RefusalCause?
    /// For a muted or banned user.
    package var restriction: RestrictionDetails?

    package init(_ text: String, name: RefusalCause? = nil) {
        self.text = text
        limit = nil
        self.name = name
    }
    package init(_ limit: Limit, text: String? = nil) {
        self.text = text ?? limit.message
        self.limit = limit
        name = nil
    }
    init(like error: RequestError) { self.init("\(error.roomExplanation)", name: error.cause) }
    package init(revoked access: Access) {
        self.init("The tokens of \(access.caller) were revoked.", name: .revoked)
    }
}

extension FailureCause {
    package static let noSend = FailureCause(
        "The token has `no_send`, so it cannot send or edit messages; nothing was done.")
    package static let noCreate = FailureCause(
        "The token has `no_create`, so it cannot create or delete rooms; nothing was done.")
    package static let foreignRoom = FailureCause("Another cluster hosts the room")
    static let closedRoom = FailureCause("The room is closed")

    /// `legend` explains a placeholder in the permission.
    package init(missing permission: String, legend: String = "") {
        self.init("This needs a token with `\(permission)`\(legend); nothing was done.")
    }
}

extension RequestError {
    /// Distinguishes errors that share their code.
    public var cause: RefusalCause? {
        switch self {
        case .banned: .banned
        case .muted: .muted
        case .userRevoked: .revoked
        default: nil
        }
    }

    /// The error in a reply with these fields; nil for an unknown code.
    package static func decoded(code: String, cause: String?) -> RequestError? {
        let errors = allCases.filter { "\($0.code)" == code }
        return errors.first { $0.cause?.rawValue == cause } ?? errors.first
    }
}
