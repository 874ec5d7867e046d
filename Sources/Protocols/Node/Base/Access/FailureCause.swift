// Names services: the cause may be a restriction in a room.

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
    package init(_ cause: RoomCause, name: RefusalCause? = nil) {
        self.init(cause.text, name: name)
        restriction = cause.restriction
    }
    package init(revoked access: Access) {
        self.init("The tokens of \(access.caller) were revoked.", name: .revoked)
    }
}

extension FailureCause {
    package static let noSend = FailureCause(
        "The token has `no_send`, so it cannot send or edit messages; nothing was done.")
    package static let noCreate = FailureCause(
        "The token has `no_create`, so it cannot create or delete rooms; nothing was done.")

    /// `legend` explains a placeholder in the permission.
    package init(missing permission: String, legend: String = "") {
        self.init("This needs a token with `\(permission)`\(legend); nothing was done.")
    }
}
