/// The blocks that a node is getting from its peers, or reading for them.
struct BlockExchange: Equatable, Sendable {
    /// A chunk of the manifest of a leader's snapshot. Raft gets it only once the packs have all
    /// blocks that it names, so a saved snapshot is always complete.
    struct Fetch: Equatable, Sendable {
        let message: RaftMessage
        let chunk: SnapshotChunk
        let leader: NodeID
        /// Nil until the driver has looked them up.
        var missing: [BlockName]?
        /// When to ask the leader, or ask it again.
        var requestAt = Instant.zero
    }

    struct Repair: Equatable, Sendable {
        let usedAt: LogIndex
        let deadline: Instant
    }

    /// At most one.
    fileprivate var fetch: [Fetch] = []
    /// Identifies the lookup for the newest fetch.
    fileprivate var ticket: UInt64 = 0
    /// The number of the first chunk after the stream of the snapshot that is arriving.
    var streamEnd = Int.max
    var repairs = OrderedMap<BlockName, Repair>()
    /// The peers for which a read is in progress.
    fileprivate var readers: [NodeID] = []
    /// When the scan continues; nil while the driver is at it.
    fileprivate var scanAt: Instant? = .zero
    fileprivate var hasPassFoundDamage = false
    fileprivate var retryAt = Instant.zero

    fileprivate static let maxRepairs = BlockRequest.maxScanCount
    /// The scan verifies 1 MiB a second, and rests for this many `blockIdleTime`s between passes.
    fileprivate static let scanBytes = 256 << 10
    fileprivate static let scanPause: Int64 = 1_440
}

extension NodeCore {
    mutating func resumeBlockExchange() {
        guard now >= blocks.exchange.retryAt else { return }
        blocks.exchange.retryAt = now + Maintenance.period
        blocks.loads.retryStalled()
        for (name, repair) in blocks.exchange.repairs where repair.deadline <= now {
            blocks.exchange.repairs[name] = nil
        }
        requestRepairs()
        requestMissingBlocks()
        guard let time = blocks.exchange.scanAt, time <= now, blocks.writes.isEmpty,
            blocks.exchange.repairs.isEmpty, state.services.blockSizes.stored > 0
        else { return }
        blocks.exchange.scanAt = nil
        emit(.storage(.blocks(.scan(bytes: BlockExchange.scanBytes))))
    }

    // MARK: Serving

    package mutating func onBlockRequest(_ names: [BlockName], from peer: NodeID) {
        guard configuration.limits.blockCacheBytes > 0, !blocks.exchange.readers.contains(peer)
        else { return }
        blocks.exchange.readers.append(peer)
        readBlocks(names, for: peer)
    }

    mutating func onRead(_ found: [DataBlock], damaged: [BlockName], for peer: NodeID) {
        blocks.exchange.readers.removeAll { $0 == peer }
        if !found.isEmpty, peering.accepts(peer) { emit(.send(peer, .blocks(found))) }
        repair(damaged, usedAt: .zero)
    }

    package mutating func onBlocks(_ received: [DataBlock]) {
        for block in received {
            guard let repair = blocks.exchange.repairs.removeValue(forKey: block.name) else {
                continue
            }
            mark(.blockRepaired)
            emit(.note(.blockRepaired(block.name)))
            write([block], usedAt: repair.usedAt, damaged: true)
        }
        guard let fetch = blocks.exchange.fetch.first, let missing = fetch.missing else { return }
        let wanted = Set(missing)
        let fetched = received.filter { wanted.contains($0.name) }
        guard !fetched.isEmpty else { return }
        mark(.blockFetched)
        write(fetched, usedAt: fetch.chunk.point.index, damaged: false)
        let found = Set(fetched.map(\.name))
        blocks.exchange.fetch[0].missing = missing.filter { !found.contains($0) }
        blocks.exchange.fetch[0].requestAt = now
        continueFetch()
    }

    private mutating func write(_ received: [DataBlock], usedAt index: LogIndex, damaged: Bool) {
        blocks.writes.append(NodeBlocks.Write(names: received.map(\.name)))
        emit(.storage(.blocks(.write(received, usedAt: index, damaged: damaged))))
    }

