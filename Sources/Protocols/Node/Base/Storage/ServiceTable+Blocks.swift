// The blocks of chat history and of the `PayloadStore`, as one set. Moving them between memory and
// packs does not change the replicated content.
extension ServiceTable {
    package var blockSizes: BlockSizes {
        var sizes = chat.rooms.blockSizes
        sizes.replace(with: payloadSizes)
        return sizes
    }

    package mutating func load(_ block: DataBlock, into reference: BlockReference) {
        guard reference.owner == .payloads else { return chat.rooms.load(block, into: reference) }
        changePayloads { $0.load(block) }
    }

    /// Makes the state independent of packs. Returns false if `read` lacks a block.
    package mutating func loadAll(_ read: (BlockName) -> DataBlock?) -> Bool {
        changePayloads { _ = $0.loadAll(read) }
        return chat.rooms.loadAll(read) && payloadSizes.stored == 0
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
