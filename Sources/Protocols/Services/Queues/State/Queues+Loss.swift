/// What becomes of the jobs of a block that an operator gives up.
/// Changes the queue that uses the block, `lastNumber` and `payloads`.
extension Queues {
    /// Replaces a lost body.
    package static let lostBody = Array("null".utf8)
    /// The last error of a job that had not finished when its body was lost.
    package static let lostError = "payload lost"

    public func users(ofPayloadBlock block: UInt64) -> PayloadUsers? {
        for (name, _) in sealedQueues {
            if case let users?? = table.read(name, { $0.users(of: block, name: name.text) }) {
                return users
            }
        }
        return nil
    }

    public mutating func giveUp(payloadBlock block: UInt64, _ entry: inout AppliedEntry) {
        if let users = users(ofPayloadBlock: block) {
            var work = QueueWork(lastNumber: lastNumber, entry)
            change(TextKey(users.key), &entry, &work) { $0.dropPayloads(of: users, &$1, &$2) }
            lastNumber = work.lastNumber
            entry.changed.append(ServiceKey(Self.number, TextKey(users.key)))
        }
        payloads.remove(block)
    }
}

extension Queue {
    func users(of block: UInt64, name: String) -> PayloadUsers? {
        guard let use = blocks?.value.uses[block] else { return nil }
        func find(
            _ range: ClosedRange<UInt64>?, in table: MessageTable,
            _ payload: (QueuedMessage) -> Payload?
        ) -> [UInt64] {
            guard let range else { return [] }
            var found: [UInt64] = []
            for (number, message) in table.elements(from: range.lowerBound) {
                guard number <= range.upperBound else { break }
                if payload(message)?.span?.blocks.contains(block) == true { found.append(number) }
            }
            return found
        }
        let bodies = [messages, finished].flatMap { find(use.bodies, in: $0, \.body) }
        return PayloadUsers(
            key: name, bodies: bodies.sorted(), results: find(use.results, in: finished, \.result))
    }

    /// Unfinished jobs become dead letters, so that their end is visible.
    fileprivate mutating func dropPayloads(
        of users: PayloadUsers, _ entry: inout AppliedEntry, _ work: inout QueueWork
    ) {
        for number in users.all {
            guard let old = message(number) else { continue }
            var new = old
            if users.bodies.contains(number) { new.body = .inline(Queues.lostBody) }
            if users.results.contains(number) {
                new.details.result = nil
                new.details.isResultDropped = true
            }
            replace(old, with: new, number)
            entry.work += 2 * Work.item
            guard old.jobState != .done, old.jobState != .dead else { continue }
            if old.jobState == .delayed { endDelay(number, entry) }
            var failure = JobFailure()
            failure.error = Queues.lostError
            failure.isFinal = true
            fail(number, .failed, failure, &entry, &work)
        }
        deliver(&entry, &work)
    }
}
