/// Keeps the log from taking the space of the snapshot that frees it.
///
/// Admission control does not bound a log: it lets small requests through, knows nothing of writes
/// that wait for a stalled disk, and ignores a member that is absent or overrun. So each node also
/// judges every entry before its own log gets it. If one does not fit, the node:
///
/// 1. takes no entries until those that it has are written and applied;
/// 2. replaces its whole log with a snapshot, which needs no further entry;
/// 3. asks for the leader's snapshot, which skips data that has been deleted since.
///
/// It skips step 3, and takes the entry after all, if nobody can go on without it: the entry may be
/// the deletion that makes room. A refused entry is like a lost message, so Raft's safety does not
/// depend on any of this.
///
/// A full log is never deleted before a snapshot replaces it, because a majority may depend on its
/// entries.
struct LogSpace: Equatable, Sendable {
    /// What further entries may `cost`, if the data still has the size `measuredData`.
    fileprivate var room = DiskUsage.maxBytes
    fileprivate var measuredData = 0
    /// The same at the last measurement, without the entries that were not written or applied yet.
    fileprivate var settledRoom = DiskUsage.maxBytes
    /// The last measurement has seen all entries that the node can write and apply.
    fileprivate var isSettled = true
    /// The cost of the entries that the log is closed for; nil while it is open.
    fileprivate var refusedCost: Int?
    /// Since when the node has refused entries for which it cannot make room by itself.
    fileprivate(set) var exhaustedAt: Instant?
    /// The applied index, and when it last advanced or was the end of the log.
    fileprivate var applied = LogIndex.zero, appliedAt = Instant.zero
    /// The size of the entries that were applied since the last compaction; at first, unknown.
    fileprivate var appliedBytes = DiskUsage.maxBytes
    var compaction: Compaction?
    /// When a follower may next ask for a snapshot, which one it had then, and how many it has needed.
    fileprivate var requestAt = Instant.zero, requestBase = LogIndex.zero, requestCount = 0

    enum Compaction: Equatable, Sendable {
        /// Waits for a snapshot that includes this entry.
        case snapshot(LogIndex)
        /// Waits for Raft to delete the files.
        case trim
    }

    /// An entry takes its size in the log, and may add as much to the next snapshot or to the packs.
    fileprivate static func cost(bytes: Int) -> Int { 2 * bytes + bytes / 16 }
    /// Entries that are not applied for this long wait for something that may never come.
    fileprivate static let applyTimeout = Interval.seconds(5)

    /// The state now shows what the entry has added to it.
    mutating func recordApplied(bytes: Int) {
        appliedBytes += bytes
        room += bytes
    }

    /// An optional snapshot may free nothing.
    mutating func reserve(bytes: Int) { room -= bytes }

    /// The refused entries are skipped, but the old log may still be in the last segment.
    mutating func onRestored() {
        reopen()
        appliedBytes = DiskUsage.maxBytes
    }

    fileprivate mutating func reopen() {
        refusedCost = nil
        exhaustedAt = nil
    }
}

extension NodeStorage {
    // MARK: Judging entries

    /// True while entries wait for space.
    package var isLogClosed: Bool { disk.log.refusedCost != nil }

    var roomForEntries: Int { disk.log.room - max(dataBytes - disk.log.measuredData, 0) }
    private var dataBytes: Int { nextSnapshotBytes + summary.blocks.stored }

    /// False if a leader must drop the proposal. Otherwise counts it.
    package mutating func admitsProposal(payloadBytes: Int, at now: Instant) -> Bool {
        let isHandingOver = disk.isFull && peersHaveRoom
        return admits(bytes: payloadBytes + Entry.overhead, isNeeded: !isHandingOver, now)
    }

    /// False if a follower must drop the append. Otherwise counts its entries.
    mutating func admits(_ request: AppendRequest, at now: Instant) -> Bool {
        // Raft stores nothing of these, and the leader needs the rejection.
        guard request.previous.index <= log.lastIndex, !condition.isIncomplete else { return true }
        let bytes = request.entries.reduce(0) { $0 + ($1.index > log.commitIndex ? $1.size : 0) }
        guard bytes > 0 else { return true }
        let fits = LogSpace.cost(bytes: bytes) <= roomForEntries
        return admits(bytes: bytes, isNeeded: fits || !canSkip(request), now)
    }

    /// True if the leader can make a snapshot that replaces the entries.
    private func canSkip(_ request: AppendRequest) -> Bool {
        let leaderHasRoom = log.leader.flatMap { disk.reports[$0] }?.budget.logRoom != 0
        return request.commit > log.lastIndex && leaderHasRoom || peersHaveRoom
    }

    private mutating func admits(bytes: Int, isNeeded: Bool, _ now: Instant) -> Bool {
        guard let usage = disk.usage else { return true }
        let cost = LogSpace.cost(bytes: bytes)
        // Small entries wait too, or the log would never come to rest for a large one.
        if let refused = disk.log.refusedCost, gainsByWaiting(for: refused, usage, now) {
            return false
        }
        guard cost <= roomForEntries || isNeeded && !gainsByWaiting(for: cost, usage, now) else {
            disk.log.refusedCost = cost
            return false
        }
        disk.log.reopen()
        disk.log.room -= cost
        disk.log.isSettled = false
        return true
    }

    /// The other voters can commit entries without this node.
    private var peersHaveRoom: Bool {
        let count = peers.voters.count { voter in
            guard peers.connected.contains(voter.id), let budget = disk.reports[voter.id]?.budget
            else { return false }
            return !budget.isOverrun && budget.logRoom > 0
        }
        return count > peers.voters.count / 2
    }

