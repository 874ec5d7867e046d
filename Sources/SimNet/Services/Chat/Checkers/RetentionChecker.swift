/// Only a limit in a member's settings deletes history. The log's initial limits never do, and neither
/// does a missing setting.
package enum RetentionChecker {
    package static let name = "retention"

    /// A room that has lost messages still has as many as the only configured limit allows.
    package static func check(_ rooms: Rooms, of node: NodeID, limit: Int) -> [Violation] {
        var found: [Violation] = []
        for (id, room) in rooms.table
        where room.host == nil && room.history.firstSequence > 1 && room.history.count < limit {
            found.append(
                Violation(
                    name, "\(node) has deleted all but \(room.history.count) messages of \(id)"))
        }
        return found
    }
}
