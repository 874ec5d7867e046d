// Guests under qualified names. A closed host knows Ann of the cluster `west` as `ann@west`.
//
// A restriction of `ann@west` concerns only her. One of `ann` concerns that name in all clusters.

extension ClusterName {
    /// The name of one of this cluster's users in other clusters.
    package func qualified(_ user: String) -> String { "\(user)@\(text)" }

    /// The user's own name, if `name` is a qualified one of this cluster.
    package func user(named name: String) -> String? {
        let suffix = qualified("").utf8
        guard name.utf8.reversed().starts(with: suffix.reversed()) else { return nil }
        return String(decoding: name.utf8.dropLast(suffix.count), as: UTF8.self)
    }
}

extension Chat {
    /// Records a cluster's token, or that it has no valid one. Unless one token replaces another,
    /// the guests are removed: they have lost their rooms, or must rejoin under other names.
    mutating func setGrant(
        _ grant: PeerGrant?, of name: ClusterName, at: WallTime, _ entry: inout AppliedEntry
    ) {
        clusters.register(name)
        let isRenewal = grant != nil && clusters.table[name]?.grant != nil
        clusters.table.update(name) { $0.grant = grant }
        if !isRenewal { beginVisit(of: name, at: at, &entry) }
    }

    /// The rooms in which a cluster has guests, ascending from `start`.
    package func rooms(visitedBy name: ClusterName, from start: UniqueID, limit: Int) -> [UniqueID]
    {
        guard let visit = clusters.table[name]?.visit else { return [] }
        let guest = MemberConnection(session: visit, connection: .guest)
        return rooms.usersByKey.elements(from: Rooms.MembershipKey(guest, start)).prefix(limit)
            .prefix { $0.key.session == visit }.map(\.key.room)
    }

    /// The restriction that a guest has through the unqualified name.
    func sharedRestriction(
        of user: String, in room: UniqueID, _ entry: borrowing AppliedEntry
    ) -> Restriction? {
        guard entry.version.supports(.peerGrants),
            let own = clusters.table.keys.lazy.compactMap({ $0.user(named: user) }).first
        else { return nil }
        return rooms.restriction(of: own, in: room)
    }

    /// Refuses a message of a guest whose unqualified name is restricted. A retry passes, because
    /// its sender must not be told that the original was refused.
    func checkSharedRestriction(
        of new: MessageSubmission, _ entry: borrowing AppliedEntry
    ) throws(Refusal) {
        guard let restriction = sharedRestriction(of: new.user, in: new.room, entry) else { return }
        if restriction == .muted, let id = new.draft.clientMessageID,
            let keys = rooms.table.read(new.room, { $0.keys }),
            let first = keys.find(user: TextSlice(new.user), clientMessageID: TextSlice(id))
                .message,
            entry.stamp - first.stamp < limits(of: entry).messageKeyLife
        {
            return
        }
        throw Refusal(restriction.failure)
    }

    /// Removes the guests who have this name in their own clusters, if it is banned.
    mutating func expelGuests(
        named user: String, from room: UniqueID, at: WallTime, _ entry: inout AppliedEntry
    ) {
        guard entry.version.supports(.peerGrants), rooms.restriction(of: user, in: room) == .banned
        else { return }
        for (name, cluster) in clusters.table {
            let guest = MemberConnection(session: cluster.visit, connection: .guest)
            guard rooms.isMember(name.qualified(user), of: room, via: guest) else { continue }
            rooms.expel(name.qualified(user), from: room, at: at, &entry)
        }
    }
}
