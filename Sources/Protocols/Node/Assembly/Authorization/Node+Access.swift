/// Authorizes requests, if the node checks tokens.
///
/// The driver has verified the token. This code decides what it permits now, since it may have
/// expired or been revoked. Every request passes through here, so none can bypass the check.
///
/// Changes the access mode, the connections' tokens and their deadlines, and the wall time. Drops
/// connections, and ends pending commands, reads and waits.
extension Node {
    /// Why the caller lacks this permission; nil if it has it. For requests that drivers answer
    /// themselves, such as metrics.
    public func refusal(of permission: Permission, by access: Access?) -> RequestError? {
        guard base.configuration.access != .open else { return nil }
        return base.refusal(of: [permission], by: access)
    }

    /// Why the caller may not run this query; nil if it may. For queries that drivers answer from
    /// the local state.
    public func refusal(of query: ServiceMessage, by access: Access?) -> RequestError? {
        guard base.configuration.access != .open else { return nil }
        let request = ClientRequest.service(query, request: nil)
        return base.refusal(
            of: request.requirements(RequestInfo(query), base.state).permissions, by: access)
    }

    /// Takes the mode of the cluster's record, unless a setting determines it.
    ///
    /// Every connection has begun under the other mode, so nothing that it has asked for may complete.
    mutating func followAccessRecord() {
        guard base.configuration.followsAccessRecord, case let mode = base.state.accessRecord.mode,
            mode != base.configuration.access
        else { return }
        // Agents submit commands and reads for clients too.
        let commands = base.requests.commands.map(\.key)
        let reads = base.requests.reads.map(\.key)
        releaseClients()
        for connection in base.clients.connections { drop(connection, .serviceRestart) }
        for number in commands { timeOut(number) }
        for number in reads { abandonRead(number) }
        base.setAccess(mode)
        base.emit(.note(.accessChanged(mode)))
    }

    /// A client has presented a token, or continues without one.
    mutating func onAccess(_ access: Access?, of connection: ConnectionID, lasts: Bool) {
        guard base.clients.isOpen(connection) else { return }
        let previous = base.clients.access(of: connection)
        base.clients.setAccess(access, of: connection)
        base.admission.moveConnection(from: previous?.callerKey, to: access?.callerKey)
        guard base.configuration.access == .closed else { return }
        guard lasts else {
            let end = access.map { base.now + $0.remainingLifetime(at: base.wallTime) }
            return base.tokens.setWaitDeadline(of: connection, at: end)
        }
        // The driver may have accepted the token just before it was revoked.
        if let access, base.state.isRevoked(access) { return drop(connection, .revoked) }
        // The client may be in rooms that the new token does not allow, so it must reconnect and
        // rejoin. Earlier HTTP requests on the connection do not count: they may have come from
        // other callers.
        if let previous, base.tokens.isLongLived(connection),
            access.map({ $0.includes(previous) }) != true
        {
            return drop(connection, .noAccess)
        }
        if let access, previous?.includes(access) == false {
            base.withContext { agents.chat.reloadInboxes(of: connection, $0) }
        }
        let end = access.map { base.now + $0.remainingLifetime(at: base.wallTime) }
        base.tokens.setTokenDeadline(
            connection, until: end ?? base.now + TokenDeadlines.authenticationTimeout)
    }

    /// True if the request may be forbidden only because this node does not know its room yet.
    func mustCatchUp(
        _ requirements: ClientRequest.Requirements, _ connection: ConnectionID
    ) -> Bool {
        guard requirements.hasUnknownRoom else { return false }
        let tokenError = base.refusal(of: requirements.permissions, from: connection)
        return (tokenError ?? requirements.refusal?.requestError) == .forbidden
    }

