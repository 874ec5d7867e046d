/// Callers with tokens do not harm each other, and a token that has ended gives nothing more.
///
/// - An idempotency key belongs to its caller: what others have used does not count as used.
/// - A request that may wait is not answered once its token has expired or was revoked.
/// - A full state refuses nothing that an operator or a worker needs in order to recover.
/// - The modest caller is served while the greedy one is refused.
package struct Isolation: Checker {
    package static let name = "isolation"
    /// How many answers were compared with a rule that applied to them.
    package private(set) var exercised = 0

    private struct Connection: Sendable {
        var access: Access?
        /// Clients of services have one request at a time.
        var request: ClientRequest?
    }

    private struct NodeView: Sendable {
        var wall = WallTime(milliseconds: 0)
        /// The revocations before the present step.
        var revocations = Revocations()
    }

    private var nodes = PerNode(NodeView())
    private var connections = PerConnection(Connection())
    /// True once a client has shown a token; until then the checker costs nothing.
    private var isActive = false
    /// The requests that each caller has sent under each key.
    private var keys: [[String]: [[ServiceMessage]]] = [:]
    private var wasGreedyRefused = false

    package init() {}

    /// A node is about to handle an event.
    @inline(__always)
    package mutating func steps(_ id: NodeID, _ event: NodeEvent) {
        if case .access = event { isActive = true }
        if isActive { note(id, event) }
    }

    private mutating func note(_ id: NodeID, _ event: NodeEvent) {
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

    /// A node has handled an event.
    package mutating func stepped(
        _ id: NodeID, _ node: UnsafePointer<Node>, _ effects: [NodeEffect]
    ) throws(Violation) {
        // A future of recorded nodes has their settings.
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
                guard request.patience > .zero else { continue }
                exercised += 1
                let isRevoked = nodes[id].revocations.has(access) && revocations.has(access)
                try Self.require(
                    !isRevoked && !access.isOver(at: nodes[id].wall),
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
    /// True for commands with which operators and workers relieve a full cluster.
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
