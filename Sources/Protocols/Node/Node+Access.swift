/// Authorizes requests, if the node checks tokens.
///
/// The driver has verified the token. This code decides what it permits now, since it may have
/// expired or been revoked. Every request passes through here, so none can bypass the check.
extension Node {
    /// Why the caller lacks this permission; nil if it has it. For requests that drivers answer
    /// themselves, such as metrics.
    public func refusal(of permission: Permission, by access: Access?) -> RequestError? {
        guard core.configuration.access != .open else { return nil }
        return core.refusal(of: [permission], by: access)
    }

    /// Why the caller may not run this query; nil if it may. For queries that drivers answer from
    /// the local state.
    public func refusal(of query: ServiceMessage, by access: Access?) -> RequestError? {
        guard core.configuration.access != .open else { return nil }
        let request = ClientRequest.service(query, request: nil)
        return core.refusal(
            of: request.requirements(RequestInfo(query), core.state).permissions, by: access)
    }

    /// A client has presented a token, or continues without one.
    mutating func onAccess(_ access: Access?, of connection: ConnectionID, lasts: Bool) {
        guard core.clients.isOpen(connection) else { return }
        let previous = core.clients.access(of: connection)
        core.clients.setAccess(access, of: connection)
        core.callers.move(from: previous, to: access)
        guard core.configuration.access == .closed else { return }
        guard lasts else {
            let end = access.map { core.now + $0.remainingLifetime(at: core.wallTime) }
            return core.callers.setWaitDeadline(of: connection, at: end)
        }
        // The driver may have accepted the token just before it was revoked.
        if let access, core.state.isRevoked(access) { return drop(connection, .noAccess) }
        // The client may be in rooms that the new token does not allow, so it must reconnect and
        // rejoin. Earlier HTTP requests on the connection do not count: they may have come from
        // other callers.
        if let previous, core.callers.isLongLived(connection),
            access.map({ $0.includes(previous) }) != true
        {
            return drop(connection, .noAccess)
        }
        let end = access.map { core.now + $0.remainingLifetime(at: core.wallTime) }
        core.callers.setTokenDeadline(
            connection, until: end ?? core.now + Callers.authenticationTimeout)
    }

    /// Returns true if the request may proceed. Otherwise the client gets an error, or the request
    /// is deferred until this node has caught up and knows whether the room exists.
    mutating func authorize(
        _ request: ClientRequest, _ info: RequestInfo, from connection: ConnectionID,
        isCaughtUp: Bool
    ) -> Bool {
        if request.isContinuation {
            guard core.hasLostAccess(connection) else { return true }
            core.mark(.accessEnded)
            drop(connection, .noAccess)
            return false
        }
        let access = core.clients.access(of: connection)
        let requirements = request.requirements(
            info, core.state, for: access, isCaughtUp: isCaughtUp)
        guard isCaughtUp || !mustCatchUp(requirements, connection) else {
            catchUp(for: request, info, connection)
            return false
        }
        guard let error = refusal(of: requirements, info, from: connection) else { return true }
        core.emit(.reply(connection, request.failure(error)))
        return false
    }

    /// True if the request may be forbidden only because this node does not know its room yet.
    mutating func mustCatchUp(
        _ requirements: ClientRequest.Requirements, _ connection: ConnectionID
    ) -> Bool {
        guard requirements.hasUnknownRoom else { return false }
        let access = core.clients.access(of: connection)
        if let error = core.refusal(of: requirements.permissions, by: access) {
            return error == .forbidden
        }
        // A moderator counts as one only once the node has learned the cluster's version.
        return !core.state.effectiveVersion.supports(.roomCommands)
            && requirements.permissions.contains { $0.kind == ChatRequest.moderationScope }
    }

    /// Handles a request again once this node has caught up.
    mutating func catchUp(
        for request: ClientRequest, _ info: RequestInfo, _ connection: ConnectionID
    ) {
        // A deferred request counts against the limits like any other.
        if let error = refusal(of: request, info, from: connection) {
            return core.emit(.reply(connection, request.failure(error)))
        }
        core.mark(.accessJudgedAgain)
        core.submitRead(for: connection, then: request)
    }

    /// Why the caller's token or limits do not allow a request; nil if it may proceed.
    mutating func refusal(
        of requirements: ClientRequest.Requirements, _ info: RequestInfo,
        from connection: ConnectionID
    ) -> RequestError? {
        let access = core.clients.access(of: connection)
        guard var error = core.refusal(of: requirements.permissions, by: access) else {
            return exceededCallerLimit(info, of: access)
        }
        // Only a federated cluster could have the room. Without federation, report it as not found.
        if error == .forbidden, requirements.hasUnknownRoom,
            core.configuration.federation.peers.isEmpty
        {
            error = .roomNotFound
        }
        let isRefused = core.configuration.access == .closed
        if error != .roomNotFound {
            core.mark(.accessRefused)
            core.emit(
                .note(
                    .accessRefused(
                        connection, caller: access?.caller,
                        needs: requirements.permissions.isEmpty
                            ? "a token"
                            : requirements.permissions.map(\.description).joined(separator: ", "),
                        isRefused: isRefused)))
        }
        return isRefused ? error : nil
    }

