/// The progress of a node that keeps cold blocks of its state only in packs (decision 0040).
struct NodeBlocks: Equatable, Sendable {
    /// A write that is not durable yet.
    struct Write: Equatable, Sendable {
        let names: [BlockName]
        /// What is evicted afterward.
        var references: [BlockReference] = []
    }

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

    var rewrites = BlockRewrites()
    fileprivate(set) var lap = Lap()
    var stall: Stall?
    var survey = BlockSurvey()
    /// The lap since which the cache has been exceeded.
    fileprivate var exceededSince: Int?
    var loads = BlockLoads()
    var exchange = BlockExchange()
    var damage = BlockDamage()
    var scan = BlockScan()
    var preloads = BlockPreloads()
    var lookups = OrderedMap<NodeID, BlockLookup>()
    /// Oldest first.
    var writes: [Write] = []
    fileprivate var sweep = BlockSweep()
    /// When the sweep continues, unless memory is short.
    fileprivate var sweepAt = Instant.zero
    /// How often the sweep has reached the last room since memory became short; nil while it is not.
    fileprivate var laps: Int?
    /// The sweep can free nothing before this time.
    fileprivate var pausedUntil = Instant.zero
    private let passing = PassedByAddress()

    /// After this many laps, the sweep has freed what it can.
    static let lapsToEvict = 3
    /// About how many bytes one slice of the sweep writes.
    fileprivate static let sliceBytes = 2 << 20

    var unwritten: Set<BlockName> { Set(writes.lazy.flatMap(\.names)) }
}

// Blocks leave memory when they are idle. While more than `blockCacheBytes` are resident, closed
// blocks leave too, and if a whole lap shows that this is not enough, so do open ones. The operating
// system's page cache is the cache for everything else.
extension NodeCore {
    /// Starts the work on blocks that the step has made due.
    @inline(__always)
    package mutating func finishBlockWork(isTick: Bool) {
        guard configuration.limits.blockCacheBytes > 0 else { return }
        if isTick { resumeBlockExchange() }
        updateStall()
        if blocks.damage.hasWork { continueRepairs(isTick: isTick) }
        evictBlocks(isTick: isTick)
        if isTick { surveyBlocksIfDue() }
        loadBlocks()
    }

    /// Returns the waiters that must be woken, each with whether its blocks were loaded in time.
    package mutating func onBlocks(_ result: BlockResult) -> [(waiter: BlockWaiter, isLoaded: Bool)]
    {
        switch result {
        case .written:
            guard !blocks.writes.isEmpty else { break }
            evict(blocks.writes.removeFirst().references, isFirst: true)
            blocks.loads.retryStalled()
            continueFetch()
            if verifiedBlockCount != nil { continueScan() }
        case .missing(let names, let ticket): onMissing(names, ticket: ticket)
        case .read(let found, let damaged, nil): return onLoaded(found, damaged: damaged)
        case .read(let found, let damaged, let peer?): onRead(found, damaged: damaged, for: peer)
        case .scanned(let damaged, let isLast): onScanned(damaged: damaged, isLast: isLast)
        case .surveyed(let damaged, let bytes): onSurveyed(damaged: damaged, deadBytes: bytes)
        }
        return []
    }

    /// Blocks that are still being written are left out, because they would seem damaged.
    mutating func readBlocks(_ names: [BlockName], for peer: NodeID?) {
        let unwritten = blocks.unwritten
        emit(.storage(.blocks(.read(names.filter { !unwritten.contains($0) }, for: peer))))
    }

    /// True if applying must wait for the disk, or the resident blocks would grow without bound.
    @inline(__always)
    var isEvictionBehind: Bool {
        !blocks.writes.isEmpty
            && state.services.blockSizes.resident
                > configuration.limits.blockCacheBytes + 8 * NodeBlocks.sliceBytes
    }

    /// The limit for resident blocks. It shrinks as the rest of the state grows, so that readers
    /// cannot cause writes to be refused.
    @inline(__always)
    private var residentLimit: Int {
        max(
            min(cacheLimit, StateLedger.start(limit: stateLimit) - bytesOutsideBlocks),
            cacheLimit / 8)
    }

    /// Resident blocks also count against the limit that the disks set.
    @inline(__always)
    private var cacheLimit: Int {
        let configured = configuration.limits.blockCacheBytes
        return min(configured, max(stateLimit / 2, configured / 64))
    }

    @inline(__always)
    private var bytesOutsideBlocks: Int { state.byteCount - state.services.blockSizes.resident }

    /// How much one request may load beyond the cache, without causing writes to be refused.
    var memoryForRewrites: Int {
        let spare = stateLimit - bytesOutsideBlocks - residentLimit
        return max(min(cacheLimit / 2, spare / 3), 2 * configuration.state.historyBlockBytes)
    }

