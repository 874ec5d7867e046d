// A follower's log (Raft section 5.3) and snapshots (section 7).
extension RaftModel {
    struct SavingSnapshot: Sendable {
        let sequence: UInt64
        let snapshot: Snapshot
        let isOwn: Bool
    }

    struct IncomingSnapshot: Sendable {
        let point: SnapshotPoint
        let count: Int
        var term = Term.zero
        var chunks: [[UInt8]] = []
        var isSaving = false
    }

    /// How far the log may and must shrink.
    struct Compaction: Sendable {
        var target = LogIndex.zero
        var startBefore = LogIndex.zero
        /// The event of this step was for Raft.
        var isRaftStep = false
        /// A leader's snapshot has replaced the log in this step.
        var didInstall = false
    }

    // MARK: Appends

    mutating func onAppend(_ request: AppendRequest, from peer: NodeID, _ log: RaftLog) {
        let previous = request.previous
        if let index = contradiction(in: request, log) { return contradict(peer, at: index) }
        guard previous.index >= commit else {
            if !isContradicted {
                send(.appendResponse(.matched(commit)), to: peer, after: .allWrites)
            }
            return
        }
        guard !isDiskStalled else { return }
        guard log.term(at: previous.index) == previous.term else {
            let hint = Self.lastCommon(with: previous, in: log)
            return send(
                .appendResponse(.rejected(previous: previous.index, hint: hint)), to: peer,
                after: .hardState)
        }
        isContradicted = false
        if let first = request.entries.firstIndex(where: { log.term(at: $0.index) != $0.term }) {
            replaceTail(with: request.entries[first...])
        }
        let end = previous.index + request.entries.count
        let (isKnown, commitBefore) = (request.entries.isEmpty && end <= verified, commit)
        verified = max(verified, end)
        commit(through: min(request.commit, end), log)
        if isKnown, commit > commitBefore, !configuration.acknowledgesCommits { return }
        send(.appendResponse(.matched(end)), to: peer, after: .allWrites)
    }

    private mutating func replaceTail(with entries: ArraySlice<Entry>) {
        let kept = entries[entries.startIndex].index.previous
        if kept < last.index {
            disk.discard(after: kept)
            memberships.removeAll { $0.index > kept }
            activateMembership()
        }
        for entry in entries {
            if entry.kind == .membership { recordMembership(entry) }
            (last, lastStamp) = (SnapshotPoint(index: entry.index, term: entry.term), entry.stamp)
        }
    }

    /// The last entry of the log that a log with this entry may also have.
    static func lastCommon(with point: SnapshotPoint, in log: RaftLog) -> SnapshotPoint {
        var index = min(point.index, log.lastIndex)
        while index > log.start.index, let term = log.term(at: index) {
            if term <= point.term { return SnapshotPoint(index: index, term: term) }
            index = index.previous
        }
        return log.start
    }

    /// The first committed entry that differs from the leader's.
    private func contradiction(in request: AppendRequest, _ log: RaftLog) -> LogIndex? {
        func differs(_ index: LogIndex, _ term: Term) -> Bool {
            index <= commit && log.term(at: index) ?? term != term
        }
        if differs(request.previous.index, request.previous.term) { return request.previous.index }
        guard request.previous.index < commit else { return nil }
        return request.entries.first { differs($0.index, $0.term) }?.index
    }

    private mutating func contradict(_ peer: NodeID, at index: LogIndex) {
        if !isContradicted { note(.contradicted(by: peer, at: index)) }
        isContradicted = true
    }

    mutating func onHeartbeat(_ index: LogIndex, _ round: UInt64, from peer: NodeID, _ log: RaftLog)
    {
        blockVotes()
        if index > last.index, index > lostThrough {
            note(.entriesLost(after: last.index, through: index))
            lostThrough = index
        }
        commit(through: min(index, verified), log)
        send(.heartbeatResponse(round: round), to: peer, after: .hardState)
    }

    mutating func commit(through index: LogIndex, _ log: RaftLog) {
        guard index > commit else { return }
        if role == .leader {
            var position = max(commit.next, leadership.firstIndex)
            while position <= index {
                leadership.uncommitted -= log.entry(at: position)?.size ?? 0
                position = position.next
            }
        }
        commit = index
        if let point = incoming?.point, incoming?.isSaving == false, point.index <= commit {
            incoming = nil
        }
    }

    // MARK: Snapshots

