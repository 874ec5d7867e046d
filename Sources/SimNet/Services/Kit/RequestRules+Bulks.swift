// Which operations of a bulk a node must reject, and a way to observe which ones it did reject.
extension RequestRules {
    /// The validity of each operation of a bulk; nil where no rule covers it.
    package static func validity(ofOperationsIn bulk: Bulk, isQuery: Bool) -> [Bool?] {
        var grants = 0
        return bulk.items.map { item in
            guard let operation = item.message, operation.isQuery == isQuery,
                operation.service != Bulk.service, isValid(operation) != false
            else { return false }
            var count = 0
            for part in operation.batch?.commands ?? [operation] {
                guard belongsInBulk(part) else { return false }
                guard let wait = wait(ofGrant: part) else { continue }
                guard wait == .zero else { return false }
                count += 1
            }
            grants += count
            return count > 0 && grants > maxBatchGrants ? false : isValid(operation)
        }
    }

    private static func belongsInBulk(_ message: ServiceMessage) -> Bool {
        if case .signal? = message.chatQuery?.subject { return false }
        if case .rooms(name: nil, _, _)? = message.chatQuery?.subject { return false }
        if case .inbox? = message.chatQuery?.subject { return false }
        if case .create? = message.roomCommand?.action { return false }
        if case .deleteRoom? = message.roomCommand?.action { return false }
        return [Locks.number, Queues.number, Cache.number, Registers.number, Chat.number]
            .contains(message.service) || message.command(to: Images.self) == .remove
    }

    /// How long a command that is granted something may wait; nil for other messages.
    private static func wait(ofGrant message: ServiceMessage) -> Interval? {
        if case .acquire(let options)? = message.command(to: Locks.self) { return options.wait }
        switch message.command(to: Queues.self) {
        case .receive(let options)?: return options.wait
        case .awaitJob(_, let wait)?: return wait
        default: return nil
        }
    }
}

extension Node {
    /// The error for each of the `count` operations of a bulk that the node has just received, or
    /// nil for one that it has admitted. Nil if it has not judged them. The node must not have
    /// deferred the bulk. It knows its clients under other IDs, so its newest bulk is taken.
    package func refusals(
        ofBulkFrom client: ConnectionID, count: Int, isQuery: Bool, _ effects: [NodeEffect]
    ) -> [RequestError?]? {
        for case .reply(client, let message) in effects {
            switch message {
            case .serviceFailed(Bulk.service, _, let error):
                return [RequestError?](repeating: error, count: count)
            case .answered(let answer) where answer.service == Bulk.service:
                guard case .results(let results)? = answer.bulkAnswer else { return nil }
                return results.items.map(\.error)
            case .positionRequired: return nil
            default: break
            }
        }
        var newest: Bulk?
        if isQuery {
            for (_, read) in base.requests.reads { newest = read.query?.bulk ?? newest }
        } else {
            for (_, command) in base.requests.commands {
                if case .service(let message) = command.operation {
                    newest = message.bulk ?? newest
                }
            }
        }
        return newest?.items.map(\.error)
    }
}
