/// A read of the packs for a member, which may be this node. Each has at most one.
struct BlockLookup: Equatable, Sendable {
    /// Nil if the member has asked only by name.
    fileprivate var request: RepairRequest?
    fileprivate var unread: [BlockName]
    fileprivate var reading: [BlockName] = []
    fileprivate var found: [DataBlock] = []
    fileprivate var failed: [BlockName] = []
}

extension NodeStorage {
    /// How many members have an open request for blocks. Their further ones are ignored.
    package var blockLookupCount: Int { lookups.count }

    mutating func onBlockRequest(_ names: [BlockName], from peer: NodeID) {
        guard configuration.blockCacheBytes > 0, !lookups.contains(peer) else {
            return
        }
        lookups[peer] = BlockLookup(unread: [], reading: names)
        readBlocks(names, for: peer)
    }

    mutating func onRepairRequest(
        _ request: RepairRequest, from member: NodeID, _ state: some StoredState
    ) {
        guard configuration.blockCacheBytes > 0, !lookups.contains(member) else {
            return
        }
        var names = request.blocks.map(\.name)
        for wanted in request.blocks {
            if let own = evictedBlock(at: wanted, state), own != wanted { names.append(own.name) }
        }
        continueLookup(BlockLookup(request: request, unread: names), for: member)
    }

    private mutating func continueLookup(_ lookup: BlockLookup, for member: NodeID) {
        var lookup = lookup
        lookup.unread.removeAll(where: unwritten.contains)
        lookup.reading = lookup.unread.prefix(bytes: BlockRequest.maxPeerBytes)
        lookup.unread.removeFirst(lookup.reading.count)
        lookups[member] = lookup
        readBlocks(lookup.reading, for: member)
    }

    mutating func onRead(
        _ found: [DataBlock], damaged: [BlockName], for member: NodeID,
        _ state: inout some StoredState
    ) {
        reportDamage(damaged, state)
        guard var lookup = lookups.removeValue(forKey: member) else { return }
        guard let request = lookup.request else {
            guard peers.connected.contains(member) else { return }
            guard found.isEmpty else { return emit(.send(member, .blocks(found))) }
            // A read stops at `maxPeerBytes`, so the blocks after damaged ones may be intact.
            let unavailable = damaged.isEmpty ? lookup.reading : damaged
            return emit(.send(member, .blocksUnavailable(unavailable)))
        }
        lookup.found += found
        lookup.failed += lookup.reading.filter { name in !found.contains { $0.name == name } }
        guard lookup.unread.isEmpty else { return continueLookup(lookup, for: member) }
        let reply = makeReply(to: request, after: lookup, &state)
        if member == configuration.id { return onRepairReply(reply, from: member, state) }
        if peers.connected.contains(member) { emit(.send(member, .repairReply(reply))) }
    }

    private mutating func makeReply(
        to request: RepairRequest, after lookup: BlockLookup, _ state: inout some StoredState
    ) -> RepairReply {
        let found = Dictionary(lookup.found.map { ($0.name, $0) }) { first, _ in first }
        var reply = RepairReply(id: request.id)
        for wanted in request.blocks {
            let own = evictedBlock(at: wanted, state)
            if found[wanted.name] == nil, let own, let block = found[own.name] {
                state.load(block, into: own)
                summary = state.summary
            }
            if let copy = found[wanted.name] ?? state.copy(of: wanted) {
                reply.copies.append(copy)
            } else if let own, lookup.failed.contains(own.name) {
                if !isFetchingBlocks { reportDamagedBlock(own) }
                guard !log.isRestoring, damage.repairs.contains(own.name) else {
                    continue
                }
                let end = state.loss(of: own, extendedTo: 0)?.end ?? 0
                reply.lacks.append(RepairReply.Lack(name: wanted.name, end: end))
            }
        }
        return reply
    }

    /// This node's block in the place of another member's, unless it is in memory.
    private func evictedBlock(at other: BlockReference, _ state: some StoredState)
        -> BlockReference?
    {
        state.storedBlock(at: other).flatMap { state.isEvicted($0) ? $0 : nil }
    }
}
