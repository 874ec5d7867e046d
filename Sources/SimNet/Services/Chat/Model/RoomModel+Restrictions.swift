// Mutes and bans, as in docs/building/Moderation.md. It sets and ends them in the rooms.
extension RoomModel {
    /// Nil lifts all restrictions.
    mutating func restrict(
        _ name: String, to restriction: Restriction?, _ terms: RestrictionTerms, in number: Int,
        by moderator: String, _ at: WallTime
    ) -> RoomAnswer {
        let old = self[number].records(of: name)
        guard let restriction else {
            set([], of: name, in: number, at)
            for record in old { report(.unrestricted, record, of: name, number, moderator, at) }
            return .done
        }
        var new = RestrictionRecord(restriction)
        let until = terms.duration.map { WallTime(milliseconds: at.milliseconds + $0.milliseconds) }
        new.imposedBy = moderator
        new.details = RestrictionDetails(at: at, until: until, reason: terms.reason)
        new.end = terms.duration.map { calendarTime + $0 }
        var kept = self[number].restrictions[TextKey(name)] ?? []
        if new.end == nil, version.supports(.addedRestrictions) {
            // Among equals the oldest is shown, unless the new one corrects its reason.
            let reason = old.first { $0.rank == new.rank }?.details?.reason ?? ""
            if !terms.reason.isEmpty, !reason.hasSameBytes(terms.reason) {
                kept.removeAll { $0.rank == new.rank }
            }
        } else if new.end == nil {
            let isRepeated =
                old.map(\.rank).elementsEqual([new.rank], by: ==)
                && old[0].details?.reason.hasSameBytes(terms.reason) == true
            guard !isRepeated else { return .restricted(old) }
            kept = []
        }
        noteUse(of: number, by: name)
        set(kept + [new], of: name, in: number, at)
        let shown = self[number].records(of: name)
        if shown != old { report(.restricted, new, of: name, number, moderator, at) }
        return .restricted(shown)
    }

    /// The ends of the restrictions in force, in the order in which they are handled.
    package var restrictionEnds: [(time: ClusterTime, room: UniqueID, user: TextKey)] {
        var ends: [(time: ClusterTime, room: UniqueID, user: TextKey)] = []
        for number in existing where !self[number].restrictions.isEmpty {
            for user in self[number].restrictions.keys {
                guard let end = self[number].records(of: user.text)[0].end else { continue }
                ends.append((end, records[number].id, user))
            }
        }
        return ends.sorted(by: <)
    }

    package mutating func expireRestrictions() {
        for _ in 0..<limits.expiriesPerEntry {
            guard let (time, room, user) = restrictionEnds.first, time <= calendarTime,
                let number = find(room)
            else { return }
            let ended = self[number].records(of: user.text)[0]
            let at = ended.details?.until ?? WallTime(milliseconds: 0)
            let rest = self[number].restrictions[user]?.filter { $0.rank.end > ended.rank.end }
            set(rest ?? [], of: user.text, in: number, at)
            report(.unrestricted, ended, of: user.text, number, nil, at)
        }
    }

    private mutating func set(
        _ all: [RestrictionRecord], of name: String, in number: Int, _ at: WallTime
    ) {
        let old = self[number].records(of: name).first
        self[number].restrictions[TextKey(name)] = all.isEmpty ? nil : all
        let new = self[number].records(of: name).first
        guard new?.restriction != old?.restriction || new?.details != old?.details else { return }
        notify(number, .restrictionChanged(room: records[number].id, user: name, new?.restriction))
        guard new?.restriction == .banned, old?.restriction != .banned else { return }
        forget(name, in: number)
        announceBan(of: name, in: number, at)
        expel(name, from: number, at)
        expelGuests(named: name, from: number, at)
    }

    private mutating func report(
        _ kind: RoomChange.Kind, _ record: RestrictionRecord, of user: String, _ number: Int,
        _ moderator: String?, _ at: WallTime
    ) {
        guard isFollowed else { return }
        report(kind, in: number, user: user, by: moderator)
        reported[reported.count - 1].restriction = RestrictionChange(
            name: record.restriction.name, at: at, until: record.details?.until,
            reason: record.details?.reason ?? "")
    }
}
