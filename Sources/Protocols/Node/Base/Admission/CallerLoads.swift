/// The unanswered requests of each caller at one node.
struct CallerLoads: Equatable, Sendable {
    struct Load: Equatable, Sendable {
        /// Requests whose outcome is not known yet.
        var pending = 0
        var pendingBytes = 0
        /// The part of `pendingBytes` that is values which may be evicted.
        var evictableBytes = 0
        var pendingWork = 0
        /// Requests that wait for a lock, a message or a change.
        var waiting = 0
        var waitingBytes = 0
    }

    /// Only callers that have a request.
    private(set) var table = OrderedMap<TextKey, Load>()

    subscript(caller: TextKey) -> Load { table[caller] ?? Load() }

    /// Adjusts a caller's load. Requests without a caller are not counted.
    mutating func change(
        _ caller: TextKey?, pending: Int = 0, pendingBytes: Int = 0, evictableBytes: Int = 0,
        pendingWork: Int = 0,
        waiting: Int = 0,
        waitingBytes: Int = 0
    ) {
        guard let caller else { return }
        let isIdle = table.update(caller, default: Load()) { load in
            load.pending += pending
            load.pendingBytes += pendingBytes
            load.evictableBytes += evictableBytes
            load.pendingWork += pendingWork
            load.waiting += waiting
            load.waitingBytes += waitingBytes
            return load == Load()
        }
        if isIdle { table.removeValue(forKey: caller) }
    }
}
