/// The sweep that moves cold blocks from memory to packs (docs/internals/Storage.md#packs).
struct BlockEviction: Equatable, Sendable {
    /// One pass of the sweep over all blocks. Sizes are in bytes.
    struct Lap: Equatable, Sendable {
        var number = 0
        var hasWritten = false
        /// The blocks that it has loaded, which the next lap writes with their tails.
        var loaded = 0
        var shortTails = 0
        /// In the previous lap, short tails took more than half of the cache.
        var writesAllTails = false
    }

    fileprivate(set) var lap = Lap()
    /// The lap since which the cache has been exceeded.
    fileprivate var exceededSince: Int?
    /// The blocks of pending commands, by request number.
    fileprivate var pins = OrderedMap<Pair<UInt64, BlockName>, Nothing>()
    fileprivate var sweep = BlockSweep()
    /// When the sweep continues, unless memory is short.
    fileprivate var sweepAt = Instant.zero
    /// How often the sweep has reached the last room since memory became short; nil while it is not.
    fileprivate(set) var laps: Int?
    /// The sweep can free nothing before this time.
    fileprivate var pausedUntil = Instant.zero

    /// After this many laps, the sweep has freed what it can.
    static let lapsToEvict = 3
    /// About how many bytes one slice of the sweep writes.
    fileprivate static let sliceBytes = 2 << 20
}

// Blocks leave memory when they are idle. While more than `blockCacheBytes` are resident, closed
// blocks leave too, and if a whole lap shows that this is not enough, so do open ones. The operating
// system's page cache is the cache for everything else.
extension NodeStorage {
    /// Keeps a command's blocks in memory, so that later damage cannot stall its entry. Pinned blocks
    /// take about a quarter of the cache at most.
    package mutating func pin(_ needed: [BlockReference], for command: UInt64) {
        let maxPins = 4 + configuration.blockCacheBytes / 4 / maximumSnapshotChunk
        for block in needed.prefix(maxPins - eviction.pins.count) {
            eviction.pins[Pair(command, block.name)] = Nothing()
        }
    }

    /// Releases the blocks of the oldest commands.
    package mutating func unpin(while hasEnded: (UInt64) -> Bool) {
        while let pin = eviction.pins.first?.key, hasEnded(pin.first) { eviction.pins[pin] = nil }
    }

    /// True if applying must wait for the disk, or the resident blocks would grow without bound.
    var isEvictionBehind: Bool {
        !writes.isEmpty
            && summary.blocks.resident
                > configuration.blockCacheBytes + 8 * BlockEviction.sliceBytes
    }

    /// The limit for resident blocks. It shrinks as the rest of the state grows, so that readers
    /// cannot cause writes to be refused.
    private var residentLimit: Int {
        max(
            min(cacheLimit, Reserve.meteringStart(limit: stateLimit) - bytesOutsideBlocks),
            cacheLimit / 8)
    }

    /// Resident blocks also count against the limit that the disks set.
    private var cacheLimit: Int {
        let configured = configuration.blockCacheBytes
        return min(configured, max(stateLimit / 2, configured / 64))
    }

    private var bytesOutsideBlocks: Int { summary.byteCount - summary.blocks.resident }

    /// How much one request may load beyond the cache, without causing writes to be refused.
    var memoryForRewrites: Int {
        let spare = stateLimit - bytesOutsideBlocks - residentLimit
        return max(min(cacheLimit / 2, spare / 3), 2 * configuration.historyBlockBytes)
    }

    func exceedsCache(besides bytes: Int) -> Bool {
        summary.blocks.resident - bytes > residentLimit + cacheLimit / 8
    }

    /// True for a limited time after the cache was exceeded.
    var isEvictingExcess: Bool {
        exceedsCache(besides: 0)
            && eviction.exceededSince.map { eviction.lap.number < $0 + BlockEviction.lapsToEvict }
                != false
    }

    /// True while the cache is exceeded and the sweep has not reached that lap.
    mutating func awaitsEviction(besides bytes: Int, untilLap lap: Int) -> Bool {
        guard eviction.lap.number < lap, exceedsCache(besides: bytes) else { return false }
        eviction.pausedUntil = .zero
        if writes.isEmpty { emit(.resume(at: now + .milliseconds(1))) }
        return true
    }

