/// Exponential backoff from 0.1 to 2 seconds. Jitter keeps clients from retrying in lockstep.
struct Backoff {
    private var limit = 0.1

    mutating func next() -> Double {
        limit = min(2, limit * 2)
        return .random(in: limit / 2...limit)
    }
}

/// The attempts of one request: where and when to retry, and what to report if none succeeds.
@Loop
struct RetryState {
    private let cluster: Cluster
    private var backoff = Backoff()
    private var failures = 0
    private var lastNode: Node?
    private var latestDeadline = Double.infinity
    private var isFirstAttempt = true
    /// The current attempt goes to the leader instead of the client's own node.
    private var isAtLeader = false
    var deadline: Double
    var maxBackoff = Double.infinity
    /// The status of the last response.
    var status: Int?
    /// When the first attempt was sent that may have been applied.
    private(set) var inDoubtSince: Double?

    init(_ cluster: Cluster, until deadline: Double) {
        self.cluster = cluster
        self.deadline = deadline
    }

    /// Returns the node for the next attempt. Resolving its name may take up to `seconds`.
    func node(within seconds: Double = 5) async throws -> Node {
        let node = try await cluster.currentNode(until: min(deadline, now() + seconds))
        guard !cluster.isClosed else { throw failure }
        return node
    }

    /// Like `node(within:)`, but the first attempt of a change may go to the leader.
    mutating func node(for request: Request) async throws -> Node {
        let isFirst = exchange(&isFirstAttempt, with: false)
        if isFirst, let leader = cluster.otherLeader, request.suitsLeader,
            request.operations.isEmpty || leader.acceptsBulks,
            deadline - now() >= 4 * LeaderTracker.timeout
        {
            isAtLeader = true
            return leader
        }
        isAtLeader = false
        return try await node(within: min(5, request.attemptTimeout))
    }

    /// The deadline of an attempt that begins now.
    var attemptDeadline: Double {
        isAtLeader ? min(deadline, now() + LeaderTracker.timeout) : deadline
    }

    /// True once as many attempts have failed as there are nodes.
    var hasTriedAll: Bool { failures >= (try? cluster.allNodes().count) ?? 0 }

    mutating func resetBackoff() { backoff = Backoff() }

    var isInDoubt: Bool { inDoubtSince != nil }

    mutating func markInDoubt(since sentAt: Double = now()) {
        inDoubtSince = inDoubtSince ?? sentAt
    }

    mutating func clearDoubt() { inDoubtSince = nil }

    /// Ends the retries while the cluster still knows a message's ID, or the caller's own key.
    mutating func endBeforeKeyExpires() {
        latestDeadline = min(latestDeadline, now() + 240)
        deadline = min(deadline, latestDeadline)
    }

    /// Waits before a request that found no room is repeated, and then grants it `timeout` again.
    mutating func pauseForRoom(timeout: Double) async throws {
        try await cluster.sleep(until: now() + backoff.next() / 2)
        deadline = min(now() + timeout, latestDeadline)
        guard now() < deadline else { throw failure }
    }

    /// Fails over, and backs off after each round of the nodes. Throws when time is up.
    mutating func recordFailure(at node: Node, retryAfter: Double = 0, keepNode: Bool = false)
        async throws
    {
        lastNode = node
        if isAtLeader {
            // Also after a rate limit, which each node counts separately.
            cluster.dropLeader(node)
        } else {
            failures += 1
            if !keepNode { cluster.failOver(from: node) }
        }
        if try keepNode || (!isAtLeader && failures.isMultiple(of: cluster.allNodes().count)) {
            let pause = min(maxBackoff, max(backoff.next(), retryAfter))
            try await cluster.sleep(until: min(deadline, now() + pause))
        }
        // A last-moment attempt could only turn `unavailable` into `outcomeUnknown`.
        guard now() + 0.05 < deadline else { throw failure }
    }

    var failure: ParleyError {
        if cluster.isClosed, !isInDoubt { return .closed }
        let causes = ((try? cluster.allNodes()) ?? []).compactMap { node in
            node.lastFailure.map { "\(node.label): \($0)" }
        }
        let summary = isInDoubt ? "The request may have been applied" : "No node served the request"
        let cause = causes.isEmpty ? "timed out" : causes.joined(separator: "; ")
        return ParleyError(
            "\(summary) (\(cause))", kind: isInDoubt ? .outcomeUnknown : .unavailable,
            status: status, node: lastNode?.address.url)
    }
}
