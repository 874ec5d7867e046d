// Ends a client's subscriptions and memberships along with its connection.
// Changes `fanOut`, stops the client's inboxes and submits `disconnect`. `drop` also closes it.
extension ChatAgent {
    /// Drops a client's local state. Its memberships end with the node's session.
    public mutating func forget(_ connection: ConnectionID) {
        stopInboxes(of: connection)
        _ = fanOut.close(connection)
    }

    /// Ends the memberships of a disconnected client, if it may have any.
    public mutating func onDisconnected(_ connection: ConnectionID, _ node: inout AgentContext) {
        stopInboxes(of: connection)
        if fanOut.close(connection) { endMemberships(of: connection, &node) }
    }

    mutating func endMemberships(
        of connection: ConnectionID, because reason: LeaveReason = .disconnected,
        _ node: inout AgentContext
    ) {
        submit(.disconnect(connection: connection, reason: reason, at: node.wallTime), &node)
    }

    /// Closes a connection, so that its client reconnects and rejoins.
    mutating func drop(_ connection: ConnectionID, _ node: inout AgentContext) {
        node.emit(.close(connection, .serviceRestart))
        if node.close(connection) { onDisconnected(connection, &node) }
    }
}
