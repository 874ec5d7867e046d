import Protocols

/// The settings that limit what clients may do and store.
extension NodeSettings {
    mutating func readLimits(_ source: SettingSource) throws(SettingError) {
        setStateLimit(
            try source.size("STATE_LIMIT", from: 1 << 20, "a size of at least 1M, as 512M or 2G"),
            memoryLimit: ControlGroups.memoryLimit(read: ControlGroups.readFile))
        clientMemory =
            try source.size(
                "CLIENT_MEMORY", from: 16 << 20, "a size of at least 16M, as 256M or 1G")
            ?? clientMemory
        // A token may be 16 KiB long, and a third longer in Basic authentication.
        edge.http.maximumRequestLineBytes = 24 << 10
        edge.http.maximumFieldBytes = 32 << 10
        threads =
            try source.number("THREADS", of: "threads", in: 1...64)
            ?? Self.threads(cores: usableCores())
        limits.imageQuota = UInt64(
            try source.size("IMAGE_QUOTA", from: 1, "a size, as 500M or 50G") ?? 0)
        limits.inactivityTimeout =
            try source.seconds("INACTIVITY_TIMEOUT", in: 0...31_536_000) ?? .zero
        limits.cleanupInterval =
            try source.seconds("CLEANUP_INTERVAL", in: 1...86_400) ?? .seconds(60)
        limits.drainSpan = try source.seconds("DRAIN_TIME", in: 0...3_600) ?? .seconds(5)
        limits.setRateLimit(
            try source.number("RATE_LIMIT", of: "requests a second", in: 0...1_000_000)
                ?? limits.rateLimit)
        limits.rateBurst =
            try source.number("RATE_BURST", of: "requests", in: 1...2_000_000)
            ?? limits.rateBurst
        limits.callerRate =
            try source.number(
                "CALLER_RATE_LIMIT", of: "requests a second", in: 0...10_000_000)
            ?? limits.callerRate
        limits.userRate =
            try source.number("USER_RATE_LIMIT", of: "requests a second", in: 0...1_000_000) ?? 0
        if let percent = try source.number("CALLER_WORK_LIMIT", of: "percent", in: 0...100) {
            limits.callerWork = percent
            limits.lendsSpareWork = false
        }
        limits.callerConnections =
            try source.number("CALLER_CONNECTIONS", of: "connections", in: 0...10_000_000) ?? 0
        limits.roomLimit =
            try source.number("ROOM_LIMIT", of: "rooms", in: 0...10_000_000) ?? limits.roomLimit
        limits.memberLimit =
            try source.number("MEMBER_LIMIT", of: "members", in: 0...10_000_000)
            ?? limits.memberLimit
        let count = try source.number("HISTORY_COUNT", of: "messages", in: 0...1_000_000_000_000)
        let bytes = try source.size(
            "HISTORY_BYTES", from: 1 << 16, orZero: true,
            "0, or a size of at least 64K, as 64M or 1G")
        let age = try source.seconds("HISTORY_AGE", in: 0...3_153_600_000)
        limits.history = .configured(count: count, bytes: bytes, age: age)
        edge.pingInterval = try source.seconds("PING_INTERVAL", in: 1...3_600) ?? .seconds(25)
        edge.pongTimeout = try source.seconds("PING_TIMEOUT", in: 1...3_600) ?? .seconds(20)
    }

    /// By default, the state gets a third of the memory that the program and its buffers leave. Its
    /// peak is up to twice that, and the rest is for clients.
    mutating func setStateLimit(_ explicit: Int?, memoryLimit: Int?) {
        let share = memoryLimit.map { max(($0 >> 20 - 128) / 3, 16) << 20 } ?? .max
        limits.setStateLimit(explicit ?? min(share, NodeLimits().stateBytes))
        memoryWarning = nil
        stateLimitNote = nil
        if explicit == nil, let memoryLimit, share < NodeLimits().stateBytes {
            stateLimitNote =
                "STATE_LIMIT defaults to \(share >> 20)M, because memory is limited to \(memoryLimit >> 20)M"
        }
        guard let explicit, let memoryLimit, explicit > memoryLimit / 2 else { return }
        memoryWarning =
            "STATE_LIMIT is \(explicit >> 20)M, and a node may need twice that, but its memory is limited to "
            + "\(memoryLimit >> 20)M: it may be killed before it refuses writes"
    }

    /// Leaves one core for the node's state machine. With two cores, a separate client thread would
    /// cost more in handoffs than it gains. More than eight threads would only wait for the state
    /// machine.
    static func threads(cores: Int) -> Int { max(1, min(cores - 1, 8)) }
}
