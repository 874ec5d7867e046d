/// The open client connections, with their permissions.
public struct Clients: Equatable, Sendable {
    package struct Client: Equatable, Sendable {
        /// Unsent bytes, as last reported by the driver.
        package var backlog = 0
        /// The time of the last request or reply.
        package var lastActive: Instant
        /// The connection is about to be closed and accepts no more requests.
        var isClosing = false
        /// The number of list requests in progress.
        var pendingLists = 0
        var access: Access?
    }

    package private(set) var table = OrderedMap<ConnectionID, Client>()
    /// The list requests in progress, by caller.
    private(set) var listLoads = CallerLoads()
    /// See `NodeEvent.job`.
    package private(set) var jobs = OrderedMap<ConnectionID, JobLease>()

    package var count: Int { table.count }
    /// All open connections, ascending.
    package var connections: [ConnectionID] { table.map(\.key) }
    package func isOpen(_ connection: ConnectionID) -> Bool { table.contains(connection) }

    package mutating func open(_ connection: ConnectionID, _ now: Instant) {
        table[connection] = Client(lastActive: now)
    }

    /// The permissions of the client's token; nil if it has presented none.
    package func access(of connection: ConnectionID) -> Access? {
        table.read(connection) { $0.access } ?? nil
    }

    func caller(of connection: ConnectionID) -> TextKey? {
        table.read(connection) { $0.access?.callerKey } ?? nil
    }

    package mutating func setAccess(_ access: Access?, of connection: ConnectionID) {
        let pendingLists = pendingLists(of: connection)
        if pendingLists > 0 { adjustPendingLists(-pendingLists, of: connection) }
        table.update(connection) { $0.access = access }
        if pendingLists > 0 { adjustPendingLists(pendingLists, of: connection) }
    }

    package mutating func setJob(_ job: JobLease?, of connection: ConnectionID) {
        if isOpen(connection) { jobs[connection] = job }
    }

    /// Returns false if the connection was not open.
    package mutating func close(_ connection: ConnectionID) -> Bool {
        let pendingLists = pendingLists(of: connection)
        if pendingLists > 0 { adjustPendingLists(-pendingLists, of: connection) }
        jobs[connection] = nil
        return table.removeValue(forKey: connection) != nil
    }

    /// Records activity. Returns false if the connection is not open.
    package mutating func touch(_ connection: ConnectionID, _ now: Instant) -> Bool {
        table.update(connection) { $0.lastActive = now } != nil
    }

    /// Stops accepting requests from a connection that is about to be closed.
    package mutating func refuseRequests(of connection: ConnectionID) {
        table.update(connection) { $0.isClosing = true }
    }

    package func refusesRequests(of connection: ConnectionID) -> Bool {
        table.read(connection) { $0.isClosing } ?? true
    }

    package func pendingLists(of connection: ConnectionID) -> Int {
        table.read(connection) { $0.pendingLists } ?? 0
    }

    package mutating func adjustPendingLists(_ change: Int, of connection: ConnectionID) {
        table.update(connection) { $0.pendingLists += change }
        listLoads.change(access(of: connection)?.callerKey, pending: change)
    }

    package mutating func setBacklog(_ bytes: Int, of connection: ConnectionID) {
        table.update(connection) { $0.backlog = bytes }
    }

    /// True if the client has no backlog.
    package func isReady(_ connection: ConnectionID) -> Bool {
        table.read(connection) { $0.backlog == 0 } ?? false
    }
}
