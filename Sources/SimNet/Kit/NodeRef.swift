/// Lets checkers read a node in place after each step. Passing a `Node` by value would copy 1,500
/// bytes each time.
package struct NodeRef: Replica {
    /// Only valid during the call that receives it.
    package let pointer: UnsafePointer<Node>

    package init(pointer: UnsafePointer<Node>) {
        self.pointer = pointer
    }

    package var summary: ReplicaSummary {
        ReplicaSummary(
            incarnation: pointer.pointee.configuration.incarnation,
            boot: pointer.pointee.configuration.boot, term: pointer.pointee.raft.term,
            vote: pointer.pointee.raft.vote, role: pointer.pointee.raft.role,
            commit: pointer.pointee.raft.commitIndex, applied: pointer.pointee.state.applied.index,
            durable: pointer.pointee.raft.durableIndex, start: pointer.pointee.raft.log.start,
            last: pointer.pointee.raft.log.last, isInRepair: pointer.pointee.raft.isInRepair)
    }

    package var voters: [NodeID] { pointer.pointee.raft.quorum.voters }

    package func term(at index: LogIndex) -> Term? { pointer.pointee.raft.log.term(at: index) }

    package func entry(at index: LogIndex) -> Entry? { pointer.pointee.raft.log.entry(at: index) }
}

extension UnsafePointer<Node> {
    /// Reads the node in place. A call through `pointee` would copy it first.
    @inlinable public func withNode<Answer>(_ body: (Node) -> Answer) -> Answer {
        lend(&UnsafeMutablePointer(mutating: self).pointee, to: body)
    }
}
