/// What a node knows about the space on its own disk and on those of the other members. Without
/// `diskUsage` events, disks count as unlimited.
package struct DiskSpace: Equatable, Sendable {
    struct Report: Equatable, Sendable {
        let budget: DiskBudget
        let at: Instant
    }

    struct Handover: Equatable, Sendable {
        let target: NodeID
        let at: Instant
    }

    package fileprivate(set) var usage: DiskUsage?
    package fileprivate(set) var limits = DiskLimits()
    /// The disk is overrun, and next to nothing is free.
    package fileprivate(set) var isFull = false
    /// Since when a write has been waiting for space.
    fileprivate(set) var blockedAt: Instant?
    /// Since when the log has had no room for growth, although no compaction is under way.
    fileprivate var crampedAt: Instant?
    /// This node's `DiskBudget.bytes` when it last had the whole margin free.
    fileprivate var roomyBudget: Int?
    /// The latest budget of each member, including this node.
    var reports = SortedMap<NodeID, Report>()
    /// The time of the first measurement.
    fileprivate(set) var measuredSince: Instant?
    /// The size of the entries and of the leader's snapshots that were written since the last
    /// compaction for space; at first, unknown.
    var writtenBytes = DiskUsage.maxBytes
    /// The size of the state's blocks in packs at the last measurement, and of those written since.
    fileprivate var blockBytes = 0
    var log = LogSpace()
    var dead = DeadBlocks()
    var sizing = SnapshotSizing()
    var transfer = TransferSize()
    /// The files of the last compaction may still take space until then.
    var deletingUntil = Instant.zero
    /// The local snapshot in progress is no purge, so it may free nothing: followers may still need
    /// the log and the previous snapshot.
    var isSnapshotOptional = false
    /// The expected size of the latest snapshot, as of its start; 0 if it came from the leader.
    var startedSnapshotBytes = 0
    /// The last attempt to give up the leadership because the disk was full.
    fileprivate var handover: Handover?

    /// Since when a write or an entry has been waiting for space that the node cannot free.
    package var stalledAt: Instant? { earliest(blockedAt, log.exhaustedAt) }

    /// A member's budget outlasts its restart, but a member that is gone must not limit the others.
    static let budgetLife = Interval.seconds(60)
    fileprivate static let logRoomLife = Interval.seconds(2)
    /// A node that is cramped for this long cannot help itself, so it must not hold up the others.
    fileprivate static let crampedLimit = Interval.seconds(5)
    /// A transfer that fails blocks writes for an election timeout.
    fileprivate static let handoverInterval = Interval.seconds(5)
}

extension NodeStorage {
    // MARK: Measurements

    /// Call it for each entry that goes to the log's files.
    package mutating func recordWritten(bytes: Int) { disk.writtenBytes += bytes }

    mutating func updateDiskBudget(_ usage: DiskUsage, _ state: some StoredState) {
        let stored = usage.holdsImages ? state.imageBytes.stored : 0
        var budget = DiskBudget(
            capacity: usage.capacity,
            bytes: min(usage.available + usage.files + stored, DiskUsage.maxBytes),
            holdsImages: usage.holdsImages)
        if disk.isSnapshotOptional, logRoom(usage) == 0 { abandonSnapshot() }
        budget.logRoom = logRoom(usage)
        let blockBytes = blockBytes
        let room = budget.without(blockBytes: blockBytes).room(
            imageBytes: state.imageBytes.reserved)
        // Blocks that the state has dropped are garbage, like old entries.
        disk.writtenBytes += max(exchange(&disk.blockBytes, with: blockBytes) - blockBytes, 0)
        updateDeadBlocks(usage, budget)
        let isCramped = budget.isLogShort && !isCompacting
        disk.crampedAt = isCramped ? disk.crampedAt ?? now : nil
        let hasFreeSpace = usage.free >= usage.logBallast / 4
        if usage.free >= budget.margin { disk.roomyBudget = budget.bytes }
        // The node's own ballast may have taken the free space, for blocks that it is about to evict.
        let hasKeptBudget = budget.bytes + budget.margin / 2 >= disk.roomyBudget ?? .max
        let needed = footprint(besides: hasFreeSpace || hasKeptBudget ? evictableBytes : 0)
        budget.isOverrun =
            usage.isBlocked || room <= 0 || needed > room + max(room, 0) / 4 + budget.margin / 4
            || now - (disk.crampedAt ?? now) >= DiskSpace.crampedLimit && hasHealthyPeers
        if now < disk.deletingUntil, usage.files < disk.usage?.files ?? 0, blockBytes > 0 {
            // Freeing many blocks takes a while.
            disk.deletingUntil = now + .seconds(1)
        }
        disk.usage = usage
        disk.measuredSince = disk.measuredSince ?? now
        disk.blockedAt = usage.isBlocked ? disk.blockedAt ?? now : nil
        disk.isFull = usage.isBlocked || budget.isOverrun && usage.free < budget.margin / 2
        onDiskBudget(budget, of: configuration.id, state)
        yieldLeadershipIfFull()
        measureSnapshotIfShort(state)
        compactIfShort(usage, room: room, logRoom: budget.logRoom)
        replaceOversizedSnapshot(usage)
        for peer in peers.connected { sendDiskBudget(to: peer) }
    }

