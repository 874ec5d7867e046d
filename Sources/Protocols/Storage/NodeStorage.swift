/// Decides what a node keeps on its disk: blocks in packs, snapshots, and the space for both.
///
/// ## Overview
/// It evicts and loads blocks, repairs them from other members, takes snapshots, and tells admission
/// what the disks allow. `docs/internals/Storage.md` states its invariants.
///
/// ## Function
/// Each step gets the state and the status of the log and the peers, and knows nothing else of the
/// node. It moves the state's blocks, but never changes their content. Queries answer as of the
/// last step. Outside a step, the node only counts the bytes of the log, and pins blocks.
///
/// After a step, `NodeBase.stepStorage` gives `condition` to Raft, and performs the effects in
/// order. An effect may step Raft, whose effects may step storage again. That inner step must not
/// step Raft.
///
/// ## Parts
/// A part changes its own fields, and calls the methods of the others. The last column lists the
/// exceptions.
///
/// | Files | Own | Also change |
/// |---|---|---|
/// | `BlockEviction` | `eviction`, `writes` | the state: evicts blocks |
/// | `BlockLoading` | `loads` | the state: loads blocks |
/// | `BlockServing` | `lookups` | the state: loads blocks |
/// | `BlockRewrites` | `rewrites` | |
/// | `BlockScan`, `BlockSurvey` | `scrub`, `survey` | |
/// | `FileDamage` | `fileDamage` | `damage`: asks for a snapshot |
/// | `BlockDamage`, `BlockRepair`, `BlockLoss` | `damage` | |
/// | `BlockExchange`, `BlockFetch` | `fetching`, `condition.isIncomplete` | `writes`, `disk.startedSnapshotBytes` |
/// | `Stall` | `entryStall`, `condition.stalledAt` | |
/// | `LocalSnapshots`, `Purge` | `snapshots`, `purge`, `nextPartAt` | `disk.isSnapshotOptional` |
/// | those in `Disk`, `SnapshotSizing` | `disk` | `nextPartAt` |
public struct NodeStorage: Equatable, Sendable {
    /// A write to the packs that is not durable yet.
    struct Write: Equatable, Sendable {
        let names: [BlockName]
        /// What is evicted afterward.
        var references: [BlockReference] = []
        /// The repairs that it completes, by saving the index.
        var repaired: [BlockName] = []
    }

    /// How often periodic work is due.
    package static let period = Interval.milliseconds(250)

    let configuration: StorageConfiguration
    // Inputs
    var summary: StateSummary
    /// The caller updates these two before each step. As arguments, they would triple its cost.
    package var log = LogStatus()
    package var peers = StoragePeers()
    private(set) var now = Instant.zero
    // Outputs
    private var out = Outbox<Effect>()
    package internal(set) var condition = StateCondition()
    /// The answer to the last `prepare`.
    package private(set) var mayApply = false
    /// When to continue measuring, taking or restoring a snapshot.
    package internal(set) var nextPartAt: Instant?
    // The log, snapshots and space
    private var isReadingEntries = false
    var snapshots: LocalSnapshots
    var purge = Purge()
    package internal(set) var disk = DiskSpace()
    // Blocks
    /// Oldest first.
    var writes: [Write] = []
    var eviction = BlockEviction()
    var loads = BlockLoads()
    var rewrites = BlockRewrites()
    var fetching = BlockExchange()
    var lookups = OrderedMap<NodeID, BlockLookup>()
    var damage = BlockDamage()
    var entryStall: Stall?
    package internal(set) var scrub: Scrub
    var fileDamage = FileDamage()
    private var survey = BlockSurvey()
    private let layout = PassedByAddress()

    /// `state` is that of the node's snapshot, which has this size.
    package init(_ configuration: StorageConfiguration, state: some StoredState, snapshotBytes: Int)
    {
        self.configuration = configuration
        summary = state.summary
        snapshots = LocalSnapshots(lastBytes: snapshotBytes)
        scrub = Scrub(idleTime: configuration.blockIdleTime)
        condition.isIncomplete = summary.blocks.stored > 0
        if condition.isIncomplete { beginFetchForState(state) }
    }

