/// Decides which peers a node accepts, and when a new cluster is bootstrapped.
///
/// The first membership lists every member with its incarnation. A node with an empty directory
/// cannot know whether the cluster is new or its directory was wiped, and a wiped node that voted
/// under its old identity could undo what it had acknowledged. So it does not participate until it
/// has a hello from *every* configured member. If all are empty, they bootstrap the cluster. If one
/// already belongs to a cluster, the node either finds its own incarnation among the founders and
/// continues with them, or is a newcomer. A node whose ID belongs to another incarnation is
/// assigned a new ID.
///
/// A restored directory waits in the same way. It names its founders, which must have the same
/// state, and all other configured members must be empty. It never becomes a newcomer, because that
/// would discard its data (docs/internals/Design.md#restoring).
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
    /// Set if the node has started from the snapshot that a restore wrote.
    package let restored: RestoredState?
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

    init(_ configuration: NodeConfiguration, founders: [Member], restored: RestoredState? = nil) {
        id = configuration.id
        incarnation = configuration.incarnation
        configured = configuration.members
        versions = configuration.versions
        self.restored = restored
        self.founders = founders
    }

    /// The identity of the cluster, once there is one.
    package var cluster: ClusterID? { founders.isEmpty ? nil : ClusterID(founders: founders) }

    /// See `NodeBase.hello`.
    package var hello: PeerHello {
        var hello = PeerHello(
            incarnation: incarnation, oldestVersion: versions.lowerBound,
            newestVersion: versions.upperBound, configured: configured, founders: founders)
        hello.restored = restored
        return hello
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
        if hello.restored?.founders.contains(peer) == true,
            !founders.contains(Member(id: peer, incarnation: hello.incarnation))
        {
            return .refused(.restored)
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
    /// two clusters would then serve clients. For a node restored from a backup, see
    /// `SplitBrainGuard`.
    private func isSecondCluster(
        _ others: [Member], _ state: ReplicatedState, latestMembers: [Member]
    ) -> Bool {
        !state.numbering.isRestored && founders == [localMember]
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
        if let restored { return handleHello(hello, restored) }
        if !hello.founders.isEmpty {
            // A founder with a new directory waits for a new ID.
            let founder = hello.founders.first { $0.id == id } ?? localMember
            return founder == localMember ? .bootstrapped(hello.founders) : .waiting
        }
        // If any peer already has a cluster, do not bootstrap: the others have lost their disks.
        guard missing.isEmpty, hellos.allSatisfy({ $0.value.isOfEmptyDirectory }) else {
            return .waiting
        }
        // The founders are all peers, as their hellos describe them, and this node.
        let others = hellos.map { Member(id: $0.key, incarnation: $0.value.incarnation) }
        return .bootstrapped((others + [localMember]).sorted())
    }

    private func handleHello(_ hello: PeerHello, _ restored: RestoredState) -> Verdict {
        // A node that is not named has joined the cluster later, and has received its first snapshot.
        let isOwnCluster =
            restored.founders.contains(id)
            ? hello.founders.contains(localMember) : hello.founders.map(\.id) == restored.founders
        if isOwnCluster, !hello.founders.isEmpty { return .bootstrapped(hello.founders) }
        return foundingObstacle == nil ? .bootstrapped(presentFounders) : .waiting
    }

    /// What a restore among the nodes waits for, before this node has a cluster.
    var foundingObstacle: FoundingObstacle? {
        func peers(where test: (NodeID, PeerHello) -> Bool) -> [NodeID]? {
            let found = hellos.filter { peer, hello in
                configured.contains { $0.number == peer.number } && test(peer, hello)
            }
            return found.isEmpty ? nil : found.map(\.key)
        }
        guard let restored else {
            return peers { $1.founders.isEmpty && $1.restored != nil }.map { .restoredPeers($0) }
        }
        if let members = peers(where: { $1.isOfCluster(sender: $0) }) {
            return .existingCluster(members)
        }
        for (peer, hello) in hellos {
            guard let theirs = hello.restored, theirs != restored, configured.contains(peer) else {
                continue
            }
            return .otherState(peer, theirs: theirs, own: restored)
        }
        if let empty = peers(where: { restored.founders.contains($0) && $1.restored == nil }) {
            return .emptyFounders(empty)
        }
        guard restored.founders.contains(id) else { return .silentFounders(restored.founders) }
        let silent = restored.founders.filter { $0 != id && hellos[$0]?.founders != [] }
        if !silent.isEmpty { return .silentFounders(silent) }
        return missing.isEmpty ? nil : .silentPeers(missing)
    }

    /// An operator can vouch for silent peers, and for nothing else.
    package var mayFoundOnRequest: Bool {
        guard founders.isEmpty else { return false }
        return switch foundingObstacle {
        case nil, .silentPeers?: true
        default: false
        }
    }

    /// This node and, if it is restored, the other founders that its directory names.
    package var presentFounders: [Member] {
        let others = hellos.filter { restored?.founders.contains($0.key) == true }
            .map { Member(id: $0.key, incarnation: $0.value.incarnation) }
        return (others + [localMember]).sorted()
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

extension PeerHello {
    fileprivate var isOfEmptyDirectory: Bool { founders.isEmpty && restored == nil }

    fileprivate func isOfCluster(sender: NodeID) -> Bool {
        !founders.isEmpty || restored?.founders.contains(sender) == false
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
