/// Keeps a restored node from serving beside the cluster that its data was copied from.
///
/// A cluster of one has a quorum of its own, so Raft does not stop it. It can meet a live cluster
/// if it was founded on request, while its peers were silent.
package struct SplitBrainGuard: Equatable, Sendable {
    /// The numbers of the configured peers that belong to another live cluster. Silence does not
    /// remove one, because its cluster may go on behind a partition.
    fileprivate var livePeers: [NodeID] = []
    /// The numbers of the configured peers that have not answered since the node restarted, and so
    /// forgot `livePeers`.
    fileprivate var unheard: [NodeID] = []
    private var checkUntil = Instant.zero

    /// Long enough for either side to open a link.
    private static let checkTime = Interval.seconds(3)

    /// Nil if the node may serve.
    package var obstacle: NotReady? {
        guard livePeers.isEmpty else { return .secondCluster(livePeers) }
        return unheard.isEmpty ? nil : .checkingPeers
    }

    mutating func beginCheck(of peers: [NodeID], at now: Instant) {
        unheard = peers.map { NodeID($0.number) }
        checkUntil = now + Self.checkTime
    }

    package mutating func endCheckIfDue(_ now: Instant) {
        if now >= checkUntil { unheard = [] }
    }
}

extension NodeBase {
    var isRestoredAlone: Bool {
        state.numbering.isRestored && raft.quorum.voters == [configuration.id]
    }

    mutating func checkCluster(of peer: NodeID, _ hello: PeerHello) {
        if !peering.isForeign(hello) {
            splitBrain.livePeers.removeAll { $0.number == peer.number }
            onClusterStatus(isLive: false, from: peer)
        } else if peering.versionRefusal(of: hello) != nil {
            // It refuses this node too, so it will never say whether its cluster is live.
            onClusterStatus(isLive: true, from: peer)
        } else {
            sendClusterStatus()
        }
    }

    package mutating func onClusterStatus(isLive: Bool, from peer: NodeID) {
        let number = NodeID(peer.number)
        splitBrain.unheard.removeAll { $0 == number }
        if isLive, isRestoredAlone, !splitBrain.livePeers.contains(number),
            configuration.members.contains(where: { $0.number == peer.number })
        {
            splitBrain.livePeers.append(number)
            emit(.note(.secondCluster(peer)))
        }
    }

    /// Call it periodically.
    package mutating func sendClusterStatus() {
        for (peer, hello) in peering.hellos where peering.isForeign(hello) {
            let voters = raft.quorum.voters
            let connected = voters.count { $0 == configuration.id || peering.accepts($0) }
            let hasQuorum = raft.leader != nil || connected > voters.count / 2
            emit(.send(peer, .clusterStatus(isLive: hasQuorum && obstacle == nil)))
        }
    }
}
