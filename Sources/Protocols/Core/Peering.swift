/// Decides which peers a node listens to, and when a new cluster begins.
///
/// The first membership names every member with its data directory. A node with an empty directory
/// cannot know whether the cluster is new or its directory was wiped, and a wiped node that voted
/// as its old self could undo what it had acknowledged. So it takes no part until it has heard
/// *every* configured member: if all are as blank as itself, the cluster begins with them; if one
/// belongs to a cluster, the blank node finds its own directory among the founders and goes on with
/// them; or it is a newcomer. One whose id belongs to another directory is told which id it may take
/// (docs/decisions/0003 and 0024).
package struct Peering: Equatable, Sendable {
    /// What became of a hello.
    enum Verdict: Equatable, Sendable {
        /// The peer may be listened to.
        case accepted
        /// Not yet: the cluster has not begun.
        case waiting
        /// The peer is not listened to.
        case refused(PeerRefusal)
        /// The cluster begins, or is found, with these founders.
        case founded([Member])
        /// The cluster knows this node with another directory, and cannot give this one a new id: it is
        /// too old for that, or the node has begun a cluster of its own.
        case wiped(ClusterID)
        /// The peer has a new directory: it needs another id.
        case needsName
        /// The peer was removed from the cluster.
        case removed
    }

    let id: NodeID
    let incarnation: Incarnation
    let configured: [NodeID]
    let versions: ClosedRange<UInt32>
    /// The first membership; empty before the cluster begins.
    package private(set) var founders: [Member]
    /// What the peers said whose links are up.
    private(set) var hellos: SortedMap<NodeID, PeerHello> = [:]
    /// What those said that were refused before the cluster began; by then they may be members.
    private var refusedHellos: SortedMap<NodeID, PeerHello> = [:]
    /// The newest version of each peer's program, as it last said; by the node's number, for a
    /// node with a new directory runs the same program as before.
    private var newestVersions: SortedMap<NodeID, UInt32> = [:]
    /// The peers that are listened to.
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

    /// What this node says first on a link.
    package var hello: PeerHello {
        PeerHello(
            incarnation: incarnation, oldestVersion: versions.lowerBound,
            newestVersion: versions.upperBound, configured: configured, founders: founders)
    }

    /// The configured members that were not heard yet, for the operator.
    package var missing: [NodeID] { configured.filter { $0 != id && hellos[$0] == nil } }

    /// The newest version that all members speak, once each was heard.
    func commonVersion(of members: [Member]) -> UInt32? {
        var version = versions.upperBound
        for member in members where member.id != id {
            let own = accepts(member.id) ? hellos[member.id]?.newestVersion : nil
            let newest = own ?? newestVersions[NodeID(member.id.number)]
            guard let newest else { return nil }
            version = min(version, newest)
        }
        return version
    }

    package func accepts(_ peer: NodeID) -> Bool { accepted.contains(peer) }

    /// The link is gone: nothing from the peer counts until it has said hello again.
    package mutating func forget(_ peer: NodeID) {
        hellos[peer] = nil
        refusedHellos[peer] = nil
        accepted.removeAll { $0 == peer }
    }

    /// Takes what a peer says of itself. The newest membership of the log, which may be ahead of the
    /// state, and the state say which directory an id stands for.
    mutating func hear(
        _ hello: PeerHello, from peer: NodeID, _ state: ReplicatedState, named: [Member] = []
    ) -> Verdict {
        forget(peer)
        guard peer != id else { return .refused(.notMember) }
        if founders.isEmpty, hello.founders.isEmpty {
            let isConfigured = configured.contains(peer)
            guard isConfigured, hello.configured == configured else {
                refusedHellos[peer] = hello
                return .refused(isConfigured ? .membersDiffer : .notMember)
            }
        }
        guard hello.newestVersion >= versions.lowerBound, hello.oldestVersion <= versions.upperBound
        else { return .refused(.versions) }
        hellos[peer] = hello
        if founders.isEmpty { return hearWhileBlank(hello) }
        guard hello.founders.isEmpty || hello.founders == founders else {
            let cluster = ClusterID(founders: hello.founders)
            return isSecondCluster(hello.founders, state, named: named)
                ? .wiped(cluster) : .refused(.foreignCluster(cluster))
        }
        guard isDirectory(hello.incarnation, of: peer, state, named: named) else {
            return hello.newestVersion >= Members.since
                ? .needsName : .refused(.foreignIncarnation)
        }
        if state.isRemoved(peer) { return .removed }
        newestVersions[NodeID(peer.number)] = hello.newestVersion
        accepted.append(peer)
        return .accepted
    }

    /// True if this node is alone in a cluster of its own, and belongs to the peer's by another directory. A
    /// node that knows no other member begins anew when its disk is lost, and two clusters would serve. One
    /// that was restored from a backup (its epoch says so) is meant to be alone.
    private func isSecondCluster(
        _ others: [Member], _ state: ReplicatedState, named: [Member]
    ) -> Bool {
        state.epoch == 0 && founders == [own]
            && (named.isEmpty ? state.members : named).allSatisfy { $0 == own }
            && others.contains { $0.id == id && $0.incarnation != incarnation }
    }

    /// False if the cluster knows the peer with another directory.
    private func isDirectory(
        _ incarnation: Incarnation, of peer: NodeID, _ state: ReplicatedState, named: [Member]
    ) -> Bool {
        let member = named.first { $0.id == peer } ?? founders.first { $0.id == peer }
        return member?.incarnation ?? state.lastDirectory(of: peer) ?? incarnation == incarnation
    }

    /// The peers that were taken for newcomers, and whose ids belong to other directories as is known by
    /// now.
    func mistaken(
        _ state: ReplicatedState, named: [Member]
    ) -> [(peer: NodeID, hello: PeerHello)] {
        accepted.compactMap { peer in
            guard let hello = hellos[peer],
                !isDirectory(hello.incarnation, of: peer, state, named: named)
            else { return nil }
            return (peer, hello)
        }
    }

    private mutating func hearWhileBlank(_ hello: PeerHello) -> Verdict {
        if !hello.founders.isEmpty {
            let isOld = hello.newestVersion < Members.since || versions.upperBound < Members.since
            guard let own = hello.founders.first(where: { $0.id == id }) else {
                return isOld ? .refused(.membersDiffer) : .founded(hello.founders)
            }
            if own.incarnation == incarnation { return .founded(hello.founders) }
            return isOld ? .wiped(ClusterID(founders: hello.founders)) : .waiting
        }
        // Where one belongs to a cluster there is nothing to begin: the others have lost their disks.
        guard missing.isEmpty, hellos.allSatisfy({ $0.value.founders.isEmpty }) else {
            return .waiting
        }
        // The members as they introduced themselves, and this one.
        let others = hellos.map { Member(id: $0.key, incarnation: $0.value.incarnation) }
        return .founded((others + [own]).sorted())
    }

    /// This node as a member.
    package var own: Member { Member(id: id, incarnation: incarnation) }

    /// The cluster begins: judges the peers heard so far again; returns those listened to now.
    mutating func begin(with founders: [Member], _ state: ReplicatedState) -> [NodeID] {
        precondition(self.founders.isEmpty, "\(id) belongs to a cluster already")
        self.founders = founders
        for heard in [hellos, refusedHellos] {
            for (peer, hello) in heard { _ = hear(hello, from: peer, state) }
        }
        return accepted
    }

    package func digest(into digest: inout Digest) {
        digest.combine(founders.count)
        digest.combine(cluster?.rawValue ?? 0)
        for peer in accepted { digest.combine(UInt64(peer.rawValue)) }
        for heard in [hellos, refusedHellos] {
            for (peer, hello) in heard {
                digest.combine(UInt64(peer.rawValue))
                digest.combine(hello.incarnation.rawValue)
            }
        }
    }
}

extension ClusterID {
    /// The identity that the founders give a cluster.
    public init(founders: [Member]) {
        var digest = Digest()
        for member in founders {
            digest.combine(UInt64(member.id.rawValue))
            digest.combine(member.incarnation.rawValue)
        }
        self.init(digest.value)
    }
}
