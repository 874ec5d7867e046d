extension NodeCore {
    /// Removes a client and ends its waits. Returns false if it was not connected.
    package mutating func close(_ connection: ConnectionID) -> Bool {
        let access = clients.access(of: connection)
        guard clients.close(connection) else { return false }
        callers.close(connection, of: access)
        _ = watches.remove(connection)
        for ticket in requests.waiting.tickets(of: connection) { stopWaiting(ticket) }
        return true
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
