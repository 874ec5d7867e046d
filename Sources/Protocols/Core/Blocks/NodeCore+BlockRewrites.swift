/// What waits because it would change too many stored blocks.
///
/// An edit or deletion of a few bytes causes a *rewrite*: every member loads the message's block,
/// keeps it in memory until it is written again, and keeps the old copy until its next snapshot.
struct BlockRewrites: Equatable, Sendable {
    struct Delayed: Equatable, Sendable {
        let item: WorkBudgets.Delayed
        let caller: TextKey?
        /// The size of the blocks that it changes; 0 if it only keeps its connection's order.
        let cost: Int
    }

    /// The next entry, while it waits for room.
    struct EntryWait: Equatable, Sendable {
        let index: LogIndex
        /// The size of the blocks that it has yet to load.
        let cost: Int
        /// The size of those that are loaded.
        let loaded: Int
        /// By this lap, the sweep has freed what it can.
        let lastLap: Int
    }

    /// In order of arrival.
    fileprivate var queue = OrderedMap<UInt64, Delayed>()
    fileprivate var countByConnection = OrderedMap<ConnectionID, Int>()
    fileprivate var loads = CallerLoads()
    fileprivate var bytes = 0
    fileprivate var entry: EntryWait?
    /// An entry waits only once, or eviction could keep taking the blocks that it loads.
    fileprivate var clearedIndex = LogIndex.zero

    fileprivate static let maxDelay = Interval.seconds(2)

    func isDelayed(_ connection: ConnectionID) -> Bool { countByConnection.contains(connection) }

    fileprivate mutating func count(_ delayed: Delayed, _ sign: Int) {
        let count = (countByConnection[delayed.item.connection] ?? 0) + sign
        countByConnection[delayed.item.connection] = count > 0 ? count : nil
        loads.change(delayed.caller, pendingBytes: sign * delayed.item.bytes)
        bytes += sign * delayed.item.bytes
    }
}

extension NodeCore {
    // MARK: Admission

    /// The stored blocks that a request changes, each once. Pass a bulk's operations one by one.
    package mutating func changedBlocks(of request: ClientRequest) -> [BlockName] {
        guard state.rooms.blockSizes.stored > 0 else { return [] }
        switch request {
        case .service(let message, _): return changedBlocks(of: CollectionOfOne(message))
        case .chat(.editMessage(let room, _, let number, _)),
            .chat(.deleteMessage(let room, _, let number)):
            return state.rooms.blocks(of: room, changedWith: number).map(\.name)
        default: return []
        }
    }

    private mutating func changedBlocks(of operations: some Sequence<ServiceMessage>) -> [BlockName]
    {
        var (names, known) = ([BlockName](), Set<BlockName>())
        for operation in operations where operation.service == 0 || operation.mayChangeMessage {
            for command in operation.batch?.commands ?? [operation] where command.mayChangeMessage {
                names += state.blocks(readBy: command).map(\.name).filter {
                    known.insert($0).inserted
                }
            }
        }
        return names
    }

    /// True if a request may change its blocks now. One operation may exceed the window if
    /// no other is in flight, so that deleting makes progress while the disks can hold its blocks.
    package mutating func admitsRewrite(_ info: RequestInfo) -> Bool {
        let bytes = info.precedingRewriteBytes + info.changedBlocks.totalLength
        let isAlone = info.precedingRewriteBytes + requests.rewriteBytes == 0
        return fitsWindow(bytes) || isAlone && bytes <= rewriteRoom.total
    }

    /// Beside a request that fills the window, there is room for small ones.
    private func fitsWindow(_ bytes: Int) -> Bool {
        let window = min(memoryForRewrites, rewriteRoom.window)
        return bytes <= window && requests.rewriteBytes + bytes <= window + window / 4
    }

    /// True if more of these blocks will fit once the rewrites in flight are applied, or once a
    /// snapshot has freed the old copies.
    private func gainsByWaiting(_ bytes: Int) -> Bool {
        guard bytes > 0, !fitsWindow(bytes) else { return false }
        return requests.rewriteBytes > 0
            || min(bytes, memoryForRewrites) > rewriteRoom.window && isReclaimDue
    }