    @inline(__always)
    func exceedsCache(besides bytes: Int) -> Bool {
        state.services.blockSizes.resident - bytes > residentLimit + cacheLimit / 8
    }

    /// True for a limited time after the cache was exceeded.
    var isEvictingExcess: Bool {
        exceedsCache(besides: 0)
            && blocks.exceededSince.map { blocks.lap.number < $0 + NodeBlocks.lapsToEvict } != false
    }

    /// True while the cache is exceeded and the sweep has not reached that lap.
    mutating func awaitsEviction(besides bytes: Int, untilLap lap: Int) -> Bool {
        guard blocks.lap.number < lap, exceedsCache(besides: bytes) else { return false }
        blocks.pausedUntil = .zero
        if blocks.writes.isEmpty { maintenance.scheduleResume(now + .milliseconds(1)) }
        return true
    }

    private mutating func evictBlocks(isTick: Bool) {
        let (resident, limit) = (state.services.blockSizes.resident, residentLimit)
        let isExceeded = resident > limit && exceedsCache(besides: 0)
        blocks.exceededSince = isExceeded ? blocks.exceededSince ?? blocks.lap.number : nil
        if resident <= limit - limit / 4 { blocks.laps = nil }
        if resident > limit, blocks.laps == nil { blocks.laps = 0 }
        guard resident > 0, blocks.writes.isEmpty, now >= blocks.pausedUntil, restoration.isEmpty,
            state.effectiveVersion.supports(.packs)
        else { return }
        if isTick, blocks.laps != nil || now >= blocks.sweepAt { sweepBlocks() }
        if blocks.laps != nil, blocks.writes.isEmpty, now >= blocks.pausedUntil {
            maintenance.scheduleResume(now + .milliseconds(1))
        }
    }

    private mutating func sweepBlocks() {
        blocks.sweepAt = now + Maintenance.period
        // On a full disk, the blocks that have a copy can still be evicted.
        let maxBytes = min(NodeBlocks.sliceBytes, roomForBlocks)
        let (stamp, idleTime) = (state.stamp, configuration.limits.blockIdleTime)
        let laps = blocks.laps
        blocks.sweep.tails =
            !hasRoomToRewriteBlocks ? .never : blocks.lap.writesAllTails ? .all : .long
        let found = state.services.sweep(&blocks.sweep, maxBytes: maxBytes) { last, isClosed in
            stamp - last >= idleTime || laps.map { isClosed || $0 >= 2 } == true
        }
        evict(found.evictable, isFirst: false)
        let split = found.split.filter { !isDamaged($0.name) }
        if blocks.lap.loaded <= cacheLimit / 8, awaits(split, for: .sweep) {
            blocks.lap.loaded += split.map(\.name).totalLength
        }
        let written = found.written.map(\.block.name).totalLength
        didStoreBlocks(bytes: written)
        blocks.lap.shortTails += found.shortTailBytes
        if written > 0 { blocks.lap.hasWritten = true }
        if found.isLast { finishLap(writing: written) }
        guard !found.written.isEmpty else { return }
        let (references, copies) = (found.written.map(\.reference), found.written.map(\.block))
        blocks.writes.append(NodeBlocks.Write(names: copies.map(\.name), references: references))
        emit(.storage(.blocks(.write(copies, usedAt: state.applied.index, damaged: false))))
    }

    private mutating func finishLap(writing bytes: Int) {
        let lap = blocks.lap
        blocks.lap = NodeBlocks.Lap(
            number: lap.number + 1, writesAllTails: lap.shortTails > residentLimit / 2)
        guard let laps = blocks.laps else { return }
        // The first lap began in the middle, so the second one has seen all closed blocks.
        let isEnough = laps == 1 && state.services.blockSizes.resident - bytes <= residentLimit
        blocks.laps = isEnough ? nil : min(laps + 1, 4)
        // What is left is in use.
        if laps >= 4, !lap.hasWritten { blocks.pausedUntil = blocks.sweepAt }
    }

    /// Only the first eviction of a block is credited, because loading it is not charged.
    private mutating func evict(_ references: [BlockReference], isFirst: Bool) {
        guard !references.isEmpty else { return }
        let pinned = blocks.loads.pinned.union(blocks.preloads.pinned)
        for reference in references
        where !pinned.contains(reference.name) && !isDamaged(reference.name) {
            let before = state.byteCount
            state.services.evict(reference)
            mark(.blockEvicted)
            if reference.owner == .payloads { mark(.payloadsEvicted) }
            guard isFirst, case let freed = before - state.byteCount, freed > 0 else { continue }
            let owner = reference.owner == .payloads ? state.services.payloadService : nil
            let change = StateChange(
                freeing: freed, of: owner ?? Chat.number, key: owner == nil ? TextKey("") : nil)
            admission.creditEviction(change)
        }
    }
}
