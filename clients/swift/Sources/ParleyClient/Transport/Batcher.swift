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
        /// Its caller waits no longer.
        var hasLeft = false

        init(_ request: Request, token: String) {
            self.request = request
            self.token = token
        }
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
        let outcome: Result<Parley.Answer?, any Error>
        do {
            try await attempt.changed.wait(until: min(limit, start + Self.maxDelay)) {
                attempt.outcome != nil
            }
            while now() < limit, attempt.outcome == nil, attempt.flight == nil { sendNext() }
            try await attempt.changed.wait(until: limit) { attempt.outcome != nil }
            guard let known = attempt.outcome else {
                throw Node.NoResponseError(
                    cause: "timed out", wasSent: attempt.flight != nil, aliveUntil: start)
            }
            outcome = known
        } catch {
            abandon(attempt)
            throw error
        }
        if let answer = try outcome.get() { return answer }
        inFlight += 1
        defer { didLand() }
        return try await alone()
    }

    /// The bulk goes on without the caller, so the node would not revoke what it grants.
    private func abandon(_ attempt: Attempt) {
        guard let late = attempt.request.late, attempt.flight != nil else { return leave(attempt) }
        late.add { [self] deadline in
            defer { leave(attempt) }
            try await attempt.changed.wait(until: deadline) { attempt.outcome != nil }
            guard let outcome = attempt.outcome else { throw ConnectionError("timed out") }
            return try outcome.get()
        }
    }

    /// A bulk is canceled when nobody waits for it any more.
    private func leave(_ attempt: Attempt) {
        attempt.hasLeft = true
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
                try await exchange(attempts, token: token, with: node)
            } catch {
                for attempt in attempts { finish(attempt, .failure(error)) }
            }
        }
    }

    /// Sends the attempts as one bulk. Unless it throws, each is finished or has been sent again.
    private func exchange(_ attempts: [Attempt], token: String, with node: Node) async throws {
        let operations: [[Attempt]] =
            node.acceptsAckLists
            ? AckList.operations(of: attempts.map(\.request)).map { $0.map { attempts[$0] } }
            : attempts.map { [$0] }
        var slots: [Slot] = []
        defer { for slot in slots { slot.release() } }
        let requests: [Request] = try operations.map {
            guard $0.count > 1 else { return $0[0].request }
            let slot = Slot.take()
            slots.append(slot)
            return try AckList.request($0.map(\.request), in: slot)
        }
        let bulk = try Bulk.request(requests)
        // The attempts have their own deadlines, and the last one to give up cancels this.
        let whole = try await node.send(
            bulk.bytes(for: node.address, token: token), to: ("POST", bulk.route.path),
            until: .infinity, operationCount: attempts.count)
        if let offered = whole.offeredPosition { return restart(attempts, at: offered, whole) }
        if node.refusesBulk(whole) { return attempts.forEach { finish($0, .success(nil)) } }
        let malformed = Node.NoResponseError(
            cause: "the response is malformed", wasSent: true, aliveUntil: now())
        guard let answers = Bulk.responses(in: whole, count: requests.count) else {
            throw malformed
        }
        let isServed = whole.status == 200 && !whole.isForeign
        for (operation, answer) in zip(operations, answers) {
            if operation.count == 1 || !isServed {
                for attempt in operation { finish(attempt, .success(answer)) }
            } else if Bulk.isRefused(answer) {
                node.onAckListRefused()
                sendAgain(operation)
            } else if let each = AckList.responses(in: answer, count: operation.count) {
                for (attempt, answer) in zip(operation, each) { finish(attempt, .success(answer)) }
            } else {
                node.onAckListRefused()
                for attempt in operation { finish(attempt, .failure(malformed)) }
            }
        }
    }

    /// A bulk gets 428 if any of its operations needs a position. So those that cannot use the
    /// offered one find out alone whether they were meant.
    private func restart(_ attempts: [Attempt], at offered: Int, _ refusal: Parley.Answer) {
        for attempt in attempts {
            let isInDoubt = attempt.request.isInDoubt
            let restarts = attempt.request.keys.contains {
                $0.position < offered && $0.canRestart(isInDoubt: isInDoubt)
            }
            finish(attempt, .success(restarts ? refusal : nil))
        }
    }

    private func sendAgain(_ attempts: [Attempt]) {
        for attempt in attempts { attempt.flight = nil }
        queue.insert(contentsOf: attempts.filter { !$0.hasLeft }, at: 0)
        while !queue.isEmpty { sendNext() }
    }

    private func finish(_ attempt: Attempt, _ outcome: Result<Parley.Answer?, any Error>) {
        attempt.outcome = outcome
        attempt.changed.notify()
    }
}
