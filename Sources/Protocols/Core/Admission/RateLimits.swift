/// The request rates of connections and callers, and the number of each caller's connections.
struct RateLimits: Equatable, Sendable {
    /// A token bucket, stored as the time at which it will be full again.
    private struct Bucket: Equatable, Sendable {
        var fullAt = Instant.zero

        /// The bucket holds `burst` tokens and gains `rate` per second. One token admits any `cost`.
        mutating func take(_ cost: Int, rate: Int, burst: Int, _ now: Instant) -> Bool {
            let token = Interval.seconds(1) / Int64(rate)
            let full = max(fullAt, now)
            guard full - now <= token * Int64(max(burst, 1) - 1) else { return false }
            fullAt = full + token * Int64(cost)
            return true
        }
    }

    private struct Caller: Equatable, Sendable {
        var connections = 0
        var bucket = Bucket()
    }

    private let rate, burst, callerRate, maxConnections: Int
    private var connections = OrderedMap<ConnectionID, Bucket>()
    private var callers = OrderedMap<TextKey, Caller>()
    /// When callers without a connection can be forgotten.
    private var idleExpiries = TimerHeap<Instant, TextKey>()

    init(_ limits: NodeLimits) {
        (rate, burst) = (limits.rateLimit, limits.rateBurst)
        (callerRate, maxConnections) = (limits.callerRate, limits.callerConnections)
    }

    mutating func take(_ cost: Int, from connection: ConnectionID, _ now: Instant) -> Limit? {
        guard rate > 0 else { return nil }
        return connections.update(connection, default: Bucket()) { [rate, burst] in
            $0.take(cost, rate: rate, burst: burst, now) ? nil : .connectionRate
        }
    }

    /// The runs of a caller's schedules take up to half of its rate.
    mutating func take(_ cost: Int, from key: TextKey, hourlyRuns: Int, _ now: Instant) -> Limit? {
        let rate = callerRate - min(hourlyRuns / 3_600, callerRate / 2)
        return callers.update(key) { [maxConnections] caller -> Limit? in
            if maxConnections > 0, caller.connections > maxConnections { return .callerConnections }
            return rate == 0 || caller.bucket.take(cost, rate: rate, burst: 2 * rate, now)
                ? nil : .callerRate
        } ?? nil
    }

    /// Moves a connection from one caller to another; nil stands for no caller.
    mutating func move(from old: TextKey?, to new: TextKey?) {
        guard old != new else { return }
        if let new { callers.update(new, default: Caller()) { $0.connections += 1 } }
        guard let old, let caller = callers[old] else { return }
        callers.update(old) { $0.connections -= 1 }
        // Keep the caller until its bucket is full, so that reconnecting does not reset the rate
        // limit.
        if caller.connections == 1 { idleExpiries.schedule(old, at: caller.bucket.fullAt) }
    }

    mutating func close(_ connection: ConnectionID, of caller: TextKey?) {
        connections[connection] = nil
        move(from: caller, to: nil)
    }

    /// Removes callers that have no connection and whose bucket is full again.
    mutating func removeIdle(_ now: Instant) {
        while let (key, _) = idleExpiries.popFirst(through: now) {
            if callers[key]?.connections == 0 { callers.removeValue(forKey: key) }
        }
    }
}

extension RateLimits {
    func checkInvariants(_ check: inout Invariants, clients: Clients) {
        var open = OwnerTotals()
        for (_, client) in clients.table { open.add(1, to: client.access?.callerKey.text) }
        var counted = OwnerTotals()
        for (key, caller) in callers {
            counted.add(caller.connections, to: key.text)
            check(
                "a caller without connections is forgotten",
                caller.connections > 0 || idleExpiries.time(of: key) != nil)
        }
        check("callers are charged for their connections", counted == open)
        check(
            "a closed connection has no bucket", connections.allSatisfy { clients.isOpen($0.key) })
    }
}
