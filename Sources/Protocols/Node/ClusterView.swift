/// The part of a node's state that responses refer to. Each client thread keeps a copy.
public struct ClusterView: Equatable, Sendable {
    public private(set) var leader: NodeID?
    /// The voters.
    public private(set) var members: [NodeID] = []
    /// The voters that the node can reach, ascending.
    public private(set) var live: [NodeID] = []
    /// The member that coordinates uploads.
    public private(set) var coordinator: Coordinator?
    public private(set) var revocations = Revocations()

    public init() {}

    /// Does not change the node.
    public init(of node: inout Node) {
        leader = node.core.raft.leader
        (members, live) = (node.members, node.liveMembers)
        coordinator = node.core.state.services.state(of: Images.self)?.coordinator
        revocations = node.core.state.services.state(of: Revocations.self) ?? Revocations()
    }
}
