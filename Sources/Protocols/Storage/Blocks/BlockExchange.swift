/// The blocks that a node is getting from its peers for a snapshot.
///
/// A follower fetches the blocks of a manifest's chunk before Raft gets that chunk. If they do not
/// fit, or nobody has them, it saves the snapshot without them. That frees its old log and blocks.
/// It is then *incomplete* (`StateCondition`) until it has fetched the rest. No file records this:
/// a node that starts is incomplete until it has found its snapshot's blocks in the packs.
///
/// If not even the snapshot's file fits, the follower first frees its old blocks. That includes
/// those that the snapshot names, because the manifest comes last. They have one copy fewer until
/// it has fetched them again.
struct BlockExchange: Equatable, Sendable {
    struct HeldChunk: Equatable, Sendable {
        let message: RaftMessage
        let chunk: SnapshotChunk
        let leader: NodeID
        let names: [BlockName]
    }

    /// The snapshot that is arriving.
    struct Transfer: Equatable, Sendable {
        /// The number of the first chunk after its stream.
        var streamEnd = Int.max
        var hasSkippedBlocks = false
        var hasFreedBlocks = false
    }

    /// At most one: for the held chunk if there is one, and otherwise for the state.
    fileprivate var fetch: [BlockFetch] = []
    /// At most one.
    fileprivate var held: [HeldChunk] = []
    fileprivate var transfer = Transfer()
    /// Until then, a snapshot counts as arriving, so the blocks of the state are not worth fetching.
    fileprivate var arrivingUntil = Instant.zero
    /// Identifies the newest lookup.
    fileprivate var ticket: UInt64 = 0
    /// The node is incomplete, and knows that blocks are missing.
    fileprivate var lacksBlocks = false
    /// It has fetched or repaired blocks that the saved index of the packs may not list.
    fileprivate var hasUnsavedBlocks = false
    /// When an incomplete node that is out of space asks for another snapshot.
    fileprivate var requestSnapshotAt: Instant?
    /// How many snapshots in a row have not fit.
    fileprivate var oversizedCount = 0
    fileprivate(set) var retryAt = Instant.zero

    fileprivate static let maxRequestCount = 512
}

extension NodeStorage {
    /// True while the node lacks blocks of its snapshot, and is getting them from its peers.
    public var isFetchingBlocks: Bool { fetching.lacksBlocks }

    private var followsLiveLeader: Bool {
        log.leaderContact.map { now - $0 < configuration.electionLower } ?? false
    }

    mutating func resumeBlockExchange(_ state: some StoredState) {
        fetching.retryAt = now + Self.period
        loads.retryStalled()
        continueScan()
        continueFileScan()
        continueFetch(state)
        requestSnapshotIfStalled()
    }

    // MARK: Receiving a snapshot

    /// True if the message is a chunk of a manifest, which Raft must not get yet.
    mutating func holdsBack(_ message: RaftMessage, from peer: NodeID, _ state: some StoredState)
        -> Bool
    {
        guard case .snapshotChunk(let chunk) = message.body else { return false }
        guard configuration.blockCacheBytes > 0,
            chunk.number >= fetching.transfer.streamEnd,
            log.incoming?.awaits(chunk, in: message.term) == true,
            let names = BlockManifest.names(in: chunk.bytes)
        else { return false }
        guard fetching.held.first?.message != message else { return true }
        fetching.held = [.init(message: message, chunk: chunk, leader: peer, names: names)]
        fetching.fetch = [BlockFetch(names, at: chunk.point.index)]
        continueFetch(state)
        return true
    }

    /// Call it before a part of a leader's snapshot goes to the driver.
    mutating func willWrite(_ part: SnapshotPart, _ state: some StoredState) {
        guard configuration.blockCacheBytes > 0 else { return }
        if part.number == 0, let first = part.chunks.first {
            let streamEnd = BlockManifest.streamChunkCount(firstChunk: first)
            fetching.transfer = BlockExchange.Transfer(streamEnd: streamEnd)
        }
        fetching.held = []
        fetching.fetch = []
        fetching.arrivingUntil = now + configuration.requestTimeout
        // Not even the snapshot's file fits beside the old blocks. They stay if another program has
        // left less than the old data needs, because they might not fit again.
        guard let usage = disk.usage, let pool = diskPool(state), let size = log.incoming?.size,
            usage.available + usage.unfinished - size < usage.logBallast / 2,
            pool.used - DiskBudget.margin(capacity: usage.capacity) / 8 <= pool.limit,
            log.leader.map(peers.connected.contains) == true, !fetching.transfer.hasFreedBlocks
        else { return }
        fetching.transfer.hasFreedBlocks = true
        abandonSnapshot()
        becomeIncomplete()
        freeBlocks(before: part.point.index)
    }

