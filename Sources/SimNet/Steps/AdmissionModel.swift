/// Which requests to services a node refuses on arrival, and why.
///
/// Only open nodes are judged, because a closed one also considers the share of each caller.
struct AdmissionModel: StepModel {
    static let name = RequestModel.name

    /// When each connection's token bucket is full again; `distantFuture` once it has sent a request
    /// whose cost only an agent knows.
    private var buckets = SortedMap<ConnectionID, Instant>()
    /// The request of this step, and the refusal that it must get.
    private var pending: (client: ConnectionID, refusal: RequestError?)?
    /// The bulk of this step, and the results that each of its operations may get.
    private var pendingBulk: (client: ConnectionID, isQuery: Bool, allowed: [[RequestError?]])?

    mutating func willStep(
        _ step: NodeStep, _ request: ClientRequest, from client: ConnectionID, isOutOfService: Bool,
        _ raft: RaftModel
    ) {
        let node = step.node
        guard node.pointee.core.configuration.access == .open,
            node.pointee.core.clients.isOpen(client)
        else { return }
        switch request {
        case .openSession, .watch: break
        case .service(let message, _) where message.service != Images.number: break
        default:
            if node.pointee.core.configuration.limits.rateLimit > 0 {
                buckets[client] = .distantFuture
            }
            return
        }
        guard buckets[client] != .distantFuture else { return }
        if case .service(let message, nil) = request, let bulk = message.bulk {
            let isUnavailable =
                isOutOfService || node.pointee.core.clients.refusesRequests(of: client)
            expect(bulk, isQuery: message.isQuery, from: client, isUnavailable: isUnavailable, step)
        } else if !takeToken(client, step) {
            pending = (client, .rateLimited)
        } else if isOutOfService || node.pointee.core.clients.refusesRequests(of: client) {
            pending = (client, .unavailable)
        } else if isOverloaded(request, step) {
            pending = (client, .overloaded)
        } else {
            pending = (client, memberRefusal(request, step, raft))
        }
    }

    mutating func stepped(_ step: NodeStep) throws(Violation) {
        switch step.event {
        case .connected(let client), .disconnected(let client): buckets[client] = nil
        default: break
        }
        try checkBulk(step)
        guard let (client, refusal) = pending.take() else { return }
        let actual = step.failure(to: client)
        guard actual != refusal else { return }
        // Other checkers decide whether a request is valid, fits the state and needs a new version.
        let isExcused =
            switch actual {
            case .rateLimited?, .overloaded?, .majorityAtRisk?: false
            case .invalidRequest?, .stateFull?: refusal != .rateLimited
            case .unavailable?:
                refusal != .rateLimited
                    && (step.didApply
                        || step.node.pointee.core.state.clusterVersion
                            < NodeConfiguration.newestVersion)
            default: refusal == nil
            }
        try require(
            isExcused, "answers \(step.event) with \(actual as Any) instead of \(refusal as Any)")
    }

    /// Each operation is admitted like a separate request. A cluster without bulks judges none.
    private mutating func expect(
        _ bulk: Bulk, isQuery: Bool, from client: ConnectionID, isUnavailable: Bool,
        _ step: NodeStep
    ) {
        let version = step.node.pointee.core.state.effectiveVersion
        guard version >= RequestRules.bulkVersion else {
            return pendingBulk = (client, isQuery, [])
        }
        let used = step.node.withNode { $0.state.byteCount }
        let isFull = used >= step.node.pointee.core.configuration.limits.stateBytes
        let validity = RequestRules.validity(ofOperationsIn: bulk, isQuery: isQuery)
        let allowed = zip(bulk.items, validity).map { item, isValid -> [RequestError?] in
            guard let operation = item.message else { return [item.error] }
            let request = ClientRequest.service(operation, request: nil)
            guard takeToken(client, step) else { return [.rateLimited] }
            guard isValid != false else { return [.invalidRequest] }
            let maybeInvalid: [RequestError?] = isValid == nil ? [.invalidRequest] : []
            if isUnavailable { return [.unavailable] + maybeInvalid }
            let commands = operation.batch?.commands ?? [operation]
            if commands.contains(where: { minVersion(of: $0, step) > version }) {
                return [.unavailable, .overloaded] + maybeInvalid
            }
            if isOverloaded(request, step) { return [.overloaded] + maybeInvalid }
            guard isFull, !request.addsNothing else { return [nil] + maybeInvalid }
            // A keyed operation may have a stored answer, or need room only for its key.
            return (operation.batch?.key == nil ? [.stateFull] : [.stateFull, nil]) + maybeInvalid
        }
        pendingBulk = (client, isQuery, allowed)
    }

