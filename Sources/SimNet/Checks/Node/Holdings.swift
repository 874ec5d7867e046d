/// Finds everything that a node holds in memory: each collection that is not empty, and each size
/// or count that is not zero.
///
/// It uses reflection, so a new table is covered without being listed. Only what an idle node must
/// keep is listed here.
package enum Holdings {
    /// The fields that do not depend on clients, or that other checkers bound.
    private static let permanent: [String] = [
        "configuration", "base.state", "base.peering", "base.validatedMembers",
        "base.failureDetector", "admission.ledger", "admission.sourceLedger", "base.maintenance",
        "raft.quorum", "raft.others", "raft.latestMembers",
        "raft.memberships", "raft.log", "raft.snapshot", "raft.progress", "raft.repair",
        "federation.peerStatuses", "lists.foreign", "lists.reach", "bully", "zones",
        "storage.disk", "admission.disks", "explanations", "maxStateBytes",
        "maxRequestBytes", "budgets.maxBytes", "storage.survey", "volume.sharers",
        "storage.summary", "storage.log", "storage.peers", "snapshots.lastBytes",
        "snapshots.logBytes", "snapshots.encodedLogBytes", "snapshots.partLogBytes",
        // Later charges remove the budgets that are full again.
        "budgets.fullAt", "bytesInPeriod",
        // An abandoned leave may never be applied. Their number is bounded.
        "lateLeaves",
        // The clocks of the last campaign, one for each voter.
        "raft.firstPayload",
        // A node renews its session, and remembers each proposal until a retry would be due.
        "proposalRetries.attempts",
    ]

    /// The path and size of each holding.
    package static func of(_ node: Node) -> [(name: String, count: Int)] {
        var found: [(name: String, count: Int)] = []
        collect(node, at: "node", into: &found)
        return found
    }

    private static func collect(
        _ value: Any, at path: String, into found: inout [(name: String, count: Int)]
    ) {
        for case (let label?, let child) in Mirror(reflecting: value).children {
            let name = path + "." + label
            if permanent.contains(where: { name.hasSuffix("." + $0) }) || child is String
                || child is TextKey
            {
                continue
            }
            if let number = child as? Int {
                let isSize = ["bytes", "Bytes", "Count", "Waits"].contains { label.hasSuffix($0) }
                if isSize, number != 0 { found.append((name, number)) }
            } else if let elements = child as? any Sequence {
                let count = length(of: elements)
                if count > 0 { found.append((name, count)) }
            } else {
                collect(child, at: name, into: &found)
            }
        }
    }

    private static func length(of elements: some Sequence) -> Int { elements.count { _ in true } }
}
