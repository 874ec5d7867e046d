/// Decides which peers a node accepts, and when a new cluster is bootstrapped.
///
/// The first membership lists every member with its incarnation. A node with an empty directory
/// cannot know whether the cluster is new or its directory was wiped, and a wiped node that voted
/// under its old identity could undo what it had acknowledged. So it does not participate until it
/// has a hello from *every* configured member. If all are empty, they bootstrap the cluster. If one
/// already belongs to a cluster, the node either finds its own incarnation among the founders and
/// continues with them, or is a newcomer. A node whose ID belongs to another incarnation is
/// assigned a new ID (decision 0003).
package struct Peering: Equatable, Sendable {
    /// The result of a hello.
    enum Verdict: Equatable, Sendable {
        case accepted
        /// The cluster has not been bootstrapped yet.
        case waiting
        case refused(PeerRefusal)
        /// The cluster is bootstrapped, or was discovered, with these founders.
        case bootstrapped([Member])
        /// The cluster knows this node under another incarnation, and cannot assign a new ID,
        /// because this node has bootstrapped a cluster of its own.
        case wiped(ClusterID)
        /// The peer has a new data directory and needs a new ID.
        case needsNewID
        /// The peer was removed from the cluster.
        case removed
    }

    let id: NodeID
    let incarnation: Incarnation
    let configured: [NodeID]
    let versions: ClosedRange<UInt32>
    /// The first membership; empty before the cluster is bootstrapped.
    package private(set) var founders: [Member]
    /// The hellos of the connected peers.
    private(set) var hellos: SortedMap<NodeID, PeerHello> = [:]
    /// Hellos that were refused before the bootstrap. Their senders may turn out to be members.
    private var refusedHellos: SortedMap<NodeID, PeerHello> = [:]
    /// The newest version that each peer last announced. Keyed by node number, because a node with
    /// a new directory still runs the same program.
    private var newestVersions: SortedMap<NodeID, UInt32> = [:]
    /// The peers whose messages are processed.
    package private(set) var accepted: [NodeID] = []

    init(_ configuration: NodeConfiguration, founders: [Member]) {
        id = configuration.id
        incarnation = configuration.incarnation
        configured = configuration.members
        versions = configuration.versions
        self.founders = founders
    }

    /// The identity of the cluster, once there is one.
    package var cluster: ClusterID? { founders.isEmpty ? nil : ClusterID(founders: founders) }

    /// This node's first message on a link.
    package var hello: PeerHello {
        PeerHello(
            incarnation: incarnation, oldestVersion: versions.lowerBound,
            newestVersion: versions.upperBound, configured: configured, founders: founders)
    }

    /// The configured members that have not sent a hello yet.
    package var missing: [NodeID] { configured.filter { $0 != id && hellos[$0] == nil } }

    /// The newest version that all members support; nil until each has sent a hello.
    func commonVersion(of members: [Member]) -> UInt32? {
        var version = versions.upperBound
        for member in members where member.id != id {
            let announced = accepts(member.id) ? hellos[member.id]?.newestVersion : nil
            // A member that this node replaces sends no hello, and counts with this node's version.
            let isPredecessor = member.id.number == id.number && member.id < id
            let known =
                isPredecessor ? versions.upperBound : newestVersions[NodeID(member.id.number)]
            let newest = announced ?? known
            guard let newest else { return nil }
            version = min(version, newest)
        }
        return version
    }

    package func accepts(_ peer: NodeID) -> Bool { accepted.contains(peer) }

    /// True if this node and the sender belong to different clusters.
    func isForeign(_ hello: PeerHello) -> Bool {
        !founders.isEmpty && !hello.founders.isEmpty && hello.founders != founders
    }

    /// Nil if the sender can serve at one of this node's cluster versions.
    func versionRefusal(of hello: PeerHello) -> PeerRefusal? {
        if hello.newestVersion < versions.lowerBound { return .tooOld }
        return hello.oldestVersion > versions.upperBound ? .tooNew : nil
    }

    /// Ignores the peer until its next hello.
    package mutating func forget(_ peer: NodeID) {
        hellos[peer] = nil
        refusedHellos[peer] = nil
        accepted.removeAll { $0 == peer }
    }

    /// Validates a peer's hello. An ID's incarnation comes from the log's latest membership, which
    /// may be ahead of the state, or else from the state.
    mutating func handleHello(
        _ hello: PeerHello, from peer: NodeID, _ state: ReplicatedState,
        latestMembers: [Member] = []
    ) -> Verdict {
        forget(peer)
        guard peer != id else { return .refused(.notMember) }
        if let refusal = versionRefusal(of: hello) { return .refused(refusal) }
        if founders.isEmpty, hello.founders.isEmpty {
            let isConfigured = configured.contains(peer)
            guard isConfigured, hello.configured == configured else {
                refusedHellos[peer] = hello
                return .refused(isConfigured ? .membersDiffer : .notMember)
            }
        }
        hellos[peer] = hello
        if founders.isEmpty { return handleHelloBeforeBootstrap(hello) }
        guard hello.founders.isEmpty || hello.founders == founders else {
            let cluster = ClusterID(founders: hello.founders)
            return isSecondCluster(hello.founders, state, latestMembers: latestMembers)
                ? .wiped(cluster) : .refused(.foreignCluster(cluster))
        }
        guard matchesIncarnation(hello.incarnation, of: peer, state, latestMembers: latestMembers)
        else { return .needsNewID }
        if state.isRemoved(peer) { return .removed }
        newestVersions[NodeID(peer.number)] = hello.newestVersion
        accepted.append(peer)
        return .accepted
    }

    /// True if this node is alone in its own cluster, while the peer's cluster has it under another
    /// incarnation. A node configured without peers bootstraps again when it loses its disk, and
    /// two clusters would then serve clients. For a node restored from a backup (nonzero epoch),
    /// see `SplitBrainGuard`.
    private func isSecondCluster(
        _ others: [Member], _ state: ReplicatedState, latestMembers: [Member]
    ) -> Bool {
        state.epoch == 0 && founders == [localMember]
            && (latestMembers.isEmpty ? state.members : latestMembers).allSatisfy {
                $0 == localMember
            }
            && others.contains { $0.id == id && $0.incarnation != incarnation }
    }

    /// False if the cluster knows the peer under another incarnation.
    private func matchesIncarnation(
        _ incarnation: Incarnation, of peer: NodeID, _ state: ReplicatedState,
        latestMembers: [Member]
    ) -> Bool {
        let member = latestMembers.first { $0.id == peer } ?? founders.first { $0.id == peer }
        return member?.incarnation ?? state.lastIncarnation(of: peer) ?? incarnation == incarnation
    }

    /// Peers that were accepted as newcomers, but whose IDs are now known to belong to other
    /// incarnations.
    func misidentifiedPeers(
        _ state: ReplicatedState, latestMembers: [Member]
    ) -> [(peer: NodeID, hello: PeerHello)] {
        accepted.compactMap { peer in
            guard let hello = hellos[peer],
                !matchesIncarnation(
                    hello.incarnation, of: peer, state, latestMembers: latestMembers)
            else { return nil }
            return (peer, hello)
        }
    }

    private mutating func handleHelloBeforeBootstrap(_ hello: PeerHello) -> Verdict {
        if !hello.founders.isEmpty {
            // A founder with a new directory waits for a new ID.
            let founder = hello.founders.first { $0.id == id } ?? localMember
            return founder == localMember ? .bootstrapped(hello.founders) : .waiting
        }
        // If any peer already has a cluster, do not bootstrap: the others have lost their disks.
        guard missing.isEmpty, hellos.allSatisfy({ $0.value.founders.isEmpty }) else {
            return .waiting
        }
        // The founders are all peers, as their hellos describe them, and this node.
        let others = hellos.map { Member(id: $0.key, incarnation: $0.value.incarnation) }
        return .bootstrapped((others + [localMember]).sorted())
    }

    package var localMember: Member { Member(id: id, incarnation: incarnation) }

    /// Sets the founders and validates all hellos again. Returns the accepted peers.
    mutating func bootstrap(with founders: [Member], _ state: ReplicatedState) -> [NodeID] {
        precondition(self.founders.isEmpty, "\(id) already belongs to a cluster")
        self.founders = founders
        for received in [hellos, refusedHellos] {
            for (peer, hello) in received { _ = handleHello(hello, from: peer, state) }
        }
        return accepted
    }

    package func digest(into digest: inout Digest) {
        digest.combine(founders.count)
        digest.combine(cluster?.rawValue ?? 0)
        for peer in accepted { digest.combine(UInt64(peer.rawValue)) }
        for received in [hellos, refusedHellos] {
            for (peer, hello) in received {
                digest.combine(UInt64(peer.rawValue))
                digest.combine(hello.incarnation.rawValue)
            }
        }
    }
}

extension ClusterID {
    /// Derives the cluster's identity from its founders.
    public init(founders: [Member]) {
        var digest = Digest()
        for member in founders {
            digest.combine(UInt64(member.id.rawValue))
            digest.combine(member.incarnation.rawValue)
        }
        self.init(digest.value)
    }
}
