/// What a moderator has imposed on a user in one public room.
public enum Restriction: UInt8, WireCase, CaseIterable {
    /// The user may do only what a `reader` of a private room may.
    case muted = 1
    /// The user cannot use the room, and is neither a member nor a subscriber.
    case banned = 2

    var failure: RoomFailure { self == .muted ? .muted : .banned }
}

extension Room {
    @inline(__always)  // A call would copy the room.
    public func restriction(of user: String?) -> Restriction? {
        guard !restrictions.isEmpty, let user else { return nil }
        return restrictions[TextKey(user)]
    }
}

extension Rooms {
    /// Up to this number, restrictions are admitted in a full cluster, even from the caller that has
    /// filled it. They take at most a few megabytes.
    package var hasManyRestrictions: Bool { restrictionCount >= 10_000 }

    package func restriction(of user: String?, in room: UniqueID) -> Restriction? {
        guard restrictionCount > 0 else { return nil }
        return table.read(room) { $0.restriction(of: user) } ?? nil
    }

    /// True if a ban keeps the room out of the user's lists.
    package func hides(_ room: UniqueID, from user: String?, _ visibility: RoomVisibility) -> Bool {
        restriction(of: user, in: room) == .banned
            && table.read(room) { visibility.includes($0.name, isPrivate: true) } == false
    }

    /// Mutes or bans a user; nil lifts either.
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
