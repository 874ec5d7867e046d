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

    /// Takes the mode of the cluster's record, unless a setting determines it.
    ///
    /// Every connection has begun under the other mode, so nothing that it has asked for may complete.
    mutating func followAccessRecord() {
        guard core.configuration.followsAccessRecord, case let mode = core.state.accessRecord.mode,
            mode != core.configuration.access
        else { return }
        // Agents submit commands and reads for clients too.
        let commands = core.requests.commands.map(\.key)
        let reads = core.requests.reads.map(\.key)
        releaseClients()
        for connection in core.clients.connections { drop(connection, .serviceRestart) }
        for number in commands { timeOut(number) }
        for number in reads { abandonRead(number) }
        core.setAccess(mode)
        core.emit(.note(.accessChanged(mode)))
    }

    /// A client has presented a token, or continues without one.
    mutating func onAccess(_ access: Access?, of connection: ConnectionID, lasts: Bool) {
        guard core.clients.isOpen(connection) else { return }
        let previous = core.clients.access(of: connection)
        core.clients.setAccess(access, of: connection)
        core.admission.moveConnection(from: previous?.callerKey, to: access?.callerKey)
        guard core.configuration.access == .closed else { return }
        guard lasts else {
            let end = access.map { core.now + $0.remainingLifetime(at: core.wallTime) }
            return core.tokens.setWaitDeadline(of: connection, at: end)
        }
        // The driver may have accepted the token just before it was revoked.
        if let access, core.state.isRevoked(access) { return drop(connection, .revoked) }
        // The client may be in rooms that the new token does not allow, so it must reconnect and
        // rejoin. Earlier HTTP requests on the connection do not count: they may have come from
        // other callers.
        if let previous, core.tokens.isLongLived(connection),
            access.map({ $0.includes(previous) }) != true
        {
            return drop(connection, .noAccess)
        }
        if let access, previous?.includes(access) == false {
            core.withContext { agents.chat.reloadInboxes(of: connection, $0) }
        }
        let end = access.map { core.now + $0.remainingLifetime(at: core.wallTime) }
        core.tokens.setTokenDeadline(
            connection, until: end ?? core.now + TokenDeadlines.authenticationTimeout)
    }

    /// True if the request may be forbidden only because this node does not know its room yet.
    func mustCatchUp(
        _ requirements: ClientRequest.Requirements, _ connection: ConnectionID
    ) -> Bool {
        guard requirements.hasUnknownRoom else { return false }
        let tokenError = core.refusal(of: requirements.permissions, from: connection)
        return (tokenError ?? requirements.refusal?.requestError) == .forbidden
    }

    /// Why the caller's token does not allow a request; nil if it may proceed.
    mutating func authorize(
        _ candidate: Candidate, _ requirements: ClientRequest.Requirements,
        from connection: ConnectionID
    ) -> Rejection? {
        let tokenError = core.refusal(of: requirements.permissions, from: connection)
        guard var error = tokenError ?? requirements.refusal?.requestError else { return nil }
        // Only a federated cluster could have the room. Without federation, report it as not found.
        if error == .forbidden, requirements.hasUnknownRoom,
            core.configuration.federation.peers.isEmpty
        {
            error = .roomNotFound
        }
        let isRefused = core.configuration.access == .closed
        if error != .roomNotFound {
            var needs = requirements.permissions.map(\.description)
            if tokenError == nil { needs = ["a token and a user that may post"] }
            core.mark(.accessRefused)
            core.emit(
                .note(
                    .accessRefused(
                        connection, caller: core.clients.access(of: connection)?.caller,
                        needs: needs.isEmpty ? "a token" : needs.joined(separator: ", "),
                        isRefused: isRefused)))
        }
        guard isRefused else { return nil }
        guard error == .forbidden, let access = core.clients.access(of: connection),
            let cause = candidate.cause(ofUnmet: requirements, by: access, core.state)
        else { return .error(error) }
        return .explained(error, cause)
    }

    /// Judges again the commands that have waited for the node's session. They were admitted against
    /// an old state, which may lack a revocation, a smaller disk, or the data that has filled it since.
    /// The clients of doubtful commands are told to retry.
    mutating func reviewEarlyCommands() {
        let isClosed = core.configuration.access == .closed
        let isNearlyFull = core.needsLedger(adding: core.requests.bytes)
        guard isClosed || isNearlyFull else { return }
        for (number, pending) in core.requests.commands where !pending.mayHaveHappened {
            guard let client = pending.client else { continue }
            if isNearlyFull || !core.clients.isOpen(client) || core.hasLostAccess(client) {
                abandon(number)
            } else if case .service(let message) = pending.operation,
                let access = core.clients.access(of: client),
                refusal(ofWrites: message.operations.flatMap(\.userWrites), by: access) != nil
            {
                abandon(number)
            }
        }
    }

    /// Recomputes the token deadlines if the wall clock has jumped, or if a step back of any size
    /// may have made an expired token valid again.
    mutating func onWallClock(_ reading: WallTime) {
        let shift = reading.milliseconds - core.wallTime.milliseconds
        core.setWallTime(reading)
        let mayReviveToken = core.tokens.lastExpiry.map { reading < $0 } ?? false
        guard abs(shift) > 1_000 || mayReviveToken else { return }
        core.tokens.lastExpiry = nil
        // The time that a client has to present its first token does not depend on the wall clock.
        for connection in core.tokens.longLived where core.clients.access(of: connection) != nil {
            core.tokens.setTokenDeadline(connection, until: core.now)
        }
        for connection in core.tokens.shortLived {
            core.tokens.setWaitDeadline(of: connection, at: core.now)
        }
        endExpiredAccess()
    }

    /// Ends the connections and the waiting requests whose token has expired.
    mutating func endExpiredAccess() {
        while let connection = core.tokens.popOverdue(core.now) {
            guard let access = core.clients.access(of: connection),
                core.refusal(of: [], by: access) == nil
            else {
                core.mark(.accessEnded)
                dropUnauthenticated(connection)
                continue
            }
            let remaining = max(access.remainingLifetime(at: core.wallTime), .seconds(1))
            core.tokens.setTokenDeadline(connection, until: core.now + remaining)
        }
        while let connection = core.tokens.popOverdueWait(core.now) {
            guard let access = core.clients.access(of: connection) else { continue }
            if core.hasLostAccess(connection) { core.endWaits(of: connection) }
            // A revocation may be lifted, and the token then still has to expire.
            guard !access.isExpired(at: core.wallTime) else {
                // The token becomes valid again if the wall clock jumps back.
                core.tokens.setWaitDeadline(of: connection, at: .distantFuture)
                core.tokens.lastExpiry = core.wallTime
                continue
            }
            let remaining = max(access.remainingLifetime(at: core.wallTime), .milliseconds(1))
            core.tokens.setWaitDeadline(of: connection, at: core.now + remaining)
        }
    }

    /// Closes a connection that has no valid token.
    mutating func dropUnauthenticated(_ connection: ConnectionID) {
        guard let access = core.clients.access(of: connection) else {
            return drop(connection, .noAccess)
        }
        drop(connection, core.state.isRevoked(access) ? .revoked : .expired)
    }

    /// Ends the connections and the waiting requests whose token was revoked.
    mutating func endRevokedAccess() {
        for connection in core.tokens.longLived {
            if let access = core.clients.access(of: connection), core.state.isRevoked(access) {
                drop(connection, .revoked)
            }
        }
        for connection in core.tokens.shortLived where core.hasLostAccess(connection) {
            core.endWaits(of: connection)
        }
    }
}