    /// Also saves the index of the packs.
    private mutating func freeBlocks(before index: LogIndex) {
        writes.append(Write(names: [], repaired: exchange(&damage.unsaved, with: [])))
        emit(.disk(.blocks(.free(before: index))))
    }

    mutating func saveRepairs() {
        if exchange(&fetching.hasUnsavedBlocks, with: false) { freeBlocks(before: .zero) }
    }

    var hasUnsavedRepairs: Bool {
        fetching.hasUnsavedBlocks || writes.contains(where: \.names.isEmpty)
    }

    /// Call it before a leader's snapshot is saved.
    mutating func willSaveReceivedSnapshot() {
        disk.startedSnapshotBytes = 0
        fetching.requestSnapshotAt = nil
        if fetching.transfer.hasSkippedBlocks { becomeIncomplete() }
    }

    private mutating func becomeIncomplete() {
        condition.isIncomplete = true
        guard !exchange(&fetching.lacksBlocks, with: true) else { return }
        mark(.installedBeforeBlocks)
        emit(.note(.fetchingBlocks))
    }

    // MARK: Answers

    /// Local snapshots use ticket 0.
    mutating func onMissing(_ names: [BlockName], ticket: UInt64, _ state: some StoredState) {
        guard ticket > 0 else { return reportDamage(names, state) }
        guard ticket == fetching.fetch.first?.ticket else { return }
        let damaged = fetching.held.first?.names.filter {
            isDamaged($0) && !names.contains($0)
        }
        fetching.fetch[0].onLookup(missing: names + (damaged ?? []))
        if fetching.held.isEmpty, !names.isEmpty { becomeIncomplete() }
        continueFetch(state)
    }

    mutating func onReceived(_ received: [DataBlock], _ state: some StoredState) {
        let replacesCopies = received.contains { isDamaged($0.name) }
        let isFull = isOutOfSpace
        repair(with: received, state)
        guard let index = fetching.fetch.first?.index else { return }
        // A peer has blocks that do not fit yet, so this round must not end by skipping them.
        guard !isFull else { return fetching.fetch[0].beginRound() }
        let fetched = fetching.fetch[0].accept(received)
        guard !fetched.isEmpty else { return }
        mark(.blockFetched)
        // Blocks of a snapshot that is already saved must survive a crash, as repairs do.
        let isSaved = fetching.held.isEmpty
        writeBlocks(fetched, usedAt: index, damaged: isSaved || replacesCopies)
        continueFetch(state)
    }

    mutating func onUnavailable(_ names: [BlockName], from peer: NodeID, _ state: some StoredState)
    {
        guard !fetching.fetch.isEmpty else { return }
        fetching.fetch[0].onUnavailable(names, from: peer)
        continueFetch(state)
    }

    mutating func writeBlocks(_ received: [DataBlock], usedAt index: LogIndex, damaged: Bool) {
        if damaged { fetching.hasUnsavedBlocks = true }
        writes.append(Write(names: received.map(\.name)))
        emit(.disk(.blocks(.write(received, usedAt: index, damaged: damaged))))
    }

    // MARK: Fetching

    /// Takes time linear in the state, so a node that starts calls it before its first step.
    mutating func beginFetchForState(_ state: some StoredState) {
        let names = state.storedBlocks.map(\.name)
        fetching.fetch = [BlockFetch(names, at: summary.applied.index)]
    }

    mutating func continueFetch(_ state: some StoredState) {
        if let held = fetching.held.first,
            log.incoming?.awaits(held.chunk, in: log.term) != true
                || !peers.connected.contains(held.leader)
        {
            fetching.held = []
            fetching.fetch = []
        }
        if fetching.fetch.isEmpty {
            guard condition.isIncomplete, log.canTakeSnapshot, !log.isRestoring,
                now >= fetching.arrivingUntil || log.incoming == nil
                    || !followsLiveLeader
            else { return }
            beginFetchForState(state)
        }
        if isOutOfSpace { makeSpace() }
        requestBlocks()
        let ticket = fetching.ticket + 1
        let index = fetching.fetch[0].index
        if let names = fetching.fetch[0].beginBatch(ticket: ticket) {
            fetching.ticket = ticket
            emit(.disk(.blocks(.use(names, at: index, ticket: ticket))))
        }
        if fetching.fetch[0].isDone { finishFetch(state) }
    }

