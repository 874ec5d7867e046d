/// Names from the declarations of the API, for a program that must keep up with them.
package enum DeclaredNames {
    /// The members of a room that describe the acting user.
    package static let userInRoom = RoomShapes.unread.names + RoomShapes.userInRoom.names
    /// The members that tell a moderator about a user's restrictions.
    package static let restriction = RoomShapes.records.names
    /// What the restricted user may know of one, besides `restriction`.
    package static let restrictionDetails = RoomShapes.restrictionDetails.names
}

extension Shape {
    fileprivate var names: [String] { properties.all.map(\.name) }
}
