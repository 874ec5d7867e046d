/// Who a connection's caller is, which sessions it may use, and the cleanup after a client has gone.
/// The cleanup changes `clients`, `admission`, `tokens`, `watches` and `requests`, and submits
/// commands that cancel grants.
extension NodeBase {
    /// Who is charged for the requests of a connection; nil without a token.
    public func caller(of connection: ConnectionID?) -> TextKey? {
        configuration.access == .open ? nil : connection.flatMap(clients.caller)
    }

    /// Removes a client and ends its waits. Returns false if it was not connected.
    package mutating func close(_ connection: ConnectionID) -> Bool {
        guard forget(connection) else { return false }
        let limit = configuration.state.itemsPerSlice
        for ticket in requests.closeWaiting(of: connection, at: now, limit: limit) {
            stopWaiting(ticket)
        }
        return true
    }

    /// Removes a client, but leaves its waits. Returns false if it was not connected.
    package mutating func forget(_ connection: ConnectionID) -> Bool {
        let caller = clients.caller(of: connection)
        guard clients.close(connection) else { return false }
        admission.close(connection, of: caller)
        tokens.close(connection)
        _ = watches.remove(connection)
        return true
    }

    /// False if the node enforces tokens and the session belongs to another caller.
    package func mayUse(_ session: SessionID, as caller: TextKey?) -> Bool {
        configuration.access != .closed || !state.sessions.isForeign(session, to: caller)
    }

    /// Revokes what a command was or will be granted, because no client will receive the answer.
    package mutating func revokeGrants(_ ticket: Ticket, _ pending: PendingCommand) {
        for grant in pending.grants {
            submit(
                .cancel(sequence: ticket.sequence, service: grant.service, key: grant.key),
                endsWait: pending.maxWait > .zero)
        }
    }
}
