/// What a node keeps of its callers, if it wants tokens.
package struct Callers: Equatable, Sendable {
    /// One user or backend, with all of its connections.
    private struct Caller: Equatable, Sendable {
        var connections = 0
        /// Up to when its requests have used up what it may ask.
        var spentUntil = Instant.zero
    }

    private var table = OrderedMap<TextKey, Caller>()
    /// When callers without a connection can be forgotten.
    private var absent = TimerHeap<Instant, TextKey>()
    /// When connections that last, such as those of chat, must have shown a newer token.
    private var ends = TimerHeap<Instant, ConnectionID>()
    /// When the tokens of the other connections end, such as those of HTTP, and with them their waiting requests.
    private var waitEnds = TimerHeap<Instant, ConnectionID>()

    /// How long a chat client may take to show its first token.
    package static let patience = Interval.seconds(10)

    /// When the next connection may have to end.
    @inline(__always)
    var deadline: Instant? { earliest(ends.next, waitEnds.next) }

    /// How many connections a caller has here.
    package func connections(of access: Access) -> Int { table[access.callerKey]?.connections ?? 0 }

    /// True if a connection ends with its token.
    package func lasts(_ connection: ConnectionID) -> Bool { ends.time(of: connection) != nil }

    /// A connection belongs to another caller now; nil for none.
    package mutating func move(from old: Access?, to new: Access?) {
        guard old?.callerKey != new?.callerKey else { return }
        if let new { table.update(new.callerKey, default: Caller()) { $0.connections += 1 } }
        guard let key = old?.callerKey, let caller = table[key] else { return }
        table.update(key) { $0.connections -= 1 }
        // A caller that comes again with new connections has still asked for what it has.
        if caller.connections == 1 { absent.schedule(key, at: caller.spentUntil) }
    }

    /// Forgets the callers that have gone and may ask for everything again.
    package mutating func tidy(_ now: Instant) {
        while let (key, _) = absent.popFirst(through: now) {
            if table[key]?.connections == 0 { table.removeValue(forKey: key) }
        }
    }

    /// Counts a request of a caller; false when it is one too many. See `Clients.spend`.
    package mutating func spend(
        _ access: Access, _ cost: Int, rate: Int, burst: Int, _ now: Instant
    ) -> Bool {
        guard rate > 0 else { return true }
        let token = Interval.seconds(1) / Int64(rate)
        return table.update(access.callerKey) { caller in
            let full = max(caller.spentUntil, now)
            guard full - now <= token * Int64(max(burst, 1) - 1) else { return false }
            caller.spentUntil = full + token * Int64(cost)
            return true
        } ?? true
    }

    package mutating func expect(_ connection: ConnectionID, until time: Instant) {
        ends.schedule(connection, at: time)
        waitEnds.cancel(connection)
    }

    /// Sets when the token of a connection that does not last ends; nil if it has none.
    package mutating func endWaits(of connection: ConnectionID, at time: Instant?) {
        if let time { waitEnds.schedule(connection, at: time) } else { waitEnds.cancel(connection) }
    }

    /// The next connection whose requests may have to stop waiting.
    package mutating func overdueWaits(_ now: Instant) -> ConnectionID? {
        waitEnds.popFirst(through: now)?.id
    }

    /// The connections that have a token and do not last, ascending.
    package var transient: [ConnectionID] { waitEnds.ids }

    /// The next connection whose time is over.
    package mutating func overdue(_ now: Instant) -> ConnectionID? {
        ends.popFirst(through: now)?.id
    }

    /// The connections that last, ascending.
    package var lasting: [ConnectionID] { ends.ids }

    package mutating func close(_ connection: ConnectionID, of access: Access?) {
        move(from: access, to: nil)
        ends.cancel(connection)
        waitEnds.cancel(connection)
    }
}
