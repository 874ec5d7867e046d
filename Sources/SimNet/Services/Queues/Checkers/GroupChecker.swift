/// The jobs of a group are delivered in order, and no two of them are leased at once, even if the
/// first is canceled or purged while its worker runs.
package struct GroupChecker: QueueHistoryChecker {
    package static let name = "groups"
    /// How many deliveries of grouped jobs were checked.
    package private(set) var exercised = 0

    private struct Group: Hashable, Sendable {
        let queue: String
        let name: String
    }

    package var pendingRequests: [OperationID: [QueueRequest]] = [:]
    private var lostJobs: Set<UInt64> = []
    private var leases = DeliveryLeases<Group>(extensionMayEnd: true)
    /// The most recent deliveries of each group.
    private var deliveries: [Group: [QueueReceipt]] = [:]
    /// When each grouped job was requested, if that was confirmed.
    private var sentAt: [UInt64: Instant] = [:]
    /// A dead letter that is sent again joins the end of its group.
    private var retried: Set<UInt64> = []
    private var revivals: [String: RequestSpan] = [:]

    private static let maxDeliveries = 16

    package init() {}

    package mutating func lost(jobs: [UInt64]) { lostJobs.formUnion(jobs) }

    package mutating func began(_ request: QueueRequest) {
        leases.began(request)
        switch request.command {
        case .retryJob(let id)?: retried.insert(id)
        case .revive?: revivals[request.queue, default: RequestSpan()].begin()
        default: break
        }
    }

    package mutating func ended(
        _ request: QueueRequest, _ answer: QueueAnswer?, _ client: ClientID, at now: Instant
    ) throws(Violation) {
        leases.ended(request, answer)
        switch (request.command, answer) {
        case (.revive?, _): revivals[request.queue]?.end(request, at: now)
        case (.send(let new)?, .sent(let id, isRepeated: false)?) where !new.options.group.isEmpty:
            sentAt[id] = request.at
        case (.receive(let options)?, .received(let messages)?):
            for delivery in messages {
                guard let name = delivery.details?.options.group, !name.isEmpty else { continue }
                exercised += 1
                let group = Group(queue: request.queue, name: name)
                try checkOrder(delivery.receipt, group)
                guard
                    let (first, second) = leases.add(
                        delivery, as: group, options, requestedAt: request.at, by: client, at: now),
                    !lostJobs.contains(first.receipt.message)
                else { continue }
                throw Violation(
                    Self.name,
                    "client \(second.client.rawValue) got job \(second.receipt.message) of group "
                        + "\(name) while client \(first.client.rawValue) had job "
                        + "\(first.receipt.message)")
            }
        default: break
        }
    }

    /// IDs follow the order of sending, and delivery numbers the order of delivery.
    private mutating func checkOrder(_ receipt: QueueReceipt, _ group: Group) throws(Violation) {
        let recent = deliveries[group] ?? []
        for other in recent {
            let (first, second) =
                other.delivery < receipt.delivery ? (other, receipt) : (receipt, other)
            let id = second.message
            try Self.require(
                first.message <= id || retried.contains(id)
                    || revivals[group.queue]?.mayHaveHappened(since: sentAt[id] ?? .zero) == true,
                "job \(id) of group \(group.name) in queue \(group.queue) was delivered after job \(first.message)"
            )
        }
        deliveries[group] = recent.suffix(Self.maxDeliveries) + [receipt]
    }
}