    /// Returns true if the request has to wait before its admission, or is refused because too many
    /// do. `bulk` is its content, if it is one.
    package mutating func delayRewrite(
        _ request: ClientRequest, bulk: Bulk?, from connection: ConnectionID
    ) -> Bool {
        guard state.rooms.blockSizes.stored > 0 || !blocks.rewrites.queue.isEmpty else {
            return false
        }
        let names =
            bulk.map { changedBlocks(of: $0.items.lazy.compactMap { $0.message }) }
            ?? changedBlocks(of: request)
        let cost = names.totalLength
        // A user's edit need not wait behind the bulks of an eraser.
        let isBehind = cost > 0 && blocks.rewrites.queue.readFirst { $0.cost < 4 * cost } == true
        guard isBehind || gainsByWaiting(cost) || blocks.rewrites.isDelayed(connection) else {
            return false
        }
        // Transfers have their own flow control.
        if case .images = request { return false }
        let caller = caller(of: connection)
        let held = caller.map { blocks.rewrites.loads[$0].pendingBytes } ?? 0
        guard held < configuration.limits.pendingBytes - blocks.rewrites.bytes else {
            refuse(request, .limit(.rewrites), to: connection)
            return true
        }
        mark(.rewriteDelayed)
        let item = WorkBudgets.Delayed(
            request: request, connection: connection, deadline: now + BlockRewrites.maxDelay,
            bytes: request.encoded().count + Self.commandOverhead)
        let delayed = BlockRewrites.Delayed(item: item, caller: caller, cost: cost)
        blocks.rewrites.queue[(blocks.rewrites.queue.lastKey ?? 0) + 1] = delayed
        blocks.rewrites.count(delayed, 1)
        maintenance.scheduleResume(now + WorkBudgets.retryInterval)
        return true
    }

    /// The oldest delayed request, if it should wait no longer.
    package mutating func releaseRewrite() -> WorkBudgets.Delayed? {
        guard let (key, next) = blocks.rewrites.queue.first else { return nil }
        maintenance.scheduleResume(now + WorkBudgets.retryInterval)
        guard next.item.deadline <= now || !gainsByWaiting(next.cost) else { return nil }
        blocks.rewrites.queue[key] = nil
        blocks.rewrites.count(next, -1)
        workSinceTick.requests += Work.ordinary
        return next.item
    }

    // MARK: Applying

    /// True if the entry must wait for an eviction or a snapshot to make room for its blocks.
    /// Admission does not slow down a follower that is catching up, or a replay.
    mutating func awaitsRoom(for entry: Entry) -> Bool {
        guard blocks.rewrites.clearedIndex != entry.index else { return false }
        if blocks.rewrites.entry?.index != entry.index {
            blocks.rewrites.entry = makeWait(for: entry)
        }
        if let wait = blocks.rewrites.entry,
            awaitsEviction(besides: wait.loaded, untilLap: wait.lastLap)
                || awaitsReclaim(for: wait.cost)
        {
            mark(.applyAwaitedRoom)
            return true
        }
        (blocks.rewrites.entry, blocks.rewrites.clearedIndex) = (nil, entry.index)
        return false
    }

    private mutating func makeWait(for entry: Entry) -> BlockRewrites.EntryWait? {
        // Usually this spares decoding the entry. A command names its room, which takes 32 bytes.
        let maxCost = entry.payload.count / 32 * configuration.state.historyBlockBytes
        guard
            exceedsCache(besides: 0) || localLogRoom <= min(maxCost, state.rooms.blockSizes.stored)
        else { return nil }
        var (known, cost, loaded) = (Set<BlockName>(), 0, 0)
        for block in state.blocks(readBy: entry).flatMap(\.blocks)
        where known.insert(block.name).inserted {
            if state.services.isEvicted(block) {
                cost += block.name.length
            } else {
                loaded += block.name.length
            }
        }
        guard !known.isEmpty else { return nil }
        return BlockRewrites.EntryWait(
            index: entry.index, cost: cost, loaded: loaded,
            lastLap: blocks.lap.number + NodeBlocks.lapsToEvict)
    }
}
