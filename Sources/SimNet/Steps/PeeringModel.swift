/// Which peers a node must accept, what it tells the others, and when it founds or adopts a cluster
/// (decision 0003).
struct PeeringModel: StepModel {
    static let name = "peering"

    private enum Verdict {
        case accept, wait, rename, removed
        case refuse(PeerRefusal)
        case bootstrap([Member])
        case wiped(ClusterID)
    }

    let local: Member
    let configured: [NodeID]
    let versions: ClosedRange<UInt32>
    private(set) var founders: [Member]
    /// The hellos of connected peers with a compatible version.
    private var hellos = SortedMap<NodeID, PeerHello>()
    /// Hellos that were refused because there is no cluster yet.
    private var earlyHellos = SortedMap<NodeID, PeerHello>()
    private(set) var accepted: [NodeID] = []
    /// The newest version of the program on each host, by node number.
    private var programVersions = SortedMap<UInt32, UInt32>()
    private var expected: [NodeEffect] = []

    init(_ node: UnsafePointer<Node>) {
        let configuration = node.pointee.configuration
        local = Member(id: configuration.id, incarnation: configuration.incarnation)
        configured = configuration.members
        versions = configuration.versions
        founders = node.pointee.core.peering.founders
    }

    /// The configured members that have not sent a hello.
    var missing: [NodeID] { configured.filter { $0 != local.id && !hellos.contains($0) } }

    var hello: PeerHello {
        PeerHello(
            incarnation: local.incarnation, oldestVersion: versions.lowerBound,
            newestVersion: versions.upperBound, configured: configured, founders: founders)
    }

    /// The newest version that all members support; nil if that of one is unknown.
    func commonVersion(of members: [Member]) -> UInt32? {
        var common = versions.upperBound
        for member in members where member.id != local.id {
            let current = accepted.contains(member.id) ? hellos[member.id]?.newestVersion : nil
            if current == nil, member.id.number == local.id.number, member.id < local.id {
                continue
            }
            guard let version = current ?? programVersions[member.id.number] else { return nil }
            common = min(common, version)
        }
        return common
    }

    // MARK: Before the step

    /// Returns the peer whose hello must be accepted in this step.
    mutating func willStep(_ step: NodeStep) -> NodeID? {
        var linked: NodeID?
        var foundsAlone = configured.count == 1
        switch step.event {
        case .peerUp(let peer): expected.append(.send(peer, .hello(hello)))
        case .peerDown(let peer): forget(peer)
        case .peer(let peer, .hello(let hello)):
            onHello(hello, from: peer, step)
            if accepted.contains(peer) { linked = peer }
        case .peer(let peer, .assignID(let id)):
            if founders.isEmpty || accepted.contains(peer), !isMember(step) {
                expected.append(.halt(.renamed(id)))
                return nil
            }
        case .peer(_, .removed):
            expected.append(.halt(.removed))
            return nil
        case .found: foundsAlone = true
        default: break
        }
        if foundsAlone, founders.isEmpty, !expected.contains(where: \.isHalt) {
            bootstrap([local], step)
        }
        return linked
    }

    private func isMember(_ step: NodeStep) -> Bool {
        let raft = step.node.pointee.core.raft
        let learners = raft.latestMembers.isEmpty ? step.node.pointee.state.learners : []
        return raft.quorum.contains(local.id)
            || (raft.latestMembers + learners).contains { $0.id == local.id }
    }

    private mutating func forget(_ peer: NodeID) {
        (hellos[peer], earlyHellos[peer]) = (nil, nil)
        accepted.removeAll { $0 == peer }
    }

    private mutating func onHello(_ hello: PeerHello, from peer: NodeID, _ step: NodeStep) {
        switch judge(hello, from: peer, step) {
        case .accept: break
        case .wait: expected.append(.note(.waitingForMembers(missing)))
        case .refuse(let refusal): expected.append(.note(.peerRefused(peer, refusal)))
        case .bootstrap(let members): bootstrap(members, step)
        case .wiped(let cluster): expected.append(.halt(.wiped(cluster: cluster)))
        case .rename: expected.append(.send(peer, .assignID(freeID(after: peer, step))))
        case .removed:
            forget(peer)
            expected.append(.send(peer, .removed))
        }
    }

    private mutating func judge(_ hello: PeerHello, from peer: NodeID, _ step: NodeStep) -> Verdict
    {
        forget(peer)
        guard peer != local.id else { return .refuse(.notMember) }
        if founders.isEmpty, hello.founders.isEmpty,
            !configured.contains(peer) || hello.configured != configured
        {
            earlyHellos[peer] = hello
            return .refuse(configured.contains(peer) ? .membersDiffer : .notMember)
        }
        guard versions.overlaps(hello.oldestVersion...hello.newestVersion) else {
            return .refuse(.versions)
        }
        hellos[peer] = hello
        if founders.isEmpty { return judgeWithoutCluster(hello) }
        if !hello.founders.isEmpty, hello.founders != founders {
            let cluster = ClusterID(founders: hello.founders)
            return isDuplicate(of: hello.founders, step)
                ? .wiped(cluster) : .refuse(.foreignCluster(cluster))
        }
        guard isGenuine(peer, step) else {
            return hello.newestVersion.supports(.membershipChanges)
                ? .rename : .refuse(.foreignIncarnation)
        }
        if isRemoved(peer, step) { return .removed }
        programVersions[peer.number] = hello.newestVersion
        accepted.append(peer)
        return .accept
    }

