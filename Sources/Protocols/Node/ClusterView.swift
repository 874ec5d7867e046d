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

    /// Does not change the node; `inout` avoids copying its state.
    public init(of node: inout Node) {
        leader = node.core.raft.leader
        // The same as `node.members` and `node.liveMembers`, each of which would copy the node.
        let voters = node.core.state.members
        members = voters.isEmpty ? node.core.configuration.members : voters.map(\.id)
        let (id, connected) = (node.core.configuration.id, node.core.peering.accepted)
        live = members.filter { $0 == id || connected.contains($0) }
        live.sort()
        coordinator = node.core.state.services.state(of: Images.self)?.coordinator
        revocations = node.core.state.services.state(of: Revocations.self) ?? Revocations()
    }
}
