/// A leader's progress in converging the actual membership on the desired one; see `Members`.
package struct MembershipChanges: Equatable, Sendable {
    package struct VoterChange: Equatable, Sendable {
        let voters: [NodeID]
        /// When the change became possible, and the commit index then. That includes its request.
        let since: Instant
        let index: LogIndex
    }

    /// The log index of the last leadership transfer request that this node handled.
    package private(set) var lastTransferRequest: UInt64 = 0
    /// The commit point one period ago, in this leader's term. A learner that has it has caught up.
    private var committedBefore = SnapshotPoint.zero
    /// The change of the voters that this leader makes once the next voters have responded.
    package private(set) var voterChange: VoterChange?
    /// What blocks the membership change that this leader is making.
    package private(set) var obstacle: MemberObstacle?

    /// The next step toward the desired membership, if one is possible now.
    mutating func nextStep(_ view: MembershipView, _ marks: inout MarkSet) -> Raft.Event? {
        let raft = view.raft
        let state = view.state
        let caughtUp = committedBefore
        let planned = caughtUp.term == raft.term ? voterChange : nil
        voterChange = nil
        committedBefore =
            raft.canChangeMembers
            ? SnapshotPoint(index: raft.commitIndex, term: raft.term) : .zero
        guard let desiredMembers = view.desiredMembers, raft.canChangeMembers,
            raft.quorum.voters == state.members.map(\.id)
        else { return nil }
        // Transfer requests from earlier terms were for an earlier leader.
        let transferTarget = desiredMembers.rows.first {
            $0.leadsFrom > lastTransferRequest
                && raft.log.term(at: LogIndex($0.leadsFrom)) == raft.term
        }
        if let transferTarget {
            lastTransferRequest = transferTarget.leadsFrom
            if transferTarget.id != raft.id {
                marks.insert(.leaderReplaced)
                return .transfer(transferTarget.id)
            }
        }
        obstacle = nil
        switch view.nextMembers(desiredMembers, caughtUp) {
        case .unchanged: break
        case .change(let next):
            guard next.members == state.members || confirm(next.members.map(\.id), planned, view)
            else {
                return nil
            }
            if next.members.count > state.members.count { marks.insert(.learnerPromoted) }
            if next.learners.contains(where: state.members.contains) { marks.insert(.voterRetired) }
            return .changeMembers(next)
        case .transferLeadership:
            marks.insert(.leaderReplaced)
            return .transfer(nil)
        case .wait(let obstacle): self.obstacle = obstacle
        }
        return nil
    }

    /// True once a majority of the next voters has responded since the change became possible.
    ///
    /// A member that has just failed still counts as reachable. If the next voters needed it, they
    /// could not even undo the change.
    private mutating func confirm(
        _ voters: [NodeID], _ planned: VoterChange?, _ view: MembershipView
    ) -> Bool {
        let raft = view.raft
        let members = view.members
        guard let planned, planned.voters == voters else {
            voterChange = .init(voters: voters, since: view.now, index: raft.commitIndex)
            return false
        }
        let missing = voters.filter { voter in
            guard let progress = raft.progress[voter] else { return voter != raft.id }
            return progress.match < planned.index || progress.lastContact <= planned.since
                || !view.isReachable(voter)
        }
        if voters.count - missing.count > voters.count / 2 { return true }
        voterChange = planned
        if let leaver = members.first(where: { !voters.contains($0) }) {
            obstacle = .majority(leaver: leaver, missing: missing)
        } else {
            obstacle = voters.first { !members.contains($0) }.map { .learner($0) }
        }
        return false
    }
}

/// What a change of the membership depends on. It shares the log and the state, so do not keep it.
struct MembershipView {
    let state: ReplicatedState
    let raft: Raft
    let peering: Peering
    let members: [NodeID]
    let desiredMembers: Members?
    let retirements: Retirements
    /// The leaving members that are down, and may have the only good copy of some data.
    var lastHolders: [NodeID] = []
    let now: Instant

    fileprivate enum MemberStep {
        case unchanged
        case change(MembershipPayload)
        /// This leader is being removed, which the next leader has to do.
        case transferLeadership
        case wait(MemberObstacle)
    }

