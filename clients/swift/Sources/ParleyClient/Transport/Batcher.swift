import Foundation

/// Lets the concurrent attempts at one node share a request.
///
/// It sits below the retry logic: each call keeps its own key, deadline and retries, and sees the
/// failure of a bulk as the failure of its own attempt.
@Loop
final class Batcher {
    private final class Attempt {
        let request: Request
        let token: String
        let changed = AsyncCondition()
        /// The bulk that carries it.
        var flight: Flight?
        /// A success without an answer means that the caller sends the request itself.
        var outcome: Result<Parley.Answer?, any Error>?

        init(_ request: Request, token: String) { (self.request, self.token) = (request, token) }
    }

    private final class Flight {
        var task: Task<Void, any Error>?
        /// The number of attempts that still wait for the response.
        var waiters = 0
    }

    /// While this many requests are in flight, further attempts gather.
    private static let maxInFlight = 2
    /// Seconds after which they stop waiting for slow requests.
    private static let maxDelay = 0.05

    private unowned let node: Node
    private var queue: [Attempt] = []
    private var inFlight = 0
    private var isFlushScheduled = false

    init(_ node: Node) { self.node = node }

    /// Throws as `Node.send` does. Calls `alone` if no other attempt shares the request.
    func send(
        _ request: Request, token: String, until deadline: Double,
        alone: () async throws -> Parley.Answer
    ) async throws -> Parley.Answer {
        let attempt = Attempt(request, token: token)
        let start = now()
        let limit = min(deadline, start + request.attemptTimeout)
        queue.append(attempt)
        scheduleFlush()
        defer { leave(attempt) }
        try await attempt.changed.wait(until: min(limit, start + Self.maxDelay)) {
            attempt.outcome != nil
        }
        while now() < limit, attempt.outcome == nil, attempt.flight == nil { sendNext() }
        try await attempt.changed.wait(until: limit) { attempt.outcome != nil }
        guard let outcome = attempt.outcome else {
            throw Node.NoResponseError(
                cause: "timed out", wasSent: attempt.flight != nil, aliveUntil: start)
        }
        if let answer = try outcome.get() { return answer }
        inFlight += 1
        defer { didLand() }
        return try await alone()
    }

    /// A bulk is abandoned when nobody waits for it any more.
    private func leave(_ attempt: Attempt) {
        guard attempt.outcome == nil else { return }
        guard let flight = attempt.flight else { return queue.removeAll { $0 === attempt } }
        flight.waiters -= 1
        if flight.waiters == 0 { flight.task?.cancel() }
    }

    /// The flush runs after the tasks that are ready now, so their attempts join it.
    private func scheduleFlush() {
        guard !isFlushScheduled, !queue.isEmpty, inFlight < Self.maxInFlight else { return }
        isFlushScheduled = true
        spawn { [self, node] in
            isFlushScheduled = false
            while !queue.isEmpty { sendNext() }
            withExtendedLifetime(node) {}
        }
    }

    private func didLand() {
        inFlight -= 1
        scheduleFlush()
    }

    private func sendNext() {
        let token = queue[0].token
        let candidates = queue.lazy.prefix { $0.token == token }.map(\.request)
        let attempts = Array(queue.prefix(max(1, Bulk.fittingCount(of: candidates))))
        queue.removeFirst(attempts.count)
        guard attempts.count > 1 else { return finish(attempts[0], .success(nil)) }
        let flight = Flight()
        flight.waiters = attempts.count
        for attempt in attempts { attempt.flight = flight }
        inFlight += 1
        flight.task = spawn { [self, node] in
            defer { didLand() }
            do {
                let answers = try await exchange(attempts.map(\.request), token: token, with: node)
                for (index, attempt) in attempts.enumerated() {
                    finish(attempt, .success(answers?[index]))
                }
            } catch {
                for attempt in attempts { finish(attempt, .failure(error)) }
            }
        }
    }

    /// Returns nil if the node refuses the bulk.
    private func exchange(
        _ requests: [Request], token: String, with node: Node
    ) async throws -> [Parley.Answer]? {
        let bulk = try Bulk.request(requests)
        // The attempts have their own deadlines, and the last one to give up cancels this.
        let answer = try await node.send(
            bulk.bytes(for: node.address, token: token), to: ("POST", bulk.route.path),
            until: .infinity, operationCount: requests.count)
        guard !node.refusesBulk(answer) else { return nil }
        guard let answers = Bulk.responses(in: answer, count: requests.count) else {
            throw Node.NoResponseError(
                cause: "the response is malformed", wasSent: true, aliveUntil: now())
        }
        return answers
    }

    private func finish(_ attempt: Attempt, _ outcome: Result<Parley.Answer?, any Error>) {
        attempt.outcome = outcome
        attempt.changed.notify()
    }
}
