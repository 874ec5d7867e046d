/// Client connections and their requests.
extension Node {
    mutating func onConnected(_ connection: ConnectionID) {
        core.clients.open(connection, core.now)
        // The client was already connecting when the drain started.
        if core.maintenance.isDraining { drop(connection, .serviceRestart) }
    }

    /// Handles a request. One that `admit` has deferred comes back with `isCaughtUp` set.
    mutating func onRequest(
        _ request: ClientRequest, from connection: ConnectionID, isCaughtUp: Bool = false,
        mayDelay: Bool = true
    ) {
        guard core.clients.touch(connection, core.now) else { return }
        let bulk: Bulk? = if case .service(let message, nil) = request { message.bulk } else { nil }
        if mayDelay, !isCaughtUp, core.delayRewrite(request, bulk: bulk, from: connection) {
            return
        }
        if let bulk, !bulk.items.isEmpty, case .service(let message, _) = request {
            return onBulk(bulk, in: message, from: connection, isCaughtUp: isCaughtUp)
        }
        if core.configuration.access != .open, request.isContinuation,
            core.hasLostAccess(connection)
        {
            core.mark(.accessEnded)
            return dropUnauthenticated(connection)
        }
        var candidate = Candidate(request: request)
        prepare(&candidate, from: connection, isCaughtUp: isCaughtUp)
        switch admit(&candidate, from: connection) {
        case .admit:
            start(candidate.request, &candidate.info, for: connection, isCaughtUp: isCaughtUp)
        case .wait: catchUp(for: candidate.request, candidate.info, connection)
        case .handled: break
        case .requirePosition: requirePosition(from: connection)
        case .refuse(let rejection):
            let error = core.reject(rejection, connection)
            let isAnswered = core.withContext {
                agents.chat.handleRefused(candidate.info, error, from: connection, &$0)
            }
            if !isAnswered {
                core.emit(.reply(connection, candidate.request.failure(error)))
            }
        }
    }

    @inline(never)  // Inlined, it would copy the request.
    private mutating func start(
        _ request: ClientRequest, _ info: inout RequestInfo, for connection: ConnectionID,
        isCaughtUp: Bool
    ) {
        switch request {
        case .openSession: core.submit(.openClientSession, for: connection, info)
        // An image must be read from the state in which its room was checked.
        case .service(let query, _)
        where isCaughtUp && query.isQuery && query.service == Images.number:
            core.answer(query, to: connection)
        case .service(let query, _) where query.isQuery:
            core.read(query, for: connection, by: info.caller)
        case .service(let command, let numbering):
            if info.isAdministrative {
                logAdministration(info, by: connection)
            }
            core.submit(
                .service(info.scoping(command)), numbering: numbering, for: connection, info)
        case .watch(let query, let known, let wait):
            core.watch(query, known: known, wait: wait, for: connection)
        // Agents handle all other requests.
        default: core.withContext { agents.onRequest(request, &info, from: connection, &$0) }
        }
    }

    /// Writes an audit log line for each administrative command.
    private mutating func logAdministration(_ info: RequestInfo, by connection: ConnectionID) {
        for message in info.messages where Services.administrative.contains(message.service) {
            core.emit(
                .note(
                    .administered(
                        connection, caller: core.clients.access(of: connection)?.caller,
                        what: message.description)))
        }
    }

    mutating func onDisconnected(_ connection: ConnectionID) {
        guard core.close(connection) else { return }
        core.withContext { agents.onDisconnected(connection, &$0) }
    }

    mutating func onBacklog(_ bytes: Int, of connection: ConnectionID) {
        guard core.clients.isOpen(connection) else { return }
        guard bytes <= core.configuration.limits.clientBacklog else {
            core.mark(.slowReaderDropped)
            core.emit(.note(.slowClientDropped(connection, bytes: bytes)))
            return drop(connection, .tooSlow)
        }
        core.clients.setBacklog(bytes, of: connection)
        if bytes == 0 { core.withContext { agents.chat.onBacklogCleared(by: connection, &$0) } }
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
            _ = core.forget(connection)
            agents.forget(connection)
        }
    }
}

extension RequestInfo {
    /// The command as it is logged: with its call, which an agent may have dropped when it rewrote
    /// the command, or with its idempotency key prefixed by its caller.
    func scoping(_ command: ServiceMessage) -> ServiceMessage {
        if call != command.call {
            var command = command
            command.call = call
            return command
        }
        let isScoped = caller != nil && idempotencyKey != nil
        return isScoped ? ServiceMessage(Batch(messages, key: idempotencyKey)) : command
    }
}