    private func gainsByWaiting(for cost: Int, _ usage: DiskUsage, _ now: Instant) -> Bool {
        if disk.log.compaction != nil || isWritingSnapshot || now < disk.deletingUntil {
            return true
        }
        return !disk.log.isSettled && cost <= disk.log.settledRoom || canCompactLog(usage)
    }

    // MARK: Measurements

    /// An upper bound for the size of the entries after the applied one.
    func unappliedBytes(_ usage: DiskUsage) -> Int {
        log.unappliedBytes ?? max(usage.files - summary.blocks.stored, 0)
    }

    /// Call it for each new measurement, after the budget is updated.
    mutating func updateLogSpace(_ usage: DiskUsage, _ state: some StoredState) {
        measureLogSpace(usage, state)
        // The entry that a purge needs may depend on the very follower that waits for the snapshot.
        if isReplacingSnapshot, log.role == .leader, summary.applied.index > log.snapshotIndex,
            summary.applied.index == log.commitIndex,
            now - disk.log.appliedAt >= configuration.electionUpper
        {
            beginCompaction()
        }
        if disk.reports[configuration.id]?.budget.isLogShort == false { disk.log.requestCount = 0 }
        guard let cost = disk.log.refusedCost, cost > disk.log.room else {
            return disk.log.reopen()
        }
        if disk.log.isSettled, canCompactLog(usage), !isWritingSnapshot { beginCompaction() }
        guard !gainsByWaiting(for: cost, usage, now) else { return }
        disk.log.exhaustedAt = disk.log.exhaustedAt ?? now
        requestSnapshotForSpace()
    }

    private mutating func measureLogSpace(_ usage: DiskUsage, _ state: some StoredState) {
        let applied = summary.applied.index
        if applied != disk.log.applied || applied >= log.lastIndex { disk.log.appliedAt = now }
        disk.log.applied = applied
        let isApplying =
            applied < log.commitIndex && now - disk.log.appliedAt < LogSpace.applyTimeout
        let isCommitting = log.role == .leader && log.commitIndex < log.lastIndex
        disk.log.isSettled = log.unwrittenBytes == 0 && !isApplying && !isCommitting

        // Less than `logRoom` leaves, so that admission control slows clients down first.
        let usable = usage.available - usage.logBallast / 8 * 3
        disk.log.settledRoom = usable - spaceForSnapshots(usage, state)
        let growth = unappliedBytes(usage)
        let room = disk.log.settledRoom - log.unwrittenBytes - growth - growth / 16
        // Until the old files are deleted, a finished snapshot would count twice.
        let isFinishing =
            usage.unfinished == 0 && !isTakingSnapshot
            && (isWritingSnapshot || now < disk.deletingUntil)
        let earlier = min(roomForEntries, usable - log.unwrittenBytes)
        disk.log.room = isFinishing ? max(room, earlier) : room
        disk.log.measuredData = dataBytes
    }

    /// For the node's next snapshot, or for the leader's snapshot of any state that fits on this disk.
    /// A node that restarts cannot compact before it gets that: it does not know what is committed.
    private func spaceForSnapshots(_ usage: DiskUsage, _ state: some StoredState) -> Int {
        let budget = disk.reports[configuration.id]?.budget.without(
            blockBytes: summary.blocks.stored)
        let room = budget?.room(imageBytes: state.imageBytes.reserved) ?? 0
        let largest = peers.logged.count == 1 ? 0 : room / 3
        guard isWritingSnapshot else { return max(snapshotSizeBound, largest) }
        let next = disk.isSnapshotOptional ? nextSnapshotBytes : 0
        return max(max(snapshotReserve, largest) - usage.unfinished, 0) + next
    }

    // MARK: Compaction

    /// True if a snapshot is possible now, and worth its cost.
    private func canCompactLog(_ usage: DiskUsage) -> Bool {
        let garbage = disk.log.appliedBytes + max(snapshots.lastBytes - nextSnapshotBytes, 0)
        return garbage >= usage.logBallast / 16 && canSnapshotLog && log.incoming == nil
    }

    private var canSnapshotLog: Bool {
        configuration.logTailBytes > 0 && summary.applied.index > .zero && !condition.isIncomplete
            && !log.isRestoring
            && (hasSpaceForSnapshot || summary.applied.index == log.snapshotIndex)
    }

    private mutating func beginCompaction() {
        guard disk.log.compaction == nil, canSnapshotLog else { return }
        disk.log.compaction = .snapshot(summary.applied.index)
        disk.log.appliedBytes = 0
        emit(.resume(at: now))
    }

    /// True if the log waits for a snapshot of its own.
    var isLogCompactionDue: Bool {
        if case .snapshot(let index) = disk.log.compaction {
            index > log.snapshotIndex
        } else {
            false
        }
    }

    mutating func continueLogCompaction() {
        guard case .snapshot = disk.log.compaction, !isWritingSnapshot else { return }
        if !isLogCompactionDue {
            disk.log.compaction = .trim
            emit(.raft(.trimLog))
        } else if !canSnapshotLog {
            disk.log.compaction = nil
            disk.log.appliedBytes = DiskUsage.maxBytes
        }
    }

    /// A disk that stays too small must not keep the leader busy, so each snapshot doubles the pause.
    private mutating func requestSnapshotForSpace() {
        guard let leader = log.leader, leader != configuration.id, now >= disk.log.requestAt,
            peers.connected.contains(leader)
        else { return }
        if exchange(&disk.log.requestBase, with: log.snapshotIndex) != log.snapshotIndex {
            disk.log.requestCount += 1
        }
        let factor = Int64(1) << min(disk.log.requestCount, 6)
        disk.log.requestAt = now + configuration.electionUpper * factor
        emit(.send(leader, .snapshotRequest(after: summary.applied.index)))
    }
}
