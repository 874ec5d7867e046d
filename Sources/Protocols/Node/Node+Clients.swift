/// Client connections and their requests.
extension Node {
    mutating func onConnected(_ connection: ConnectionID) {
        core.clients.open(connection, core.now)
        // The client was already connecting when the drain started.
        if core.maintenance.isDraining { drop(connection, .serviceRestart) }
    }

    /// Handles a request. One that `authorize` deferred comes back with `isCaughtUp` set.
    mutating func onRequest(
        _ request: ClientRequest, from connection: ConnectionID, isCaughtUp: Bool = false,
        mayDelay: Bool = true
    ) {
        guard core.clients.touch(connection, core.now) else { return }
        if core.configuration.access != .open {
            core.caller = core.clients.access(of: connection)?.callerKey
        }
        defer { core.caller = nil }
        let bulk: Bulk? = if case .service(let message, nil) = request { message.bulk } else { nil }
        if mayDelay, !isCaughtUp, core.delayRewrite(request, bulk: bulk, from: connection) {
            return
        }
        if let bulk, !bulk.items.isEmpty, case .service(let message, _) = request {
            return onBulk(bulk, in: message, from: connection, isCaughtUp: isCaughtUp)
        }
        var (request, info) = prepare(request)
        if core.configuration.access != .open,
            !authorize(request, info, from: connection, isCaughtUp: isCaughtUp)
        {
            return
        }
        // Only after authorization, because it may take time.
        agents.resolve(&request, &info, from: connection, &core)
        if agents.handleIfExempt(request, from: connection, pendingCount, &core) { return }
        if let error = refusal(of: request, info, from: connection) {
            mark(refusal: error)
            if !agents.handleRefused(request, error, from: connection, &core) {
                core.emit(.reply(connection, request.failure(error)))
            }
            return
        }
        switch request {
        case .openSession: core.submit(.openClientSession, for: connection)
        // An image must be read from the state in which its room was checked.
        case .service(let query, _)
        where isCaughtUp && query.isQuery && query.service == Images.number:
            core.answer(query, to: connection)
        case .service(let query, _) where query.isQuery:
            core.read(query, for: connection)
        case .service(let command, let numbering):
            logAdministration(info, by: connection)
            core.submit(
                .service(scoped(command, info)), numbering: numbering, for: connection, info)
        case .watch(let query, let known, let wait):
            core.watch(query, known: known, wait: wait, for: connection)
        // Agents handle all other requests.
        default: agents.onRequest(request, from: connection, &core)
        }
    }

    /// Adapts a request of the current caller to this node, and describes it.
    mutating func prepare(_ request: ClientRequest) -> (ClientRequest, RequestInfo) {
        let request = request.adapted(to: core)
        var info = requestInfo(of: request)
        info.changedBlocks = core.changedBlocks(of: request)
        // This is spent even if the request is refused.
        core.charge(info.messages.count * Work.operation + (info.cost - 1) * Work.page)
        if let caller = core.caller, let key = info.idempotencyKey {
            info.idempotencyKey = IdempotencyKeys.scope(key, to: caller.text)
        }
        return (request, info)
    }

    /// The command with its idempotency key prefixed by the current caller.
    mutating func scoped(_ command: ServiceMessage, _ info: RequestInfo) -> ServiceMessage {
        let isScoped = core.caller != nil && info.idempotencyKey != nil
        return isScoped ? ServiceMessage(Batch(info.messages, key: info.idempotencyKey)) : command
    }

    mutating func mark(refusal error: RequestError) {
        if error == .overloaded { core.mark(.overloadRefused) }
        if error == .stateFull { core.mark(.stateLimitHit) }
        if error == .rateLimited { core.mark(.rateLimitHit) }
    }

    private mutating func requestInfo(of request: ClientRequest) -> RequestInfo {
        switch request {
        case .openSession: return RequestInfo(growth: .full)
        case .service(let message, let numbering):
            return RequestInfo(message, numbering: numbering)
        case .watch(let query, _, let wait):
            var requestInfo = RequestInfo(query)
            requestInfo.maxWait = wait
            if !query.isQuery || wait > Watches.maxWait {
                requestInfo.validationError = .invalidRequest
            }
            return requestInfo
        default: return agents.requestInfo(of: request, &core) ?? RequestInfo()
        }
    }