    /// True if the next block does not fit. `roomForBlocks` is half of what is free.
    private var isOutOfSpace: Bool {
        guard let next = fetching.fetch.first?.wanted.first else { return false }
        return writes.isEmpty && roomForBlocks <= next.length / 2
    }

    private mutating func makeSpace() {
        if let held = fetching.held.first {
            if peers.connected.contains(held.leader) { fetching.fetch[0].skipBatch(at: now) }
            return
        }
        guard let time = fetching.requestSnapshotAt else {
            // A disk that is too small must not keep the leader busy with snapshots.
            let factor = Int64(1) << min(fetching.oversizedCount, 7)
            fetching.requestSnapshotAt = now + configuration.electionUpper * 2 * factor
            fetching.oversizedCount += 1
            return emit(.raft(.trimLog))
        }
        // The data may have shrunk since the snapshot. A newer one also frees the blocks of abandoned
        // transfers that were ahead of this one.
        if now >= time { requestSnapshot() }
    }

    /// A node that is out of space still asks, to learn which blocks it need not wait for.
    private mutating func requestBlocks() {
        guard !fetching.fetch[0].wanted.isEmpty else { return }
        let sources =
            peers.connected.filter { $0 == log.leader }
            + peers.connected.filter { $0 != log.leader }
        guard let source = fetching.fetch[0].chooseSource(among: sources, at: now) else {
            if maySkipBatch { fetching.fetch[0].skipBatch(at: now) }
            return fetching.fetch[0].beginRound()
        }
        let wanted = fetching.fetch[0].wanted.prefix(BlockExchange.maxRequestCount)
        let names = wanted.prefix(bytes: roomForBlocks)
        guard fetching.fetch[0].deadline == nil, writes.count < 4,
            writes.isEmpty || names.totalLength <= roomForBlocks
        else { return }
        fetching.fetch[0].deadline = now + configuration.electionLower
        emit(.send(source, .blockRequest(names)))
    }

    /// True if the leader lacks the rest of the batch or, without one, a majority does. To wait for
    /// absent members could leave the cluster without a quorum, because of a single block.
    private var maySkipBatch: Bool {
        let asked = fetching.fetch[0].asked
        if let held = fetching.held.first { return asked[held.leader] == true }
        func lacks(_ peer: NodeID) -> Bool { asked[peer] ?? (peer == configuration.id) }
        if let leader = log.leader, followsLiveLeader { return lacks(leader) }
        return log.quorum.voters.count(where: lacks) >= log.quorum.majority
    }

    private mutating func finishFetch(_ state: some StoredState) {
        let fetch = fetching.fetch[0]
        if let held = fetching.held.popLast() {
            fetching.fetch = []
            if !fetch.skipped.isEmpty { fetching.transfer.hasSkippedBlocks = true }
            return emit(.raft(.message(held.leader, held.message)))
        }
        // The leader may have dropped the blocks with its snapshot, and be about to send a newer one.
        if let time = fetch.skippedAt, now - time < configuration.electionUpper { return }
        saveRepairs()
        guard writes.isEmpty else { return }
        fetching.fetch = []
        fetching.requestSnapshotAt = nil
        fetching.oversizedCount = 0
        condition.isIncomplete = false
        emit(.resume(at: now))
        if exchange(&fetching.lacksBlocks, with: false) {
            emit(.note(.blocksFetched(unavailable: fetch.skipped.count)))
        }
        reportDamage(fetch.skipped, state)
    }
}

extension BlockExchange {
    func checkInvariants(_ check: inout Invariants) {
        check(
            "a held chunk has a fetch for its snapshot",
            held.allSatisfy { $0.chunk.point.index == fetch.first?.index })
        check(
            "a fetch waits only for the newest lookup",
            fetch.allSatisfy { $0.ticket == nil || $0.ticket == ticket })
    }
}
