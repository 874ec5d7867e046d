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

    func isWaiting(_ waiter: BlockWaiter) -> Bool { waiters.contains(waiter) }

    func blocks(awaitedBy waiter: BlockWaiter) -> [BlockReference] { waiters[waiter] ?? [] }

    fileprivate mutating func enqueue(_ wait: Wait) {
        // All later entries wait for the next one, so it goes first.
        if case .entry = wait.waiter, !queue.contains(0) { return queue[0] = wait }
        queue[(queue.lastKey ?? 0) + 1] = wait
    }

    mutating func retryStalled() { for wait in exchange(&stalled, with: []) { enqueue(wait) } }
}

extension NodeCore {
    /// Returns false if none of the blocks is evicted. Otherwise loads them, at the caller's expense.
    package mutating func awaits(
        _ needed: [BlockReference], for waiter: BlockWaiter, caller: TextKey? = nil
    ) -> Bool {
        let evictedCount = needed.count { state.services.isEvicted($0) }
        guard evictedCount > 0 else { return false }
        guard !blocks.loads.waiters.contains(waiter) else { return true }
        if let caller { charge(evictedCount * Work.blockRead, to: caller) }
        blocks.loads.waiters[waiter] = needed
        let deadline = now + configuration.limits.requestTimeout
        blocks.loads.enqueue(BlockLoads.Wait(waiter: waiter, blocks: needed, deadline: deadline))
        return true
    }

    package func isWaitingForBlocks(_ waiter: BlockWaiter) -> Bool {
        blocks.loads.isWaiting(waiter)
    }

    /// True if the entry reads messages that are evicted.
    mutating func awaitsBlocks(for entry: Entry) -> Bool {
        guard !blocks.loads.waiters.contains(.entry(entry.index)) else { return true }
        let reads = state.blocks(readBy: entry)
        guard awaits(reads.flatMap(\.blocks), for: .entry(entry.index)) else { return false }
        for case (let caller?, let needed) in reads where isApplyingRecentEntries {
            charge(needed.count * Work.blockRead, to: TextKey(caller))
        }
        return true
    }

    /// True if the read is put back, because its query or late answer needs evicted blocks.
    package mutating func awaitsBlocks(for read: PendingRead, number: UInt64) -> Bool {
        guard state.services.blockSizes.evicted > 0,
            awaits(
                neededBlocks(of: read), for: .read(number),
                caller: read.caller ?? read.late?.command.caller)
        else { return false }
        if let work = read.query?.chatQuery.map(state.services.chat.work), work > Work.ordinary {
            workSinceTick.requests += work
            if let caller = read.caller { charge(work, to: caller) }
        }
        requests.suspend(read, number: number)
        return true
    }

    /// True if the answer to a command needs evicted blocks. It then becomes a confirmed read.
    package mutating func awaitsBlocks(for answer: @autoclosure () -> LateAnswer) -> Bool {
        guard state.services.payloadSizes.evicted > 0, case let late = answer(),
            answerBlocks(late).contains(where: state.services.isEvicted)
        else { return false }
        let read = PendingRead(
            purpose: .deliver(late), caller: late.command.caller,
            deadline: now + configuration.limits.requestTimeout)
        requests.confirm(requests.add(read), at: state.applied.index)
        mark(.answerAwaitedBlocks)
        return true
    }

    private func neededBlocks(of read: PendingRead) -> [BlockReference] {
        read.query.map { state.blocks(readBy: $0) } ?? read.late.map(answerBlocks) ?? []
    }

    private func answerBlocks(_ late: LateAnswer) -> [BlockReference] {
        guard case .service(let command) = late.command.operation,
            case .answered(let answer) = late.outcome
        else { return [] }
        return state.services.blocks(readByAnswer: command.answered(answer)) { isUnavailable($0) }
    }

