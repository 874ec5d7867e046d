// Copies from a run's options what the simulated client connections need; constant afterwards.

extension ClientNetwork {
    /// The options of a run that concern the connections of clients.
    struct Settings: Sendable {
        let latency: Interval
        let jitter: Interval
        let pingInterval: Interval
        let garbageChance: UInt64
        let usesWebSockets: Bool
        let hasLateBatches: Bool
        let needsTokens: Bool
        let vanishes: Bool
        let scripted: Int
        let pace: Int64
        /// The prefix of the rooms that tokens cover.
        let rooms: String

        init(_ options: Options, _ codecs: ByteCodecs?, isFederated: Bool) {
            latency = options.latency
            jitter = options.jitter
            pingInterval = options.pingInterval
            garbageChance = UInt64(options.garbageChance)
            usesWebSockets =
                options.bytes && codecs.map { $0.session != nil || !options.load.tokens } == true
            hasLateBatches = !options.ablation.excludes(.lateBatch)
            needsTokens = options.load.tokens
            vanishes = options.load.vanishes
            scripted = options.load.scripted
            pace = options.load.pace
            // A guest needs the permission for all rooms.
            rooms = isFederated ? "" : options.load.rooms
        }
    }
}
