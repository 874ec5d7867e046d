// A room is personal until somebody other than its creator sends a message there, attaches an image,
// or is muted or banned. On a closed cluster, a creator who is no moderator may delete only such a
// room.
//
// The state knows nothing about tokens, so the node that receives a deletion marks it
// `onlyIfPersonal`. The entry that would remove the room checks that, which protects a message that
// was committed in between.
//
// Changes only `isPersonal` of a room in `table`.

extension Rooms {
    /// Ends the room's being personal, for good: it does not track what is deleted or lifted later.
    mutating func markUsedByOthers(_ id: UniqueID) {
        guard table.read(id, { $0.isPersonal }) == true else { return }
        table.update(id) { $0.isPersonal = false }
    }

    mutating func noteRestriction(of user: String, in id: UniqueID) {
        if table.read(id, { TextKey($0.creator) != TextKey(user) }) == true { markUsedByOthers(id) }
    }

    /// Notes an upload by a caller, who may name the user for whom it acts.
    package mutating func noteAttachment(to id: UniqueID, by caller: String?, for user: String?) {
        if table.read(id, { $0.isCreator(caller, actingFor: user) }) == false {
            markUsedByOthers(id)
        }
    }

    /// The verdict that takes effect. Others can still write while the clusters vote.
    func finalVerdict(_ verdict: DeletionVerdict, on id: UniqueID) -> DeletionVerdict {
        guard case .commit = verdict,
            table.read(id, { $0.deletesOnlyIfPersonal && !$0.isPersonal }) == true
        else { return verdict }
        return .abort(
            by: ClusterName("The host"), reason: "others have used the room in the meantime")
    }
}

extension Room {
    /// A caller's name does not show where its issuer ends: `web/x/ann` may be the user `x/ann`. So
    /// unless it names a user, it must also be the caller that has created the room.
    fileprivate func isCreator(_ caller: String?, actingFor user: String?) -> Bool {
        if let user { return TextKey(user) == TextKey(creator) }
        guard let caller, owner.map({ TextKey($0) }) == TextKey(caller) else { return false }
        return caller.utf8.reversed().starts(with: ("/" + creator).utf8.reversed())
    }
}