    /// The error if the caller is over its limits. A caller with many connections must not slow
    /// down the others or fill the table of waiting requests.
    private mutating func exceededCallerLimit(
        _ info: RequestInfo, of access: Access?
    ) -> RequestError? {
        guard let access, core.configuration.access == .closed else { return nil }
        if core.exceedsRequestShare(
            access.callerKey, pendingCount: pendingCount, waits: info.maxWait > .zero)
        {
            core.mark(.overloadRefused)
            return .overloaded
        }
        let limits = core.configuration.limits
        let maxConnections = limits.callerConnections
        let rate = requestRate(of: access)
        let isWithin =
            (maxConnections == 0 || core.callers.connections(of: access) <= maxConnections)
            && core.callers.tryConsume(
                access, info.cost, rate: rate, burst: 2 * rate, core.now)
        guard !isWithin else { return nil }
        core.mark(.rateLimitHit)
        return .rateLimited
    }

    /// The requests per second that a caller's schedules leave of its rate limit: at least half.
    private mutating func requestRate(of access: Access) -> Int {
        let rate = core.configuration.limits.callerRate
        guard rate > 0, let queues = core.state.services.state(of: Queues.self) else { return rate }
        return rate - min(queues.schedules.hourlyRuns(of: access.callerKey.text) / 3_600, rate / 2)
    }

    /// Judges again the commands that have waited for the node's session. They were admitted against
    /// an old state, which may lack a revocation or the data that has filled it since. The clients
    /// of doubtful commands are told to retry.
    mutating func reviewEarlyCommands() {
        guard core.configuration.access == .closed else { return }
        let isNearlyFull = core.needsLedger(adding: 0)
        for (number, pending) in core.requests.commands where !pending.mayHaveHappened {
            guard let client = pending.client else { continue }
            if isNearlyFull || !core.clients.isOpen(client) || core.hasLostAccess(client) {
                abandon(number)
            }
        }
    }

    /// Recomputes the token deadlines if the wall clock has jumped, or if a step back of any size
    /// may have made an expired token valid again.
    mutating func onWallClock(_ reading: WallTime) {
        let shift = reading.milliseconds - core.wallTime.milliseconds
        core.setWallTime(reading)
        let mayReviveToken = core.callers.lastExpiry.map { reading < $0 } ?? false
        guard abs(shift) > 1_000 || mayReviveToken else { return }
        core.callers.lastExpiry = nil
        // The time that a client has to present its first token does not depend on the wall clock.
        for connection in core.callers.longLived where core.clients.access(of: connection) != nil {
            core.callers.setTokenDeadline(connection, until: core.now)
        }
        for connection in core.callers.shortLived {
            core.callers.setWaitDeadline(of: connection, at: core.now)
        }
        endExpiredAccess()
    }

    /// Ends the connections and the waiting requests whose token has expired.
    mutating func endExpiredAccess() {
        while let connection = core.callers.popOverdue(core.now) {
            guard let access = core.clients.access(of: connection),
                core.refusal(of: [], by: access) == nil
            else {
                core.mark(.accessEnded)
                drop(connection, .noAccess)
                continue
            }
            let remaining = max(access.remainingLifetime(at: core.wallTime), .seconds(1))
            core.callers.setTokenDeadline(connection, until: core.now + remaining)
        }
        while let connection = core.callers.popOverdueWait(core.now) {
            guard let access = core.clients.access(of: connection) else { continue }
            if core.hasLostAccess(connection) { core.endWaits(of: connection) }
            // A revocation may be lifted, and the token then still has to expire.
            guard !access.isExpired(at: core.wallTime) else {
                // The token becomes valid again if the wall clock jumps back.
                core.callers.setWaitDeadline(of: connection, at: .distantFuture)
                core.callers.lastExpiry = core.wallTime
                continue
            }
            let remaining = max(access.remainingLifetime(at: core.wallTime), .milliseconds(1))
            core.callers.setWaitDeadline(of: connection, at: core.now + remaining)
        }
    }

    /// Ends the connections and the waiting requests whose token was revoked.
    mutating func endRevokedAccess() {
        for connection in core.callers.longLived {
            if let access = core.clients.access(of: connection), core.state.isRevoked(access) {
                drop(connection, .noAccess)
            }
        }
        for connection in core.callers.shortLived where core.hasLostAccess(connection) {
            core.endWaits(of: connection)
        }
    }
}
