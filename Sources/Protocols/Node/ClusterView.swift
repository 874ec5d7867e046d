/// The few facts of a node that its answers name, and that the threads of its clients keep a copy of.
public struct ClusterView: Equatable, Sendable {
    /// The member that leads.
    public private(set) var leader: NodeID?
    /// The voters.
    public private(set) var members: [NodeID] = []
    /// Those of them that the node reaches, ascending.
    public private(set) var live: [NodeID] = []
    /// The member that coordinates uploads.
    public private(set) var coordinator: Coordinator?
    /// The callers whose tokens count no more.
    public private(set) var revocations = Revocations()

    /// Makes the view of a node that knows nothing.
    public init() {}

    /// Looks at a node, which is not changed: without `inout` its state would be copied first.
    public init(of node: inout Node) {
        leader = node.core.raft.leader
        members = node.members
        live = node.liveMembers
        coordinator = node.core.state.services.state(of: Images.self)?.coordinator
        revocations = node.core.state.services.state(of: Revocations.self) ?? Revocations()
    }
}
