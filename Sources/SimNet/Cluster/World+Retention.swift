// Nodes start with and without their history setting, and the log's initial limit is lower.
extension World {
    /// The name in reports.
    static let retention = "retention"

    /// A room that has lost messages still has as many as the only configured limit allows.
    mutating func checkRetention(_ host: Int) {
        guard options.keptHistory > 0 else { return }
        for (id, room) in nodes[host].base.state.rooms.table
        where room.host == nil && room.history.firstSequence > 1
            && room.history.count < options.keptHistory
        {
            fail(
                World.retention,
                "\(hosts[host].id) has deleted all but \(room.history.count) messages of \(id)")
        }
    }
}
