/// Replicas that applied the same entries have the same state (state machine replication, Schneider
/// 1990): their rolling digests at the same index are equal.
package struct StateAgreementChecker: Checker {
    package static let name = "state-agreement"
    /// How many states were compared with that of another replica, or of the same replica before a
    /// restart.
    package private(set) var exercised = 0

    /// The first digest seen for each applied index. Nodes apply in batches, so some indexes have none.
    private var digests: [UInt64?] = []

    package init() {}

    /// Checks the digest of a replica that has applied all entries up to `index`.
    package mutating func applied(_ id: NodeID, upTo index: LogIndex, _ digest: UInt64)
        throws(Violation)
    {
        let position = Int(index.rawValue)
        while digests.count <= position { digests.append(nil) }
        guard let known = digests[position] else { return digests[position] = digest }
        exercised += 1
        try Self.require(
            known == digest,
            "\(id) has a state of digest \(hex(digest)) at entry \(position), another had "
                + "\(hex(known)) there")
    }

    /// At the end of a run, replicas with the same applied index must have identical data.
    package mutating func finished(_ nodes: [Node]) throws(Violation) {
        guard let head = nodes.first else { return }
        let expected = fullDigest(head)
        for node in nodes.dropFirst() where node.state.applied == head.state.applied {
            exercised += 1
            try Self.require(
                fullDigest(node) == expected,
                "\(node.configuration.id) and \(head.configuration.id) hold different states "
                    + "at entry \(node.state.applied.index.rawValue): state"
                    + (StructuralDiff.difference(node.state, head.state) ?? ""))
        }
    }

    private func fullDigest(_ node: Node) -> UInt64 {
        var digest = Digest()
        node.state.digest(into: &digest)
        return digest.value
    }
}