    package mutating func step(
        _ event: Event, _ state: inout some StoredState, at now: Instant,
        into out: inout Outbox<Effect>
    ) {
        summary = state.summary
        self.now = now
        swap(&self.out, &out)
        switch event {
        case .run(let duty): run(duty, &state)
        case .disk(let result): onDisk(result, &state)
        case .diskUsage(let measured):
            let usage = survey.excludingDeadSpace(measured)
            updateDiskBudget(usage, state)
            updateLogSpace(usage, state)
        case .raftRequest(let request): onRaftRequest(request, state)
        case .peerUp(let peer):
            damage.repairs.forgetReplies(of: peer)
            sendDiskBudget(to: peer)
        case .peerDown(let peer): damage.repairs.forgetReplies(of: peer)
        case .message(let peer, let message): onMessage(message, from: peer, state)
        case .snapshotChunk(let peer, let message):
            if !holdsBack(message, from: peer, state) { emit(.raft(.message(peer, message))) }
        case .snapshotReceived: willSaveReceivedSnapshot()
        case .restoreBegan: abandonSnapshot()
        case .restorePaused: nextPartAt = now + Self.snapshotPause
        case .restored(let bytes):
            snapshots.lastBytes = bytes
            snapshots.logBytes = 0
            disk.log.onRestored()
        case .prepare(let entry): mayApply = prepare(entry, state)
        case .load(let needed, let waiter): load(needed, for: waiter)
        case .memberCaughtUp: if let usage = disk.usage { updateDiskBudget(usage, state) }
        case .imagesChanged: updateDiskLimits(state)
        case .verifyBlocks: verifyBlocks()
        case .saveRepairs: saveRepairs()
        case .giveUpBlocks(let names): giveUpBlocks(names, state)
        }
        swap(&self.out, &out)
        self.now = .zero
    }

    package func isDue(_ duty: Duty, applied: LogIndex, at now: Instant) -> Bool {
        switch duty {
        case .purge: purge.checkAt <= now
        case .snapshotPart: nextPartAt ?? .distantFuture <= now
        case .retries: configuration.blockCacheBytes > 0 && fetching.retryAt <= now
        // These two also keep the inputs current, on which the queries depend.
        case .snapshot: applied != summary.applied.index || mayNeedSnapshot
        case .blocks: true
        }
    }

    /// True if the `blocks` duty has no work that the passing of time could continue between ticks.
    package var isIdle: Bool { !damage.hasWork && eviction.laps == nil && !loads.hasQueue }

    private mutating func run(_ duty: Duty, _ state: inout some StoredState) {
        switch duty {
        case .purge: purgeErasures(state)
        case .snapshotPart: resumeSnapshot()
        case .snapshot:
            continueLogCompaction()
            takeSnapshotIfDue(state)
        case .retries: resumeBlockExchange(state)
        case .blocks(let isTick):
            guard configuration.blockCacheBytes > 0 else { return }
            updateStall()
            if damage.hasWork { continueRepairs(isTick: isTick, state) }
            evictBlocks(isTick: isTick, &state)
            if isTick { surveyBlocksIfDue() }
            loadBlocks(state)
        }
    }

    private mutating func surveyBlocksIfDue() {
        // The budget also needs the dead space of packs that only an old snapshot uses.
        guard summary.blocks.stored > 0 || disk.usage != nil, survey.begin(at: now) else { return }
        emit(.disk(.blocks(.survey(room: max(roomForBlocks, 0)))))
    }

    private mutating func onDisk(_ result: StorageResult, _ state: inout some StoredState) {
        switch result {
        case .blocks(let result): return onBlocks(result, &state)
        case .snapshotWritten(.local, let bytes): return onPartWritten(bytes: bytes)
        case .compacted(let index): return onCompacted(through: index, state)
        case .entries: isReadingEntries = false
        case .segmentClosed: purge.needsSnapshot = true
        case .snapshotWritten(.leader, _), .bootClaimed: break
        }
        emit(.raft(.storage(result)))
    }