    /// New nodes join as learners, so that a replaced member votes until its successor has caught
    /// up.
    fileprivate func nextMembers(_ desiredMembers: Members, _ caughtUp: SnapshotPoint) -> MemberStep
    {
        func leaves(_ member: Member) -> Bool { desiredMembers[member.id]?.desiredState == .leaves }
        var next = MembershipPayload(members: state.members, clusterVersion: state.clusterVersion)
        next.learners = state.learners
        let newcomer = desiredMembers.rows.first { row in
            row.desiredState == .stays && state.incarnation(of: row.id) == nil
        }
        let joining = state.learners.filter { !leaves($0) }
        let retiring = state.learners.filter(leaves).map { ($0, obstacle(toDropping: $0.id)) }
        if case let dropped = retiring.filter({ $0.1 == nil }).map(\.0), !dropped.isEmpty {
            next.learners.removeAll(where: dropped.contains)
        } else if let newcomer {
            next.learners.append(Member(id: newcomer.id, incarnation: newcomer.incarnation))
            next.learners.sort()
        } else if let learner = joining.first(where: {
            // A new leader does not yet know how far the learners are.
            caughtUp.term != raft.term || raft.matchIndex(of: $0.id) < caughtUp.index
        }) {
            return .wait(.learner(learner.id))
        } else {
            let leavers = next.members.filter(leaves)
            // An even number of voters tolerates no more failures than the odd number below it. So
            // with an odd number, remove the old member before promoting its successor; with an
            // even number, promote first.
            if let learner = joining.first, leavers.isEmpty || next.members.count.isMultiple(of: 2)
            {
                next.learners.removeAll { $0 == learner }
                next.members.append(learner)
                next.members.sort()
                return .change(next)
            }
            // Remove unreachable members first: the rest may need their successors before another
            // can leave.
            let obstacles = leavers.map { ($0, obstacle(toLeaving: $0.id)) }
            let removable = obstacles.filter { $0.1 == nil }.map(\.0)
            // The leader goes last, because it cannot remove itself.
            let others = removable.filter { $0.id != raft.id }
            let unreachable = others.first { !peering.accepts($0.id) }
            guard let leaver = unreachable ?? others.first ?? removable.first else {
                return (obstacles + retiring).first?.1.map { .wait($0) } ?? .unchanged
            }
            guard leaver.id != raft.id else { return .transferLeadership }
            next.members.removeAll { $0 == leaver }
            if mustRetire(leaver.id) { next.learners = (next.learners + [leaver]).sorted() }
        }
        return .change(next)
    }

    /// True if data may depend on a member that is marked for removal. One that was down from the
    /// start does not hold up its removal for damage that nobody knows of.
    private func mustRetire(_ leaver: NodeID) -> Bool {
        guard let row = desiredMembers?[leaver], !row.acceptsLoss else { return false }
        return row.isDemoted || peering.accepts(leaver) || lastHolders.contains(leaver)
    }

    /// Why a learner that is marked for removal must stay. A voter that is down is not waited for,
    /// since a majority then has everything that the leaver could supply.
    private func obstacle(toDropping leaver: NodeID) -> MemberObstacle? {
        guard mustRetire(leaver) else { return nil }
        guard !lastHolders.contains(leaver) else { return .lastCopy(leaver: leaver) }
        guard hasQuorum(without: leaver) else {
            return .majority(leaver: leaver, missing: members.filter { !isReachable($0) })
        }
        return retirements.obstacle(toRemoving: leaver, voters: members.filter(isReachable))
    }

    /// Why a member cannot stop voting now. Other members may have failed since its removal was
    /// requested.
    private func obstacle(toLeaving leaver: NodeID) -> MemberObstacle? {
        let remaining = members.filter { $0 != leaver }
        guard hasQuorum(without: leaver) else {
            return .majority(leaver: leaver, missing: remaining.filter { !isReachable($0) })
        }
        guard desiredMembers?[leaver]?.acceptsLoss != true else { return nil }
        // It keeps voting while the log shows that the others lack its images. One of them may have
        // a failing disk, which the fewer voters could not tolerate.
        guard peering.accepts(leaver) || leaver == raft.id else { return nil }
        return state.services.obstacle(toLeaving: leaver, others: remaining)
    }

    /// True if a majority of the remaining members is reachable. An open link may work in one
    /// direction only, so a leader counts the members that respond.
    func hasQuorum(without leaver: NodeID) -> Bool {
        let remaining = members.filter { $0 != leaver }
        return remaining.count(where: isReachable) > remaining.count / 2
    }

    fileprivate func isReachable(_ member: NodeID) -> Bool {
        member == raft.id
            || peering.accepts(member)
                && (raft.role != .leader || raft.isRecentlyActive(member, now))
    }
}
