// Mutes and bans.
//
// A new one is added to those that the user has, and the strictest applies. Only lifting them makes
// any end early:
//
//     muted for good, then banned for a day    banned | muted ...
//     banned for a day, then muted for good    banned | muted ...
//     banned for good, then muted              banned ...
//     muted for a week, then for a day         muted for the week

extension Room {
    @inline(__always)  // A call would copy the room.
    public func restriction(of user: String?) -> Restriction? {
        guard !restrictions.isEmpty, let user else { return nil }
        return restrictions[TextKey(user)]
    }

    /// Of the restriction in force.
    @inline(__always)  // A call would copy the room.
    public func restrictionDetails(of user: String?) -> RestrictionDetails? {
        guard let restrictionRecords, let user else { return nil }
        return restrictionRecords.value.byUser[TextKey(user)]?.first?.details
    }

    /// The restriction in force, and the mute that follows it, if any.
    func records(of user: TextKey) -> [RestrictionRecord] {
        restrictionRecords?.value.byUser[user]
            ?? restrictions[user].map { [RestrictionRecord($0)] } ?? []
    }

    var firstRestrictionEnd: Pair<ClusterTime, TextKey>? {
        restrictionRecords?.value.ends.first?.key
    }
}

extension Rooms {
    /// Up to these bounds, restrictions are admitted in a full cluster, even from the caller that has
    /// filled it. They take at most a few megabytes.
    package var hasManyRestrictions: Bool {
        restrictionCount >= 10_000 || restrictionRecordBytes >= 3 << 20
    }

    package func restrictionDetails(of user: String?, in room: UniqueID) -> RestrictionDetails? {
        table.read(room) { $0.restrictionDetails(of: user) } ?? nil
    }

    package func restriction(of user: String?, in room: UniqueID) -> Restriction? {
        guard restrictionCount > 0 else { return nil }
        return table.read(room) { $0.restriction(of: user) } ?? nil
    }

    /// True if a ban keeps the room out of the user's lists.
    package func hides(_ room: UniqueID, from user: String?, _ visibility: RoomVisibility) -> Bool {
        restriction(of: user, in: room) == .banned
            && table.read(room) { visibility.includes($0.name, isPrivate: true) } == false
    }

    /// Mutes or bans a user, and returns the restrictions that the user has now.
    mutating func impose(
        _ new: RestrictionRecord, on name: String, in id: UniqueID, at: WallTime,
        _ entry: inout AppliedEntry
    ) -> [RestrictionRecord] {
        let old = table.read(id) { $0.records(of: TextKey(name)) } ?? []
        let replaces = new.end == nil && !entry.version.supports(.addedRestrictions)
        guard let records = replaces ? old.replaced(by: new) : old.adding(new) else { return old }
        noteRestriction(of: name, in: id)
        replaceRecords(of: name, with: records, in: id, at: at, &entry)
        report(.restricted, new, of: name, in: id, by: new.imposedBy, at: at, &entry)
        return records
    }

    /// Lifts all restrictions of a user.
    mutating func lift(
        from name: String, in id: UniqueID, by moderator: String, at: WallTime,
        _ entry: inout AppliedEntry
    ) {
        let old = table.read(id) { $0.records(of: TextKey(name)) } ?? []
        guard !old.isEmpty else { return }
        replaceRecords(of: name, with: [], in: id, at: at, &entry)
        for record in old {
            report(.unrestricted, record, of: name, in: id, by: moderator, at: at, &entry)
        }
    }

    /// Ends the restrictions that are due, up to `StateLimits.expiriesPerEntry`.
    mutating func expireRestrictions(_ entry: inout AppliedEntry) {
        for _ in 0..<entry.limits.expiriesPerEntry {
            guard let (id, time) = restrictionExpiry.first, time <= entry.calendarTime,
                case let user?? = table.read(id, { $0.firstRestrictionEnd?.second })
            else { return }
            var records = table.read(id) { $0.records(of: user) } ?? []
            let ended = records.removeFirst()
            let at = ended.details?.until ?? WallTime(milliseconds: 0)
            replaceRecords(of: user.text, with: records, in: id, at: at, &entry)
            report(.unrestricted, ended, of: user.text, in: id, by: nil, at: at, &entry)
            entry.work += 2 * Work.item
        }
    }

    private mutating func replaceRecords(
        of name: String, with records: [RestrictionRecord], in id: UniqueID, at: WallTime,
        _ entry: inout AppliedEntry
    ) {
        let old = restrictionDetails(of: name, in: id)
        setRecords(records, of: TextKey(name), in: id)
        let new = records.first
        if new?.restriction != restriction(of: name, in: id) {
            restrict(name, to: new?.restriction, in: id, at: at, &entry)
        } else if new?.details?.encoded() != old?.encoded() {
            // Clients read the new details when they get this.
            notifyInbox(ofSubscriber: name, about: id, &entry)
            entry.emit(.restricted(room: id, user: name, new?.restriction))
        }
    }

    mutating func setRecords(_ records: [RestrictionRecord], of user: TextKey, in id: UniqueID) {
        var growth = 0
        let end = change(id) { room -> ClusterTime? in
            growth = room.restrictionRecords.update(default: RestrictionRecords()) {
                $0.set(records, of: user)
            }
            if room.restrictionRecords?.value.byUser.isEmpty == true {
                room.restrictionRecords = nil
            }
            room.userBytes += growth
            return room.firstRestrictionEnd?.first
        }
        restrictionRecordBytes += growth
        if case let end?? = end {
            restrictionExpiry.schedule(id, at: end)
        } else {
            restrictionExpiry.cancel(id)
        }
    }

    /// Changes the restriction in force, and tells those whom it concerns.
    mutating func restrict(
        _ name: String, to restriction: Restriction?, in id: UniqueID, at: WallTime,
        _ entry: inout AppliedEntry
    ) {
        guard restriction != self.restriction(of: name, in: id) else { return }
        setRestriction(restriction, of: TextKey(name), in: id)
        if restriction == .banned {
            expel(name, from: id, at: at, &entry)
            unsubscribe(name, from: id, &entry)
        } else {
            notifyInbox(ofSubscriber: name, about: id, &entry)
        }
        entry.emit(.restricted(room: id, user: name, restriction))
    }

    mutating func setRestriction(_ restriction: Restriction?, of user: TextKey, in id: UniqueID) {
        let growth = change(id) { room -> Int in
            let before = room.restrictions.count
            room.restrictions[user] = restriction
            let growth = room.restrictions.count - before
            room.userBytes += growth * Room.bytes(ofRestricted: user)
            return growth
        }
        restrictionCount += growth ?? 0
    }
}