    /// The state has given copies of this size to its blocks.
    mutating func didStoreBlocks(bytes: Int) {
        disk.blockBytes += bytes
        disk.dead.packedBytes += bytes
    }

    /// The other voters could go on without this node.
    var hasHealthyPeers: Bool {
        let healthy = peers.voters.count {
            peers.connected.contains($0.id) && disk.reports[$0.id]?.budget.isOverrun == false
        }
        return healthy > peers.voters.count / 2
    }

    /// A peer needs the budget before it admits anything: an upload may reserve its whole length
    /// at once. So this does not wait for the next measurement.
    mutating func sendDiskBudget(to peer: NodeID) {
        // Until the node has caught up, its state does not tell how much its images take.
        guard log.isCaughtUp || disk.usage?.isBlocked == true,
            let budget = disk.reports[configuration.id]?.budget, peers.connected.contains(peer)
        else { return }
        emit(.send(peer, .diskBudget(budget)))
    }

    /// The others admit writes regardless of this disk. A leader would stall them once its ballast
    /// is used up, and be left with uncommitted entries that keep it from compacting its log.
    private mutating func yieldLeadershipIfFull() {
        guard disk.isFull, disk.limits.hasHealthyMajority, log.role == .leader,
            disk.handover.map({ now - $0.at >= DiskSpace.handoverInterval }) ?? true
        else { return }
        // Any other member could be full too, and hand the leadership back.
        let healthy = log.quorum.voters.filter {
            peers.connected.contains($0) && disk.reports[$0]?.budget.isOverrun == false
        }
        let untried = healthy.filter { $0 > disk.handover?.target ?? NodeID(0) }
        guard let target = untried.min() ?? healthy.min() else { return }
        disk.handover = DiskSpace.Handover(target: target, at: now)
        emit(.raft(.transfer(target)))
    }

    private func logRoom(_ usage: DiskUsage) -> Int {
        var kept = usage.ballastTarget(snapshotBytes: snapshotReserve) - usage.logBallast / 2
        if usage.unfinished > 0 || isCompacting {
            kept += disk.isSnapshotOptional ? nextSnapshotBytes : snapshotGrowth
        }
        return min(max(usage.available - kept, 0), DiskUsage.maxBytes)
    }

    mutating func onDiskBudget(_ budget: DiskBudget, of member: NodeID, _ state: some StoredState) {
        disk.reports[member] = DiskSpace.Report(budget: budget, at: now)
        updateDiskLimits(state)
    }

    /// Call it when a budget or the reserved space of the images has changed.
    mutating func updateDiskLimits(_ state: some StoredState) {
        guard let usage = disk.usage else { return }
        for (member, report) in disk.reports where now - report.at > DiskSpace.budgetLife {
            disk.reports[member] = nil
        }
        let voters = peers.voters.map(\.id)
        // All members store the same data, so until one reports, its disk counts like this node's.
        let presumesOverrun = disk.reports[configuration.id]?.budget.isOverrun == true
        let healthy = voters.count {
            ($0 == configuration.id || peers.connected.contains($0))
                && !(disk.reports[$0]?.budget.isOverrun ?? presumesOverrun)
        }
        var limits = DiskLimits(hasHealthyMajority: healthy > voters.count / 2)
        limits.allowance = max(usage.logBallast / 256, DiskLimits.minAllowance)
        for member in voters {
            let report = disk.reports[member]
            guard let whole = report?.budget ?? state.recordedDisk(of: member) else { continue }
            let budget = whole.without(blockBytes: blockBytes)
            // Like any other failure of a minority, this must not stop the cluster.
            if budget.isOverrun, limits.hasHealthyMajority { continue }
            let limit =
                budget.stateLimit(imageBytes: state.imageBytes.reserved) - summary.snapshotExcess
            if limit < limits.stateForJobs {
                limits.stateForJobs = limit
                limits.headroom = headroom(of: budget)
                limits.state = max(limit - limits.headroom, 0)
            }
            if budget.holdsImages {
                let margin = DiskUsage.imageMargin(capacity: budget.capacity)
                limits.images = min(limits.images ?? .max, budget.room(imageBytes: margin))
            }
            guard let report, now - report.at <= DiskSpace.logRoomLife else { continue }
            // The state of a node that replays its log lacks what the rest of that will add.
            let isReplaying = member == configuration.id && !log.isCaughtUp
            let logRoom = max(budget.logRoom - (isReplaying ? unappliedBytes(usage) : 0), 0)
            // The other half is for what has been written since the measurement.
            limits.log = min(limits.log, logRoom / 2)
            limits.logForGrowth = min(limits.logForGrowth, (logRoom - budget.margin / 2) / 2)
        }
        // Calls and removals are recorded even in a full cluster. That must not take the workers' room.
        if limits.headroom > 0 {
            limits.stateForJobs += summary.recordBytes
            limits.headroom += summary.recordBytes
        }
        disk.limits = limits
        emit(.limitsChanged)
    }