    private mutating func onBlocks(_ result: BlockResult, _ state: inout some StoredState) {
        switch result {
        case .written:
            guard !writes.isEmpty else { break }
            let write = writes.removeFirst()
            evict(write.references, isFirst: true, &state)
            onRepairsSaved(write.repaired)
            loads.retryStalled()
            continueFetch(state)
            if scrub.verifiedCount != nil { continueScan() }
        case .missing(let names, let ticket): onMissing(names, ticket: ticket, state)
        case .read(let found, let damaged, nil): onLoaded(found, damaged: damaged, &state)
        case .read(let found, let damaged, let peer?):
            onRead(found, damaged: damaged, for: peer, &state)
        case .scanned(let damaged, let isLast): onScanned(damaged: damaged, isLast: isLast, state)
        case .filesScanned(let damaged, let bytes, let isLast):
            onFilesScanned(damaged: damaged, bytes: bytes, isLast: isLast)
        case .surveyed(let damaged, let bytes):
            survey.finish(deadBytes: bytes, at: now)
            reportDamage(damaged, state)
        }
    }

    private mutating func onRaftRequest(_ request: StorageRequest, _ state: some StoredState) {
        if case .writeSnapshot(let part) = request {
            recordWritten(bytes: part.size)
            willWrite(part, state)
        }
        emit(.disk(request))
        guard case .compact(_, let kept) = request else { return }
        onCompaction(keeping: kept)
        if !damagedFiles.isEmpty { verifyFiles() }
    }

    private mutating func onMessage(
        _ message: Message, from peer: NodeID, _ state: some StoredState
    ) {
        switch message {
        case .diskBudget(let budget): onDiskBudget(budget, of: peer, state)
        case .snapshotRequest(let index): onSnapshotRequest(after: index, from: peer)
        case .applied(let index): onApplied(index, by: peer)
        case .blockRequest(let names): onBlockRequest(names, from: peer)
        case .blocks(let blocks): onReceived(blocks, state)
        case .blocksUnavailable(let names): onUnavailable(names, from: peer, state)
        case .repairRequest(let request): onRepairRequest(request, from: peer, state)
        case .repairReply(let reply): onRepairReply(reply, from: peer, state)
        }
    }

    /// False if the entry must first be read from disk, or wait for the snapshot in progress or for
    /// blocks.
    private mutating func prepare(_ entry: Entry, _ state: some StoredState) -> Bool {
        guard !condition.isIncomplete else { return false }
        guard !entry.isEvicted else {
            if !exchange(&isReadingEntries, with: true) { emit(.readEntries(from: entry.index)) }
            return false
        }
        guard snapshots.logBytes <= snapshots.applyLimit, !isEvictionBehind else { return false }
        if summary.history.stored > 0, awaitsRoom(for: entry, state) { return false }
        return summary.history.evicted == 0 || !awaitsBlocks(for: entry, state)
    }

    var unwritten: Set<BlockName> { Set(writes.lazy.flatMap(\.names)) }

    mutating func emit(_ effect: Effect) { out.emit(effect) }
    mutating func mark(_ mark: Mark) { out.mark(mark) }

    /// What is true after the `blocks` duty. Takes constant time.
    package func checkInvariants(_ check: inout Invariants) {
        check(
            "a purge ends only with a snapshot above the closed segments",
            purge.needsSnapshot || log.purgeThrough == .zero || !log.canTakeSnapshot
                || log.snapshotIndex > log.purgeThrough)
        check("each waiter for blocks is queued, served or stalled", loads.isConsistent)
        check("a node that lacks blocks does not vote", !isFetchingBlocks || condition.isIncomplete)
        check(
            "no snapshot is taken of a state that is being replaced",
            !log.isRestoring || !isTakingSnapshot)
        check(
            "applying waits only for a snapshot in progress",
            snapshots.applyLimit == .max || isTakingSnapshot)
    }
}
