// Expiry of idle memberships.
extension FanOut {
    /// The connections, ascending and at most `limit`, that may be members and satisfy `isIdle`.
    func idle(limit: Int, where isIdle: (ConnectionID) -> Bool) -> [ConnectionID] {
        var found: [ConnectionID] = []
        for (connection, member) in members {
            guard found.count < limit else { break }
            guard member.mayHaveMemberships, member.expiring.isEmpty, isIdle(connection) else {
                continue
            }
            found.append(connection)
        }
        return found
    }

    /// Records that the node has proposed to end all memberships of a connection.
    mutating func beginExpiring(_ memberships: [Membership], of connection: ConnectionID) {
        guard !memberships.isEmpty, !isExpiring(connection),
            members.update(connection, { $0.expiring = memberships }) != nil
        else { return }
        expiringCount += 1
    }

    /// True while the node is ending a connection's memberships.
    func isExpiring(_ connection: ConnectionID) -> Bool {
        members.read(connection) { !$0.expiring.isEmpty } ?? false
    }

    /// The connections to notify when a user joins or leaves. Excludes connections whose membership
    /// as this user is expiring; they are notified separately.
    func receivers(in room: UniqueID, excludingExpiring user: String) -> [ConnectionID] {
        let all = receivers(in: room)
        // Fast path: when thousands leave at once, all their events share this array.
        guard expiringCount > 0 else { return all }
        return all.filter { connection in
            members.read(connection) { client in
                !client.expiring.contains { $0.room == room && $0.user == user }
            } ?? false
        }
    }

    /// Unsubscribes the connection from the rooms whose memberships have expired. Returns those
    /// memberships, except in rooms that were deleted meanwhile.
    mutating func finishExpiring(of connection: ConnectionID) -> [Membership] {
        let ended = members.read(connection) { $0.expiring } ?? []
        let known = members.read(connection) { $0.joinedRooms } ?? []
        guard !ended.isEmpty else { return [] }
        expiringCount -= 1
        for membership in ended { endMembership(of: connection, in: membership.room) }
        members.update(connection) {
            $0.expiring = []
            // An earlier join can no longer be applied, because a later command has been.
            $0.mayHaveMemberships = false
        }
        return ended.filter { known.contains($0.room) }
    }
}
