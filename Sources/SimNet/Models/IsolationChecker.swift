/// Authenticated callers do not interfere with each other, and an expired or revoked token grants
/// nothing.
///
/// - Idempotency keys are scoped to their caller: a key that only others have used counts as
///   unused.
/// - A blocking request does not succeed once its token has expired or was revoked.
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
    }

    private struct NodeView: Sendable {
        var wall = WallTime(milliseconds: 0)
        /// The revocations before the current step.
        var revocations = Revocations()
    }

    private var nodes = PerNode(NodeView())
    private var connections = PerConnection(Connection())
    /// False until a client presents a token, so that the checker costs nothing in other runs.
    private var isActive = false
    /// The requests that each caller has sent under each key.
    private var keys: [[String]: [[ServiceMessage]]] = [:]
    private var wasGreedyRefused = false

    package init() {}

    @inline(__always)
    package mutating func willStep(_ id: NodeID, _ event: NodeEvent) {
        if case .access = event { isActive = true }
        if isActive { record(id, event) }
    }

    private mutating func record(_ id: NodeID, _ event: NodeEvent) {
        switch event {
        case .wallClock(let time): nodes.update(id) { $0.wall = time }
        case .access(let connection, let access, _):
            connections.update(id, connection) { $0 = Connection(access: access) }
        case .disconnected(let connection): connections.remove(id, connection)
        case .request(let connection, let request):
            guard let access = connections[id, connection].access else { return }
            connections.update(id, connection) { $0.request = request }
            guard case .service(let message, _) = request, let batch = message.batch,
                let key = batch.key, keys[[access.caller, key]]?.contains(batch.commands) != true
            else { return }
            keys[[access.caller, key], default: []].append(batch.commands)
        default: break
        }
    }

    package mutating func crashed(_ id: NodeID) {
        nodes[id] = NodeView()
        connections.removeAll(of: id)
    }

    package mutating func stepped(
        _ id: NodeID, _ node: UnsafePointer<Node>, _ effects: [NodeEffect]
    ) throws(Violation) {
        // Runs that continue from a recording use the recorded nodes' settings, which may be open.
        guard isActive, node.pointee.configuration.access == .closed else { return }
        let revocations = node.pointee.state.services.state(of: Revocations.self) ?? Revocations()
        defer { nodes.update(id) { $0.revocations = revocations } }
        for case .reply(let connection, let message) in effects {
            let known = connections[id, connection]
            guard let access = known.access, let request = known.request else { continue }
            switch message {
            case .answered(let answer):
                try checkKey(answer, request, access)
                if wasGreedyRefused, access.user == SimUsers.modestUser { exercised += 1 }
                guard request.maxWait > .zero else { continue }
                exercised += 1
                let isRevoked =
                    nodes[id].revocations.isRevoked(access) && revocations.isRevoked(access)
                try Self.require(
                    !isRevoked && !access.isExpired(at: nodes[id].wall),
                    "\(id) answers \(request) of \(access.caller), whose token has ended: \(answer)"
                )
            case .serviceFailed(_, _, .stateFull):
                exercised += 1
                if access.user == SimUsers.greedyUser { wasGreedyRefused = true }
                try Self.require(
                    access.user != SimUsers.modestUser && !request.isRecovery,
                    "\(id) refuses \(request) of \(access.caller), because others filled the state")
            default: break
            }
        }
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
        if case .release? = message.command(to: Locks.self) { return true }
        switch message.command(to: Queues.self) {
        case .acknowledge?, .purge?, .purgeDead?: return true
        default: return false
        }
    }
}