    private func headroom(of budget: DiskBudget) -> Int {
        summary.hasJobs ? budget.headroom : 0
    }
    private var stateBytes: Int { summary.byteCount + summary.snapshotExcess }
    private var snapshotStateBytes: Int { stateBytes + summary.evictableValueBytes }
    package var nextSnapshotBytes: Int { DiskUsage.snapshotBytes(stateBytes: snapshotStateBytes) }
    /// The space for the next snapshot, or for the one in progress if that is larger. That one
    /// encodes a copy of the state, so evictions and deletions do not make it smaller.
    var snapshotReserve: Int {
        max(nextSnapshotBytes, isWritingSnapshot ? disk.startedSnapshotBytes : 0)
    }
    private var footprint: Int { DiskBudget.footprint(stateBytes: stateBytes) }
    /// A node that only lags in evicting is not overrun: the others must keep waiting for it. Blocks
    /// that it has loaded from its packs need no further space.
    private func footprint(besides evictable: Int) -> Int {
        let loaded = max(summary.blocks.stored - summary.blocks.evicted, 0)
        return DiskBudget.footprint(stateBytes: stateBytes - evictable) + max(evictable - loaded, 0)
    }
    private var evictableBytes: Int {
        configuration.blockCacheBytes > 0 && summary.mayEvict ? summary.blocks.resident : 0
    }
    private var blockBytes: Int { summary.blocks.stored }

    /// What the data needs of this node's disk, including the space that is kept free for it.
    package func diskPool(_ state: some StoredState) -> (
        used: Int, limit: Int, isMostlyImages: Bool
    )? {
        guard let budget = disk.reports[configuration.id]?.budget else { return nil }
        let images = budget.holdsImages ? state.imageBytes.reserved : 0
        let footprint = DiskBudget.footprint(stateBytes: stateBytes + headroom(of: budget))
        let used = budget.margin + images + blockBytes + footprint
        return (used, max(budget.bytes, 1), images > footprint)
    }

    // MARK: Admission

    var stateLimit: Int { min(configuration.stateBytes, disk.limits.state) }

    /// The configured quota, or less if a member's disk cannot hold that; 0 means no limit.
    package func imageQuota(configured: UInt64) -> UInt64 {
        guard let room = disk.limits.images else { return configured }
        return min(UInt64(max(room - footprint, 1)), configured == 0 ? .max : configured)
    }

    /// How much of their stored blocks this node's commands in flight may change: within the `window`,
    /// the members keep room for other callers' writes, and within the `total`, for a snapshot.
    var rewriteRoom: (window: Int, total: Int) {
        let unmeasured = max(disk.blockBytes - blockBytes, 0)
        return (
            (disk.limits.logForGrowth - unmeasured) / 2 / max(peers.voters.count, 1),
            2 * min(disk.limits.log, DiskUsage.maxBytes) - unmeasured
        )
    }

    /// Like `DiskBudget.logRoom`, for the current state.
    // Not `map(logRoom)`: a reference to a method captures a copy of the machine.
    var localLogRoom: Int { if let usage = disk.usage { logRoom(usage) } else { .max } }

    /// How much may be added to the packs now. Blocks may take the space for the next snapshot: an
    /// eviction makes that smaller by as much, and a leader's snapshot replaces it.
    var roomForBlocks: Int {
        guard let usage = disk.usage else { return .max }
        let packIndex = usage.files / 1_024
        let kept = usage.logBallast + packIndex + (isWritingSnapshot ? snapshotReserve : 0)
        return (usage.available - kept) / 2 - writes.flatMap(\.names).totalLength
    }

    package var diskPressure: DiskPressure {
        guard disk.limits.state < .max else { return .none }
        if summary.byteCount >= Reserve.start(limit: disk.limits.state) { return .full }
        // A byte in a pack takes a third of the space that a byte of the state does.
        let stored = blockBytes / 3
        let start = Reserve.meteringStart(limit: disk.limits.state + stored)
        return summary.byteCount + stored >= start ? .high : .none
    }

    /// Repacked jobs take space in the log, in memory and in a new block before the old one is freed.
    package func hasRoomToRepack(bytes: Int) -> Bool {
        bytes <= disk.limits.logForGrowth && !isEvictingExcess
    }