    /// A node that knows the cluster's version omits optional fields that are too new, such as the
    /// trace of a failed job. One without a session or a leader may have missed an upgrade.
    private func minVersion(of message: ServiceMessage, _ step: NodeStep) -> UInt32 {
        guard step.node.pointee.core.session != nil, step.node.pointee.raft.leader != nil,
            let command = message.command(to: Queues.self)
        else { return Services.traits(of: message).since }
        return Services.traits(of: .queue(message.key, command.withoutOptionalFields)).since
    }

    private mutating func checkBulk(_ step: NodeStep) throws(Violation) {
        guard let (client, isQuery, allowed) = pendingBulk.take(), !step.didApply else { return }
        let actual =
            step.node.refusals(
                ofBulkFrom: client, count: allowed.count, isQuery: isQuery, step.effects) ?? []
        try require(
            actual.elementsEqual(allowed) { $1.contains($0) },
            "answers \(step.event) with \(actual) instead of \(allowed)")
    }

    /// The bucket holds `rateBurst` tokens and gains `rateLimit` of them per second.
    private mutating func takeToken(_ client: ConnectionID, _ step: NodeStep) -> Bool {
        let rate = step.node.pointee.core.configuration.limits.rateLimit
        guard rate > 0 else { return true }
        let burst = max(1, step.node.pointee.core.configuration.limits.rateBurst)
        let token = Interval.seconds(1) / Int64(rate)
        let fullAt = max(buckets[client] ?? step.now, step.now) + token
        guard fullAt <= step.now + token * Int64(burst) else { return false }
        buckets[client] = fullAt
        return true
    }

    private func isOverloaded(_ request: ClientRequest, _ step: NodeStep) -> Bool {
        let node = step.node
        let byteLimit = node.pointee.core.configuration.limits.pendingBytes
        let count = node.withNode { $0.pendingCount } - node.pointee.core.requests.endingWaits
        if count >= node.pointee.core.configuration.limits.pendingRequests { return true }
        if node.pointee.core.requests.bytes >= byteLimit { return true }
        let waits =
            node.pointee.core.requests.waiting.count + node.pointee.core.requests.endingWaits
            + node.pointee.core.watches.count
        return
            (node.pointee.core.requests.waiting.bytes >= byteLimit
            || waits >= WaitingCommands.limit) && request.maxWait > .zero
    }

    /// A change is refused if the running members would not form a majority afterward.
    private func memberRefusal(
        _ request: ClientRequest, _ step: NodeStep, _ raft: RaftModel
    ) -> RequestError? {
        guard case .service(let message, _) = request, message.service == Members.number else {
            return nil
        }
        let leaver: NodeID
        switch (message.command(to: Members.self), NodeID(name: message.key)) {
        case (nil, _): return nil
        case (_, nil), (.announce?, _): return .invalidRequest
        case (.remove?, let id?), (.add(replacing: let id?)?, _): leaver = id
        case (.add?, _), (.lead?, _): return nil
        }
        let state = step.node.pointee.state.members.map(\.id)
        let voters = state.isEmpty ? step.node.pointee.configuration.members : state
        guard voters.contains(leaver) else {
            let isKnown = step.members.contains { $0.id == leaver } || step.row(of: leaver) != nil
            return isKnown ? nil : .invalidRequest
        }
        let remaining = voters.filter { $0 != leaver }
        let running = remaining.count { raft.isReachable($0, step) }
        return running * 2 > remaining.count ? nil : .majorityAtRisk
    }
}

extension RaftModel {
    /// A link may work in one direction only, so a leader counts only peers that respond.
    func isReachable(_ peer: NodeID, _ step: NodeStep) -> Bool {
        guard peer != id else { return true }
        guard step.node.pointee.core.peering.accepts(peer) else { return false }
        guard role == .leader else { return true }
        return followers.contains {
            $0.id == peer && $0.match > .zero && step.now < $0.contact + configuration.electionUpper
        }
    }
}
