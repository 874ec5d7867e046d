/// Authenticated callers do not interfere with each other.
///
/// - Idempotency keys are scoped to their caller: a key that only others have used counts as
///   unused.
/// - A full state still accepts the commands that an operator or worker needs to free space.
/// - The modest caller is served while the greedy one is refused.
package struct IsolationChecker: Checker {
    package static let name = "isolation"
    /// How many answers were checked against an applicable rule.
    package private(set) var exercised = 0

    private struct Connection: Sendable {
        var access: Access?
        /// Service clients have one request in flight at a time.
        var request: ClientRequest?
        /// The node's `exhaustedSteps` when the request arrived.
        var exhaustedSteps = 0
    }

    private var connections = PerConnection(Connection())
    /// False until a client presents a token, so that the checker costs nothing in other runs.
    private var isActive = false
    /// The requests that each caller has sent under each key.
    private var keys: [[String]: [[ServiceMessage]]] = [:]
    private var wasGreedyRefused = false
    /// The largest state that any node has had.
    private var largestState = 0
    /// The greedy caller has just sent a request.
    private var isGreedyStep = false
    /// It has reached a node that did not know how full the state was, or that has restarted and so
    /// forgotten its share. It may then have taken the reserve.
    private var mayHaveTakenReserve = false
    private var hasForgottenShares = PerNode(false)
    /// How many steps refused something while no reserve was left. The answer to a bulk may come
    /// seconds after one of its operations was refused, when there is space again.
    private var exhaustedSteps = PerNode(0)

    package init() {}

    package mutating func willStep(_ id: NodeID, _ event: NodeEvent) {
        if case .access = event { isActive = true }
        if isActive { record(id, event) }
    }

    private mutating func record(_ id: NodeID, _ event: NodeEvent) {
        switch event {
        case .access(let connection, let access, _):
            connections.update(id, connection) { $0 = Connection(access: access) }
        case .disconnected(let connection): connections.remove(id, connection)
        case .request(let connection, let request):
            guard let access = connections[id, connection].access else { return }
            let steps = exhaustedSteps[id]
            connections.update(id, connection) {
                $0.request = request
                $0.exhaustedSteps = steps
            }
            isGreedyStep = access.user == SimUsers.greedyUser
            guard case .service(let message, _) = request, let batch = message.batch,
                let key = batch.key, keys[[access.caller, key]]?.contains(batch.commands) != true
            else { return }
            keys[[access.caller, key], default: []].append(batch.commands)
        default: break
        }
    }

    package mutating func crashed(_ id: NodeID) {
        connections.removeAll(of: id)
        if wasGreedyRefused { hasForgottenShares[id] = true }
    }

    package mutating func stepped(
        _ id: NodeID, _ node: Node, _ effects: [NodeEffect]
    ) throws(Violation) {
        guard isActive, node.configuration.access == .closed else { return }
        if exchange(&isGreedyStep, with: false) {
            let used = node.state.byteCount
            largestState = max(largestState, used)
            if used + 100_000 < largestState || hasForgottenShares[id] {
                mayHaveTakenReserve = true
            }
        }
        let isFull = node.base.reachedLimits.contains {
            $0.info.error == .stateFull
        }
        if isFull, isExhausted(node) { exhaustedSteps[id] += 1 }
        for case .reply(let connection, let message) in effects {
            let known = connections[id, connection]
            guard let access = known.access, let request = known.request else { continue }
            let wasExhausted = exhaustedSteps[id] > known.exhaustedSteps
            switch message {
            case .answered(let answer):
                try checkKey(answer, request, access)
                if wasGreedyRefused, access.user == SimUsers.modestUser { exercised += 1 }
                guard case .service(let sent, _) = request, let results = answer.bulkResults else {
                    continue
                }
                for case (.message(let part), .refused(.stateFull)) in zip(
                    sent.bulk?.items ?? [], results)
                {
                    try checkRefusal(of: .service(part, request: nil), access, id, wasExhausted)
                }
            case .serviceFailed(_, _, .stateFull):
                try checkRefusal(of: request, access, id, wasExhausted)
            default: break
            }
        }
    }

    /// True if the state is so full that even the modest caller may be refused.
    private func isExhausted(_ node: Node) -> Bool {
        let limit = node.base.stateLimit
        // A disk's limit may also fall below what is already used.
        let mayLackReserve =
            mayHaveTakenReserve || limit < node.configuration.limits.stateBytes
        return mayLackReserve && node.state.byteCount > limit - limit / 64
    }

    private mutating func checkRefusal(
        of request: ClientRequest, _ access: Access, _ id: NodeID, _ wasExhausted: Bool
    ) throws(Violation) {
        exercised += 1
        if access.user == SimUsers.greedyUser { wasGreedyRefused = true }
        try Self.require(
            (access.user != SimUsers.modestUser || wasExhausted) && !request.isRecovery,
            "\(id) refuses \(request) of \(access.caller), because others filled the state")
    }

    private mutating func checkKey(
        _ answer: ServiceMessage, _ request: ClientRequest, _ access: Access
    ) throws(Violation) {
        guard case .service(let message, _) = request, let key = message.batch?.key,
            !key.hasPrefix(SimUsers.slotPrefix)
        else { return }
        exercised += 1
        try Self.require(
            answer.batchAnswer != .keyReused || keys[[access.caller, key]]?.count != 1,
            "\(access.caller) is told that it has used the key \"\(key)\" for another request")
    }
}

extension ClientRequest {
    /// True for the commands that operators and workers use to recover a full cluster.
    fileprivate var isRecovery: Bool {
        guard case .service(let message, _) = self else { return false }
        if [Revocations.number, Members.number].contains(message.service) { return true }
        if case .remove? = message.command(to: Cache.self) { return true }
        if case .removePrefix? = message.command(to: Cache.self) { return true }
        if case .deleteMessage? = message.roomCommand?.action { return true }
        if case .release? = message.command(to: Locks.self) { return true }
        switch message.command(to: Queues.self) {
        case .acknowledge?, .acknowledgeEach?, .purge?, .purgeDead?: return true
        default: return false
        }
    }
}
