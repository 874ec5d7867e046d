/// The blocks that a node is getting from its peers for a snapshot.
///
/// A follower fetches the blocks of a manifest's chunk before Raft gets that chunk. If they do not
/// fit, or nobody has them, it saves the snapshot without them. That frees its old log and blocks.
/// It is then *incomplete* (`StateCondition`) until it has fetched the rest. No file records this:
/// a node that starts is incomplete until it has found its snapshot's blocks in the packs.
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
    /// It has fetched blocks that the saved index of the packs may not list.
    fileprivate var hasUnsavedBlocks = false
    /// When an incomplete node that is out of space asks for another snapshot.
    fileprivate var requestSnapshotAt: Instant?
    /// How many snapshots in a row have not fit.
    fileprivate var oversizedCount = 0
    fileprivate var retryAt = Instant.zero

    fileprivate static let maxRequestCount = 512
}

extension NodeCore {
    /// True while the node lacks blocks of its snapshot, and is getting them from its peers.
    @inline(__always)
    package var isFetchingBlocks: Bool { blocks.exchange.lacksBlocks }

    /// This goes by the programs, because a node that lags does not know the cluster's version.
    func supportsRejoin(_ peer: NodeID) -> Bool {
        min(configuration.versions.upperBound, peering.hellos[peer]?.newestVersion ?? 0)
            >= ClusterFeature.blockRepair.version
    }

    mutating func resumeBlockExchange() {
        guard now >= blocks.exchange.retryAt else { return }
        blocks.exchange.retryAt = now + Maintenance.period
        blocks.loads.retryStalled()
        continueScan()
        continueFetch()
        requestSnapshotIfStalled()
    }

    // MARK: Receiving a snapshot

    /// True if the message is a chunk of a manifest, which Raft must not get yet.
    @inline(__always)
    package mutating func holdsBack(_ message: RaftMessage, from peer: NodeID) -> Bool {
        guard case .snapshotChunk(let chunk) = message.body else { return false }
        guard configuration.limits.blockCacheBytes > 0,
            chunk.number >= blocks.exchange.transfer.streamEnd,
            raft.awaits(chunk, in: message.term), let names = BlockManifest.names(in: chunk.bytes)
        else { return false }
        guard blocks.exchange.held.first?.message != message else { return true }
        blocks.exchange.held = [.init(message: message, chunk: chunk, leader: peer, names: names)]
        blocks.exchange.fetch = [BlockFetch(names, at: chunk.point.index)]
        continueFetch()
        return true
    }

    /// Call it before a part of a leader's snapshot goes to the driver.
    mutating func willWrite(_ part: SnapshotPart) {
        guard configuration.limits.blockCacheBytes > 0 else { return }
        if part.number == 0, let first = part.chunks.first {
            let streamEnd = BlockManifest.streamChunkCount(firstChunk: first)
            blocks.exchange.transfer = BlockExchange.Transfer(streamEnd: streamEnd)
        }
        (blocks.exchange.held, blocks.exchange.fetch) = ([], [])
        blocks.exchange.arrivingUntil = now + configuration.limits.requestTimeout
        // Not even the snapshot's file fits beside the old blocks. They stay if another program has
        // left less than the old data needs, because they might not fit again.
        guard let usage = disk.usage, let pool = diskPool, let size = raft.incoming?.size,
            usage.available + usage.unfinished - size < usage.logBallast / 2,
            pool.used - DiskBudget.margin(capacity: usage.capacity) / 8 <= pool.limit,
            raft.leader.map(supportsRejoin) == true, !blocks.exchange.transfer.hasFreedBlocks
        else { return }
        blocks.exchange.transfer.hasFreedBlocks = true
        abandonSnapshot()
        becomeIncomplete()
        freeBlocks(before: part.point.index)
    }

    /// Also saves the index of the packs.
    private mutating func freeBlocks(before index: LogIndex) {
        blocks.writes.append(NodeBlocks.Write(names: []))
        emit(.storage(.blocks(.free(before: index))))
    }

