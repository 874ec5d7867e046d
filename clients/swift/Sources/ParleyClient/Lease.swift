import Synchronization

/// Keeps a lock or a job, and knows by the local clock when it is lost.
///
/// A lease is counted from the sending of the request that got or renewed it. The cluster counts
/// from a later moment, so the lease ends here first.
@Loop
final class Lease {
    private enum State {
        case held(until: Double)
        case lost
        /// The holder has given it up in time.
        case ended
    }

    private let cluster: Cluster
    /// What is held, for messages: "The lock report".
    private nonisolated let subject: String
    private let length: Double
    private let renewal: Request
    private nonisolated let state: Mutex<State>
    private var keeper: Task<Void, any Error>?
    private var onLoss: (@Loop () -> Void)?
    /// How many commits are under way that end the lease, and so make renewals fail.
    private var finalCommits = 0

    init(
        _ cluster: Cluster, of subject: String, length: Double, from start: Double, renewal: Request
    ) {
        (self.cluster, self.subject, self.length, self.renewal) = (
            cluster, subject, length, renewal
        )
        state = Mutex(.held(until: start + length))
    }

    nonisolated var isLost: Bool {
        state.withLock {
            if case .held(let end) = $0, now() >= end { $0 = .lost }
            return if case .lost = $0 { true } else { false }
        }
    }

    var isEnded: Bool { state.withLock { if case .ended = $0 { true } else { false } } }

    nonisolated var loss: ParleyError { ParleyError("\(subject) is lost.", kind: .leaseLost) }

    /// Seconds until it is lost.
    var rest: Double { state.withLock { if case .held(let end) = $0 { end - now() } else { 0 } } }

    /// Renews a lease whose grant is old, as it is after a wait. False if it is gone.
    func confirm() async throws -> Bool {
        guard rest < length * 2 / 3 else { return true }
        let deadline = now() + cluster.timeout
        repeat {
            let answer = try await ask(renewal, within: deadline - now()).checked(
                allowing: 404, 409)
            guard answer.status == 200 else { return false }
            state.withLock { $0 = .held(until: answer.sentAt + length) }
        } while rest <= 0 && now() < deadline
        return rest > 0
    }

    /// Renews the lease after each third of its length, until it is ended or lost.
    func keep(onLoss: @escaping @Loop () -> Void) {
        self.onLoss = onLoss
        keeper = spawn { [self] in
            var due = now() + rest - length * 2 / 3
            while !isEnded {
                try await cluster.sleep(until: due)
                guard !cluster.isClosed, !isLost, await renew() else { return lose() }
                due = now() + max(rest - length * 2 / 3, min(rest, length / 20))
            }
        }
    }

    /// False if the cluster says that the lease is gone. After other failures there is still time.
    private func renew() async -> Bool {
        guard let answer = try? await ask(renewal, within: rest) else { return true }
        if answer.status == 200, !isLost {
            state.withLock { if case .held = $0 { $0 = .held(until: answer.sentAt + length) } }
        }
        return ![404, 409].contains(answer.status) || finalCommits > 0
    }

    /// Asks about the lease. A silent node is left soon enough to reach another one in time.
    func ask(_ request: Request, within seconds: Double) async throws -> Parley.Answer {
        var request = request
        (request.isUrgent, request.timeout) = (true, seconds)
        request.patience = min(5, max(0.25, length / 4))
        return try await cluster.perform(request)
    }

    func lose() {
        guard !isEnded else { return }
        state.withLock { $0 = .lost }
        onLoss?()
        end()
    }

    /// Stops renewing. A lease that was lost stays lost.
    func end() {
        if !isLost { state.withLock { $0 = .ended } }
        keeper?.cancel()
        (keeper, onLoss) = (nil, nil)
    }

    /// Does a batch that begins with `proof`, an operation that fails without the lease.
    func commit(
        _ operations: [Parley.Operation], proof: Request, isFinal: Bool
    ) async throws -> [JSON] {
        guard !isLost, !isEnded else { throw loss }
        try Task.checkCancellation()
        let request = try Request(batch: [Parley.Operation(proof)] + operations)
        if isFinal { finalCommits += 1 }
        defer { if isFinal { finalCommits -= 1 } }
        // The loss of the lease cancels the holder, which must still learn what its commit did.
        let task = spawn { try await self.cluster.perform(request) }
        let answer = try await withTaskCancellationHandler {
            try await task.value
        } onCancel: {
            if !isLost { task.cancel() }
        }
        let json = answer.json
        if answer.status == 409, let place = json["operation"].int {
            guard place == 0 else { throw answer.batchError(at: place - 1) }
            lose()
            throw ParleyError(loss.detail, kind: .leaseLost, status: 409, node: answer.node)
        }
        let answers = try answer.checked().required(json["answers"].array)
        if isFinal {
            state.withLock { $0 = .ended }
            end()
        }
        return Array(answers.dropFirst())
    }
}
