/// The request rates of connections, callers and users, and the number of each caller's connections.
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

    private let rate, burst, callerRate, userRate, maxConnections: Int
    private var connections = OrderedMap<ConnectionID, Bucket>()
    private var callers = OrderedMap<TextKey, Caller>()
    /// When callers without a connection can be forgotten.
    private var idleExpiries = TimerHeap<Instant, TextKey>()
    /// The `Bucket.fullAt` of the users for whom backends have written. Full buckets are removed.
    private var users = TimerHeap<Instant, TextKey>()

    /// Beyond this many users, the one with the fullest bucket is forgotten.
    private static let maxUsers = 100_000

    init(_ limits: NodeLimits) {
        rate = limits.rateLimit
        burst = limits.rateBurst
        userRate = limits.userRate
        callerRate = limits.callerRate
        maxConnections = limits.callerConnections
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

    /// True if each user has a token left, which admits a batch of any size.
    func admitsWrites(for keys: [TextKey], _ now: Instant) -> Bool {
        keys.allSatisfy { key in
            var bucket = Bucket(fullAt: users.time(of: key) ?? now)
            return bucket.take(1, rate: userRate, burst: 2 * userRate, now)
        }
    }

    mutating func chargeWrite(to user: TextKey, _ now: Instant) {
        let fullAt = max(users.time(of: user) ?? now, now)
        users.schedule(user, at: fullAt + Interval.seconds(1) / Int64(userRate))
        if users.count > Self.maxUsers { _ = users.popFirst(through: .distantFuture) }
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

    /// Removes the users, and the callers without a connection, whose bucket is full again.
    mutating func removeIdle(_ now: Instant) {
        while users.popFirst(through: now) != nil {}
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