    private func judgeWithoutCluster(_ hello: PeerHello) -> Verdict {
        guard !hello.founders.isEmpty else {
            guard missing.isEmpty, hellos.allSatisfy({ $0.value.founders.isEmpty }) else {
                return .wait
            }
            let peers = hellos.map { Member(id: $0.key, incarnation: $0.value.incarnation) }
            return .bootstrap((peers + [local]).sorted())
        }
        if hello.founders.contains(local) { return .bootstrap(hello.founders) }
        let mayJoin = min(hello.newestVersion, versions.upperBound) >= Members.since
        if hello.founders.contains(where: { $0.id == local.id }) {
            // It waits for a new ID.
            return mayJoin ? .wait : .wiped(ClusterID(founders: hello.founders))
        }
        return mayJoin ? .bootstrap(hello.founders) : .refuse(.membersDiffer)
    }

    private mutating func bootstrap(_ members: [Member], _ step: NodeStep) {
        guard !members.contains(local) || !step.node.pointee.configuration.hasImages else {
            return expected.append(.halt(.hasImages))
        }
        founders = members
        for (peer, hello) in Array(hellos) + Array(earlyHellos) {
            _ = judge(hello, from: peer, step)
        }
        expected.append(.note(.bootstrapped(ClusterID(founders: members))))
        for peer in hellos.keys { expected.append(.send(peer, .hello(hello))) }
    }

    // MARK: After the step

    mutating func stepped(_ step: NodeStep) throws(Violation) {
        var hasNewMembers = false
        for position in step.effects.indices {
            switch step.effects[position] {
            case .send(_, .hello), .send(_, .assignID), .send(_, .removed), .halt(.renamed),
                .halt(.wiped), .halt(.hasImages), .halt(.removed), .note(.waitingForMembers),
                .note(.peerRefused), .note(.bootstrapped):
                try match(step.effects[position], step)
            case .note(.membersChanged): hasNewMembers = true
            default: break
            }
        }
        try require(expected.isEmpty, "does not emit \(expected[0])")
        guard step.node.pointee.core.halted == nil else { return }
        let actual = step.node.pointee.core.peering.accepted
        try require(
            actual.count == accepted.count && actual.allSatisfy { accepted.contains($0) },
            "accepts \(actual) instead of \(accepted)")
        if hasNewMembers, step.applied - step.appliedBefore == 1 {
            let removed = (accepted + [local.id]).first { isRemoved($0, step) }
            try require(removed == nil, "ignores that \(removed as Any) was removed")
        }
        guard step.didApply || step.lastBefore != step.node.pointee.core.raft.log.lastIndex else {
            return
        }
        // The incarnation of a founder never changes.
        for peer in accepted where !founders.contains(where: { $0.id == peer }) {
            try require(isGenuine(peer, step), "accepts another directory as \(peer)")
        }
    }

    /// An effect must be the predicted reaction to the event, or follow from a new membership.
    private mutating func match(_ effect: NodeEffect, _ step: NodeStep) throws(Violation) {
        if let position = expected.firstIndex(of: effect) {
            expected.remove(at: position)
            return
        }
        // A later entry of the same step may have changed the membership again.
        let isAmbiguous = step.applied - step.appliedBefore > 1
        var isJustified = false
        switch effect {
        case .send(let peer, .assignID), .note(.peerRefused(let peer, .foreignIncarnation)):
            isJustified = accepted.contains(peer) && (isAmbiguous || !isGenuine(peer, step))
            accepted.removeAll { $0 == peer }
        case .send(let peer, .removed):
            isJustified = accepted.contains(peer) && (isAmbiguous || isRemoved(peer, step))
            forget(peer)
        case .halt(.removed): isJustified = isAmbiguous || isRemoved(local.id, step)
        default: break
        }
        try require(isJustified, "emits \(effect), but only \(expected) are due")
    }

    // MARK: What the node's log and state say

    /// True unless the cluster knows the peer's ID under another incarnation than its hello has.
    private func isGenuine(_ peer: NodeID, _ step: NodeStep) -> Bool {
        func find(_ members: [Member]) -> Incarnation? {
            members.first { $0.id == peer }?.incarnation
        }
        let known =
            find(step.node.withNode { $0.raft.latestMembers }) ?? find(founders)
            ?? find(step.members) ?? step.row(of: peer)?.incarnation
        return known == nil || known == hellos[peer]?.incarnation
    }

    private func isRemoved(_ id: NodeID, _ step: NodeStep) -> Bool {
        !step.members.contains { $0.id == id } && step.row(of: id)?.desiredState == .leaves
    }

    /// True if this node has founded a cluster of its own although it had belonged to the other.
    private func isDuplicate(of others: [Member], _ step: NodeStep) -> Bool {
        let latest = step.node.withNode { $0.raft.latestMembers }
        let members = latest.isEmpty ? step.node.pointee.state.members : latest
        return step.node.pointee.state.epoch == 0 && founders == [local]
            && members.allSatisfy { $0 == local } && !others.contains(local)
            && others.contains { $0.id == local.id }
    }

    /// The ID after the newest one that the cluster has seen on that host.
    private func freeID(after peer: NodeID, _ step: NodeStep) -> NodeID {
        let state = step.node.pointee.state
        let used = step.rows.map(\.id) + (state.founders + state.members).map(\.id) + [peer]
        return (used.filter { $0.number == peer.number }.max() ?? peer).nextDirectory
    }
}

extension NodeStep {
    /// The voters and learners in the replicated state.
    var members: [Member] { node.pointee.core.state.members + node.pointee.core.state.learners }

    /// The desired membership.
    var rows: [MemberRow] { node.pointee.core.state.services.state(of: Members.self)?.rows ?? [] }

    func row(of id: NodeID) -> MemberRow? {
        node.pointee.core.state.services.state(of: Members.self)?[id]
    }
}

extension NodeEffect {
    var isHalt: Bool { if case .halt = self { true } else { false } }
}
