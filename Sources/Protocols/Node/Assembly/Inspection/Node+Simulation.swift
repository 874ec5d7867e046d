// What only the simulator and tests call, between two steps.
// Replaces `base.state`, or shrinks the blocks of the state and of Raft. The checks only read.
extension Node {
    /// For a copy of the node that only checkers see.
    package mutating func replaceState(with state: ReplicatedState) { base.state = state }

    /// The invariants that are cheap enough to check often. A halted node need not satisfy them.
    package func checkInvariants(_ check: inout Invariants) {
        base.checkInvariants(&check, wakeAt: deadline ?? .distantFuture)
    }

    /// The invariants of the log, the replicated state and the node's own tables. Takes time in
    /// proportion to their size.
    package func checkDataInvariants(_ check: inout Invariants) {
        base.raft.checkLogInvariants(&check)
        base.state.checkInvariants(&check, log: base.raft.log)
        base.state.services.state(of: Locks.self)?.checkInvariants(&check)
        base.state.services.state(of: Queues.self)?.checkInvariants(&check)
        base.state.services.state(of: Cache.self)?.checkInvariants(&check)
        base.checkTableInvariants(&check, wakeAt: deadline ?? .distantFuture)
        base.inspect { node in
            agents.images.checkInvariants(&check, node)
            agents.chat.checkInvariants(&check, node)
            agents.queues.checkInvariants(&check, node)
        }
    }

    /// Limits the blocks of the log, sessions, rooms, queues and cache to `length` items, from 2 to
    /// 16. No effect, snapshot or digest may depend on this.
    ///
    /// Whatever is created or restored later has the default sizes until the next call. That way,
    /// real nodes need not pass a size to each of their tables.
    package mutating func shrinkBlocks(to length: Int) {
        base.shrinkBlocks(to: length)
        base.state.services.change(Queues.self) { $0.shrinkBlocks(to: length) }
        base.state.services.change(Cache.self) { $0.shrinkBlocks(to: length) }
    }
}
