/// Something that cannot continue until evicted blocks are in memory again.
package enum BlockWaiter: Comparable, Sendable {
    /// The next entry to apply.
    case entry(LogIndex)
    /// A confirmed read, by its request number.
    case read(UInt64)
    /// A command that is not proposed yet, by its request number.
    case command(UInt64)
    /// A client that is being sent a room's history.
    case delivery(UniqueID, ConnectionID)
    /// The notice that tells a user of a room's last message.
    case inbox(UniqueID, TextKey)
    /// The next message for another cluster.
    case outbox(ClusterName)
    /// The answer to another cluster's join.
    case call(ConnectionID)
    /// The sweep, which writes a block again that has grown since it was evicted.
    case sweep
    /// The leader, which moves the remaining jobs out of a block.
    case repack
}

/// How a wait for blocks has ended.
package enum LoadResult: Equatable, Sendable {
    case loaded
    case failed
    /// A read lacks a block that no connected member has. Some answers can do without it.
    case unavailable
}

/// The waiters for evicted blocks. They are served in order, one read of the disk at a time.
///
/// A waiter is not promised its blocks: it looks again when it is woken, because the state may have
/// changed. But nothing that it asked for is evicted before the end of that step.
struct BlockLoads: Equatable, Sendable {
    struct Wait: Equatable, Sendable {
        let waiter: BlockWaiter
        let blocks: [BlockReference]
        let deadline: Instant
    }

    fileprivate var waiters = OrderedMap<BlockWaiter, [BlockReference]>()
    fileprivate var queue = OrderedMap<UInt64, Wait>()
    var hasQueue: Bool { !queue.isEmpty }
    /// Those that the read in progress serves.
    fileprivate var reading: [Wait] = []
    /// Those whose read has failed. They are queued again when a block is repaired, and periodically.
    fileprivate var stalled: [Wait] = []

    /// A read serves no further waiter beyond this size or count.
    fileprivate static let batchBytes = 1 << 20
    fileprivate static let batchCount = 64

    /// The blocks that must not be evicted.
    var pinned: Set<BlockName> { Set(reading.lazy.flatMap(\.blocks).map(\.name)) }

    /// The blocks that somebody waits for, after a failed read or during its retry.
    var awaited: [BlockName] {
        var known = Set<BlockName>()
        return (stalled + reading).flatMap(\.blocks).map(\.name).filter {
            known.insert($0).inserted
        }
    }

    func blocks(awaitedBy waiter: BlockWaiter) -> [BlockReference] { waiters[waiter] ?? [] }

    fileprivate mutating func enqueue(_ wait: Wait) {
        // All later entries wait for the next one, so it goes first.
        if case .entry = wait.waiter, !queue.contains(0) { return queue[0] = wait }
        queue[(queue.lastKey ?? 0) + 1] = wait
    }

    var isConsistent: Bool { waiters.count == queue.count + reading.count + stalled.count }

    mutating func retryStalled() { for wait in exchange(&stalled, with: []) { enqueue(wait) } }
}

extension NodeStorage {
    mutating func load(_ needed: [BlockReference], for waiter: BlockWaiter) {
        guard !isWaiting(waiter) else { return }
        loads.waiters[waiter] = needed
        let deadline = now + configuration.requestTimeout
        loads.enqueue(BlockLoads.Wait(waiter: waiter, blocks: needed, deadline: deadline))
    }

    package func isWaiting(_ waiter: BlockWaiter) -> Bool { loads.waiters.contains(waiter) }

    /// True if the entry reads messages that are evicted.
    mutating func awaitsBlocks(for entry: Entry, _ state: some StoredState) -> Bool {
        guard !loads.waiters.contains(.entry(entry.index)) else { return true }
        let reads = state.blocks(readBy: entry)
        let needed = reads.flatMap(\.blocks)
        guard needed.contains(where: { state.isEvicted($0) }) else { return false }
        load(needed, for: .entry(entry.index))
        for case (let caller?, let read) in reads { emit(.charge(caller, blockReads: read.count)) }
        return true
    }

    /// Starts the next read of the disk, unless one is in progress.
    mutating func loadBlocks(_ state: some StoredState) {
        guard loads.reading.isEmpty, !loads.queue.isEmpty else { return }
        var names = [BlockName]()
        var known = Set<BlockName>()
        var bytes = 0
        while bytes < BlockLoads.batchBytes, loads.reading.count < BlockLoads.batchCount,
            let wait = loads.queue.popFirst()?.value
        {
            loads.reading.append(wait)
            for block in wait.blocks
            where state.isEvicted(block) && known.insert(block.name).inserted {
                names.append(block.name)
                bytes += block.name.length
            }
        }
        readBlocks(names, for: nil)
    }

    /// Blocks that are still being written are left out, because they would seem damaged.
    mutating func readBlocks(_ names: [BlockName], for peer: NodeID?) {
        let unwritten = unwritten
        emit(.disk(.blocks(.read(names.filter { !unwritten.contains($0) }, for: peer))))
    }

    mutating func onLoaded(
        _ loaded: [DataBlock], damaged: [BlockName], _ state: inout some StoredState
    ) {
        let byName = Dictionary(loaded.map { ($0.name, $0) }) { first, _ in first }
        for wait in exchange(&loads.reading, with: []) {
            var isLoaded = true
            for reference in wait.blocks where state.isEvicted(reference) {
                if let block = byName[reference.name] {
                    state.load(block, into: reference)
                    summary = state.summary
                    mark(.blockLoaded)
                    if state.isEvicted(reference) { isLoaded = false }
                } else {
                    reportDamagedBlock(reference)
                    isLoaded = false
                }
            }
            if wait.waiter == .entry(summary.applied.index.next), !isLoaded { onEntryStalled() }
            guard let result = isLoaded ? .loaded : outcome(ofFailed: wait, state) else {
                loads.stalled.append(wait)
                continue
            }
            loads.waiters[wait.waiter] = nil
            emit(.wake(wait.waiter, result))
        }
        reportDamage(damaged, state)
    }

    /// Nil if the waiter keeps waiting for the blocks that it lacks.
    private func outcome(ofFailed wait: BlockLoads.Wait, _ state: some StoredState) -> LoadResult? {
        switch wait.waiter {
        case .command where wait.blocks.contains { hasRepairFailed($0, state) }: .failed
        case .read where wait.blocks.contains { isUnavailable($0.name, state) }: .unavailable
        default: wait.deadline <= now ? .failed : nil
        }
    }
}

extension BlockLoads {
    func checkInvariants(_ check: inout Invariants) {
        var expected = OrderedMap<BlockWaiter, [BlockReference]>()
        for wait in queue.map(\.value) + reading + stalled {
            check("a waiter is woken once", !expected.contains(wait.waiter))
            expected[wait.waiter] = wait.blocks
        }
        check("exactly the waiters are indexed, with their blocks", waiters == expected)
    }
}
