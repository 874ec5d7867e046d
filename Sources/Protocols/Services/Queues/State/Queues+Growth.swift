// What a node needs to know to admit the requests of workers to a full cluster. Only reads.
extension Queues {
    package enum LeaseStatus {
        case held
        /// The job has left the queue.
        case finished
        /// The job is still there, but the delivery has ended.
        case lost
        /// This replica has not applied the delivery yet.
        case unknown
    }

    package func status(of receipt: QueueReceipt, in name: String) -> LeaseStatus {
        guard receipt.delivery <= lastNumber else { return .unknown }
        guard contains(receipt.message, in: name) else { return .finished }
        return table.read(TextKey(name)) { $0.isCurrent(receipt) } == true ? .held : .lost
    }

    /// How many jobs receives would get now, without waiting.
    package func deliverableCount(in name: String) -> Int {
        table.read(TextKey(name)) { queue in
            guard queue.consumers.isEmpty, queue.index.hasNext else { return 0 }
            // The time is unknown here, so all recorded deliveries count against the rate.
            return min(queue.view(at: .zero).ready, queue.control.throttle.allowance(at: .zero))
        } ?? 0
    }

    /// What takes room in a queue, as a sentence for a worker that cannot add to it.
    package func contents(of name: String, at time: ClusterTime) -> String {
        let queue = table[TextKey(name)] ?? Queue()
        let expiry = queue.deduplications.firstExpiry.map { max($0.key.time - time, .zero) }
        let seconds = ((expiry?.milliseconds ?? 0) + 999) / 1_000
        let parts = [
            (queue.messages.count - queue.index.dead.count, "unfinished jobs"),
            (queue.index.dead.count, "dead letters"),
            (queue.finished.count, "finished jobs that are kept"),
            (queue.deduplications.count, "dedup IDs, of which the first expires in \(seconds) s"),
        ].filter { $0.0 > 0 }.map { "\($0) \($1)" }
        return
            "The queue \(name) holds \(parts.isEmpty ? "nothing" : parts.joined(separator: ", "))"
    }

    /// By how much a send or an acknowledgment changes the state in memory, and the state together
    /// with its packs. Nil for other commands.
    package func growth(of command: QueueCommand, in name: String) -> (memory: Int, total: Int)? {
        var memory = 0
        var sealed = 0
        var overhead = 0
        func finish(_ receipt: QueueReceipt, resultBytes: Int) {
            let job = table.read(TextKey(name)) { $0.messages[receipt.message] } ?? nil
            guard let job, !job.isKept else { return memory += resultBytes }
            memory -= job.size.estimated
            sealed -= max(job.body.savedBytes, 0)
        }
        switch command {
        case .send(let new):
            memory = QueuedMessage(new, origin: nil, at: .zero).size.estimated
            if case let length = new.deduplicationID.utf8.count, length > 0 {
                memory += DeduplicationRecord.overheadBytes + 2 * length
            }
            // The total omits this, because only the first job of a pipeline has it.
            if !table.contains(TextKey(name)) { overhead = Self.overhead.estimated }
        case .acknowledge(let receipts): for receipt in receipts { finish(receipt, resultBytes: 0) }
        case .complete(let receipt, let result): finish(receipt, resultBytes: result?.count ?? 0)
        default: return nil
        }
        return (memory + overhead, memory + sealed)
    }
}