    /// Call it before a leader's snapshot is saved.
    mutating func willSaveReceivedSnapshot() {
        disk.startedSnapshotBytes = 0
        blocks.exchange.requestSnapshotAt = nil
        if blocks.exchange.transfer.hasSkippedBlocks { becomeIncomplete() }
    }

    private mutating func becomeIncomplete() {
        raft.condition.isIncomplete = true
        guard !exchange(&blocks.exchange.lacksBlocks, with: true) else { return }
        mark(.installedBeforeBlocks)
        emit(.note(.fetchingBlocks))
    }

    // MARK: Answers

    /// Local snapshots use ticket 0.
    mutating func onMissing(_ names: [BlockName], ticket: UInt64) {
        guard ticket > 0 else { return repair(names) }
        guard ticket == blocks.exchange.fetch.first?.ticket else { return }
        let damaged = blocks.exchange.held.first?.names.filter {
            isDamaged($0) && !names.contains($0)
        }
        blocks.exchange.fetch[0].onLookup(missing: names + (damaged ?? []))
        if blocks.exchange.held.isEmpty, !names.isEmpty { becomeIncomplete() }
        continueFetch()
    }

    package mutating func onBlocks(_ received: [DataBlock]) {
        let replacesCopies = received.contains { isDamaged($0.name) }
        let isFull = isOutOfSpace
        repair(with: received)
        guard let index = blocks.exchange.fetch.first?.index else { return }
        // A peer has blocks that do not fit yet, so this round must not end by skipping them.
        guard !isFull else { return blocks.exchange.fetch[0].beginRound() }
        let fetched = blocks.exchange.fetch[0].accept(received)
        guard !fetched.isEmpty else { return }
        mark(.blockFetched)
        // Blocks of a snapshot that is already saved must survive a crash, as repairs do.
        let isSaved = blocks.exchange.held.isEmpty
        write(fetched, usedAt: index, damaged: isSaved || replacesCopies)
        if isSaved { blocks.exchange.hasUnsavedBlocks = true }
        continueFetch()
    }

    package mutating func onUnavailable(_ names: [BlockName], from peer: NodeID) {
        guard !blocks.exchange.fetch.isEmpty else { return }
        blocks.exchange.fetch[0].onUnavailable(names, from: peer)
        continueFetch()
    }

    mutating func write(_ received: [DataBlock], usedAt index: LogIndex, damaged: Bool) {
        blocks.writes.append(NodeBlocks.Write(names: received.map(\.name)))
        emit(.storage(.blocks(.write(received, usedAt: index, damaged: damaged))))
    }

    // MARK: Fetching

    /// Takes time linear in the state, so a node that starts calls it before its first step.
    mutating func beginFetchForState() {
        let names = state.services.storedBlocks.map(\.name)
        blocks.exchange.fetch = [BlockFetch(names, at: state.applied.index)]
    }

    mutating func continueFetch() {
        if let held = blocks.exchange.held.first,
            !raft.awaits(held.chunk, in: raft.term) || !peering.accepts(held.leader)
        {
            (blocks.exchange.held, blocks.exchange.fetch) = ([], [])
        }
        if blocks.exchange.fetch.isEmpty {
            guard raft.condition.isIncomplete, raft.canTakeSnapshot, restoration.isEmpty,
                now >= blocks.exchange.arrivingUntil || raft.incoming == nil
                    || !raft.followsLiveLeader(at: now)
            else { return }
            beginFetchForState()
        }
        if isOutOfSpace { makeSpace() }
        requestBlocks()
        let (ticket, index) = (blocks.exchange.ticket + 1, blocks.exchange.fetch[0].index)
        if let names = blocks.exchange.fetch[0].beginBatch(ticket: ticket) {
            blocks.exchange.ticket = ticket
            emit(.storage(.blocks(.use(names, at: index, ticket: ticket))))
        }
        if blocks.exchange.fetch[0].isDone { finishFetch() }
    }

