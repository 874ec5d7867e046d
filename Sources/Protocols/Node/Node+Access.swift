/// Authorizes requests, if the node checks tokens.
///
/// The driver has verified the token. This code decides what it permits now, since it may have
/// expired or been revoked. Every request passes through here, so none can bypass the check.
extension Node {
    /// Why the caller lacks this permission; nil if it has it. For requests that drivers answer
    /// themselves, such as metrics.
    public func refusal(of need: Need, by access: Access?) -> RequestError? {
        guard core.configuration.access != .open else { return nil }
        return core.refusal(of: [need], by: access)
    }

    /// Why the caller may not run this query; nil if it may. For queries that drivers answer from
    /// the local state.
    public func refusal(of question: ServiceMessage, by access: Access?) -> RequestError? {
        guard core.configuration.access != .open else { return nil }
        let request = ClientRequest.service(question, request: nil)
        return core.refusal(
            of: request.needs(RequestFacts(question), core.state).rights, by: access)
    }

    /// A client has presented a token, or continues without one.
    mutating func onAccess(_ access: Access?, of connection: ConnectionID, lasts: Bool) {
        guard core.clients.isOpen(connection) else { return }
        let former = core.clients.access(of: connection)
        core.clients.setAccess(access, of: connection)
        core.callers.move(from: former, to: access)
        guard core.configuration.access == .closed else { return }
        guard lasts else {
            let end = access.map { core.now + $0.remaining(at: core.wallTime) }
            return core.callers.endWaits(of: connection, at: end)
        }
        // The driver may have accepted the token just before it was revoked.
        if let access, core.state.isRevoked(access) { return drop(connection, .noAccess) }
        // The client may be in rooms that the new token does not allow, so it must reconnect and
        // rejoin. Earlier HTTP requests on the connection do not count: they may have come from
        // other callers.
        if let former, core.callers.lasts(connection), access.map({ $0.includes(former) }) != true {
            return drop(connection, .noAccess)
        }
        let end = access.map { core.now + $0.remaining(at: core.wallTime) }
        core.callers.expect(connection, until: end ?? core.now + Callers.patience)
    }

    /// Returns true if the request may proceed. Otherwise the client gets an error, or the request
    /// is deferred until this node has caught up and knows whether the room exists.
    mutating func admits(
        _ request: ClientRequest, _ facts: RequestFacts, from connection: ConnectionID,
        isKnown: Bool
    ) -> Bool {
        if request.isContinued {
            guard core.hasLostAccess(connection) else { return true }
            core.mark(.accessEnded)
            drop(connection, .noAccess)
            return false
        }
        let access = core.clients.access(of: connection)
        let needs = request.needs(facts, core.state, for: access, isKnown: isKnown)
        guard var error = core.refusal(of: needs.rights, by: access) else {
            return !isOneTooMany(request, facts, of: access, connection)
        }
        if error == .forbidden, needs.hasUnknownRoom {
            guard isKnown else {
                // A deferred request counts against the limits like any other.
                if let error = refusal(of: request, facts, from: connection) {
                    core.emit(.reply(connection, request.failure(error)))
                    return false
                }
                core.mark(.accessJudgedAgain)
                core.submitRead(for: connection, then: request)
                return false
            }
            // Only a federated cluster could have the room. Without federation, report it as not
            // found.
            if core.configuration.federation.peers.isEmpty { error = .roomNotFound }
        }
        let isRefused = core.configuration.access == .closed
        if error != .roomNotFound {
            core.mark(.accessRefused)
            core.emit(
                .note(
                    .accessRefused(
                        connection, caller: access?.caller,
                        needs: needs.rights.isEmpty
                            ? "a token" : needs.rights.map(\.description).joined(separator: ", "),
                        isRefused: isRefused)))
        }
        if isRefused { core.emit(.reply(connection, request.failure(error))) }
        return !isRefused
    }

    /// Refuses the request if the caller is over its limits. A caller with many connections must
    /// not slow down the others or fill the table of waiting requests.
    private mutating func isOneTooMany(
        _ request: ClientRequest, _ facts: RequestFacts, of access: Access?,
        _ connection: ConnectionID
    ) -> Bool {
        guard let access, core.configuration.access == .closed else { return false }
        if core.exceedsRequestShare(
            access.callerKey, pendingCount: pendingCount, waits: facts.patience > .zero)
        {
            core.mark(.overloadRefused)
            core.emit(.reply(connection, request.failure(.overloaded)))
            return true
        }
        let limits = core.configuration.limits
        let most = limits.callerConnections
        let isWithin =
            (most == 0 || core.callers.connections(of: access) <= most)
            && core.callers.spend(
                access, facts.cost, rate: limits.callerRate, burst: 2 * limits.callerRate, core.now)
        guard !isWithin else { return false }
        core.mark(.rateLimitHit)
        core.emit(.reply(connection, request.failure(.rateLimited)))
        return true
    }

    /// If the wall clock has jumped, the token deadlines are recomputed.
    mutating func onWallClock(_ reading: WallTime) {
        let shift = reading.milliseconds - core.wallTime.milliseconds
        core.setWallTime(reading)
        guard abs(shift) > 1_000 else { return }
        for connection in core.callers.lasting { core.callers.expect(connection, until: core.now) }
        for connection in core.callers.transient {
            core.callers.endWaits(of: connection, at: core.now)
        }
        endAccess()
    }

    /// Ends the connections and the waiting requests whose token has expired.
    mutating func endAccess() {
        while let connection = core.callers.overdue(core.now) {
            guard let access = core.clients.access(of: connection),
                core.refusal(of: [], by: access) == nil
            else {
                core.mark(.accessEnded)
                drop(connection, .noAccess)
                continue
            }
            let rest = max(access.remaining(at: core.wallTime), .seconds(1))
            core.callers.expect(connection, until: core.now + rest)
        }
        while let connection = core.callers.overdueWaits(core.now) {
            guard let access = core.clients.access(of: connection) else { continue }
            if core.hasLostAccess(connection) { core.endWaits(of: connection) }
            // A revocation may be lifted, and the token then still has to expire.
            guard !access.isOver(at: core.wallTime) else { continue }
            let rest = max(access.remaining(at: core.wallTime), .milliseconds(1))
            core.callers.endWaits(of: connection, at: core.now + rest)
        }
    }

    /// Ends the connections and the waiting requests whose token was revoked.
    mutating func endRevoked() {
        for connection in core.callers.lasting {
            if let access = core.clients.access(of: connection), core.state.isRevoked(access) {
                drop(connection, .noAccess)
            }
        }
        for connection in core.callers.transient where core.hasLostAccess(connection) {
            core.endWaits(of: connection)
        }
    }
}
