/// Every queue, buffer and log stays within its limit.
///
/// A node is checked only once per `checkInterval` steps, because usage grows slowly.
package struct MemoryChecker: Checker {
    package static let name = "memory"
    /// How many bounds were compared.
    package private(set) var exercised = 0

    /// The number of steps, counted over all nodes, between two checks.
    static let checkInterval = 64
    /// How many bytes a log may exceed its limits by, for entries that arrive while a slow disk
    /// writes a snapshot. The entry that crosses a limit, and its retry, are allowed for separately.
    static let logSlack = 512 << 10

    /// How many internal requests a node may have besides those of its clients: session renewals,
    /// removals of disconnected users, and image reports.
    static let internalRequests = 64

    private var steps = 0
    /// The most bytes that one service request has counted for while pending.
    private var maxRequestBytes = 0

    /// A node admits a request of any size while it is below a limit, so one command may exceed it.
    private var overshoot: Int { MemoryChecker.maxEntryBytes + maxRequestBytes }

    package init() {}

    package mutating func willStep(_ event: NodeEvent) {
        guard case .request(_, .service(let message, _)) = event else { return }
        let overhead = (message.bulk?.items.count ?? 0) * NodeBase.commandOverhead
        maxRequestBytes = max(maxRequestBytes, message.body.count + overhead)
    }

    /// Counts a step, and returns true if the node must be checked.
    package mutating func isDue() -> Bool {
        steps += 1
        return steps % MemoryChecker.checkInterval == 0
    }

    mutating func compare(
        _ id: NodeID, _ what: StaticString, _ value: Int, limit: Int
    ) throws(Violation) {
        exercised += 1
        try Self.require(
            value <= limit, "\(id) has \(what) of \(value), over the bound of \(limit)")
    }

    package mutating func check(_ id: NodeID, _ node: Node) throws(Violation) {
        let raft = node.configuration.raft
        let limits = node.configuration.limits
        // A log may reach twice the size that triggers a snapshot, because the previous snapshot
        // may still be in progress. The trigger size grows with the last snapshot.
        let trigger = max(limits.snapshotLogBytes, node.raft.snapshot?.size ?? 0)
        try compare(
            id, "a log", node.raft.log.byteCount,
            limit: 4 * trigger + 2 * Raft.trailingForTransfers * raft.trailingBytes
                + raft.uncommittedBytes
                + MemoryChecker.logSlack + 2 * maxRequestBytes)
        // A new leader also counts older entries as uncommitted until it commits one of its own.
        if node.raft.log.term(at: node.raft.commitIndex)
            == node.raft.term
        {
            try compare(
                id, "uncommitted bytes", node.raft.uncommittedBytes,
                limit: raft.uncommittedBytes + overshoot)
        }
        // Other clusters may have as many pending calls as clients have requests.
        let requestSources = node.configuration.federation.peers.isEmpty ? 1 : 2
        try compare(
            id, "pending requests", node.pendingCount,
            limit: requestSources * limits.pendingRequests + MemoryChecker.internalRequests)
        try compare(
            id, "pending bytes", node.pendingBytes,
            limit: limits.pendingBytes + overshoot)
        // Requests that were in flight when the limit was reached may also have to wait.
        try compare(
            id, "waiting bytes", node.waitingBytes,
            limit: 2 * limits.pendingBytes + overshoot)
        try checkState(id, node)
    }

    /// A node that can read its log from disk keeps no snapshot in memory, and only a tail of the
    /// entries that were applied and durable before the step.
    package mutating func checkTail(
        _ id: NodeID, _ node: Node, before: ReplicaSummary
    ) throws(Violation) {
        let tail = node.configuration.limits.logTailBytes
        guard tail > 0 else { return }
        let log = node.raft.log
        var bytes = log.residentBytes
        var index = log.lastIndex
        while index > min(before.applied, before.durable), let entry = log.entry(at: index) {
            bytes -= entry.residentSize
            index = index.previous
        }
        try compare(id, "a tail", bytes, limit: tail)
        try compare(id, "chunks", node.raft.snapshot?.chunks.count ?? 0, limit: 0)
    }

    private mutating func checkState(_ id: NodeID, _ node: Node) throws(Violation) {
        let limits = node.configuration.state
        let sessions = node.state.sessions
        try compare(id, "client sessions", sessions.clientCount, limit: limits.clientSessions)
        for (_, session) in sessions.table {
            try compare(
                id, "kept outcomes", session.outcomes.count, limit: limits.outcomesPerSession)
        }
        // Settings above the initial limits let a history keep any size.
        guard node.configuration.limits.history?.count ?? 0 <= limits.historyCount else { return }
        // A history may exceed its limits by one block, and a block by one message.
        let blockCount = limits.historyBlockBytes / MemoryChecker.minMessageBytes + 1
        for (_, room) in node.state.rooms.table {
            try compare(
                id, "messages", room.history.count, limit: limits.historyCount + blockCount)
            try compare(
                id, "a history", room.history.byteCount,
                limit: limits.historyBytes + 2 * limits.historyBlockBytes
                    + MemoryChecker.maxEntryBytes)
        }
    }

    /// The largest entry without the body of a service request: a chat message of 5,000 characters
    /// of up to four bytes, and the rest of the command.
    private static let maxEntryBytes = 64 << 10

    /// The minimum size of a message in a history: its ID, its time and two lengths.
    private static let minMessageBytes = 26
}