    mutating func onChunk(_ chunk: SnapshotChunk, from peer: NodeID, _ log: RaftLog) {
        let point = chunk.point
        let localTerm = log.term(at: point.index)
        if point.index <= commit {
            if localTerm ?? point.term != point.term { contradict(peer, at: point.index) }
            if isContradicted { return }
        }
        if point.index <= commit || localTerm == point.term {
            incoming = nil
            commit(through: point.index, log)
            return send(.snapshotResponse(.installed(commit)), to: peer, after: .allWrites)
        }
        let isFromFormerLeader = incoming?.isSaving == false && incoming?.term != term
        if incoming?.point != point || incoming?.count != chunk.count || isFromFormerLeader {
            incoming = IncomingSnapshot(point: point, count: chunk.count, term: term)
        }
        guard incoming?.isSaving == false else { return }
        if chunk.number == incoming?.chunks.count {
            incoming?.chunks.append(chunk.bytes)
            write(chunk)
        }
        let chunks = incoming?.chunks ?? []
        guard chunks.count == chunk.count else {
            if files?.isCongested == true { return }
            return send(
                .snapshotResponse(.wants(number: chunks.count, of: point.index)), to: peer,
                after: .hardState)
        }
        incoming = IncomingSnapshot(point: point, count: chunk.count, isSaving: true)
        var complete = Snapshot(point: point, chunks: chunks)
        if files != nil {
            files?.hasIncoming = false
            let stored = StoredSnapshot(
                source: .leader, chunkCount: chunks.count, size: complete.size)
            complete = Snapshot(point: point, stored: stored)
        }
        expected.append(.other(.saveSnapshot(complete, save(complete, isOwn: false))))
    }

    private mutating func save(_ snapshot: Snapshot, isOwn: Bool) -> PersistToken {
        disk.issuedSnapshots += 1
        saving.append(
            SavingSnapshot(sequence: disk.issuedSnapshots, snapshot: snapshot, isOwn: isOwn))
        return PersistToken(boot: boot, sequence: disk.issuedSnapshots)
    }

    mutating func observeOwnSnapshot(_ taken: Snapshot, _ token: PersistToken) throws(Violation) {
        let index = taken.point.index
        try require(
            saving.isEmpty && index <= min(commit, disk.durable)
                && index > snapshot?.point.index ?? .zero,
            "may not save a snapshot at \(index.rawValue) now")
        let due = save(taken, isOwn: true)
        try require(token == due, "saves a snapshot with \(token) instead of \(due)")
    }

    mutating func onSnapshotSaved(_ token: PersistToken, _ log: RaftLog) {
        guard token.boot == boot,
            let position = saving.firstIndex(where: { $0.sequence == token.sequence })
        else { return }
        let saved = saving.remove(at: position)
        let point = saved.snapshot.point
        if saved.isOwn {
            guard point.index > snapshot?.point.index ?? .zero else { return }
            snapshot = saved.snapshot
            var target = compactionTarget(saved.snapshot, log)
            if let files {
                let purged = point.index > files.purgeThrough ? files.purgeThrough : .zero
                target = max(target, compaction.target, purged)
            }
            compaction.target = target
            return compactFiles(through: max(target, log.start.index), for: point.index)
        }
        if incoming?.point == point { incoming = nil }
        if point.index <= commit || log.term(at: point.index) == point.term {
            commit(through: point.index, log)
        } else {
            disk.discard(after: point.index)
            (disk.durable, disk.written, disk.startAfter) = (point.index, point.index, point)
            (last, lastStamp, commit, snapshot) = (point, nil, point.index, saved.snapshot)
            (compaction.startBefore, compaction.didInstall) = (point.index, true)
            compactFiles(through: point.index, for: point.index)
        }
        guard role == .follower, let leader else { return }
        send(.snapshotResponse(.installed(commit)), to: leader, after: .allWrites)
    }

    /// Takes the members of an installed snapshot from the state that the node has decoded.
    mutating func observeInstalledMembers(_ step: NodeStep) {
        compaction.didInstall = false
        let state =
            step.node.pointee.core.restoration.first?.decoder.state ?? step.node.pointee.core.state
        lastStamp = state.stamp
        memberships = [
            Membership(
                index: last.index, voters: state.members.map(\.id),
                learners: state.learners.map(\.id))
        ]
        activateMembership()
    }

    /// The log keeps `trailingBytes` before a snapshot, and within limits also what follows a
    /// snapshot that is still being sent. On disk, it also keeps what responding followers lack.
    private func compactionTarget(_ snapshot: Snapshot, _ log: RaftLog) -> LogIndex {
        func start(keeping limit: Int) -> LogIndex {
            var (index, bytes) = (snapshot.point.index, 0)
            while let size = log.entry(at: index)?.size, bytes + size <= limit {
                (index, bytes) = (index.previous, bytes + size)
            }
            return index
        }
        var usual = start(keeping: configuration.trailingBytes)
        let limit = 2 * max(configuration.trailingBytes * Raft.trailingForTransfers, snapshot.size)
        for follower in followers
        where files != nil && follower.match > .zero && follower.match < usual
            && follower.contact + configuration.electionUpper > now
            && follower.match >= start(keeping: limit)
        {
            usual = follower.match
        }
        guard let sent = followers.compactMap({ $0.sending?.snapshot.point.index }).min(),
            sent < usual, sent >= start(keeping: limit)
        else { return usual }
        return sent
    }

    /// Compaction may take several steps, but each must make progress.
    func checkCompaction(_ step: NodeStep) throws(Violation) {
        let (before, start) = (compaction.startBefore, step.node.pointee.core.raft.log.start.index)
        try require(
            start == before
                ? start >= compaction.target || !compaction.isRaftStep
                : start > before && start <= compaction.target,
            "has compacted its log through \(start.rawValue), and must reach "
                + "\(compaction.target.rawValue)")
    }
}
