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
        setExpiring(true, memberships)
    }

    mutating func setExpiring(_ isExpiring: Bool, _ memberships: [Membership]) {
        for item in memberships {
            expiring.set(
                item.connection.connection, in: Pair(item.room, TextKey(item.user)),
                isIncluded: isExpiring)
        }
    }

    /// True while the node is ending a connection's memberships.
    func isExpiring(_ connection: ConnectionID) -> Bool {
        members.read(connection) { !$0.expiring.isEmpty } ?? false
    }

    /// The connections to notify when a user joins or leaves. Excludes connections whose membership
    /// as this user is expiring; they are notified separately.
    func receivers(
        in room: UniqueID, excludingExpiring user: String, and others: [ConnectionID] = []
    ) -> [ConnectionID] {
        receivers(in: room, except: (expiring[Pair(room, TextKey(user))] + others).sorted())
    }

    /// Unsubscribes the connection from the rooms whose memberships have expired. Returns those
    /// memberships, except in rooms that were deleted meanwhile.
    mutating func finishExpiring(of connection: ConnectionID) -> [Membership] {
        let ended = members.read(connection) { $0.expiring } ?? []
        let known = members.read(connection) { $0.joinedRooms } ?? []
        guard !ended.isEmpty else { return [] }
        setExpiring(false, ended)
        // Removing from the end of the sorted arrays moves nothing.
        for membership in ended.reversed() { endMembership(of: connection, in: membership.room) }
        members.update(connection) {
            $0.expiring = []
            // An earlier join can no longer be applied, because a later command has been.
            $0.mayHaveMemberships = false
        }
        return ended.filter { known.containsSorted($0.room) }
    }
}
