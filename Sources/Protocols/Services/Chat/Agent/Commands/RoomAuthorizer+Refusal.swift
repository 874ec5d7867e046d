// The refusal of a request that names no valid user.
extension RoomAuthorizer {
    /// Nil if the request or its token names a user that can appear in chat. A token's `sub` may be
    /// any string.
    func refusal(ofActingUser named: String?) -> Rejection? {
        let user = actingUser(named)
        guard user.map(TextRules.isName) != true else { return nil }
        let field = user == actingUser(nil) ? "The token's user" : "username"
        let fault =
            user == nil ? "The request names no user" : TextRules.fault(ofName: user, in: field)
        return Rejection(.invalidRequest, because: fault)
    }
}
