/// Client connections and their requests.
/// Changes `base.clients`, starts admitted requests in `base` or an agent, and tells the chat and
/// image agents when a client has gone.
extension Node {
    mutating func onConnected(_ connection: ConnectionID) {
        base.clients.open(connection, base.now)
        // The client was already connecting when the drain started.
        if base.maintenance.isDraining { drop(connection, .serviceRestart) }
    }

    /// Handles a request. One that `admit` has deferred comes back with `isCaughtUp` set.
    mutating func onRequest(
        _ request: ClientRequest, from connection: ConnectionID, isCaughtUp: Bool = false,
        mayDelay: Bool = true
    ) {
        guard base.clients.touch(connection, base.now) else { return }
        let bulk: Bulk? = if case .service(let message, nil) = request { message.bulk } else { nil }
        if mayDelay, !isCaughtUp, base.delayRewrite(request, bulk: bulk, from: connection) {
            return
        }
        if let bulk, !bulk.items.isEmpty, case .service(let message, _) = request {
            return onBulk(bulk, in: message, from: connection, isCaughtUp: isCaughtUp)
        }
        if base.configuration.access != .open, request.isContinuation,
            base.hasLostAccess(connection)
        {
            base.mark(.accessEnded)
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
            let error = base.reject(rejection, connection)
            let isAnswered = base.withContext {
                agents.chat.handleRefused(candidate.info, error, from: connection, &$0)
            }
            if !isAnswered {
                base.emit(.reply(connection, candidate.request.failure(error)))
            }
        }
    }

    @inline(never)  // Inlined, it would copy the request.
    private mutating func start(
        _ request: ClientRequest, _ info: inout RequestInfo, for connection: ConnectionID,
        isCaughtUp: Bool
    ) {
        switch request {
        case .openSession: base.submit(.openClientSession, for: connection, info)
        // An image must be read from the state in which its room was checked.
        case .service(let query, _)
        where isCaughtUp && query.isQuery && query.service == Images.number:
            base.answer(query, to: connection)
        case .service(let query, _) where query.isQuery:
            base.read(query, for: connection, by: info.caller)
        case .service(let command, let numbering):
            if info.isAdministrative {
                logAdministration(info, by: connection)
            }
            base.submit(
                .service(info.scoping(command)), numbering: numbering, for: connection, info)
        case .watch(let query, let known, let wait):
            base.watch(query, known: known, wait: wait, for: connection)
        case .chat(let action):
            base.withContext { agents.chat.onRequest(action, &info, from: connection, &$0) }
        case .images(let action):
            base.withContext { agents.images.onRequest(action, from: connection, &$0) }
        }
    }

    /// Writes an audit log line for each administrative command.
    private mutating func logAdministration(_ info: RequestInfo, by connection: ConnectionID) {
        for message in info.messages where Services.administrative.contains(message.service) {
            base.emit(
                .note(
                    .administered(
                        connection, caller: base.clients.access(of: connection)?.caller,
                        what: message.description)))
        }
    }

    mutating func onDisconnected(_ connection: ConnectionID) {
        guard base.close(connection) else { return }
        base.withContext {
            agents.chat.onDisconnected(connection, &$0)
            agents.images.onDisconnected(connection, &$0)
        }
    }

    mutating func onBacklog(_ bytes: Int, of connection: ConnectionID) {
        guard base.clients.isOpen(connection) else { return }
        guard bytes <= base.configuration.limits.clientBacklog else {
            base.mark(.slowReaderDropped)
            base.emit(.note(.slowClientDropped(connection, bytes: bytes)))
            return drop(connection, .tooSlow)
        }
        base.clients.setBacklog(bytes, of: connection)
        if bytes == 0 { base.withContext { agents.chat.onBacklogCleared(by: connection, &$0) } }
    }

    /// Closes a client's connection and releases what it held.
    mutating func drop(_ connection: ConnectionID, _ reason: CloseReason) {
        base.emit(.close(connection, reason))
        onDisconnected(connection)
    }

    /// Closes all client connections at once. Their room memberships end with the node's session.
    mutating func closeAll() {
        for connection in base.clients.connections {
            base.emit(.close(connection, .serviceRestart))
            _ = base.forget(connection)
            agents.chat.forget(connection)
            agents.images.forget(connection)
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
