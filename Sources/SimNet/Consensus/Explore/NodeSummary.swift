/// The values of a member that a search reads repeatedly, extracted once as plain numbers.
struct NodeSummary: Sendable {
    var role: Role
    var term: UInt64
    var ledTerms: UInt16
    /// The log in memory.
    var log: PackedLog
    /// The log and the term that a restart would recover.
    var durable: PackedLog
    var durableTerm: UInt64
    /// The longest log that the member ever knew to be committed, and the term in which that last
    /// grew.
    var committed: PackedLog
    var committedIn: UInt64
    /// A leader's match indexes, five bits per member.
    var matches: UInt32
    /// The current commit index.
    var commit: Int
    var writes: Int
    var saves: Int
    /// It has recently heard from a leader, and would respond differently after a long silence.
    var hasLiveLeader: Bool
    /// It may resend a snapshot chunk after a long silence.
    var sendsSnapshot: Bool
    var canTakeSnapshot: Bool
    var canChangeMembers: Bool

    /// A leader's match index for the member at `index`.
    @inline(__always)
    func match(_ index: Int) -> Int { Int(matches >> UInt32(5 * index) & 31) }

    init(_ node: LocalNode) {
        let raft = node.raft
        role = raft.role
        term = raft.term.rawValue
        ledTerms = node.ghost.ledTerms
        log = PackedLog(raft.log)
        let recovered = node.disk.recovered
        durable = PackedLog(recovered)
        durableTerm = recovered.hardState.term.rawValue
        committed = node.ghost.committed
        committedIn = node.ghost.committedIn.rawValue
        matches = 0
        for peer in raft.quorum.voters where peer != raft.id {
            let match = min(raft.matchIndex(of: peer).rawValue, 31)
            matches |= UInt32(match) << (5 * (peer.rawValue - 1))
        }
        commit = Int(raft.commitIndex.rawValue)
        writes = node.disk.writes.count
        saves = node.disk.saves.count
        hasLiveLeader = raft.followsLiveLeader(at: node.now)
        sendsSnapshot = raft.role == .leader && raft.sendsSnapshot
        canChangeMembers = raft.canChangeMembers
        canTakeSnapshot =
            raft.canTakeSnapshot && raft.commitIndex <= raft.durableIndex
            && raft.commitIndex.rawValue > max(1, raft.snapshot?.point.index.rawValue ?? 0)
    }
}

extension Violation {
    init(_ checker: ExploreChecker, _ message: String) { self.init(checker.rawValue, message) }
}

/// Checks the invariants of a global state. All compare pairs of members, except
/// `committedDurable`, which counts disks.
struct InvariantChecker: Sendable {
    let disabledCheckers: [ExploreChecker]

    /// Checks every invariant that a change of one member can break.
    ///
    /// - Parameters:
    ///   - nodes: the members' states, by their numbers in the table.
    ///   - summaries: the table's summaries, indexed by these numbers.
    @inline(__always)
    func check<Nodes: RandomAccessCollection>(
        _ changed: Int, _ nodes: Nodes, _ summaries: ContiguousArray<NodeSummary>
    ) -> Violation? where Nodes.Element == UInt32, Nodes.Index == Int {
        let node = summaries[Int(nodes[changed])]
        var holders = 0
        let last = node.committed.last
        let lastTerm = node.committed.term(last)
        for other in nodes.indices {
            let peer = other == changed ? node : summaries[Int(nodes[other])]
            if peer.durable.holds(last, term: lastTerm) { holders += 1 }
            guard other != changed else { continue }
            if node.ledTerms & peer.ledTerms != 0 || !node.committed.agrees(with: peer.committed)
                || !node.log.matches(peer.log) || !isComplete(node, peer) || !isComplete(peer, node)
                || !isMatchIndexValid(node, peer, other) || !isMatchIndexValid(peer, node, changed)
            {
                if let violation = explain(changed, node, other, peer) { return violation }
            }
        }
        if holders <= nodes.count / 2, !disabledCheckers.contains(.committedDurable) {
            return Violation(
                .committedDurable,
                "node\(changed + 1) considers \(last)@\(lastTerm) committed, but only "
                    + "\(holders) of \(nodes.count) disks hold it")
        }
        return nil
    }

    /// True if the leader's log has every entry that `other` knew to be committed in the leader's
    /// term or earlier.
    @inline(__always)
    private func isComplete(_ leader: NodeSummary, _ other: NodeSummary) -> Bool {
        leader.role != .leader || other.committedIn > leader.term
            || leader.log.covers(other.committed)
    }

    /// True if the follower has the entry at the leader's match index for it, in memory and on
    /// disk.
    @inline(__always)
    private func isMatchIndexValid(_ leader: NodeSummary, _ follower: NodeSummary, _ index: Int)
        -> Bool
    {
        guard leader.role == .leader else { return true }
        let match = leader.match(index)
        guard match > leader.log.start else { return true }
        let term = leader.log.term(match)
        if follower.term == leader.term, !follower.log.holds(match, term: term) { return false }
        return follower.durableTerm > leader.term || follower.durable.holds(match, term: term)
    }

    /// Finds the broken invariant and describes it; nil if only disabled checkers would fire.
    private func explain(
        _ index: Int, _ node: NodeSummary, _ other: Int, _ peer: NodeSummary
    ) -> Violation? {
        func unless(
            _ holds: Bool, _ checker: ExploreChecker, _ text: @autoclosure () -> String
        ) -> Violation? {
            holds || disabledCheckers.contains(checker) ? nil : Violation(checker, text())
        }
        func checkLeader(
            _ a: Int, _ leader: NodeSummary, _ b: Int, _ follower: NodeSummary
        ) -> Violation? {
            let start = "node\(a + 1) leads term \(leader.term)"
            let match = leader.match(b)
            return unless(
                isComplete(leader, follower), .leaderCompleteness,
                "\(start) with \(leader.log), and node\(b + 1) knows \(follower.committed) to be "
                    + "committed")
                ?? unless(
                    isMatchIndexValid(leader, follower, b), .matchIndex,
                    "\(start) and believes that node\(b + 1) has \(match)@\(leader.log.term(match)), "
                        + "but it has \(follower.log) in memory and \(follower.durable) on its disk"
                )
        }
        let a = "node\(index + 1)"
        let b = "node\(other + 1)"
        let ledTerms = node.ledTerms & peer.ledTerms
        return unless(
            ledTerms == 0, .electionSafety,
            "\(a) and \(b) both led term \(ledTerms.trailingZeroBitCount)")
            ?? unless(
                node.log.matches(peer.log), .logMatching,
                "\(a) has \(node.log), \(b) has \(peer.log)"
            )
            ?? unless(
                node.committed.agrees(with: peer.committed), .stateMachineSafety,
                "\(a) committed \(node.committed), \(b) committed \(peer.committed)")
            ?? checkLeader(index, node, other, peer) ?? checkLeader(other, peer, index, node)
    }
}
