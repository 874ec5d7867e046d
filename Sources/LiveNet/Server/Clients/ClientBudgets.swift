import Protocols
import Synchronization

/// The memory budget shared by the clients of all loops: a thread-safe `ClientPool`.
///
/// Any thread may cause an eviction, but only a connection's own loop can close it, so evictions
/// are queued here until that loop takes them. A small request that arrives in one read changes no
/// charge and never takes the lock.
final class ClientBudgets: Sendable {
    /// The pool's name in logs and metrics.
    static let name = "client_memory"
    /// What an idle connection without TLS is charged.
    static let connectionBytes = 4 << 10
    /// Output below this size is charged only if the socket does not accept it immediately.
    static let largeOutputBytes = 16 << 10
    static let maxRoomLists = 8

    private struct State {
        var pool: ClientPool
        /// Indexed by loop.
        var evictions: [[ClientPool.Eviction]]
    }

    let limit: Int
    /// The number of room lists being sent to other clusters. Each may take 12 MB.
    let pendingRoomLists = Atomic(0)
    private let state: Mutex<State>
    private let lowOnMemory = Atomic(false)

    init(_ settings: NodeSettings) {
        limit = settings.clientMemory
        state = Mutex(
            State(
                pool: ClientPool(limit: limit, requiresTokens: settings.access == .closed),
                evictions: Array(repeating: [], count: settings.threads)))
    }

    func setAccess(_ mode: AccessMode) {
        state.withLock { $0.pool.setRequiresTokens(mode == .closed) }
    }

    /// How much of the memory is in use, and by whom. Any thread may read it.
    var usage: PoolUsage { state.withLock { $0.pool.usage(Self.name) } }

    /// True while more than half of the memory is in use.
    var isLowOnMemory: Bool { lowOnMemory.load(ordering: .relaxed) }

    /// How much more the clients can take before memory is low.
    var spareBytes: Int { max(0, limit / 2 - state.withLock { $0.pool.used }) }

    /// Changes a connection's charge and evicts connections if that exceeds the limit. Returns
    /// whether the connection is still in the pool, and whether any loop has pending evictions.
    func update(
        _ id: ConnectionID, _ change: (inout ClientPool) -> Void
    ) -> (isKept: Bool, hasEvictions: Bool) {
        state.withLock { state in
            change(&state.pool)
            for eviction in state.pool.evictExcess(after: id) {
                let loop = Int(eviction.connection.slot) % state.evictions.count
                state.evictions[loop].append(eviction)
            }
            lowOnMemory.store(state.pool.used > limit / 2, ordering: .relaxed)
            return (state.pool.contains(id), state.evictions.contains { !$0.isEmpty })
        }
    }

    /// Removes and returns the evictions that a loop must carry out.
    func takeEvictions(ofLoop loopIndex: Int) -> [ClientPool.Eviction] {
        state.withLock { exchange(&$0.evictions[loopIndex], with: []) }
    }
}
