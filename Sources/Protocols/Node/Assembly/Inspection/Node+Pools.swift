/// Usage of the resources that callers share.
extension Node {
    /// The usage of the state and the request tables. Takes time linear in the callers and keys.
    public var pools: [PoolUsage] {
        [
            PoolUsage(
                "state", used: core.state.byteCount, limit: core.configuration.limits.stateBytes,
                caller: core.admission.largestHolder),
            core.state.idempotencyKeyUsage(hasOwners: core.configuration.access != .open),
            PoolUsage(
                "waiting_requests", used: core.waitCount, limit: WaitingCommands.limit,
                caller: core.callerWithMostWaits),
        ]
    }
}

extension Node {
    /// How full the pools of services are: `image_quota` in bytes, and `rooms`.
    public var servicePools: [PoolUsage] {
        let limits = core.configuration.limits
        let images = core.state.images
        let rooms = core.state.rooms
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