    /// Rewriting a block that has grown takes more space than it saves in the next snapshot.
    var hasRoomToRewriteBlocks: Bool { disk.reports[configuration.id]?.budget.isLogShort != true }

    // MARK: Compaction

    var hasSpaceForSnapshot: Bool {
        disk.usage.map { $0.available >= spaceForSnapshot($0) } ?? true
    }

    /// Includes room for the entries that arrive meanwhile, and the ballast that is kept for a restart.
    func spaceForSnapshot(_ usage: DiskUsage) -> Int {
        let size = snapshotSizeBound
        let kept = min(usage.ballast, DiskUsage.startBallast) + 32 << 10 + size / 16
        return size + min(usage.logBallast / 8, kept)
    }

    /// The space that the next snapshot takes for good, if it frees only its predecessor.
    var snapshotGrowth: Int { max(nextSnapshotBytes - (log.snapshot?.size ?? 0), 0) }

    /// A snapshot that is not sure to free space must leave some for one that is.
    mutating func mayStartSnapshot() -> Bool {
        guard let usage = disk.usage else { return true }
        // Changed blocks would take their space twice: in the snapshot, and then in the packs.
        if deadBlockBytes > 0, isEvictingExcess { return false }
        // So would the blocks that are being written, which no measurement includes yet.
        let pending = writes.flatMap(\.names).totalLength
        if pending > 0, usage.available - pending < spaceForSnapshot(usage) {
            return false
        }
        let freesSpace = purge.needsSnapshot && canCoverPurge || isReclaimDue || isLogCompactionDue
        let fits = freesSpace ? hasSpaceForSnapshot : hasSpaceForOptionalSnapshot(usage)
        disk.isSnapshotOptional = fits && !freesSpace
        if disk.isSnapshotOptional { disk.log.reserve(bytes: nextSnapshotBytes) }
        if fits { disk.startedSnapshotBytes = nextSnapshotBytes }
        if fits { disk.dead.coveredBytes = deadBlockBytes }
        return fits
    }

    /// The entries after it must keep the space for their own snapshot, unless it replaces far more log
    /// than it takes.
    private func hasSpaceForOptionalSnapshot(_ usage: DiskUsage) -> Bool {
        usage.available >= 2 * (nextSnapshotBytes + usage.logBallast)
            && snapshotGrowth <= max(roomForEntries, snapshots.logBytes / 4)
    }

    var isWritingSnapshot: Bool {
        isTakingSnapshot || snapshots.encoded != nil || !log.canTakeSnapshot
    }

    private var isCompacting: Bool {
        isWritingSnapshot
            || purge.needsSnapshot && log.commitIndex > log.purgeThrough
                && hasSpaceForSnapshot
                && summary.applied.index < log.commitIndex && condition.stalledAt == nil
    }

    /// Replaces the whole log with a snapshot once the files take half of their room, unless that
    /// would free too little.
    private mutating func compactIfShort(_ usage: DiskUsage, room: Int, logRoom: Int) {
        let files = usage.files - usage.unfinished - blockBytes
        // Closing another segment would keep a purge that is being saved from freeing its files.
        guard files >= room / 2, configuration.logTailBytes > 0, hasSpaceForSnapshot,
            !purge.needsSnapshot, log.canTakeSnapshot
        else { return }
        let live = min(snapshots.lastBytes, nextSnapshotBytes)
        // A backup may keep files that another snapshot would not free either.
        let garbage = min(files, snapshots.lastBytes + disk.writtenBytes) - live
        guard garbage >= max(min(room / 8, logRoom), usage.logBallast / 4) else { return }
        disk.writtenBytes = 0
        emit(.disk(.closeSegment))
        // The snapshot needs an entry in the next segment.
        emit(.proposeEntry)
    }

    /// False for entries and chunks that would take the space of a compaction. Admission control does not
    /// slow down a follower that is catching up. The sender repeats them. Counts the bytes that fit.
    package mutating func hasSpace(for message: RaftMessage, at now: Instant) -> Bool {
        guard let budget = disk.reports[configuration.id]?.budget else { return true }
        let isDeleting = now < disk.deletingUntil
        switch message.body {
        case .append(let request) where !request.entries.isEmpty:
            if budget.logRoom == 0, isDeleting { return false }
            return (!budget.isLogShort || !isCompacting) && admits(request, at: now)
        case .forward(_, let payload) where log.role == .leader:
            return admitsProposal(payloadBytes: payload.count, at: now)
        case .snapshotChunk(let chunk):
            let isFree = !isCompacting && !isDeleting
            let footprint = DiskBudget.footprint(stateBytes: snapshotStateBytes)
            return (budget.logRoom >= budget.margin + footprint || isFree) && fits(chunk)
        default: return true
        }
    }
}
