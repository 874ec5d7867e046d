/// Tracks each caller's connections, rate limit and token deadlines, if the node checks tokens.
package struct Callers: Equatable, Sendable {
    /// One user or backend, across all of its connections.
    private struct Caller: Equatable, Sendable {
        var connections = 0
        /// When its rate-limit bucket will be full again.
        var bucketFullAt = Instant.zero
    }

    private var table = OrderedMap<TextKey, Caller>()
    /// When callers without a connection can be forgotten.
    private var idleExpiries = TimerHeap<Instant, TextKey>()
    /// When each long-lived connection, such as a chat connection, must have presented a newer
    /// token.
    private var tokenDeadlines = TimerHeap<Instant, ConnectionID>()
    /// When the token of each other connection, such as an HTTP one, expires and ends its waits.
    private var waitDeadlines = TimerHeap<Instant, ConnectionID>()
    /// When such a token was last found expired and lost its deadline. It may be valid again if the
    /// wall clock returns to an earlier time.
    package var lastExpiry: WallTime?

    /// How long a chat client has to present its first token.
    package static let authenticationTimeout = Interval.seconds(10)

    @inline(__always)
    var deadline: Instant? { earliest(tokenDeadlines.next, waitDeadlines.next) }

    package func connections(of access: Access) -> Int { table[access.callerKey]?.connections ?? 0 }

    /// True if the connection is closed when its token expires.
    package func isLongLived(_ connection: ConnectionID) -> Bool {
        tokenDeadlines.time(of: connection) != nil
    }

    /// Moves a connection from one caller to another; nil stands for no caller.
    package mutating func move(from old: Access?, to new: Access?) {
        guard old?.callerKey != new?.callerKey else { return }
        if let new { table.update(new.callerKey, default: Caller()) { $0.connections += 1 } }
        guard let key = old?.callerKey, let caller = table[key] else { return }
        table.update(key) { $0.connections -= 1 }
        // Keep the caller until its bucket is full, so that reconnecting does not reset the rate
        // limit.
        if caller.connections == 1 { idleExpiries.schedule(key, at: caller.bucketFullAt) }
    }

    /// Removes callers that have no connection and whose bucket is full again.
    package mutating func removeIdle(_ now: Instant) {
        while let (key, _) = idleExpiries.popFirst(through: now) {
            if table[key]?.connections == 0 { table.removeValue(forKey: key) }
        }
    }

    /// Charges a request to the caller's rate limit; false if it is exceeded. See
    /// `Clients.tryConsume`.
    package mutating func tryConsume(
        _ access: Access, _ cost: Int, rate: Int, burst: Int, _ now: Instant
    ) -> Bool {
        guard rate > 0 else { return true }
        let token = Interval.seconds(1) / Int64(rate)
        return table.update(access.callerKey) { caller in
            let full = max(caller.bucketFullAt, now)
            guard full - now <= token * Int64(max(burst, 1) - 1) else { return false }
            caller.bucketFullAt = full + token * Int64(cost)
            return true
        } ?? true
    }

    /// True if `tryConsume` would fail.
    package func isThrottled(_ access: Access, rate: Int, burst: Int, _ now: Instant) -> Bool {
        guard rate > 0, let full = table[access.callerKey]?.bucketFullAt else { return false }
        return max(full, now) - now > Interval.seconds(1) / Int64(rate) * Int64(max(burst, 1) - 1)
    }

    package mutating func setTokenDeadline(_ connection: ConnectionID, until time: Instant) {
        tokenDeadlines.schedule(connection, at: time)
        waitDeadlines.cancel(connection)
    }

    /// Sets when the token of a short-lived connection expires; nil if it has none.
    package mutating func setWaitDeadline(of connection: ConnectionID, at time: Instant?) {
        if let time {
            waitDeadlines.schedule(connection, at: time)
        } else {
            waitDeadlines.cancel(connection)
        }
    }

    /// The next connection whose waiting requests may have to end.
    package mutating func popOverdueWait(_ now: Instant) -> ConnectionID? {
        waitDeadlines.popFirst(through: now)?.id
    }

    /// The short-lived connections that have a token, ascending.
    package var shortLived: [ConnectionID] { waitDeadlines.ids }

    /// The next long-lived connection whose deadline has passed.
    package mutating func popOverdue(_ now: Instant) -> ConnectionID? {
        tokenDeadlines.popFirst(through: now)?.id
    }

    /// The long-lived connections, ascending.
    package var longLived: [ConnectionID] { tokenDeadlines.ids }

    package mutating func close(_ connection: ConnectionID, of access: Access?) {
        move(from: access, to: nil)
        tokenDeadlines.cancel(connection)
        waitDeadlines.cancel(connection)
    }
}
