/// Fills a queue until it has `fillBytes` or the cluster is full, works it off, and fills it again.
/// Delayed jobs, dead letters and kept results stay behind in blocks whose other jobs are gone.
///
/// `JobChecker` compares what it reads with what it sent. Once faults stop, it empties the queue.
package struct BacklogWorkload: ServiceWorkload {
    private let options: WorkloadOptions
    private var planned: [ServiceMessage] = []
    private var work: [QueueReceipt] = []
    /// Every job whose sending was confirmed.
    private var sent: [UInt64] = []
    /// An estimate of the number of jobs in the queue.
    private var length = 0
    /// The length at which it stops working and fills the queue again; nil while it fills.
    private var lowWater: Int?
    /// How many jobs it has received since the faults stopped.
    private var finalReceipts = 0
    private var wasFull = false
    private var isDrained = false
    package private(set) var isSatisfied = false

    package init(_ options: WorkloadOptions, _ id: ClientID) { self.options = options }

    /// An upper bound, because it does not know how many jobs are left.
    package var remainingOperations: Int {
        2 * max(0, sent.count - finalReceipts) + work.count + planned.count
    }
    package var plannedCount: Int { planned.count }
    private var queue: String { options.keys[0] }

    // MARK: Requests

    package mutating func next(_ operation: Int, isQuiescing: Bool, _ prng: inout Prng)
        -> ServiceMessage
    {
        if planned.isEmpty { planned = plan("\(queue).\(operation)", isQuiescing, &prng) }
        return planned.removeFirst()
    }

    private mutating func plan(_ name: String, _ isQuiescing: Bool, _ prng: inout Prng)
        -> [ServiceMessage]
    {
        guard work.isEmpty else {
            return exchange(&work, with: []).map {
                .queue(queue, isQuiescing ? .acknowledge([$0]) : finish($0, &prng))
            }
        }
        // Other clients may need the space of the jobs that stay behind.
        if isDrained { return [wasFull ? .queue(queue, .purge) : .queues(.state, queue)] }
        // A throttled worker would lose short leases again and again.
        if isQuiescing { return [receive(50, seconds: 600, &prng)] }
        if !sent.isEmpty, prng.chance(1, in: 5) { return [inspection(&prng)] }
        if length >= options.itemCount { lowWater = prng.pick([0, 0, length / 2]) }
        if let low = lowWater, length <= low { lowWater = nil }
        // After two turnovers, more of them would only cost time.
        let count = sent.count > 2 * options.itemCount ? 2 : prng.pick([1, 4, 16, 32])
        guard lowWater == nil else { return [receive(count, seconds: 4, &prng)] }
        return (0..<count).map { .queue(queue, .send(job("\(name).\($0)", &prng))) }
    }

    private func payload(_ name: String, _ prng: inout Prng) -> [UInt8] {
        options.message(name.padded(toAbout: options.itemBytes, &prng))
    }

    /// Its groups and deduplication IDs are also those of `QueueWorkload`'s queues.
    private func job(_ name: String, _ prng: inout Prng) -> NewMessage {
        var job = NewMessage(payload(name, &prng))
        switch prng.below(40) {
        case 0: job.delay = .seconds(3_600)
        case 1: job.delay = options.randomDuration(1..<3_000, &prng)
        case 2, 3: job.priority = prng.int(in: 1..<10)
        case 4, 5: job.options.group = prng.pick(["a", "b", "c"])
        case 6: job.deduplicationID = "k\(prng.below(3))"
        case 7..<13: job.options.keep = options.randomDuration(500..<8_000, &prng)
        default: break
        }
        return job
    }

    private func receive(_ count: Int, seconds: Int64, _ prng: inout Prng) -> ServiceMessage {
        var receive = ReceiveOptions()
        receive.count = count
        receive.isFinal = prng.chance(1, in: 4)
        receive.visibility = .seconds(seconds) * options.timeScale
        return .queue(queue, .receive(receive))
    }

    private func finish(_ receipt: QueueReceipt, _ prng: inout Prng) -> QueueCommand {
        switch prng.below(24) {
        case 0: .giveBack(receipt, delay: .zero)
        case 1: .fail(receipt, JobFailure(isFinal: true))
        case 2..<10: .complete(receipt, result: payload("result \(receipt.delivery)", &prng))
        default: .acknowledge([receipt])
        }
    }

    /// An operator's request about jobs that may be sealed.
    private func inspection(_ prng: inout Prng) -> ServiceMessage {
        let id = prng.pick(sent.suffix(options.itemCount))
        switch prng.below(12) {
        case 0: return .queue(queue, .cancelJob(id))
        case 1: return .queue(queue, prng.pick([.revive, .retryJob(id)]))
        case 2: return .queue(queue, .awaitJob(id, wait: .milliseconds(100)))
        case 3: return .queues(.dead(from: 0), queue)
        case 4..<8: return .queues(.job(id), queue)
        default:
            let state: JobState = prng.pick([.ready, .delayed, .dead, .done])
            return .queues(
                .jobs(state, after: prng.pick([0, id]), limit: prng.pick([3, 50])), queue)
        }
    }

    // MARK: Answers

    package mutating func foundClusterFull() {
        wasFull = true
        lowWater = 0
    }

    package mutating func accept(
        _ answer: ServiceMessage, to request: ServiceMessage, isQuiescing: Bool
    ) -> Bool {
        switch (request.command(to: Queues.self), answer.answer(of: Queues.self)) {
        case (.send?, .sent(let id, _)?):
            sent.append(id)
            length += 1
        case (.receive(let receive)?, .received(let jobs)?):
            if !receive.isFinal { work += jobs.map(\.receipt) }
            length -= jobs.count
            if isQuiescing { finalReceipts += jobs.count }
        case (.receive?, .empty?):
            length = 0
            isDrained = isQuiescing
        case (.receive?, .unread?): break
        case (.purge?, .purged?), (nil, .state?): isSatisfied = true
        case (.send?, _), (.receive?, _), (_, nil): return false
        default: break
        }
        return true
    }
}
