/// The voters and learners from a log entry on.
struct LoggedMembers: Equatable, Sendable {
    var index: LogIndex
    var voters: [NodeID]
    /// They get the log and do not vote yet.
    var learners: [NodeID]
    /// All of them with their directories. Empty for the membership at the start, which is
    /// in the replicated state.
    var named: [Member] = []
}

extension LoggedMembers {
    init(_ index: LogIndex, _ members: [Member], _ learners: [Member]) {
        self.init(
            index: index, voters: members.map(\.id), learners: learners.map(\.id),
            named: members + learners)
    }
}

/// Changes of the members, one voter at a time (thesis 4.1 and 4.2.1).
///
/// ```
/// 1 2 3 (dead)   ──► 3.2 learns as well   ──► 1 2, and 3.2 learns   ──► 1 2 3.2
/// ```
///
/// A membership is in force on a member as soon as it is in its log, committed or not. Any
/// majority before a change of one voter has a member in common with any majority after it.
extension Raft {
    /// True while this leader may change the members: the last change is committed, and so
    /// is an entry of its own term. Otherwise the changes of two leaders could lead to
    /// majorities without a common member (Ongaro, raft-dev, 10 July 2015).
    public var canChangeMembers: Bool {
        role == .leader && handover == nil && log.term(at: commitIndex) == term
            && memberships[memberships.count - 1].index <= commitIndex
    }

    /// The members and learners of the newest membership, committed or not, with their directories.
    public var namedMembers: [Member] { memberships[memberships.count - 1].named }

    /// True if this member votes or learns in the newest membership of its log.
    package var isMember: Bool {
        isVoter || memberships[memberships.count - 1].learners.contains(id)
    }

    /// Appends a new membership, which is in force at once. Changes at most one voter, and
    /// never removes the leader itself.
    mutating func onChangeMembers(_ payload: MembershipPayload, _ step: inout Step) {
        let voters = Set(payload.members.map(\.id))
        guard canChangeMembers, voters.contains(id),
            voters.symmetricDifference(quorum.voters).count <= 1
        else { return }
        step.mark(.membersChanged)
        appendOwn(.membership, payload: payload.encoded(), step.now)
        if let entry = log.entry(at: log.lastIndex) { noteMembership(in: entry) }
        adoptMembership()
        for peer in others where !progress.contains(peer) {
            progress[peer] = Progress(next: log.lastIndex.next, now: step.now)
        }
        for (peer, known) in progress where !others.contains(peer) {
            // A removed member may still have a read lease: nothing is committed before it ends.
            leases.barrier = max(leases.barrier, known.leasedUntil)
            progress[peer] = nil
        }
    }

    /// Notes the membership in an entry, if it has a newer one.
    mutating func noteMembership(in entry: Entry) {
        guard entry.kind == .membership, entry.index > memberships[memberships.count - 1].index,
            let named = try? MembershipPayload(decoding: entry.payload)
        else { return }
        while memberships.count > 1, memberships[1].index <= commitIndex {
            memberships.removeFirst()
        }
        memberships.append(LoggedMembers(entry.index, named.members, named.learners))
    }

    /// Goes back to the membership before `index`, since the log was cut there.
    mutating func forgetMemberships(from index: LogIndex) {
        guard memberships[memberships.count - 1].index >= index else { return }
        memberships.removeAll { $0.index >= index }
        adoptMembership()
    }

    /// Puts the newest membership in force.
    mutating func adoptMembership() {
        let last = memberships[memberships.count - 1]
        quorum = Quorum(last.voters)
        others = (last.voters + last.learners).filter { $0 != id }.sorted()
        isVoter = quorum.contains(id)
    }
}
