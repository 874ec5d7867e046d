// Executes the operations of a bulk in order. Unlike in a batch, each succeeds or fails on its own, and
// the commands may be spread over several log entries.
extension Bulk {
    /// Once its queries have taken this much `Work`, the remaining ones are refused as `overloaded`.
    static let maxQueryWork = 160_000
    /// The same for a badge. Its response is tiny, so this is all that bounds a bulk of them.
    static let maxBadgeWork = 20_000

    static func hasTime(for query: ServiceMessage, after work: Int) -> Bool {
        guard work >= maxBadgeWork else { return true }
        if query.isBadgeQuery { return false }
        return work < maxQueryWork
    }

    /// Answers the operations after the `earlier` results in order, until `execute` returns nil.
    func answer(
        after earlier: [Item] = [], with execute: (ServiceMessage) -> Outcome?
    ) -> [Item] {
        var bytes = earlier.reduce(0) { $0 + ($1.message?.body.count ?? 0) }
        func result(of item: Item) -> Item? {
            guard case .message(let operation) = item else { return item }
            guard operation.service != Bulk.service else { return .refused(.invalidRequest) }
            guard bytes <= Bulk.maxAnswerBytes else { return .overflow }
            switch execute(operation) {
            case .answered(let answer)?:
                bytes += answer.count
                return .message(operation.answered(answer))
            case .refused(let refusal)?: return .refused(RequestError(refusal))
            // Nodes admit no operation that has such an outcome.
            case .waiting?, .done?, .sessionOpened?: return .refused(.outcomeUnknown)
            case nil: return nil
            }
        }
        var results = earlier
        results.reserveCapacity(items.count)
        for item in items.dropFirst(earlier.count) {
            guard let result = result(of: item) else { break }
            results.append(result)
        }
        return results
    }
}

extension Outcome {
    /// Begins the results of an unfinished bulk. No answer begins with it, and no client gets it.
    fileprivate static let partialKind = UInt8.max

    /// The results so far, if this is the outcome of an unfinished bulk.
    var partialResults: [Bulk.Item]? {
        guard case .answered(let answer) = self, answer.first == Self.partialKind else {
            return nil
        }
        var reader = ByteReader(answer, in: 1..<answer.count)
        return (try? Bulk(from: &reader))?.items
    }
}

extension ReplicatedState {
    /// Executes each command as if it had an entry of its own, until the entry's work is spent.
    ///
    /// The session stores the results so far. When the bulk is in the log again, it continues after
    /// them, so each operation is executed once however often it is proposed.
    mutating func execute(
        bulk message: ServiceMessage, after earlier: [Bulk.Item] = [], _ entry: inout AppliedEntry
    ) -> Outcome {
        guard let bulk = message.bulk else { return .refused(.malformed) }
        let ticket = entry.ticket
        let results = bulk.answer(after: earlier) { command in
            if entry.stopsIfWorkIsSpent() { return nil }
            // If the client disconnects, the bulk's ticket is canceled. What a command with an
            // idempotency key was granted must survive that, because the client will ask again.
            entry.ticket = command.call != nil || command.hasIdempotencyKey ? .noCommand : ticket
            return execute(.service(command), &entry)
        }
        entry.ticket = ticket
        var answer = BulkAnswer.results(Bulk(results)).encoded()
        if results.count < bulk.items.count { answer[0] = Outcome.partialKind }
        entry.work += Work.copying(message.body.count + answer.count)
        return .answered(answer)
    }

    /// Answers all queries of a bulk from the same state.
    func answer(
        bulk message: ServiceMessage, at time: ClusterTime, work: inout Int
    ) -> ServiceMessage? {
        guard let bulk = message.bulk else { return nil }
        var results = bulk.answer { query in
            guard Bulk.hasTime(for: query, after: work) else { return nil }
            let answer = self.answer(query, at: time, work: &work)
            return answer.map { .answered($0.body) } ?? .refused(.malformed)
        }
        results += bulk.items[results.count...].map { $0.error == nil ? .overflow : $0 }
        return message.answered(BulkAnswer.results(Bulk(results)).encoded())
    }
}

extension NodeBase {
    /// Proposes the rest of a pending bulk. Returns false if the outcome leaves nothing to do.
    package mutating func continueBulk(_ number: UInt64, after outcome: Outcome) -> Bool {
        guard let results = outcome.partialResults, let pending = requests.commands[number],
            case .service(let message) = pending.operation, var rest = message.bulk
        else { return false }
        // The operations that are done are skipped, so the log need not carry them again.
        for index in rest.items.indices.prefix(results.count) where rest.items[index].error == nil {
            rest.items[index] = .refused(.rateLimited)
        }
        var load = load(of: nil)
        load.all.pendingBytes -= pending.operation.estimatedSize
        // Waiting for the limit would hold back the later commands of the node's session.
        if let limit = admission.checkRest(of: rest, by: pending.caller, load, now) {
            for index in rest.items.indices where rest.items[index].error == nil {
                rest.items[index] = .refused(limit.info.error)
                guard let client = pending.client, clients.isOpen(client) else { continue }
                _ = reject(.limit(limit), client, at: index)
            }
        }
        propose(number, as: .service(ServiceMessage(rest)))
        return true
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
