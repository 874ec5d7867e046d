// What a node needs to know to admit the requests of workers to a full cluster.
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

    /// By how much a send or an acknowledgment changes the state in memory, and the state together
    /// with its packs. Nil for other commands.
    package func growth(of command: QueueCommand, in name: String) -> (memory: Int, total: Int)? {
        var (memory, sealed, overhead) = (0, 0, 0)
        func finish(_ receipt: QueueReceipt, resultBytes: Int) {
            let job = table.read(TextKey(name)) { $0.messages[receipt.message] } ?? nil
            guard let job, job.details.options.keep == .zero else { return memory += resultBytes }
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