    // MARK: Catching up

    /// True if the message is a chunk of a manifest, which Raft must not get yet.
    @inline(__always)
    package mutating func holdsBack(_ message: RaftMessage, from peer: NodeID) -> Bool {
        guard case .snapshotChunk(let chunk) = message.body else { return false }
        guard configuration.limits.blockCacheBytes > 0, chunk.number >= blocks.exchange.streamEnd,
            raft.awaits(chunk, in: message.term), let names = BlockManifest.names(in: chunk.bytes)
        else { return false }
        guard blocks.exchange.fetch.first?.message != message else { return true }
        blocks.exchange.fetch = [BlockExchange.Fetch(message: message, chunk: chunk, leader: peer)]
        blocks.exchange.ticket += 1
        let ticket = blocks.exchange.ticket
        emit(.storage(.blocks(.use(names, at: chunk.point.index, ticket: ticket))))
        return true
    }

    /// Local snapshots use ticket 0.
    mutating func onMissing(_ names: [BlockName], ticket: UInt64) {
        guard ticket > 0 else { return repair(names, usedAt: state.applied.index) }
        guard ticket == blocks.exchange.ticket, !blocks.exchange.fetch.isEmpty else { return }
        blocks.exchange.fetch[0].missing = names
        continueFetch()
    }

    mutating func continueFetch() {
        requestMissingBlocks()
        guard blocks.exchange.fetch.first?.missing == [],
            let fetch = blocks.exchange.fetch.popLast()
        else { return }
        stepRaft(.message(fetch.leader, fetch.message))
    }

    private mutating func requestMissingBlocks() {
        guard let fetch = blocks.exchange.fetch.first else { return }
        guard raft.awaits(fetch.chunk, in: fetch.message.term), peering.accepts(fetch.leader) else {
            return blocks.exchange.fetch = []
        }
        guard let missing = fetch.missing, !missing.isEmpty, fetch.requestAt <= now,
            blocks.writes.count < 4, roomForBlocks > 0
        else { return }
        blocks.exchange.fetch[0].requestAt = now + configuration.raft.electionLower
        emit(.send(fetch.leader, .blockRequest(missing.prefix(bytes: roomForBlocks))))
    }

    // MARK: Repair

    /// Asks all peers for blocks that are damaged, or that the state uses and the packs lack.
    mutating func repair(_ names: [BlockName], usedAt index: LogIndex) {
        // The blocks of a state that a snapshot is replacing are already freed.
        guard !names.isEmpty, restoration.isEmpty else { return }
        let count = blocks.exchange.repairs.count
        for name in names.prefix(BlockExchange.maxRepairs - count)
        where !blocks.exchange.repairs.contains(name)
            && !blocks.writes.contains(where: { $0.names.contains(name) })
        {
            blocks.exchange.repairs[name] = BlockExchange.Repair(
                usedAt: index, deadline: now + configuration.limits.requestTimeout)
            emit(.note(.blockDamaged(name)))
        }
        if blocks.exchange.repairs.count > count { requestRepairs() }
    }

    private mutating func requestRepairs() {
        guard !blocks.exchange.repairs.isEmpty else { return }
        let names = blocks.exchange.repairs.map(\.key)
        for peer in peering.accepted
        where peering.hellos[peer]?.newestVersion ?? 0 >= BlockManifest.since {
            emit(.send(peer, .blockRequest(names)))
        }
    }

    mutating func onScanned(damaged: [BlockName], isLast: Bool) {
        repair(damaged, usedAt: .zero)
        // A repair may have failed, so a pass that has found damage is soon repeated.
        let hasFoundDamage = blocks.exchange.hasPassFoundDamage || !damaged.isEmpty
        let idleTimes = !isLast ? 0 : hasFoundDamage ? 1 : BlockExchange.scanPause
        blocks.exchange.scanAt = now + configuration.limits.blockIdleTime * idleTimes
        blocks.exchange.hasPassFoundDamage = hasFoundDamage && !isLast
    }
}
