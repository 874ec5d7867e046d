extension Bulk {
    /// Answers the operations in order, until the answers have reached their size limit.
    func answer(with execute: (ServiceMessage) -> Outcome) -> BulkAnswer {
        var bytes = 0
        let results = items.map { item -> Item in
            guard case .message(let operation) = item else { return item }
            guard operation.service != Bulk.service else { return .refused(.invalidRequest) }
            guard bytes <= Bulk.maxAnswerBytes else { return .refused(.overloaded) }
            switch execute(operation) {
            case .answered(let answer):
                bytes += answer.count
                return .message(operation.answered(answer))
            case .refused(let refusal): return .refused(RequestError(refusal))
            // Nodes admit no operation that has such an outcome.
            case .waiting, .done, .sessionOpened: return .refused(.outcomeUnknown)
            }
        }
        return .results(Bulk(results))
    }
}

extension ReplicatedState {
    /// Executes each command as if it had an entry of its own.
    mutating func execute(bulk message: ServiceMessage, _ entry: inout AppliedEntry) -> Outcome {
        guard entry.version >= Bulk.since, let bulk = message.bulk else {
            return .refused(.malformed)
        }
        let ticket = entry.ticket
        let answer = bulk.answer { command in
            // If the client disconnects, the bulk's ticket is canceled. What a command with an
            // idempotency key was granted must survive that, because the client will ask again.
            entry.ticket = command.hasIdempotencyKey ? .noCommand : ticket
            return execute(.service(command), &entry)
        }
        entry.ticket = ticket
        return .answered(answer.encoded())
    }
}

extension NodeCore {
    /// Answers all queries of a bulk from the same state.
    func localAnswer(bulk message: ServiceMessage, at now: Instant) -> ServiceMessage? {
        let answer = message.bulk?.answer { query in
            localAnswer(query, at: now).map { .answered($0.body) } ?? .refused(.malformed)
        }
        return answer.map { message.answered($0.encoded()) }
    }
}

extension ServiceTable {
    /// Applies `finalized` to the answer of each operation.
    func finalized(bulk answer: ServiceMessage, at time: ClusterTime) -> ServiceMessage {
        guard case .results(var results)? = answer.bulkAnswer else { return answer }
        var hasChanged = false
        for index in results.items.indices {
            guard case .message(let stored) = results.items[index] else { continue }
            let current = finalized(stored, at: time)
            guard current.body != stored.body else { continue }
            results.items[index] = .message(current)
            hasChanged = true
        }
        return hasChanged ? answer.answered(BulkAnswer.results(results).encoded()) : answer
    }

    /// True if the query's service allows local reads, or those of all queries in a bulk do.
    func allowsLocalReads(_ query: ServiceMessage) -> Bool {
        guard query.service == Bulk.service else {
            return type(of: query.service)?.allowsLocalReads == true
        }
        return query.operations.allSatisfy { type(of: $0.service)?.allowsLocalReads == true }
    }
}
