// The blocks of chat history and of the `PayloadStore`, as one set. Moving them between memory and
// packs does not change the replicated content.
extension ServiceTable {
    @inline(__always)
    package var blockSizes: BlockSizes {
        var sizes = chat.rooms.blockSizes
        sizes.replace(with: payloadSizes)
        return sizes
    }

    /// Takes time linear in the state.
    package var storedBlocks: [BlockReference] { chat.rooms.storedBlocks + payloads.storedBlocks }

    /// False also for a block that has changed or is gone.
    package func isEvicted(_ block: BlockReference) -> Bool {
        block.owner == .payloads ? payloads.isEvicted(block) : chat.rooms.isEvicted(block)
    }

    /// The copy that the state now has in the same place.
    func storedBlock(at other: BlockReference) -> BlockReference? {
        guard case .history(let room) = other.owner else {
            return payloads.reference(to: other.number)
        }
        return chat.rooms.blocks(of: room, holding: [other.number]).first {
            $0.number == other.number
        }
    }

    /// Makes any member's copy of a block from memory; nil if the block is evicted or has changed.
    func copy(of block: BlockReference) -> DataBlock? {
        block.owner == .payloads ? payloads.copy(named: block.name) : chat.rooms.copy(of: block)
    }

    package mutating func load(_ block: DataBlock, into reference: BlockReference) {
        guard reference.owner == .payloads else { return chat.rooms.load(block, into: reference) }
        changePayloads { $0.load(block) }
    }

    /// The copy must be durable.
    package mutating func evict(_ block: BlockReference) {
        if block.owner == .payloads {
            changePayloads { $0.evict(block) }
        } else {
            chat.rooms.evict(block)
        }
    }

    /// Makes the state independent of packs. Returns false if `read` lacks a block.
    package mutating func loadAll(_ read: (BlockName) -> DataBlock?) -> Bool {
        changePayloads { _ = $0.loadAll(read) }
        return chat.rooms.loadAll(read) && payloadSizes.stored == 0
    }

    /// Visits the next blocks, and gives a copy to about `maxBytes` of those that are cold.
    ///
    /// - Parameter isCold: Gets the time of a block's last change, and whether it is closed.
    package mutating func sweep(
        _ sweep: inout BlockSweep, maxBytes: Int, isCold: (ClusterTime, Bool) -> Bool
    ) -> BlockSweep.Found {
        var found = BlockSweep.Found()
        if sweep.payloadBlock == nil {
            found = chat.rooms.sweep(&sweep, maxBytes: maxBytes, isCold: isCold)
        }
        guard found.isLast else { return found }
        if payloadSizes.resident == 0 { sweep.payloadBlock = nil }
        changePayloads { $0.sweep(&sweep, into: &found, maxBytes: maxBytes) { isCold($0, true) } }
        return found
    }

    /// The stored blocks that `finalized` reads, except unavailable ones that it can do without.
    func blocks(readByAnswer answer: ServiceMessage, isUnavailable: (BlockName) -> Bool)
        -> [BlockReference]
    {
        if case .results(let results)? = answer.bulkAnswer {
            return results.items.compactMap(\.message).flatMap {
                blocks(readByAnswer: $0, isUnavailable: isUnavailable)
            }
        }
        if case .done(let answers)? = answer.batchAnswer {
            return answers.flatMap { blocks(readByAnswer: $0, isUnavailable: isUnavailable) }
        }
        return payloadBlocks(of: answer.service) { $0.payloadBlocks(readByAnswer: answer) }.filter {
            !isUnavailable($0.name)
                || type(of: answer.service)?.mayOmitPayloads(from: answer) != true
        }
    }
}
