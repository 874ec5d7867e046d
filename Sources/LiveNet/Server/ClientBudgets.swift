import Synchronization

/// The memory that the clients of all loops may take together: a `ClientPool` for several threads.
///
/// Any thread may cause an eviction, but only a connection's own loop can close it. So evictions wait
/// here until their loop takes them. A small request that arrives whole changes no charge, and never
/// takes the lock.
final class ClientBudgets: Sendable {
    /// The pool's name in logs and metrics.
    static let name = "client_memory"
    /// What an idle connection without TLS is charged.
    static let connectionBytes = 4 << 10
    /// Output below this size is charged only if the socket does not accept it at once.
    static let largeOutputBytes = 16 << 10
    static let mostLists = 8

    private struct State {
        var pool: ClientPool
        /// By the number of their loop.
        var evictions: [[ClientPool.Eviction]]
    }

    let limit: Int
    /// How many lists of rooms are on their way to other clusters. Each may have 12 MB.
    let lists = Atomic(0)
    private let state: Mutex<State>
    private let short = Atomic(false)

    init(_ settings: NodeSettings) {
        limit = settings.clientMemory
        state = Mutex(
            State(
                pool: ClientPool(limit: limit, requiresTokens: settings.access == .closed),
                evictions: Array(repeating: [], count: settings.threads)))
    }

    /// How much of the memory is in use, and by whom. Any thread may read it.
    var usage: PoolUsage { state.withLock { $0.pool.usage(Self.name) } }

    /// True while more than half of the memory is in use.
    var isShort: Bool { short.load(ordering: .relaxed) }

    /// Changes what a connection is charged, and evicts what exceeds the limit. Returns whether the
    /// connection is still in the pool, and whether any evictions wait for their loops.
    func update(
        _ id: ConnectionID, _ change: (inout ClientPool) -> Void
    ) -> (isKept: Bool, hasEvictions: Bool) {
        state.withLock { state in
            change(&state.pool)
            for eviction in state.pool.evictExcess(after: id) {
                let loop = Int(eviction.connection.slot) % state.evictions.count
                state.evictions[loop].append(eviction)
            }
            short.store(state.pool.used > limit / 2, ordering: .relaxed)
            return (state.pool.contains(id), state.evictions.contains { !$0.isEmpty })
        }
    }

    /// Removes and returns the evictions that a loop must carry out.
    func takeEvictions(ofLoop number: Int) -> [ClientPool.Eviction] {
        state.withLock { exchange(&$0.evictions[number], with: []) }
    }
}
