/// The voters and learners that take effect at a log index.
struct LoggedMembership: Equatable, Sendable {
    var index: LogIndex
    var voters: [NodeID]
    /// Learners receive the log but do not vote yet.
    var learners: [NodeID]
    /// The voters and learners with their incarnations. Empty for the membership that the node
    /// started with, which is in the replicated state.
    var allMembers: [Member] = []
}

extension LoggedMembership {
    init(_ index: LogIndex, _ members: [Member], _ learners: [Member]) {
        self.init(
            index: index, voters: members.map(\.id), learners: learners.map(\.id),
            allMembers: members + learners)
    }
}

/// Single-server membership changes (thesis 4.1 and 4.2.1).
///
/// ```
/// 1 2 3 (dead)   ──► 1 2 3, learner 3.2   ──► 1 2, learner 3.2   ──► 1 2 3.2
/// ```
///
/// A membership takes effect on a node as soon as it is in the node's log, committed or not. If
/// only one voter changes, every old majority overlaps every new majority.
extension Raft {
    /// True if this leader may change the membership: the previous change is committed, and so is
    /// an entry from its own term. Otherwise the changes of two leaders could produce disjoint
    /// majorities (Ongaro, raft-dev, 10 July 2015).
    public var canChangeMembers: Bool {
        role == .leader && pendingTransfer == nil && log.term(at: commitIndex) == term
            && memberships[memberships.count - 1].index <= commitIndex
    }

    /// True if this node is a voter or learner in the latest membership in its log.
    package var isMember: Bool {
        isVoter || memberships[memberships.count - 1].learners.contains(id)
    }

    /// True until the change that makes this voter a learner is committed. It gets no entries
    /// meanwhile: with that one it would no longer campaign, and would refuse its vote to the voters
    /// that lack it and still need that vote.
    func isBeingDemoted(_ peer: NodeID) -> Bool {
        let last = memberships.count - 1
        return last > 0 && memberships[last].index > commitIndex
            && memberships[last].learners.contains(peer)
            && memberships[last - 1].voters.contains(peer)
    }

    /// Appends a new membership, which takes effect immediately. It may change at most one voter
    /// and must not remove the leader.
    mutating func onChangeMembers(_ payload: MembershipPayload, _ step: inout Step) {
        let voters = Set(payload.members.map(\.id))
        guard canChangeMembers, voters.contains(id),
            voters.symmetricDifference(quorum.voters).count <= 1
        else { return }
        step.mark(.membersChanged)
        appendAsLeader(.membership, payload: payload.encoded(), step.now)
        if let entry = log.entry(at: log.lastIndex) { recordMembership(in: entry) }
        activateMembership()
        for peer in others where !progress.contains(peer) {
            progress[peer] = Progress(next: log.lastIndex.next, now: step.now)
        }
        for (peer, follower) in progress where !others.contains(peer) {
            // A removed member may still hold a read lease. Commit nothing until it expires.
            leases.commitBlockedUntil = max(leases.commitBlockedUntil, follower.leasedUntil)
            progress[peer] = nil
        }
    }

    /// Records the entry's membership, if it has one that is newer than the latest.
    mutating func recordMembership(in entry: Entry) {
        guard entry.kind == .membership, entry.index > memberships[memberships.count - 1].index,
            let membership = try? MembershipPayload(decoding: entry.payload)
        else { return }
        while memberships.count > 1, memberships[1].index <= commitIndex {
            memberships.removeFirst()
        }
        memberships.append(LoggedMembership(entry.index, membership.members, membership.learners))
    }

    /// Reverts to the membership before `index`, where the log was truncated.
    mutating func rollBackMemberships(from index: LogIndex) {
        guard memberships[memberships.count - 1].index >= index else { return }
        memberships.removeAll { $0.index >= index }
        activateMembership()
    }

    /// Puts the latest membership into effect.
    mutating func activateMembership() {
        let last = memberships[memberships.count - 1]
        quorum = Quorum(last.voters)
        others = (last.voters + last.learners).filter { $0 != id }.sorted()
        isVoter = quorum.contains(id)
    }
}
