/// A provisional delivery costs an attempt once it is confirmed, and none if its worker never
/// responds. Only a worker that asked for one gets one.
package struct AttemptChecker: QueueHistoryChecker {
    package static let name = "attempts"
    /// How many deliveries were checked.
    package private(set) var exercised = 0

    package var pendingRequests: [OperationID: [QueueRequest]] = [:]
    /// The deliveries of each job that clients have received.
    private var deliveries: [UInt64: [Delivery]] = [:]
    /// The receipts that a worker has sent, and those that it has extended successfully.
    private var used: Set<QueueReceipt> = []
    private var confirmed: Set<QueueReceipt> = []
    /// The jobs and queues for which a client may have asked to get attempts back.
    private var refundedJobs: Set<UInt64> = []
    private var revivedQueues: Set<String> = []

    package init() {}

    package mutating func began(_ request: QueueRequest) {
        used.formUnion(request.command?.receipts ?? [])
        switch request.command {
        case .refund(let receipt, _)?: refundedJobs.insert(receipt.message)
        case .retryJob(let id)?: refundedJobs.insert(id)
        case .revive?: revivedQueues.insert(request.queue)
        default: break
        }
    }

    package mutating func ended(
        _ request: QueueRequest, _ answer: QueueAnswer?, _ client: ClientID, at now: Instant
    ) throws(Violation) {
        switch (request.command, answer) {
        case (let command?, .extended?): confirmed.formUnion(command.receipts)
        case (.receive(let options)?, .received(let found)?):
            for delivery in found { try check(delivery, options, request.queue) }
        default: break
        }
    }

    private mutating func check(
        _ delivery: Delivery, _ options: ReceiveOptions, _ queue: String
    ) throws(Violation) {
        exercised += 1
        let id = delivery.receipt.message
        let number = delivery.receipt.delivery
        try Self.require(
            options.isProvisional || !delivery.isProvisional,
            "job \(id) of queue \(queue) is delivered provisionally to a worker that did not ask for that"
        )
        for earlier in deliveries[id] ?? [] where earlier.receipt.delivery < number {
            if confirmed.contains(earlier.receipt) {
                try Self.require(
                    delivery.count > earlier.count || refundedJobs.contains(id)
                        || revivedQueues.contains(queue),
                    "attempt \(earlier.count) of job \(id) in queue \(queue) was confirmed, and then refunded"
                )
            } else if earlier.isProvisional, !used.contains(earlier.receipt) {
                // Each number in between may be a delivery that no client saw.
                try Self.require(
                    delivery.count - earlier.count < number - earlier.receipt.delivery,
                    "attempt \(earlier.count) of job \(id) in queue \(queue) was never confirmed, but is used up"
                )
            }
        }
        deliveries[id] = (deliveries[id] ?? []).suffix(4) + [delivery]
    }
}
