/// A checker of what the clients of queues send and receive. It sees the commands of a batch and
/// the receipts of a list one by one, and needs no access to the nodes.
package protocol QueueHistoryChecker: RequestChecker where PendingRequest == [QueueRequest] {
    /// By default, all queues but that of `KeyWorkload`, whose jobs may be replaced.
    static func covers(_ queue: String) -> Bool
    /// The request may take effect at any time from now on.
    mutating func began(_ request: QueueRequest)
    /// `answer` is nil if the request had no effect.
    mutating func ended(
        _ request: QueueRequest, _ answer: QueueAnswer?, _ client: ClientID, at now: Instant
    ) throws(Violation)
}

extension QueueHistoryChecker {
    package static func covers(_ queue: String) -> Bool { queue != KeyWorkload.queue }

    package mutating func onRequest(_ request: ServiceMessage, at now: Instant) -> [QueueRequest]? {
        guard request.service == Queues.number || request.service == Batch.service else {
            return nil
        }
        let batch = request.batch
        var requests: [QueueRequest] = []
        // `ModelChecker` covers the queues of `BatchWorkload`, which may predate the run.
        for (position, part) in (batch?.commands ?? [request]).enumerated()
        where part.service == Queues.number && !BatchKeys.shared.contains(part.key)
            && Self.covers(part.key)
        {
            requests +=
                QueueRequest(
                    queue: part.key, command: part.command(to: Queues.self),
                    query: part.isQuery ? try? QueueQuery(decoding: part.body) : nil, at: now,
                    position: position, mayRepeat: batch?.key != nil
                ).parts
        }
        for request in requests { began(request) }
        return requests.isEmpty ? nil : requests
    }

    package mutating func onAnswer(
        _ answer: ServiceMessage?, to pending: [QueueRequest], _ client: ClientID, at now: Instant
    ) throws(Violation) {
        for request in pending {
            var part = answer
            if case .done(let parts)? = answer?.batchAnswer { part = parts[request.position] }
            try ended(
                request, request.ownAnswer(in: part?.answer(of: Queues.self)), client, at: now)
        }
    }
}

/// When requests of one kind, such as the purges of a queue, may have taken effect.
struct RequestSpan: Sendable {
    /// How many have no answer. Such a request may take effect at any time.
    private(set) var openCount = 0
    private var lastEnd: Instant?

    mutating func begin() { openCount += 1 }

    mutating func end(_ request: QueueRequest, at now: Instant) {
        guard !request.mayRepeat else { return }
        openCount -= 1
        lastEnd = now
    }

    func mayHaveHappened(since start: Instant) -> Bool {
        openCount > 0 || hasEnded(since: start)
    }

    func hasEnded(since start: Instant) -> Bool { lastEnd.map { $0 >= start } ?? false }
}

extension QueueCommand {
    /// The receipts of a worker's command; empty for other commands.
    var receipts: [QueueReceipt] {
        switch self {
        case .acknowledge(let receipts), .acknowledgeEach(let receipts): receipts
        case .complete(let receipt, _), .giveBack(let receipt, _), .fail(let receipt, _),
            .refund(let receipt, _), .extend(let receipt, _), .report(let receipt, _, _),
            .extendBlocked(let receipt, _), .renew(let receipt, _):
            [receipt]
        case .send, .receive, .revive, .purge, .purgeDead, .cancelJob, .retryJob, .awaitJob,
            .configure, .schedule, .unschedule, .runSchedule, .cancelNamed, .releaseJobs,
            .putSource, .deleteSource, .runSource, .allowSourceJobs, .repack:
            []
        }
    }

    /// The new visibility timeout, if the command extends a lease.
    var visibility: Interval? { renewal?.duration }
}

extension QueueAnswer {
    /// The jobs in the answer to a lookup or a list.
    var jobViews: [JobView] {
        switch self {
        case .job(let job, _): [job]
        case .jobs(let page, _, _): page
        default: []
        }
    }
}

/// A command or query to a queue, as a client sent it.
package struct QueueRequest: Sendable {
    let queue: String
    var command: QueueCommand?
    let query: QueueQuery?
    /// When the client first sent it.
    let at: Instant
    /// Its position in its batch.
    let position: Int
    /// It has an idempotency key. If the key expires, a late retry may take effect again, even after
    /// the client has its answer.
    let mayRepeat: Bool
    /// If it stands for one receipt of an `acknowledgeEach`: the position of that.
    fileprivate var receiptPosition: Int?

    /// A list of receipts must keep the promises of separate acknowledgments.
    fileprivate var parts: [QueueRequest] {
        guard case .acknowledgeEach(let receipts)? = command else { return [self] }
        return receipts.enumerated().map { position, receipt in
            var part = self
            part.command = .acknowledge([receipt])
            part.receiptPosition = position
            return part
        }
    }

    fileprivate func ownAnswer(in answer: QueueAnswer?) -> QueueAnswer? {
        guard let receiptPosition, case .acknowledgedEach(let outcomes)? = answer,
            outcomes.indices.contains(receiptPosition)
        else { return answer }
        return outcomes[receiptPosition] ? .acknowledged : .stale
    }
}
