/// Refers to a node, for a struct that lives during one check. Storing the `Node` would copy it.
///
/// This is unsafe: a reference is only valid inside the call of `withReference` that made it.
package struct NodeRef: Replica {
    fileprivate let pointer: UnsafePointer<Node>

    package var configuration: NodeConfiguration {
        _read { yield pointer.pointee.base.configuration }
    }
    package var halted: HaltReason? { pointer.pointee.base.halted }

    /// Reads the node in place.
    package func withNode<Answer>(_ body: (Node) -> Answer) -> Answer {
        lend(&UnsafeMutablePointer(mutating: pointer).pointee, to: body)
    }

    package var summary: ReplicaSummary {
        withNode { node in
            ReplicaSummary(
                incarnation: node.configuration.incarnation, boot: node.configuration.boot,
                term: node.raft.term, vote: node.raft.vote, role: node.raft.role,
                commit: node.raft.commitIndex, applied: node.state.applied.index,
                durable: node.raft.durableIndex, start: node.raft.log.start,
                last: node.raft.log.last, isInRepair: node.raft.isInRepair)
        }
    }

    package var voters: [NodeID] { withNode { $0.raft.quorum.voters } }

    package func term(at index: LogIndex) -> Term? { withNode { $0.raft.log.term(at: index) } }

    package func entry(at index: LogIndex) -> Entry? { withNode { $0.raft.log.entry(at: index) } }
}

extension Node {
    /// `body` must not keep the reference.
    package func withReference<Answer, Failure>(
        _ body: (NodeRef) throws(Failure) -> Answer
    ) throws(Failure) -> Answer {
        try withUnsafePointer(to: self) { (pointer) throws(Failure) in
            try body(NodeRef(pointer: pointer))
        }
    }
}
