/// Pauses that double from 0.1 to 2 seconds. The jitter keeps clients from returning together.
struct Backoff {
    private var limit = 0.1

    mutating func next() -> Double {
        limit = min(2, limit * 2)
        return .random(in: limit / 2...limit)
    }
}

/// The tries of one request: where the next one goes, when, and what to say if none succeeds.
@Loop
struct RetryState {
    private let cluster: Cluster
    private var backoff = Backoff()
    private var failures = 0
    private var lastNode: Node?
    var deadline: Double
    var maxBackoff = Double.infinity
    /// The status of the last answer.
    var status: Int?
    /// A try may have been done.
    private(set) var isInDoubt = false

    init(_ cluster: Cluster, until deadline: Double) {
        self.cluster = cluster
        self.deadline = deadline
    }

    /// The node for the next try. A lookup of its name may take `seconds`.
    func node(within seconds: Double = 5) async throws -> Node {
        let node = try await cluster.currentNode(until: min(deadline, now() + seconds))
        guard !cluster.isClosed else { throw failure }
        return node
    }

    /// True once as many tries have failed as there are nodes.
    var hasTriedAll: Bool { failures >= (try? cluster.allNodes().count) ?? 0 }

    /// The next pause is short again.
    mutating func resetBackoff() { backoff = Backoff() }

    mutating func markInDoubt() {
        // The cluster forgets a `dedup` after five minutes, and would then do the request again.
        if !isInDoubt { deadline = min(deadline, now() + 240) }
        isInDoubt = true
    }

    /// Moves on, and pauses after every round of the nodes. Throws when the time is over.
    mutating func recordFailure(at node: Node, retryAfter: Double = 0, keepNode: Bool = false)
        async throws
    {
        lastNode = node
        failures += 1
        if !keepNode { cluster.failOver(from: node) }
        if try keepNode || failures.isMultiple(of: cluster.allNodes().count) {
            let pause = min(maxBackoff, max(backoff.next(), retryAfter))
            try await cluster.sleep(until: min(deadline, now() + pause))
        }
        // A try that has no time for its answer could only turn "not done" into "unknown".
        guard now() + 0.05 < deadline else { throw failure }
    }

    var failure: ParleyError {
        if cluster.isClosed, !isInDoubt { return .closed }
        let causes = ((try? cluster.allNodes()) ?? []).compactMap { node in
            node.lastFailure.map { "\(node.label): \($0)" }
        }
        let summary = isInDoubt ? "The request may have been done" : "No node served the request"
        let cause = causes.isEmpty ? "no answer in time" : causes.joined(separator: "; ")
        return ParleyError(
            "\(summary) (\(cause))", kind: isInDoubt ? .outcomeUnknown : .unavailable,
            status: status, node: lastNode?.address.url)
    }
}