    /// True if the next block does not fit. `roomForBlocks` is half of what is free.
    private var isOutOfSpace: Bool {
        guard let next = blocks.exchange.fetch.first?.wanted.first else { return false }
        return blocks.writes.isEmpty && roomForBlocks <= next.length / 2
    }

    private mutating func makeSpace() {
        if let held = blocks.exchange.held.first {
            if supportsRejoin(held.leader) { blocks.exchange.fetch[0].skipBatch(at: now) }
            return
        }
        guard let time = blocks.exchange.requestSnapshotAt else {
            // A disk that is too small must not keep the leader busy with snapshots.
            let factor = Int64(1) << min(blocks.exchange.oversizedCount, 7)
            blocks.exchange.requestSnapshotAt = now + configuration.raft.electionUpper * 2 * factor
            blocks.exchange.oversizedCount += 1
            return stepRaft(.trimLog)
        }
        // The data may have shrunk since the snapshot. A newer one also frees the blocks of abandoned
        // transfers that were ahead of this one.
        if now >= time { requestSnapshot() }
    }

    /// A node that is out of space still asks, to learn which blocks it need not wait for.
    private mutating func requestBlocks() {
        guard !blocks.exchange.fetch[0].wanted.isEmpty else { return }
        let peers = peering.accepted.filter {
            peering.hellos[$0]?.newestVersion ?? 0 >= ClusterFeature.packs.version
        }
        let sources = peers.filter { $0 == raft.leader } + peers.filter { $0 != raft.leader }
        guard let source = blocks.exchange.fetch[0].chooseSource(among: sources, at: now) else {
            if maySkipBatch { blocks.exchange.fetch[0].skipBatch(at: now) }
            return blocks.exchange.fetch[0].beginRound()
        }
        let wanted = blocks.exchange.fetch[0].wanted.prefix(BlockExchange.maxRequestCount)
        let names = wanted.prefix(bytes: roomForBlocks)
        guard blocks.exchange.fetch[0].deadline == nil, blocks.writes.count < 4,
            blocks.writes.isEmpty || names.totalLength <= roomForBlocks
        else { return }
        blocks.exchange.fetch[0].deadline = now + configuration.raft.electionLower
        emit(.send(source, .blockRequest(names)))
    }

    /// True if the leader lacks the rest of the batch or, without one, a majority does. To wait for
    /// absent members could leave the cluster without a quorum, because of a single block.
    private var maySkipBatch: Bool {
        let asked = blocks.exchange.fetch[0].asked
        if let held = blocks.exchange.held.first { return asked[held.leader] == true }
        // An older program does not answer if it has none of the blocks.
        func lacks(_ peer: NodeID) -> Bool {
            asked[peer].map { $0 || peering.accepts(peer) && !supportsRejoin(peer) }
                ?? (peer == configuration.id)
        }
        if let leader = raft.leader, raft.followsLiveLeader(at: now) { return lacks(leader) }
        return raft.quorum.voters.count(where: lacks) >= raft.quorum.majority
    }

    private mutating func finishFetch() {
        let fetch = blocks.exchange.fetch[0]
        if let held = blocks.exchange.held.popLast() {
            blocks.exchange.fetch = []
            if !fetch.skipped.isEmpty { blocks.exchange.transfer.hasSkippedBlocks = true }
            return stepRaft(.message(held.leader, held.message))
        }
        // The leader may have dropped the blocks with its snapshot, and be about to send a newer one.
        if let time = fetch.skippedAt, now - time < configuration.raft.electionUpper { return }
        if exchange(&blocks.exchange.hasUnsavedBlocks, with: false) { freeBlocks(before: .zero) }
        guard blocks.writes.isEmpty else { return }
        (blocks.exchange.fetch, blocks.exchange.requestSnapshotAt) = ([], nil)
        blocks.exchange.oversizedCount = 0
        raft.condition.isIncomplete = false
        maintenance.scheduleResume(now)
        if exchange(&blocks.exchange.lacksBlocks, with: false) {
            emit(.note(.blocksFetched(unavailable: fetch.skipped.count)))
        }
        repair(fetch.skipped)
    }
}
