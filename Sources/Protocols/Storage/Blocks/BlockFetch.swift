/// Gets those of a snapshot's blocks that the packs lack.
///
/// The names are looked up in batches. In a *round*, each connected peer in turn is asked for what is
/// still missing of a batch, until it has no more of it or does not answer.
struct BlockFetch: Equatable, Sendable {
    /// The index of the snapshot.
    let index: LogIndex
    private var unchecked: [BlockName]
    /// Identifies the lookup in progress.
    private(set) var ticket: UInt64?
    /// What `source` may have.
    private(set) var wanted: [BlockName] = []
    /// What `source` lacks.
    private var denied: [BlockName] = []
    private(set) var source: NodeID?
    /// The earlier sources of this round, each with whether it has answered for all blocks.
    private(set) var asked = SortedMap<NodeID, Bool>()
    /// When the request in flight times out.
    var deadline: Instant?
    /// The blocks that the fetch has gone on without.
    private(set) var skipped: [BlockName] = []
    /// When it last skipped any.
    private(set) var skippedAt: Instant?

    private static let batchCount = 2_048

    init(_ names: [BlockName], at index: LogIndex) {
        self.index = index
        unchecked = names
    }

    var isDone: Bool { ticket == nil && wanted.isEmpty && unchecked.isEmpty }

    /// The names to look up next; nil while a batch is in progress, and after the last one.
    mutating func beginBatch(ticket: UInt64) -> [BlockName]? {
        guard self.ticket == nil, wanted.isEmpty, !unchecked.isEmpty else { return nil }
        self.ticket = ticket
        beginRound()
        let names = Array(unchecked.suffix(Self.batchCount))
        unchecked.removeLast(names.count)
        return names
    }

    mutating func onLookup(missing: [BlockName]) {
        ticket = nil
        wanted = missing
    }

    mutating func beginRound() {
        source = nil
        asked = [:]
        deadline = nil
    }

    /// The peer to ask; nil at the end of the round.
    mutating func chooseSource(among peers: [NodeID], at now: Instant) -> NodeID? {
        if let source, !peers.contains(source) || deadline ?? .distantFuture <= now {
            leaveSource(hasAnswered: false)
        }
        if source == nil { source = peers.first { !asked.contains($0) } }
        return source
    }

    /// Returns the blocks that were wanted.
    mutating func accept(_ received: [DataBlock]) -> [DataBlock] {
        let names = remove(received.map(\.name))
        if wanted.isEmpty { leaveSource(hasAnswered: true) }
        return received.filter { names.contains($0.name) }
    }

    mutating func onUnavailable(_ names: [BlockName], from peer: NodeID) {
        guard peer == source else { return }
        denied += remove(names)
        if wanted.isEmpty { leaveSource(hasAnswered: true) }
    }

    mutating func skipBatch(at now: Instant) {
        skipped += exchange(&wanted, with: []) + exchange(&denied, with: [])
        skippedAt = now
    }

    /// Returns the names that were wanted.
    private mutating func remove(_ names: [BlockName]) -> [BlockName] {
        let answered = Set(names)
        let found = wanted.filter(answered.contains)
        wanted.removeAll(where: answered.contains)
        if !found.isEmpty { deadline = nil }
        return found
    }

    private mutating func leaveSource(hasAnswered: Bool) {
        if let source { asked[source] = hasAnswered }
        wanted += exchange(&denied, with: [])
        source = nil
        deadline = nil
    }
}
