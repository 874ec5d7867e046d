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
        var size = QueueSize()
        func finish(_ receipt: QueueReceipt, resultBytes: Int) {
            let job = table.read(TextKey(name)) { $0.messages[receipt.message] } ?? nil
            if let job, job.details.options.keep == .zero {
                size -= job.size
            } else {
                size += QueueSize(resultBytes)
            }
        }
        switch command {
        case .send(let new):
            size = QueuedMessage(new, origin: nil, at: .zero).size
            if case let length = new.deduplicationID.utf8.count, length > 0 {
                size += QueueSize(DeduplicationRecord.overheadBytes + 2 * length)
            }
            if !table.contains(TextKey(name)) { size.estimated += Self.overhead.estimated }
        case .acknowledge(let receipts): for receipt in receipts { finish(receipt, resultBytes: 0) }
        case .complete(let receipt, let result): finish(receipt, resultBytes: result?.count ?? 0)
        default: return nil
        }
        return (size.estimated, size.nominal)
    }
}
