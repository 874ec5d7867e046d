/// Paces the requests and entries that change stored blocks.
///
/// An edit or deletion of a few bytes causes a *rewrite*: every member loads the message's block,
/// keeps it in memory until it is written again, and keeps the old copy until its next snapshot.
struct BlockRewrites: Equatable, Sendable {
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

    fileprivate var entry: EntryWait?
    /// An entry waits only once, or eviction could keep taking the blocks that it loads.
    fileprivate var clearedIndex = LogIndex.zero
}

extension NodeStorage {
    // MARK: Admission

    /// True if a request may change its blocks now. One operation may exceed the window if
    /// no other is in flight, so that deleting makes progress while the disks can hold its blocks.
    package func admitsRewrite(_ bytes: Int, after preceding: Int, inFlight: Int) -> Bool {
        fitsWindow(preceding + bytes, inFlight)
            || preceding + inFlight == 0 && bytes <= rewriteRoom.total
    }

    /// Beside a request that fills the window, there is room for small ones.
    private func fitsWindow(_ bytes: Int, _ inFlight: Int) -> Bool {
        let window = min(memoryForRewrites, rewriteRoom.window)
        return bytes <= window && inFlight + bytes <= window + window / 4
    }

    /// True if more of these blocks will fit once the rewrites in flight are applied, or once a
    /// snapshot has freed the old copies.
    package func gainsByWaiting(_ bytes: Int, inFlight: Int) -> Bool {
        guard bytes > 0, !fitsWindow(bytes, inFlight) else { return false }
        return inFlight > 0
            || min(bytes, memoryForRewrites) > rewriteRoom.window && isReclaimDue
    }

    // MARK: Applying

    /// True if the entry must wait for an eviction or a snapshot to make room for its blocks.
    /// Admission does not slow down a follower that is catching up, or a replay.
    mutating func awaitsRoom(for entry: Entry, _ state: some StoredState) -> Bool {
        guard rewrites.clearedIndex != entry.index else { return false }
        if rewrites.entry?.index != entry.index {
            rewrites.entry = makeWait(for: entry, state)
        }
        if let wait = rewrites.entry,
            awaitsEviction(besides: wait.loaded, untilLap: wait.lastLap)
                || awaitsReclaim(for: wait.cost)
        {
            mark(.applyAwaitedRoom)
            return true
        }
        rewrites.entry = nil
        rewrites.clearedIndex = entry.index
        return false
    }

    private mutating func makeWait(for entry: Entry, _ state: some StoredState) -> BlockRewrites
        .EntryWait?
    {
        // Usually this spares decoding the entry. A command names its room, which takes 32 bytes.
        let maxCost = entry.payload.count / 32 * configuration.historyBlockBytes
        guard
            exceedsCache(besides: 0) || localLogRoom <= min(maxCost, summary.history.stored)
        else { return nil }
        var known = Set<BlockName>()
        var cost = 0
        var loaded = 0
        for block in state.blocks(readBy: entry).flatMap(\.blocks)
        where known.insert(block.name).inserted {
            if state.isEvicted(block) {
                cost += block.name.length
            } else {
                loaded += block.name.length
            }
        }
        guard !known.isEmpty else { return nil }
        return BlockRewrites.EntryWait(
            index: entry.index, cost: cost, loaded: loaded,
            lastLap: eviction.lap.number + BlockEviction.lapsToEvict)
    }
}
