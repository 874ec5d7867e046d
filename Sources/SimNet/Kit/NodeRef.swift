/// Lets checkers read a node in place after each step. A struct that stored the `Node` would copy it
/// each time.
package struct NodeRef: Replica {
    /// Only valid during the call that receives it.
    package let pointer: UnsafePointer<Node>

    package init(pointer: UnsafePointer<Node>) {
        self.pointer = pointer
    }

    package var summary: ReplicaSummary {
        ReplicaSummary(
            incarnation: pointer.configuration.incarnation,
            boot: pointer.configuration.boot, term: pointer.raft.term,
            vote: pointer.raft.vote, role: pointer.raft.role,
            commit: pointer.raft.commitIndex, applied: pointer.state.applied.index,
            durable: pointer.raft.durableIndex, start: pointer.raft.log.start,
            last: pointer.raft.log.last, isInRepair: pointer.raft.isInRepair)
    }

    package var voters: [NodeID] { pointer.raft.quorum.voters }

    package func term(at index: LogIndex) -> Term? { pointer.raft.log.term(at: index) }

    package func entry(at index: LogIndex) -> Entry? { pointer.raft.log.entry(at: index) }
}

extension UnsafePointer<Node> {
    // `pointee.raft` would copy the whole node, because that property is computed.
    @_transparent public var configuration: NodeConfiguration { pointee.core.configuration }
    @_transparent public var raft: Raft { pointee.core.raft }
    @_transparent public var state: ReplicatedState { pointee.core.state }
    @_transparent public var halted: HaltReason? { pointee.core.halted }

    /// Reads the node in place. A call through `pointee` would copy it first.
    @inlinable public func withNode<Answer>(_ body: (Node) -> Answer) -> Answer {
        lend(&UnsafeMutablePointer(mutating: self).pointee, to: body)
    }
}
