extension NodeCore {
    /// True if the token of an open connection has expired or was revoked since its request was admitted.
    @inline(__always)  // A call would copy the node.
    public func hasLostAccess(_ connection: ConnectionID) -> Bool {
        guard configuration.access == .closed, let access = clients.access(of: connection) else {
            return false
        }
        return refusal(of: [], by: access) != nil
    }

    /// True if the client of a command is to get its outcome. One that may wait needs a token that still counts.
    package mutating func mayAnswer(_ command: PendingCommand, _ connection: ConnectionID) -> Bool {
        clients.isOpen(connection) && (command.patience == .zero || !hasLostAccess(connection))
    }

    /// Refuses what a connection waits for. It stays open: its next request may have another token.
    package mutating func endWaits(of connection: ConnectionID) {
        endWatch(of: connection)
        for ticket in requests.waiting.tickets(of: connection) {
            mark(.waitEndedWithToken)
            if let command = requests.waiting[ticket] { fail(command, .unauthenticated) }
            stopWaiting(ticket)
        }
    }

    /// Why what needs these rights is refused to a caller; nil if it is not.
    package func refusal(of needs: [Need], by access: Access?) -> RequestError? {
        guard let access, !access.isOver(at: wallTime), !state.isRevoked(access) else {
            return .unauthenticated
        }
        return needs.allSatisfy(access.allows) ? nil : .forbidden
    }
}
