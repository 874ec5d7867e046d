/// The leases that workers were promised, and until when each certainly lasts.
///
/// Leases with the same key exclude each other.
struct DeliveryLeases<Key: Hashable & Sendable>: Sendable {
    struct Lease: Sendable {
        let receipt: QueueReceipt
        let client: ClientID
        let receivedAt: Instant
        var until: Instant
        /// The earliest time at which the job's time limit, or a request of its worker, may end it.
        var limit: Instant
        var openExtensions = 0
    }

    /// True if the answer to an extension may be what ends the lease, as for a canceled job.
    private let extensionMayEnd: Bool
    private var leases: [Key: [Lease]] = [:]
    private var keyOfMessage: [UInt64: Key] = [:]
    /// At cluster version 28, every renewal may shorten a lease.
    var version = VersionWitness()

    init(extensionMayEnd: Bool) { self.extensionMayEnd = extensionMayEnd }

    mutating func began(_ request: QueueRequest) {
        guard let command = request.command else { return }
        if command.renewal?.isExact == false, !extensionMayEnd, !version.mayLack(.repeatedLeases) {
            return
        }
        for receipt in command.receipts {
            let extensionMayEnd = extensionMayEnd
            update(receipt) { lease in
                guard let time = command.visibility, command.renewal?.isExact == true else {
                    lease.until = .zero
                    lease.limit = .zero
                    return
                }
                // An extension may also shorten the lease.
                let end = QueueChecker.earliestEnd(of: time, from: request.at)
                lease.until = extensionMayEnd ? .zero : min(lease.until, end)
                lease.openExtensions += 1
            }
        }
    }

    mutating func ended(_ request: QueueRequest, _ answer: QueueAnswer?) {
        guard let command = request.command, let time = command.visibility, !request.mayRepeat,
            command.renewal?.isExact == true
        else { return }
        update(command.receipts[0]) { lease in
            lease.openExtensions -= 1
            guard answer == .extended, lease.openExtensions == 0 else { return }
            lease.until = min(lease.limit, QueueChecker.earliestEnd(of: time, from: request.at))
        }
    }

    /// Records a delivery. Returns two leases that overlap, the earlier one first.
    mutating func add(
        _ delivery: Delivery, as key: Key, _ options: ReceiveOptions, requestedAt: Instant,
        by client: ClientID, at now: Instant
    ) -> (Lease, Lease)? {
        let timeLimit = delivery.details?.options.timeLimit ?? .zero
        var limit = options.isFinal ? Instant.zero : .distantFuture
        if timeLimit > .zero {
            limit = min(limit, QueueChecker.earliestEnd(of: timeLimit, from: requestedAt))
        }
        let visibility = delivery.isProvisional ? .seconds(1) : options.visibility
        let until = min(limit, QueueChecker.earliestEnd(of: visibility, from: requestedAt))
        let new = Lease(
            receipt: delivery.receipt, client: client, receivedAt: now, until: until, limit: limit)
        for other in leases[key] ?? [] where other.receipt != new.receipt {
            let pair = other.receipt.delivery < new.receipt.delivery ? (other, new) : (new, other)
            if pair.1.receivedAt < pair.0.until { return pair }
        }
        leases[key, default: []].removeAll { $0.receipt.delivery < new.receipt.delivery }
        leases[key, default: []].append(new)
        keyOfMessage[delivery.receipt.message] = key
        return nil
    }

    /// The latest delivery with this key that a client has received.
    func latest(_ key: Key) -> UInt64? { leases[key]?.map(\.receipt.delivery).max() }

    private mutating func update(_ receipt: QueueReceipt, _ change: (inout Lease) -> Void) {
        guard let key = keyOfMessage[receipt.message], var list = leases[key],
            let index = list.firstIndex(where: { $0.receipt == receipt })
        else { return }
        change(&list[index])
        leases[key] = list
    }
}
