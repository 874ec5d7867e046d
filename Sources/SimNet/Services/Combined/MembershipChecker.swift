/// A removed member never returns under the same ID, each ID belongs to one incarnation, and all
/// nodes compute quorums from the agreed membership. `RemovalChecker` verifies that a member
/// leaves only when no data depends on it.
package struct MembershipChecker: RequestChecker {
    package static let name = "members"
    /// How many rows and member lists were compared.
    package private(set) var exercised = 0
    /// The latest row that any client received for each ID.
    private var known: [NodeID: MemberRow] = [:]
    /// The rows that were known when each request began.
    package var pendingRequests: [OperationID: [NodeID: MemberRow]] = [:]
    /// The members as of the newest entry that any node has applied, its index, and all former
    /// members.
    private var members: [NodeID] = []
    private var membersIndex = LogIndex.zero
    private var removed: Set<NodeID> = []

    /// A node that has applied its whole log must compute quorums from the members in its state.
    package mutating func stepped(_ id: NodeID, _ node: Node) throws(Violation) {
        let members = node.state.members.map(\.id)
        let applied = node.state.applied.index
        if applied > membersIndex, !members.isEmpty {
            // A voter that has become a learner may still be told to stay.
            let all = members + node.state.learners.map(\.id).filter(self.members.contains)
            removed.formUnion(self.members.filter { !all.contains($0) })
            self.members = all
            membersIndex = applied
            try Self.require(
                removed.isDisjoint(with: all), "\(all) are members, and \(removed) have left")
        }
        guard !members.isEmpty,
            node.raft.log.last.index == node.state.applied.index
        else { return }
        exercised += 1
        let voters = node.raft.quorum.voters
        try Self.require(
            voters == members.sorted(),
            "\(id) uses the voters \(voters), but \(members) are members")
        let others = node.raft.others
        let learners = node.state.learners.map(\.id)
        try Self.require(
            others == (members + learners).filter { $0 != id }.sorted(),
            "\(id) replicates to \(others), but \(members) are members, \(learners) learn")
    }

    package func onRequest(_ request: ServiceMessage, at now: Instant) -> [NodeID: MemberRow]? {
        request.service == Members.number ? known : nil
    }

    package mutating func onAnswer(
        _ answer: ServiceMessage?, to before: [NodeID: MemberRow], _ client: ClientID,
        at now: Instant
    ) throws(Violation) {
        guard case .rows(let rows)? = answer?.answer(of: Members.self) else { return }
        for row in rows {
            exercised += 1
            known[row.id] = row
            guard let old = before[row.id] else { continue }
            try Self.require(old.incarnation == row.incarnation, "\(row) was \(old) before")
        }
    }
}