    /// Starts the next read of the disk, unless one is in progress.
    mutating func loadBlocks() {
        guard blocks.loads.reading.isEmpty, !blocks.loads.queue.isEmpty else { return }
        var (names, known, bytes) = ([BlockName](), Set<BlockName>(), 0)
        while bytes < BlockLoads.batchBytes, blocks.loads.reading.count < BlockLoads.batchCount,
            let wait = blocks.loads.queue.popFirst()?.value
        {
            blocks.loads.reading.append(wait)
            for block in wait.blocks
            where state.services.isEvicted(block) && known.insert(block.name).inserted {
                names.append(block.name)
                bytes += block.name.length
            }
        }
        readBlocks(names, for: nil)
    }

    /// Returns the waiters that must be woken, each with whether its blocks were loaded in time.
    mutating func onLoaded(_ loaded: [DataBlock], damaged: [BlockName])
        -> [(waiter: BlockWaiter, isLoaded: Bool)]
    {
        let byName = Dictionary(loaded.map { ($0.name, $0) }) { first, _ in first }
        var woken: [(waiter: BlockWaiter, isLoaded: Bool)] = []
        for wait in exchange(&blocks.loads.reading, with: []) {
            var isLoaded = true
            for reference in wait.blocks where state.services.isEvicted(reference) {
                if let block = byName[reference.name] {
                    state.services.load(block, into: reference)
                    mark(.blockLoaded)
                    if state.services.isEvicted(reference) { isLoaded = false }
                } else {
                    repair(reference)
                    isLoaded = false
                }
            }
            if wait.waiter == .entry(state.applied.index.next), !isLoaded { onEntryStalled() }
            guard let isReady = isLoaded ? true : outcome(ofFailed: wait) else {
                blocks.loads.stalled.append(wait)
                continue
            }
            blocks.loads.waiters[wait.waiter] = nil
            woken.append((wait.waiter, isReady))
            if case .read(let number) = wait.waiter, isReady { requests.resume(read: number) }
        }
        repair(damaged)
        return woken
    }

    /// Whether a waiter can continue without the blocks that it lacks; nil if it keeps waiting.
    private func outcome(ofFailed wait: BlockLoads.Wait) -> Bool? {
        switch wait.waiter {
        case .command where wait.blocks.contains(where: hasRepairFailed): false
        case .read(let number) where wait.blocks.contains { isUnavailable($0.name) }:
            requests.reads[number].map(neededBlocks)?.contains { isUnavailable($0.name) } == false
        default: wait.deadline <= now ? false : nil
        }
    }
}

extension ReplicatedState {
    /// The stored blocks that a command or query may read.
    package func blocks(readBy message: ServiceMessage) -> [BlockReference] {
        switch message.service {
        case Bulk.service: return message.bulk?.items.flatMap(blocks(readBy:)) ?? []
        case 0:
            let commands = message.batch?.commands.filter { $0.service == Chat.number }
            return commands?.flatMap { blocks(readBy: $0) } ?? []
        case Chat.number:
            if let command = message.command(to: Chat.self) {
                return rooms.blocks(readBy: command, of: message.key)
            }
            return message.chatQuery.map { rooms.blocks(readBy: $0, of: message.key) } ?? []
        case let service:
            guard message.isQuery else { return [] }
            return services.payloadBlocks(of: service) { $0.payloadBlocks(readByQuery: message) }
        }
    }

    private func blocks(readBy item: Bulk.Item) -> [BlockReference] {
        item.message.map { $0.service == Bulk.service ? [] : blocks(readBy: $0) } ?? []
    }

    /// The stored blocks that the commands of the next entry may read.
    package func blocks(readBy entry: Entry) -> [(caller: String?, blocks: [BlockReference])] {
        guard entry.kind == .command else { return [] }
        return Command.all(in: entry.payload).compactMap { command in
            if case .giveUp(.messages(let room, let range)) = command.operation {
                return (nil, rooms.blocks(readByGivingUp: range, in: room))
            }
            guard case .service(let message) = command.operation, !message.isQuery else {
                return nil
            }
            let needed = blocks(readBy: message)
            return needed.isEmpty ? nil : (command.caller, needed)
        }
    }
}
