/// Who may ask what, if the node wants tokens.
///
/// The driver has verified the token. This decides what it gives now: it may be over, or an operator may have
/// revoked it. All requests pass here, so none can be done in a way that is not judged.
extension Node {
    /// Why what needs this right is refused to a caller; nil if it is not. For what drivers answer by themselves,
    /// such as metrics.
    public func refusal(of need: Need, by access: Access?) -> RequestError? {
        guard core.configuration.access != .open else { return nil }
        return core.refusal(of: [need], by: access)
    }

    /// Why a caller may not ask a service this; nil if it may. For questions that drivers answer from the node's copy.
    public func refusal(of question: ServiceMessage, by access: Access?) -> RequestError? {
        guard core.configuration.access != .open else { return nil }
        let request = ClientRequest.service(question, request: nil)
        return core.refusal(
            of: request.needs(RequestFacts(question), core.state).rights, by: access)
    }

    /// A client has shown a token, or goes on without one.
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
        // It may be in rooms that the new token does not allow: it can join those it may read again. Requests over HTTP
        // that came before on the connection may have been those of others.
        if let former, core.callers.lasts(connection), access.map({ $0.includes(former) }) != true {
            return drop(connection, .noAccess)
        }
        let end = access.map { core.now + $0.remaining(at: core.wallTime) }
        core.callers.expect(connection, until: end ?? core.now + Callers.patience)
    }

    /// True if the client may ask this. Otherwise it is told why not, or the request waits until this node
    /// has applied what was committed before: then it is `known` whether there is such a room.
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
                // It takes a place like any other request.
                if let error = refusal(of: request, facts, from: connection) {
                    core.emit(.reply(connection, request.failure(error)))
                    return false
                }
                core.mark(.accessJudgedAgain)
                core.submitRead(for: connection, then: request)
                return false
            }
            // Only another cluster can have it. Without one, the client is told that there is no such room.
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

    /// A caller with many connections must not slow down the others, or take all places of those that wait.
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

    /// The wall clock shows this. If it was set, tokens end at other times than was worked out.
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

    /// Ends the connections and the waiting requests whose token is over.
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
            // After a revocation the token may count again, and end later.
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
