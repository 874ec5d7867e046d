/// The clients whose connections are open, and what each may still ask.
package struct Clients: Equatable, Sendable {
    package struct Client: Equatable, Sendable {
        /// Bytes that wait for the client, as the driver last said.
        package var backlog = 0
        /// When the client last asked for something or was answered.
        package var lastActive: Instant
        /// Nothing more is taken of the client, for it is about to be closed.
        var isLeaving = false
        /// Up to when the client's requests have used up what it may ask.
        var spentUntil = Instant.zero
        /// How many lists it waits for.
        var lists = 0
        /// What its token allows.
        var access: Access?
    }

    package private(set) var table = OrderedMap<ConnectionID, Client>()
    /// How many lists each caller waits for.
    private(set) var listLoads = CallerLoads()

    /// How many there are.
    package var count: Int { table.count }
    /// All open connections, ascending.
    package var connections: [ConnectionID] { table.map(\.key) }
    package func isOpen(_ connection: ConnectionID) -> Bool { table.contains(connection) }

    package mutating func open(_ connection: ConnectionID, _ now: Instant) {
        table[connection] = Client(lastActive: now)
    }

    /// What the token of a client allows; nil if it has shown none.
    package func access(of connection: ConnectionID) -> Access? {
        table.read(connection) { $0.access } ?? nil
    }

    package mutating func setAccess(_ access: Access?, of connection: ConnectionID) {
        let lists = lists(of: connection)
        if lists > 0 { countLists(-lists, of: connection) }
        table.update(connection) { $0.access = access }
        if lists > 0 { countLists(lists, of: connection) }
    }

    /// Forgets a connection; false if it was not open.
    package mutating func close(_ connection: ConnectionID) -> Bool {
        let lists = lists(of: connection)
        if lists > 0 { countLists(-lists, of: connection) }
        return table.removeValue(forKey: connection) != nil
    }

    /// Notes that a client does something; false when the connection is not open.
    package mutating func touch(_ connection: ConnectionID, _ now: Instant) -> Bool {
        table.update(connection) { $0.lastActive = now } != nil
    }

    /// Takes no more requests of a connection, which is about to be closed.
    package mutating func refuseRequests(of connection: ConnectionID) {
        table.update(connection) { $0.isLeaving = true }
    }

    /// True when nothing more is taken of the connection.
    package func refusesRequests(of connection: ConnectionID) -> Bool {
        table.read(connection) { $0.isLeaving } ?? true
    }

    /// Counts one request of a client; false when it is one too many. One that makes much work costs more.
    ///
    /// A bucket of `burst` tokens, `cost` of them taken by each request, that is filled at `rate` tokens a
    /// second; kept as the time at which it will be full again.
    package mutating func spend(
        _ connection: ConnectionID, _ cost: Int = 1, rate: Int, burst: Int, _ now: Instant
    ) -> Bool {
        guard rate > 0 else { return true }
        let token = Interval.seconds(1) / Int64(rate)
        return table.update(connection) { client in
            let full = max(client.spentUntil, now)
            guard full - now <= token * Int64(max(burst, 1) - 1) else { return false }
            client.spentUntil = full + token * Int64(cost)
            return true
        } ?? false
    }

    /// How many lists the client waits for.
    package func lists(of connection: ConnectionID) -> Int {
        table.read(connection) { $0.lists } ?? 0
    }

    /// The client waits for more of them, or fewer.
    package mutating func countLists(_ change: Int, of connection: ConnectionID) {
        table.update(connection) { $0.lists += change }
        listLoads.change(access(of: connection)?.callerKey, pending: change)
    }

    package mutating func setBacklog(_ bytes: Int, of connection: ConnectionID) {
        table.update(connection) { $0.backlog = bytes }
    }

    /// True when the client has taken all that it was sent.
    package func isReady(_ connection: ConnectionID) -> Bool {
        table.read(connection) { $0.backlog == 0 } ?? false
    }
}
