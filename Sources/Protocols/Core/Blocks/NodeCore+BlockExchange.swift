/// The blocks that a node is getting from the leader, for a snapshot.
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

    /// At most one.
    fileprivate var fetch: [Fetch] = []
    /// Identifies the lookup for the newest fetch.
    fileprivate var ticket: UInt64 = 0
    /// The number of the first chunk after the stream of the snapshot that is arriving.
    var streamEnd = Int.max
    fileprivate var retryAt = Instant.zero
}

extension NodeCore {
    mutating func resumeBlockExchange() {
        guard now >= blocks.exchange.retryAt else { return }
        blocks.exchange.retryAt = now + Maintenance.period
        resumeRepairs()
        requestMissingBlocks()
    }

    package mutating func onBlocks(_ received: [DataBlock]) {
        repair(with: received)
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

    mutating func write(_ received: [DataBlock], usedAt index: LogIndex, damaged: Bool) {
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
}