    /// Why the caller's token does not allow a request; nil if it may proceed.
    mutating func authorize(
        _ candidate: Candidate, _ requirements: ClientRequest.Requirements,
        from connection: ConnectionID
    ) -> Rejection? {
        let tokenError = base.refusal(of: requirements.permissions, from: connection)
        guard var error = tokenError ?? requirements.refusal?.requestError else { return nil }
        // Only a federated cluster could have the room. Without federation, report it as not found.
        if error == .forbidden, requirements.hasUnknownRoom,
            base.configuration.federation.peers.isEmpty
        {
            error = .roomNotFound
        }
        let isRefused = base.configuration.access == .closed
        if error != .roomNotFound {
            var needs = requirements.permissions.map(\.description)
            if tokenError == nil { needs = ["a token and a user that may post"] }
            base.mark(.accessRefused)
            base.emit(
                .note(
                    .accessRefused(
                        connection, caller: base.clients.access(of: connection)?.caller,
                        needs: needs.isEmpty ? "a token" : needs.joined(separator: ", "),
                        isRefused: isRefused)))
        }
        guard isRefused else { return nil }
        guard error == .forbidden, let access = base.clients.access(of: connection),
            let cause = candidate.cause(ofUnmet: requirements, by: access, base.state)
        else { return .error(error) }
        return .explained(error, cause)
    }

    /// Judges again the commands that have waited for the node's session. They were admitted against
    /// an old state, which may lack a revocation, a smaller disk, or the data that has filled it since.
    /// The clients of doubtful commands are told to retry.
    mutating func reviewEarlyCommands() {
        let isClosed = base.configuration.access == .closed
        let isNearlyFull = base.needsLedger(adding: base.requests.bytes)
        guard isClosed || isNearlyFull else { return }
        for (number, pending) in base.requests.commands where !pending.mayHaveHappened {
            guard let client = pending.client else { continue }
            if isNearlyFull || !base.clients.isOpen(client) || base.hasLostAccess(client) {
                abandon(number)
            } else if case .service(let message) = pending.operation,
                let access = base.clients.access(of: client),
                refusal(ofWrites: message.operations.flatMap(\.userWrites), by: access) != nil
            {
                abandon(number)
            }
        }
    }

    /// Recomputes the token deadlines if the wall clock has jumped, or if a step back of any size
    /// may have made an expired token valid again.
    mutating func onWallClock(_ reading: WallTime) {
        let shift = reading.milliseconds - base.wallTime.milliseconds
        base.setWallTime(reading)
        let mayReviveToken = base.tokens.lastExpiry.map { reading < $0 } ?? false
        guard abs(shift) > 1_000 || mayReviveToken else { return }
        base.tokens.lastExpiry = nil
        // The time that a client has to present its first token does not depend on the wall clock.
        for connection in base.tokens.longLived where base.clients.access(of: connection) != nil {
            base.tokens.setTokenDeadline(connection, until: base.now)
        }
        for connection in base.tokens.shortLived {
            base.tokens.setWaitDeadline(of: connection, at: base.now)
        }
        endExpiredAccess()
    }

    /// Ends the connections and the waiting requests whose token has expired.
    mutating func endExpiredAccess() {
        while let connection = base.tokens.popOverdue(base.now) {
            guard let access = base.clients.access(of: connection),
                base.refusal(of: [], by: access) == nil
            else {
                base.mark(.accessEnded)
                dropUnauthenticated(connection)
                continue
            }
            let remaining = max(access.remainingLifetime(at: base.wallTime), .seconds(1))
            base.tokens.setTokenDeadline(connection, until: base.now + remaining)
        }
        while let connection = base.tokens.popOverdueWait(base.now) {
            guard let access = base.clients.access(of: connection) else { continue }
            if base.hasLostAccess(connection) { base.endWaits(of: connection) }
            // A revocation may be lifted, and the token then still has to expire.
            guard !access.isExpired(at: base.wallTime) else {
                // The token becomes valid again if the wall clock jumps back.
                base.tokens.setWaitDeadline(of: connection, at: .distantFuture)
                base.tokens.lastExpiry = base.wallTime
                continue
            }
            let remaining = max(access.remainingLifetime(at: base.wallTime), .milliseconds(1))
            base.tokens.setWaitDeadline(of: connection, at: base.now + remaining)
        }
    }

    /// Closes a connection that has no valid token.
    mutating func dropUnauthenticated(_ connection: ConnectionID) {
        guard let access = base.clients.access(of: connection) else {
            return drop(connection, .noAccess)
        }
        drop(connection, base.state.isRevoked(access) ? .revoked : .expired)
    }

    /// Ends the connections and the waiting requests whose token was revoked.
    mutating func endRevokedAccess() {
        for connection in base.tokens.longLived {
            if let access = base.clients.access(of: connection), base.state.isRevoked(access) {
                drop(connection, .revoked)
            }
        }
        for connection in base.tokens.shortLived where base.hasLostAccess(connection) {
            base.endWaits(of: connection)
        }
    }
}
