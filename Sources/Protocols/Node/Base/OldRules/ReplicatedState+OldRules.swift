/// What the old rules mean for a state between two entries. A node may take a snapshot, or run out of
/// memory, while it replays an old log.
extension ReplicatedState {
    /// Its version is too old to serve at. The log has a raise ahead, or the leader will add one.
    package var needsRaise: Bool { effectiveVersion < NodeConfiguration.oldestVersion }

    var snapshotListsMembers: Bool { !OldRule.fixedMembers.holds(atVersion: effectiveVersion) }
    var snapshotListsClosingSessions: Bool {
        !OldRule.unslicedWork.holds(atVersion: effectiveVersion)
    }
    /// Without the index of the last erasure, an erased text would stay in its pack.
    var mayEvict: Bool { !OldRule.noPacks.holds(atVersion: effectiveVersion) }
    var hasKeySlots: Bool { !OldRule.slotsAsPlainKeys.holds(atVersion: effectiveVersion) }
}
