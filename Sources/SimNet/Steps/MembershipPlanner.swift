/// The one step that a leader must take in each period toward the membership that operators want
/// (decision 0003).
struct MembershipPlanner: StepModel {
    static let name = UpkeepModel.name

    private enum Action: Equatable, Sendable {
        /// The leader must not even consider a change.
        case none
        case wait(MemberObstacle?)
        case change(voters: [Member], learners: [Member])
        /// Nil if no follower is fit to take over.
        case transfer(NodeID?)
    }

    /// The commit index of the previous period, if the leader could have changed the members then.
    private var previousCommit: (term: Term, index: LogIndex)?
    /// Nil if the tick itself may decide whether a change is possible.
    private var action: Action?
    private var transferRequest: UInt64 = 0

    /// Called before a leader's periodic step.
    mutating func willStep(_ step: NodeStep, _ raft: RaftModel) {
        action = nil
        guard raft.mayChangeMembers else { return }
        action = Action.none
        transferRequest = step.node.pointee.core.maintenance.lastTransferRequest
        let voters = step.node.pointee.core.state.members
        guard step.hasMembersService, voters.map(\.id) == raft.voters else { return }
        let rows = step.rows
        // A request for a transfer is meant for the leader that logged it.
        let log = step.node.pointee.core.raft.log
        if let row = rows.first(where: {
            $0.leadsFrom > transferRequest && log.term(at: LogIndex($0.leadsFrom)) == raft.term
        }) {
            transferRequest = row.leadsFrom
            if row.id != raft.id {
                return action = .transfer(raft.transferee(row.id, at: step.now))
            }
        }
        action = plan(rows, voters, step, raft)
    }

    mutating func stepped(_ step: NodeStep, _ raft: RaftModel) throws(Violation) {
        let didAct = raft.requestedMembership != nil || raft.requestedTransfer != nil
        previousCommit = raft.mayChangeMembers || didAct ? (raft.term, raft.commit) : nil
        guard let action else { return }
        var (membership, target): (Action?, NodeID?) = (nil, nil)
        switch action {
        case .none: break
        case .change: membership = action
        case .transfer(let chosen): target = chosen
        case .wait(let obstacle):
            let reported = step.node.pointee.core.maintenance.memberObstacle
            try require(
                reported == obstacle, "waits for \(reported as Any) instead of \(obstacle as Any)")
        }
        let actual = raft.requestedMembership.map {
            Action.change(voters: $0.members, learners: $0.learners)
        }
        try require(
            actual == membership && raft.requestedTransfer == target,
            "must \(action), but does \(actual as Any) and transfers to "
                + "\(raft.requestedTransfer as Any)")
        try require(
            step.node.pointee.core.maintenance.lastTransferRequest == transferRequest,
            "does not remember which request for a transfer it has handled")
    }

    /// Learners come first: they are dropped, added, and given time to catch up.
    private func plan(
        _ rows: [MemberRow], _ voters: [Member], _ step: NodeStep, _ raft: RaftModel
    ) -> Action {
        let learners = step.node.pointee.core.state.learners
        func leaves(_ member: Member) -> Bool {
            rows.contains { $0.id == member.id && $0.desiredState == .leaves }
        }
        if learners.contains(where: leaves) {
            return .change(voters: voters, learners: learners.filter { !leaves($0) })
        }
        for row in rows where row.desiredState == .stays {
            if (voters + learners).contains(where: { $0.id == row.id }) { continue }
            let added = Member(id: row.id, incarnation: row.incarnation)
            return .change(voters: voters, learners: (learners + [added]).sorted())
        }
        for learner in learners {
            let match = raft.followers.first { $0.id == learner.id }?.match ?? .zero
            guard let previousCommit, previousCommit.term == raft.term,
                match >= previousCommit.index
            else { return .wait(.learner(learner.id)) }
        }
        let leavers = voters.filter(leaves)
        // An even number of voters is no safer than the odd number below it.
        if let learner = learners.first, leavers.isEmpty || voters.count % 2 == 0 {
            return .change(
                voters: (voters + [learner]).sorted(), learners: Array(learners.dropFirst()))
        }
        return planRemoval(of: leavers, from: voters, step, raft)
    }

    /// Unreachable members go first, and the leader goes last.
    private func planRemoval(
        of leavers: [Member], from voters: [Member], _ step: NodeStep, _ raft: RaftModel
    ) -> Action {
        func isLinked(_ id: NodeID) -> Bool { step.node.pointee.core.peering.accepts(id) }
        func obstacle(_ leaver: Member) -> MemberObstacle? {
            let remaining = voters.map(\.id).filter { $0 != leaver.id }
            let missing = remaining.filter { !raft.isReachable($0, step) }
            guard missing.count * 2 < remaining.count else {
                return .majority(leaver: leaver.id, missing: missing)
            }
            guard isLinked(leaver.id) || leaver.id == raft.id else { return nil }
            return step.node.pointee.state.images.obstacle(toLeaving: leaver.id, others: remaining)
        }
        let free = leavers.filter { obstacle($0) == nil }
        let others = free.filter { $0.id != raft.id }
        if let leaver = others.first(where: { !isLinked($0.id) }) ?? others.first {
            return .change(
                voters: voters.filter { $0 != leaver },
                learners: step.node.pointee.core.state.learners)
        }
        return free.isEmpty
            ? .wait(leavers.first.flatMap(obstacle)) : .transfer(raft.transferee(nil, at: step.now))
    }
}
