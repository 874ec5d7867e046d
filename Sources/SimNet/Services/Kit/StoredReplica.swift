/// A node whose evicted entries the checkers can still read, from a copy of what it has written.
package struct StoredReplica: Replica {
    private let node: NodeRef
    private let written: RaftLog

    package init(_ node: NodeRef, written: RaftLog) {
        self.node = node
        self.written = written
    }

    package var summary: ReplicaSummary { node.summary }
    package var voters: [NodeID] { node.voters }

    package func term(at index: LogIndex) -> Term? { node.term(at: index) }

    package func entry(at index: LogIndex) -> Entry? {
        guard let entry = node.entry(at: index), entry.isEvicted else {
            return node.entry(at: index)
        }
        return written.entry(at: index).flatMap {
            $0.evicted(payloadSize: $0.payloadSize) == entry ? $0 : nil
        }
    }
}

extension RaftLog {
    /// Changes the log as a write changes the one on disk.
    package mutating func apply(_ write: LogWrite) {
        if let point = write.startAfter { reset(to: point) }
        guard let first = write.entries.first else { return }
        truncate(from: first.index)
        append(write.entries[...])
    }
}
