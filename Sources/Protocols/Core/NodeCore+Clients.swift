extension NodeCore {
    /// Forgets a client; false if it was not there.
    package mutating func close(_ connection: ConnectionID) -> Bool {
        let access = clients.access(of: connection)
        guard clients.close(connection) else { return false }
        callers.close(connection, of: access)
        _ = watches.remove(connection)
        for ticket in requests.waiting.tickets(of: connection) { stopWaiting(ticket) }
        return true
    }

    /// Gives back what a command got, or will get, if no client hears of it.
    package mutating func takeBack(_ ticket: Ticket, _ pending: PendingCommand) {
        for gift in pending.gifts {
            submit(
                .cancel(sequence: ticket.sequence, service: gift.service, key: gift.key),
                endsWait: pending.patience > .zero)
        }
    }
}
