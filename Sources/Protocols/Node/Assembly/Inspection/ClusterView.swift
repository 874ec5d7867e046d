/// The part of a node's state that responses refer to. Each client thread keeps a copy.
public struct ClusterView: Sendable {
    public private(set) var leader: NodeID?
    /// The voters.
    public private(set) var members: [NodeID] = []
    /// The voters that the node can reach, ascending.
    public private(set) var live: [NodeID] = []
    /// The member that coordinates uploads.
    public private(set) var coordinator: Coordinator?
    public private(set) var revocations = Revocations()
    /// The cluster version that the node has applied.
    public private(set) var version: UInt32 = 0
    /// The node has caught up since it started. Before, it may not know that its cluster is closed.
    public private(set) var isAccessKnown = false
    /// What the above was computed from.
    private var applied: LogIndex?
    private var voters: [Member] = []
    private var connected: [NodeID] = []

    public init() {}

    /// Returns true if the view may have changed.
    public mutating func update(from node: Node) -> Bool {
        var isChanged = leader != node.base.raft.leader
        leader = node.base.raft.leader
        if !isAccessKnown, node.base.session != nil {
            isAccessKnown = true
            isChanged = true
        }
        if applied == nil || voters != node.base.state.members
            || connected != node.base.peering.accepted
        {
            voters = node.base.state.members
            connected = node.base.peering.accepted
            members = node.members
            live = node.liveMembers
            isChanged = true
        }
        guard applied != node.base.state.applied.index else { return isChanged }
        applied = node.base.state.applied.index
        if version != node.base.state.effectiveVersion {
            version = node.base.state.effectiveVersion
            isChanged = true
        }
        let coordinator = node.base.state.services.state(of: Images.self)?.coordinator
        let revocations = node.base.state.services.state(of: Revocations.self) ?? Revocations()
        if coordinator != self.coordinator || revocations != self.revocations {
            self.coordinator = coordinator
            self.revocations = revocations
            isChanged = true
        }
        return isChanged
    }
}
