/// Keeps a restored node from serving beside the cluster that its data was copied from.
///
/// A backup that is restored on one server has a quorum of its own, so Raft does not stop it.
package struct SplitBrainGuard: Equatable, Sendable {
    /// Nil if the node may serve.
    package fileprivate(set) var obstacle: NotReady?
    /// The numbers of the configured peers that have not answered since a restored node started.
    fileprivate var unheard: [NodeID] = []
    private var checkUntil = Instant.zero
    /// The numbers of those that belong to another live cluster. Silence does not remove one, because
    /// its cluster may go on behind a partition.
    fileprivate var livePeers: [NodeID] = []

    /// Long enough for either side to open a link.
    private static let checkTime = Interval.seconds(3)

    mutating func beginCheck(of peers: [NodeID], at now: Instant) {
        unheard = peers.map { NodeID($0.number) }
        checkUntil = now + Self.checkTime
        updateObstacle()
    }

    package mutating func endCheckIfDue(_ now: Instant) {
        guard !unheard.isEmpty, now >= checkUntil else { return }
        unheard = []
        updateObstacle()
    }

    fileprivate mutating func updateObstacle() {
        obstacle =
            !livePeers.isEmpty ? .secondCluster(livePeers) : unheard.isEmpty ? nil : .checkingPeers
    }
}

extension NodeCore {
    var isRestoredAlone: Bool {
        state.epoch > 0 && raft.quorum.voters == [configuration.id]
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
        splitBrain.updateObstacle()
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
