/// Usage of the resources that callers share. Only reads.
extension Node {
    /// The usage of the state and the request tables. Takes time linear in the callers and keys.
    public var pools: [PoolUsage] {
        [
            PoolUsage(
                "state", used: base.state.byteCount, limit: base.configuration.limits.stateBytes,
                caller: base.admission.largestHolder),
            base.state.idempotencyKeyUsage(hasOwners: base.configuration.access != .open),
            PoolUsage(
                "waiting_requests", used: base.waitCount, limit: WaitingCommands.limit,
                caller: base.callerWithMostWaits),
        ]
    }
}

extension Node {
    /// How full the pools of services are: `image_quota` in bytes, and `rooms`.
    public var servicePools: [PoolUsage] {
        let limits = base.configuration.limits
        let images = base.state.images
        let rooms = base.state.rooms
        return [
            PoolUsage(
                "image_quota", used: Int(clamping: images.space.reserved),
                limit: Int(clamping: limits.imageQuota),
                caller: images.space.reservedByOwner.largest),
            PoolUsage(
                "rooms", used: rooms.table.count, limit: limits.roomLimit,
                caller: rooms.countByOwner.largest),
        ]
    }
}
