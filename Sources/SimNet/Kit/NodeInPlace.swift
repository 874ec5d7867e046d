/// Lets checkers read a node in place after each step. Passing a `Node` by value would copy 1,500
/// bytes each time.
package struct NodeInPlace: Replica {
    /// Only valid during the call that receives it.
    package let place: UnsafePointer<Node>

    package init(place: UnsafePointer<Node>) {
        self.place = place
    }

    package var glance: Glance {
        Glance(
            incarnation: place.pointee.configuration.incarnation,
            boot: place.pointee.configuration.boot, term: place.pointee.raft.term,
            vote: place.pointee.raft.vote, role: place.pointee.raft.role,
            commit: place.pointee.raft.commitIndex, applied: place.pointee.state.applied.index,
            durable: place.pointee.raft.durableIndex, start: place.pointee.raft.log.start,
            last: place.pointee.raft.log.last, isInRepair: place.pointee.raft.isInRepair)
    }

    package var voters: [NodeID] { place.pointee.raft.quorum.voters }

    package func term(at index: LogIndex) -> Term? { place.pointee.raft.log.term(at: index) }

    package func entry(at index: LogIndex) -> Entry? { place.pointee.raft.log.entry(at: index) }
}

extension UnsafePointer<Node> {
    /// Reads a computed property of the node without copying it. Access through `pointee` would
    /// copy the whole node first, because the compiler cannot rule out a concurrent mutation.
    /// `body` must not modify the node.
    @inline(never)
    public func look<Answer>(_ body: (inout Node) -> Answer) -> Answer {
        body(&UnsafeMutablePointer(mutating: self).pointee)
    }
}
