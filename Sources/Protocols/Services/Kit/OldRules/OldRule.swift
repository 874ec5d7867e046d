/// A way in which an earlier cluster version applied entries.
///
/// No node serves at such a version. But a log that was stored then must still be replayed to the same
/// state, bit for bit: the same results, the same events in the same order, the same count of work and
/// the same sizes. So a line of this table never changes, and never goes.
package struct OldRule: Sendable {
    /// The first cluster version without it.
    private let end: UInt32

    /// A client session expires even while one of its commands waits.
    package static var waitingSessionsExpire: Self { Self(end: 5) }
    /// The founders are the members, so a snapshot lists no others.
    package static var fixedMembers: Self { Self(end: 5) }
    /// A renewed lock is still revoked with the command that acquired it.
    package static var revocableRenewedLocks: Self { Self(end: 6) }
    /// A mirror keeps history that its host has lost, and misses some corrections of its members.
    package static var unrepairedMirrors: Self { Self(end: 6) }
    /// A renewed lock or job is revoked with the renewal.
    package static var renewalOwnsGrant: Self { Self(end: 7) }
    /// An owner's earlier wait for the same lock counts as a deadlock.
    package static var repeatedWaitIsDeadlock: Self { Self(end: 7) }
    /// A restored cluster may reuse the IDs of sessions.
    package static var sessionIDsWithoutEpoch: Self { Self(end: 7) }
    /// Memberships end in the order of their connections, not of their rooms.
    package static var unsortedDepartures: Self { Self(end: 7) }
    /// A room remembers at most 10,000 message IDs.
    package static var fewMessageIDs: Self { Self(end: 7) }
    /// A rejoin at another cluster counts as any other call, and does not notice a legacy host.
    package static var plainRejoins: Self { Self(end: 7) }
    /// A full table of nodes refuses a new one, instead of forgetting a candidate.
    package static var fullNodeTableRefuses: Self { Self(end: 7) }
    /// A message ID that is reused for other content counts as a duplicate.
    package static var uncheckedMessageIDs: Self { Self(end: 8) }
    /// Adding a member does not cancel its pending removal.
    package static var irrevocableRemovals: Self { Self(end: 8) }
    /// Pieces are added to an image although their holders are no longer a majority.
    package static var uncountedHolders: Self { Self(end: 8) }
    /// The answers to waiting commands have no limit on their total size.
    package static var unlimitedLateAnswers: Self { Self(end: 11) }
    /// The idempotency keys of one slot do not replace each other.
    package static var slotsAsPlainKeys: Self { Self(end: 11) }
    /// A queue records no times, failures or totals, and serves all its consumers in one entry.
    package static var plainMessages: Self { Self(end: 12) }
    /// Chat does not count erased texts.
    package static var uncountedErasures: Self { Self(end: 13) }
    /// All cached values that an entry writes get the entry's fence as their version.
    package static var fenceAsCacheVersion: Self { Self(end: 13) }
    /// An entry does all the work that it causes, and leaves none to later ones.
    package static var unslicedWork: Self { Self(end: 14) }
    /// Schedules have no rate limit, and do not record a changed time zone.
    package static var unlimitedSchedules: Self { Self(end: 14) }
    /// Anybody may use a client session.
    package static var ownerlessSessions: Self { Self(end: 14) }
    /// All history stays in memory, and the index of the last erasure is not recorded.
    package static var noPacks: Self { Self(end: 15) }
    /// A mirror has no limits if the rooms of its cluster have none.
    package static var unlimitedMirrors: Self { Self(end: 15) }
    /// The payloads of a long queue are not sealed into blocks.
    package static var unsealedJobs: Self { Self(end: 16) }
    /// Other services do not learn of changes to rooms.
    package static var unreportedRoomChanges: Self { Self(end: 17) }
    /// An image belongs to no room, whatever its command says.
    package static var unattachedImages: Self { Self(end: 17) }
    /// A new read position is no event.
    package static var silentReadPositions: Self { Self(end: 17) }
    /// Edits and deletions of messages are kept outside their blocks; see `MessageChanges`.
    package static var editsInMemory: Self { Self(end: 19) }
    /// The outbox of an unreachable cluster drops all its member events.
    package static var droppedMemberEvents: Self { Self(end: 19) }
    /// The job of a source counts a third of `Work.sourceJob`.
    package static var cheapSourceJobs: Self { Self(end: 20) }
    /// A job whose delivery is unconfirmed gets a successor, instead of being replaced.
    package static var irreplaceableProvisionalJobs: Self { Self(end: 20) }
    /// A successor joins the group of its predecessor, even if it names another.
    package static var inheritedGroups: Self { Self(end: 20) }
    /// Changes to a room's users and its closing cause neither notices nor jobs.
    package static var silentRoomUpdates: Self { Self(end: 21) }
    /// Messages and the jobs of sources name only the author, and not who has changed them.
    package static var anonymousChanges: Self { Self(end: 21) }
    /// A change of an inbox is no event.
    package static var silentInboxes: Self { Self(end: 21) }
    /// A mirror treats a ban at its host as any other departure or refusal.
    package static var mirrorsIgnoreBans: Self { Self(end: 23) }
    /// Deleted and expired messages do not change badges.
    package static var untrackedDeletions: Self { Self(end: 23) }
    /// A removed voter leaves at once, instead of staying a learner while data depends on it.
    package static var immediateRemovals: Self { Self(end: 24) }
    /// Sources do not learn of completed uploads.
    package static var unreportedUploads: Self { Self(end: 26) }
    /// A mute or ban has neither details nor an end, and sources do not learn of it.
    package static var plainRestrictions: Self { Self(end: 28) }

    /// Only for the folders named `OldRules`. Other code asks the entry that it applies.
    @inline(__always)
    package func holds(atVersion version: UInt32) -> Bool { version < end }
}

extension AppliedEntry {
    /// True if this entry was written while the rule held, and must be applied by it.
    @inline(__always)
    package func replays(_ rule: OldRule) -> Bool { rule.holds(atVersion: version) }
}

extension RoomChange.Kind {
    /// While it holds, this kind is not reported.
    var silencingRule: OldRule {
        switch self {
        case .message, .edited, .deleted, .users, .roomCreated, .roomDeleted: .unreportedRoomChanges
        case .roomUpdated, .roomClosed, .roomReopened: .silentRoomUpdates
        case .attachment, .image: .unreportedUploads
        case .restricted, .unrestricted: .plainRestrictions
        }
    }
}
