/// Evictable values are dropped only when room is short, stay within bounds, and cause no refusal
/// of other requests and no report of a full state.
///
/// `ModelChecker` verifies which values an eviction drops, and what they count as.
package struct EvictionChecker: Checker {
    package static let name = "eviction"
    /// How many proposed evictions were judged.
    package private(set) var exercised = 0

    /// What a node had after its last step.
    private struct Status: Sendable {
        var room = Int.max
        var lastEviction: UInt64?
    }

    /// For what else changes the state in the step that proposes an eviction.
    private static let stepSlack = 8 << 10
    /// A node admits a request of any size while the values fit.
    private static let requestSlack = 64 << 10

    private var statuses = PerNode(Status())
    /// The highest state limit that any node has had.
    private var highestLimit = 0

    package init() {}

    /// What the rest of the state leaves for evictable values: 90 % of the state limit, or half of
    /// what the disks allow.
    private static func room(at node: Node) -> Int {
        let memory = node.configuration.limits.stateBytes
        let total = min(memory - memory / 10, node.base.storage.disk.limits.state / 2)
        return max(total - node.state.byteCount, 0)
    }

    /// How many bytes of evictable values the node must still drop, if it leads.
    package static func excess(at node: Node) -> Int {
        node.raft.role == .leader ? node.state.services.evictableBytes - room(at: node) : 0
    }

    package mutating func stepped(
        _ id: NodeID, _ node: Node, _ event: NodeEvent, _ effects: [NodeEffect]
    ) throws(Violation) {
        highestLimit = max(highestLimit, node.configuration.limits.stateBytes)
        let bytes = node.state.services.evictableBytes
        guard bytes > 0 else { return }
        let now = Status(room: Self.room(at: node), lastEviction: node.base.maintenance.eviction)
        let before = statuses[id]
        statuses[id] = now
        // A node that lags admits writes by an old state, so there is no tight bound.
        try Self.require(
            bytes / 2 <= highestLimit + Self.requestSlack,
            "\(id) holds \(bytes) bytes of evictable values, at a state limit of \(highestLimit)")
        try checkRefusal(id, node, event, effects)
        guard let number = now.lastEviction, number != before.lastEviction,
            case .service(let message)? = node.base.requests.commands[number]?.operation,
            case .evict(let kept)? = message.command(to: Cache.self)
        else { return }
        exercised += 1
        let room = min(now.room, before.room)
        try Self.require(
            kept + node.base.stateLimit / 200 + Self.stepSlack >= room,
            "\(id) keeps only \(kept) bytes of evictable values, although \(room) fit")
        try checkFindings(id, node)
    }

    /// Only a write of an evictable value has to wait for evictions.
    private func checkRefusal(
        _ id: NodeID, _ node: Node, _ event: NodeEvent, _ effects: [NodeEffect]
    ) throws(Violation) {
        guard case .request(let client, .service(let message, _)) = event,
            node.base.reachedLimits == [.eviction]
        else { return }
        let isEvictable = message.operations.flatMap { $0.batch?.commands ?? [$0] }.contains {
            $0.command(to: Cache.self)?.options.contains(.evictable) == true
        }
        for case .reply(client, .serviceFailed(_, _, .overloaded)) in effects {
            try Self.require(isEvictable, "\(id) refuses \(message) because of evictable values")
        }
    }

    /// Evictable values take all of their room at this point.
    private func checkFindings(_ id: NodeID, _ node: Node) throws(Violation) {
        let used = node.state.byteCount
        guard used + Self.stepSlack < node.base.stateLimit / 2 else { return }
        try Self.require(
            node.exhaustedStorage == nil && node.pools.first?.used == used,
            "\(id) counts evictable values as a full state, of which \(used) bytes are durable")
    }
}
