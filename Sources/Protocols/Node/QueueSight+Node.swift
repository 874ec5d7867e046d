extension QueueSight {
    /// Reads a node's state. `live` are the members that the node can reach, and itself, ascending.
    public init(_ node: Node, live: [NodeID]) {
        self.init(
            node.state.services.state(of: Queues.self) ?? Queues(), live: live,
            hasLeader: node.raft.leader != nil)
    }
}