    mutating func evictBlocks(isTick: Bool, _ state: inout some StoredState) {
        let resident = summary.blocks.resident
        let limit = residentLimit
        let isExceeded = resident > limit && exceedsCache(besides: 0)
        eviction.exceededSince = isExceeded ? eviction.exceededSince ?? eviction.lap.number : nil
        if resident <= limit - limit / 4 { eviction.laps = nil }
        if resident > limit, eviction.laps == nil { eviction.laps = 0 }
        guard resident > 0, writes.isEmpty, now >= eviction.pausedUntil, !log.isRestoring,
            summary.mayEvict
        else { return }
        if isTick, eviction.laps != nil || now >= eviction.sweepAt { sweepBlocks(&state) }
        if eviction.laps != nil, writes.isEmpty, now >= eviction.pausedUntil {
            emit(.resume(at: now + .milliseconds(1)))
        }
    }

    private mutating func sweepBlocks(_ state: inout some StoredState) {
        eviction.sweepAt = now + Self.period
        // On a full disk, the blocks that have a copy can still be evicted.
        let maxBytes = min(BlockEviction.sliceBytes, roomForBlocks)
        let stamp = summary.stamp
        let idleTime = configuration.blockIdleTime
        let laps = eviction.laps
        eviction.sweep.tails =
            !hasRoomToRewriteBlocks ? .never : eviction.lap.writesAllTails ? .all : .long
        let found = state.sweep(&eviction.sweep, maxBytes: maxBytes) { last, isClosed in
            stamp - last >= idleTime || laps.map { isClosed || $0 >= 2 } == true
        }
        summary = state.summary
        evict(found.evictable, isFirst: false, &state)
        let split = found.split.filter { !isDamaged($0.name) }
        if eviction.lap.loaded <= cacheLimit / 8, split.contains(where: { state.isEvicted($0) }) {
            load(split, for: .sweep)
            eviction.lap.loaded += split.map(\.name).totalLength
        }
        let written = found.written.map(\.block.name).totalLength
        didStoreBlocks(bytes: written)
        eviction.lap.shortTails += found.shortTailBytes
        if written > 0 { eviction.lap.hasWritten = true }
        if found.isLast { finishLap(writing: written) }
        guard !found.written.isEmpty else { return }
        let references = found.written.map(\.reference)
        let copies = found.written.map(\.block)
        // The packs skip a block that they already list.
        let replacements = copies.filter { damage.takeAbandoned($0.name) }
        if !replacements.isEmpty {
            for block in replacements { damage.addUnsaved(block.name) }
            writeBlocks(replacements, usedAt: summary.applied.index, damaged: true)
        }
        writes.append(Write(names: copies.map(\.name), references: references))
        emit(.disk(.blocks(.write(copies, usedAt: summary.applied.index, damaged: false))))
    }

    private mutating func finishLap(writing bytes: Int) {
        let lap = eviction.lap
        eviction.lap = BlockEviction.Lap(
            number: lap.number + 1, writesAllTails: lap.shortTails > residentLimit / 2)
        guard let laps = eviction.laps else { return }
        // The first lap began in the middle, so the second one has seen all closed blocks.
        let isEnough = laps == 1 && summary.blocks.resident - bytes <= residentLimit
        eviction.laps = isEnough ? nil : min(laps + 1, 4)
        // What is left is in use.
        if laps >= 4, !lap.hasWritten { eviction.pausedUntil = eviction.sweepAt }
    }

    /// Only the first eviction of a block is credited, because loading it is not charged.
    mutating func evict(
        _ references: [BlockReference], isFirst: Bool, _ state: inout some StoredState
    ) {
        guard !references.isEmpty else { return }
        let pinned = loads.pinned.union(eviction.pins.map(\.key.second))
        for reference in references
        where !pinned.contains(reference.name) && !isDamaged(reference.name) {
            let before = summary.byteCount
            state.evict(reference)
            summary = state.summary
            mark(.blockEvicted)
            if reference.owner == .payloads { mark(.payloadsEvicted) }
            guard isFirst, case let freed = before - summary.byteCount, freed > 0 else { continue }
            emit(.evicted(reference.owner, bytes: freed))
        }
    }
}
