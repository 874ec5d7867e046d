/// The members that may have a copy of a block or an image, as one node sees them.
package struct CopyHolders: Equatable, Sendable {
    /// The voters and learners, including those whose addition or removal is not applied yet.
    package private(set) var all: [NodeID]
    /// Those that can be asked: the connected ones, and then this node.
    package let reachable: [NodeID]
    let voterCount: Int

    package init(_ peers: StoragePeers, own: NodeID) {
        let applied = (peers.voters + peers.learners).map(\.id)
        all = applied + peers.logged.map(\.id).filter { !applied.contains($0) }
        reachable = all.filter(peers.connected.contains) + [own]
        voterCount = peers.voters.count
    }

    /// Leaves out the absent members that use this node's own files, and so have no other copy.
    package mutating func removeAbsent(_ sharers: [NodeID]) {
        all = all.filter { reachable.contains($0) || !sharers.contains($0) }
    }
}
