/// Checks a client's token and permissions, and ends its waits once the token is no longer valid.
/// The checks only read. `endWaits` ends the client's watch and fails its waiting commands.
///
/// When a token ends, its WebSockets are closed and its transfers aborted. A lock or job that one
/// of its waits was about to get is released. Other requests that were already admitted complete.
extension NodeBase {
    /// True if the token of an open connection has expired or was revoked since its request was admitted.
    public func hasLostAccess(_ connection: ConnectionID) -> Bool {
        guard configuration.access == .closed, let access = clients.access(of: connection) else {
            return false
        }
        return refusal(of: [], by: access) != nil
    }

    /// Whether the client may receive the command's outcome. A command that may wait still needs a
    /// valid token.
    package func mayAnswer(_ command: PendingCommand, _ connection: ConnectionID) -> Bool {
        clients.isOpen(connection) && (command.maxWait == .zero || !hasLostAccess(connection))
    }

    /// Refuses a connection's waiting requests. It stays open, since its next request may have
    /// another token.
    package mutating func endWaits(of connection: ConnectionID) {
        endWatch(of: connection)
        for ticket in requests.waiting.tickets(of: connection) {
            mark(.waitEndedWithToken)
            if let command = requests.waiting[ticket] { fail(command, .unauthenticated) }
            stopWaiting(ticket)
        }
    }

    package func refusal(of permissions: [Permission], from connection: ConnectionID)
        -> RequestError?
    {
        refusal(of: permissions, by: clients.access(of: connection))
    }

    /// The error for a caller that lacks a valid token or one of these permissions; otherwise nil.
    package func refusal(of permissions: [Permission], by access: Access?) -> RequestError? {
        guard let access, !access.isExpired(at: wallTime), !state.isRevoked(access) else {
            return .unauthenticated
        }
        return permissions.allSatisfy(access.allows) ? nil : .forbidden
    }
}
