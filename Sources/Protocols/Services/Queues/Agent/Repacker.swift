/// Frees the disk space of finished jobs that share their blocks with unfinished ones, while this node
/// leads. It repacks one block at a time.
///
/// Repacking writes the remaining jobs again, so it waits until the space is needed. It also leaves a
/// block alone that has changed since the last period, because workers may be about to empty it.
struct Repacker: Equatable, Sendable {
    /// Where the search through all blocks continues.
    private var searchFrom: Pair<TextKey, UInt64>?
    /// The results of the last search, and what is left of the one before. The best comes last.
    private var found: [SparseBlock] = []
    private var due: [SparseBlock] = []
    /// The number of the command in flight.
    private var request: UInt64?

    /// How many blocks one period visits, and how many of them it may repack.
    private static let maxSearched = 4_096
    private static let maxFound = 64

    mutating func runPeriodicWork(_ node: inout AgentContext) {
        guard node.isActiveLeader, case let pressure = node.diskPressure, pressure != .none,
            let queues = node.state.services.state(of: Queues.self)
        else {
            found = []
            due = []
            return
        }
        if due.isEmpty {
            // How many bytes may be written for each that is freed. Workers must not be left waiting.
            let maxCost = pressure == .high ? 1 : node.isHeadroomInUse ? maximumSnapshotChunk : 8
            let sparse = queues.sparseBlocks(
                from: &searchFrom, limit: Self.maxSearched, at: node.clusterTime
            ).filter { $0.deadBytes * maxCost >= $0.liveBytes }
            let sorted = sparse.sorted { $0.deadBytes * $1.liveBytes < $1.deadBytes * $0.liveBytes }
            due = exchange(&found, with: sorted.suffix(Self.maxFound))
        }
        repackNext(&node)
    }

    mutating func onOutcome(of number: UInt64, _ node: inout AgentContext) {
        guard number == request else { return }
        request = nil
        repackNext(&node)
    }

    mutating func onAbandoned(_ number: UInt64) {
        if number == request { request = nil }
    }

    /// The wait for the next block has ended.
    mutating func onBlockRead(isLoaded: Bool, _ node: inout AgentContext) {
        if !isLoaded { _ = due.popLast() }
        repackNext(hasJustRead: isLoaded, &node)
    }

    var resourceCounts: [(name: StaticString, count: Int)] {
        [("blocks that are being repacked", request == nil ? 0 : 1)]
    }

    func digest(into digest: inout Digest) {
        if let request { digest.combine(request) }
    }

    /// A block that has just been read may itself exceed the cache, so the room is checked before that.
    private mutating func repackNext(hasJustRead: Bool = false, _ node: inout AgentContext) {
        guard request == nil, node.isActiveLeader,
            let queues = node.state.services.state(of: Queues.self)
        else { return }
        while let block = due.last,
            !queues.isUnchanged(block) || node.isDamaged(payloadBlock: block.number)
        {
            due.removeLast()
        }
        guard let block = due.last, hasJustRead || node.hasRoomToRepack(bytes: block.liveBytes)
        else { return }
        if let stored = node.state.payloadBlock(block.number), node.awaits([stored], for: .repack) {
            return
        }
        due.removeLast()
        request = node.submit(.service(.queue(block.queue.text, queues.command(repacking: block))))
    }
}
