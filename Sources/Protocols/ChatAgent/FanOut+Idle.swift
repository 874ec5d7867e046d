// The end of idle memberships.
extension FanOut {
    /// The connections, ascending and at most `limit`, that may be members and satisfy `isIdle`.
    func idle(limit: Int, where isIdle: (ConnectionID) -> Bool) -> [ConnectionID] {
        var found: [ConnectionID] = []
        for (connection, member) in members {
            guard found.count < limit else { break }
            guard member.mayBeSeated, member.ending.isEmpty, isIdle(connection) else { continue }
            found.append(connection)
        }
        return found
    }

    /// The node has asked for the end of all memberships of a connection.
    mutating func beginEnding(_ memberships: [Membership], of connection: ConnectionID) {
        guard !memberships.isEmpty, !isEnding(connection),
            members.update(connection, { $0.ending = memberships }) != nil
        else { return }
        endingCount += 1
    }

    /// True while the node is ending a connection's memberships.
    func isEnding(_ connection: ConnectionID) -> Bool {
        members.read(connection) { !$0.ending.isEmpty } ?? false
    }

    /// The connections that hear of a user's joining and leaving. A connection that is being removed as this
    /// user hears of it separately.
    func receivers(in room: UniqueID, besidesEnding user: String) -> [ConnectionID] {
        let all = receivers(in: room)
        // When thousands leave at once, their news share this array.
        guard endingCount > 0 else { return all }
        return all.filter { connection in
            members.read(connection) { client in
                !client.ending.contains { $0.room == room && $0.user == user }
            } ?? false
        }
    }

    /// The memberships have ended, and the connection gets no more news of these rooms. Returns the memberships
    /// except those in rooms that were deleted meanwhile.
    mutating func finishEnding(of connection: ConnectionID) -> [Membership] {
        let ended = members.read(connection) { $0.ending } ?? []
        let known = members.read(connection) { $0.rooms } ?? []
        guard !ended.isEmpty else { return [] }
        endingCount -= 1
        for membership in ended { unsubscribe(connection, from: membership.room) }
        members.update(connection) {
            $0.ending = []
            // An earlier join cannot happen any more, because a later command was applied.
            $0.mayBeSeated = false
        }
        return ended.filter { known.contains($0.room) }
    }
}
