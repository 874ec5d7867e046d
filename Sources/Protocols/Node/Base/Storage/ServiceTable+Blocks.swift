// Finds the payloads that an answer needs.
extension ServiceTable {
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
