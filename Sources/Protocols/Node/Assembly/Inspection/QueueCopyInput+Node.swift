/// Takes the queues from the node's local replica, which may be behind the leader's.
extension QueueCopyInput {
    /// `live` lists the members that the node can reach, including itself, ascending.
    public init(_ node: Node, live: [NodeID]) {
        self.init(
            node.state.services.state(of: Queues.self) ?? Queues(), live: live,
            // Without a session, it may still be replaying the entries of older cluster versions.
            hasLeader: node.raft.leader != nil && node.base.session != nil,
            hasOlderWriters: !node.state.clusterVersion.supports(.redisFingerprints))
    }
}
