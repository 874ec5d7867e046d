/// What a run keeps in which more than one cluster may arise.
///
/// `World.checkers` go on judging the first cluster, for which a replaced directory is a node that
/// never returns. Each further cluster has checkers of its own, and `checker` judges all together.
struct Recovery: Sendable {
    var checker: RecoveryChecker
    /// In the order in which they were taken. A name means the last one that has it.
    var backups: [(name: String, state: ReplicatedState)] = []
    /// The hosts that may belong to the healthy majority; nil before the final phase.
    var finalMembers: [Int]?
    /// For each cluster after the first, its checkers and the index of its first entry.
    fileprivate var later: [(checkers: Checkers, founded: LogIndex)] = []
    /// For each host, the cluster whose checkers observe its process; nil for none.
    fileprivate var observers: [Int?]

    /// True if clients may have used another cluster, so that their histories have gaps.
    var hasLaterClusters: Bool { !later.isEmpty }
}

// Shows each node to the checkers of its own cluster.
// Changes `recovery` and `checkers`, and steps the nodes once `recovery` is set. May fail the run.
extension World {
    /// Enables `RecoveryChecker`, unless the first cluster is not founded yet. Call it before any
    /// fault that may lead to a second cluster.
    mutating func beginRecoveryChecks() {
        guard recovery == nil, let founder = nodes.first(where: { $0.raft.durableIndex > .zero }),
            let first = founder.cluster
        else { return }
        let members = nodes.map { $0.raft.durableIndex > .zero }
        recovery = Recovery(
            checker: RecoveryChecker(first: first, members: members),
            observers: simNodes.map { _ in 0 })
    }

    /// True if `checkers` observe the host's node.
    func isInFirstCluster(_ host: Int) -> Bool { recovery.map { $0.observers[host] == 0 } ?? true }

    /// Hands a node that has just started to the checkers of its cluster. Returns false if those are
    /// `checkers`.
    mutating func startsElsewhere(_ host: Int, from durable: DurableState) -> Bool {
        guard let directory = recovery?.checker.directories[host] else { return false }
        // A new directory under a member's ID is not that member. The first cluster renames it.
        let isNewcomer = directory.origin == .empty && simNodes[host].id.formerDirectory != nil
        recovery?.observers[host] = isNewcomer || !simNodes[host].isReplaced ? 0 : nil
        do throws(Violation) {
            if let cluster = nodes[host].cluster {
                let log = RaftLog(start: durable.snapshot?.point ?? .zero, entries: durable.entries)
                try join(cluster, host, log: log, isCommanded: false)
            }
        } catch {
            fail(error)
        }
        return !isInFirstCluster(host)
    }

    /// Tells the checkers of a later cluster that the host's node is gone.
    mutating func crashedElsewhere(_ host: Int) {
        guard let cluster = recovery?.observers[host], cluster > 0 else { return }
        let id = simNodes[host].id
        recovery?.later[cluster - 1].checkers.crashed(id)
    }

    /// Steps a node and runs the checkers of its cluster; returns its deadline.
    mutating func stepDuringRecovery(
        _ host: Int, _ event: NodeEvent, _ reading: Instant, _ out: inout Outbox<NodeEffect>
    ) throws(Violation) -> Instant? {
        let id = simNodes[host].id
        if nodes[host].cluster == nil { try joinIfFounding(host, event, reading) }
        guard var recovery = self.recovery.take() else { return nil }
        defer { self.recovery = recovery }
        let before = nodes[host].state.applied.index
        switch recovery.observers[host] {
        case nil:
            nodes[host].step(connectionNames.toNode(event, id), at: reading, into: &out)
            connectionNames.translateToWorld(&out, id)
        case 0?:
            _ = try World.stepAndCheck(
                &nodes[host], id, event, reading, now, &out, &checkers, connectionNames)
        case let cluster?:
            _ = try World.stepAndCheck(
                &nodes[host], id, event, reading, now, &out, &recovery.later[cluster - 1].checkers,
                connectionNames)
        }
        let cluster = recovery.checker.directories[host].cluster ?? 0
        let founded = cluster > 0 ? recovery.later[cluster - 1].founded : LogIndex(1)
        if nodes[host].state.applied.index > max(before, founded) {
            try checkers.muted.filter(recovery.checker.served(on: host))
        }
        for case .reply(_, .answered(let answer)) in out.effects {
            try checkers.muted.filter(recovery.checker.answered(answer, on: host))
        }
        return nodes[host].deadline
    }

    /// The checkers of a cluster must see the step in which a node joins it, so that is tried on a
    /// copy first.
    private mutating func joinIfFounding(
        _ host: Int, _ event: NodeEvent, _ reading: Instant
    ) throws(Violation) {
        var copy = nodes[host]
        var effects = Outbox<NodeEffect>()
        copy.step(connectionNames.toNode(event, simNodes[host].id), at: reading, into: &effects)
        guard let cluster = copy.cluster else { return }
        try join(cluster, host, log: nodes[host].raft.log, isCommanded: event == .found)
    }

    private mutating func join(
        _ id: ClusterID, _ host: Int, log: RaftLog, isCommanded: Bool
    ) throws(Violation) {
        guard var recovery = self.recovery.take() else { return }
        defer { self.recovery = recovery }
        let node = nodes[host]
        let cluster = recovery.checker.join(id, on: host, isCommanded: isCommanded, node.state)
        if cluster > recovery.later.count {
            let base = node.state.applied
            let own = Checkers(after: base, muted: options.ablation.checkers)
            recovery.later.append((own, base.index.next))
        }
        try checkers.muted.filter(recovery.checker.checkMember(host))
        guard cluster > 0 else { return }
        if recovery.observers[host] == 0 { checkers.crashed(simNodes[host].id) }
        recovery.observers[host] = cluster
        recovery.later[cluster - 1].checkers.setWrittenLog(log, of: simNodes[host].id)
        recovery.later[cluster - 1].checkers.committedDurable.willStart(
            simNodes[host].id, isDamaged: false)
        try recovery.later[cluster - 1].checkers.restarted(simNodes[host].id, node)
    }

    /// Passes what a client has seen to `RecoveryChecker`. Returns false if the other checkers must
    /// not see it.
    mutating func observeDuringRecovery(_ observation: Observation, of client: Int) -> Bool {
        let host = clientNetwork.links[client].host
        do throws(Violation) {
            try recovery?.checker.observed(ClientID(client), observation, from: host)
        } catch {
            fail(error)
        }
        return recovery?.hasLaterClusters != true
    }
}

extension Checkers {
    /// The checkers of a cluster that begins after `base`. The reference model and the checkers of
    /// services would need the history before it, so only those of replication are enabled.
    fileprivate init(after base: SnapshotPoint, muted: [String]) {
        let enabled: [any Checker.Type] = [
            ElectionSafetyChecker.self, TermAndVoteChecker.self, LeaderAppendOnlyChecker.self,
            LogMatchingChecker.self, LeaderCompletenessChecker.self, StateMachineSafetyChecker.self,
            CommittedDurableChecker.self, DurableFirstChecker.self, OneChangeChecker.self,
            SnapshotTransferChecker.self, StateAgreementChecker.self, FreshReadChecker.self,
            RestoreChecker.self,
        ]
        self.init(
            muted: muted + Self.names.filter { name in !enabled.contains { $0.name == name } })
        committed = CommittedLog(after: base)
    }
}