    /// Admission control: why a request is refused before any work is done.
    mutating func refusal(
        of request: ClientRequest, _ info: RequestInfo, from connection: ConnectionID
    ) -> RequestError? {
        let limits = core.configuration.limits
        guard
            core.clients.tryConsume(
                connection, info.cost, rate: limits.rateLimit, burst: limits.rateBurst, core.now)
        else { return .rateLimited }
        if let validationError = info.validationError { return validationError }
        // A pending request with the owner's number would take the owner's answer.
        if case .service(_, let numbering?) = request,
            !core.mayUse(numbering.session, as: core.caller)
        {
            return .sessionExpired
        }
        if core.clients.refusesRequests(of: connection) || notReady?.lasts == true {
            return .unavailable
        }
        // Older members could not apply it. A node that has not applied the log yet assumes the
        // oldest version, which every cluster supports.
        if info.since > core.state.effectiveVersion { return .unavailable }
        guard pendingCount - core.requests.endingWaits < limits.pendingRequests,
            core.requests.bytes < limits.pendingBytes
        else { return .overloaded }
        // Waiting requests have their own limit, so that they cannot crowd out immediate ones.
        if core.waitCount >= WaitingCommands.limit
            || core.requests.waiting.bytes >= limits.pendingBytes,
            info.maxWait > .zero
        {
            return .overloaded
        }
        if let error = core.growthRefusal(info), !isAnswered(info.idempotencyKey) { return error }
        if let error = core.diskRefusal(info), !isAnswered(info.idempotencyKey) {
            core.mark(.diskLimitHit)
            return error
        }
        if core.needsDamagedBlock(info) { return .unavailable }
        if !info.changedBlocks.isEmpty, !core.admitsRewrite(info), !isAnswered(info.idempotencyKey)
        {
            return .overloaded
        }
        return agents.refusal(of: request, info, from: connection, &core)
    }

    /// True if this idempotency key has a stored answer, so the request adds nothing to the state.
    @inline(__always)  // A call would copy the node.
    private func isAnswered(_ key: String?) -> Bool {
        guard let key else { return false }
        return core.state.services.state(of: IdempotencyKeys.self)?.table[TextKey(key)] != nil
    }

    /// Writes an audit log line for each administrative command.
    private mutating func logAdministration(_ info: RequestInfo, by connection: ConnectionID) {
        for message in info.messages where Services.scope(of: message.service) == Permission.node {
            core.emit(
                .note(
                    .administered(
                        connection, caller: core.clients.access(of: connection)?.caller,
                        what: message.description)))
        }
    }

    mutating func onDisconnected(_ connection: ConnectionID) {
        guard core.close(connection) else { return }
        agents.onDisconnected(connection, &core)
    }

    mutating func onBacklog(_ bytes: Int, of connection: ConnectionID) {
        guard core.clients.isOpen(connection) else { return }
        guard bytes <= core.configuration.limits.clientBacklog else {
            core.mark(.slowReaderDropped)
            core.emit(.note(.slowClientDropped(connection, bytes: bytes)))
            return drop(connection, .tooSlow)
        }
        core.clients.setBacklog(bytes, of: connection)
        if bytes == 0 { agents.onBacklogCleared(by: connection, &core) }
    }

    /// Closes a client's connection and releases what it held.
    mutating func drop(_ connection: ConnectionID, _ reason: CloseReason) {
        core.emit(.close(connection, reason))
        onDisconnected(connection)
    }

    /// Closes all client connections at once. Their room memberships end with the node's session.
    mutating func closeAll() {
        for connection in core.clients.connections {
            core.emit(.close(connection, .serviceRestart))
            core.callers.close(connection, of: core.clients.access(of: connection))
            _ = core.clients.close(connection)
            _ = core.watches.remove(connection)
            agents.forget(connection)
        }
    }
}
