/// Sends jobs to a few queues and processes those that it receives, sometimes badly. It also acts as
/// an operator, who looks jobs up, cancels and retries them, throttles queues and keeps schedules.
package struct QueueWorkload: ServiceWorkload {
    /// Something that belongs to a queue.
    struct Item<Value: Equatable & Sendable>: Equatable, Sendable {
        let queue: String
        let value: Value
    }

    /// The prefix of its messages.
    let tag: String
    let options: WorkloadOptions
    /// Only some clients do, because the first list stalls a client until the cluster supports it.
    let sendsReceiptLists: Bool
    /// The deliveries that it has to process, oldest first.
    private(set) var work: [Item<QueueReceipt>] = []
    /// The last receipt that it used up or gave up on.
    private(set) var oldReceipt: Item<QueueReceipt>?
    /// The jobs that it has heard of last.
    private(set) var knownJobs: [Item<UInt64>] = []
    /// The schedules that it has defined and not removed.
    private(set) var schedules: [Item<String>] = []
    /// How many schedules it has removed. Its own get a new ID each time.
    private(set) var generation = 0
    /// Clients have no wall clock, so they choose the bounds of schedules near this time.
    private(set) var knownDueTime: WallTime?
    /// The queues that it has paused or limited.
    private var throttled: [String] = []
    /// A request that an answer has suggested, such as the one for the next page.
    private var followUp: ServiceMessage?
    /// The client has sent a message since faults stopped.
    private var hasSent = false
    /// It has also received and acknowledged a message.
    private var hasAcknowledged = false

    package init(_ options: WorkloadOptions, _ id: ClientID) {
        tag = options.tag ?? "c\(id.rawValue)"
        self.options = options
        sendsReceiptLists = id.rawValue % 2 == 0 && !options.mayMeetOldNodes
    }

    /// Shows that a message can be sent, received and acknowledged.
    package var isSatisfied: Bool { hasSent && hasAcknowledged }

    // MARK: Requests

    package mutating func next(_ operation: Int, isQuiescing: Bool, _ prng: inout Prng)
        -> ServiceMessage
    {
        let text = "\(tag).\(operation)"
        if isQuiescing { return finalRequest(text) }
        if let request = followUp.take(), prng.chance(2, in: 3) { return request }
        if let queue = throttled.first, prng.chance(1, in: 8) { return Self.unthrottle(queue) }
        // Some workers crash, or take too long.
        if !work.isEmpty, prng.chance(1, in: 16) { oldReceipt = work.removeFirst() }
        let queue = prng.pick(options.keys)
        if options.isIrregular, prng.chance(1, in: 6) { return unusualRequest(queue, text, &prng) }
        let request = ordinaryRequest(queue, text, &prng)
        guard let command = request.command(to: Queues.self), command.fitsInBatch,
            prng.chance(1, in: 8)
        else { return request }
        // The libraries send single commands with an idempotency key.
        if command.isHarmlessIfRepeated, prng.chance(1, in: 2) {
            return ServiceMessage(Batch([request], key: text))
        }
        let others = (0..<prng.int(in: 0..<3)).map {
            ordinaryRequest(request.key, "\(text).\($0)", &prng)
        }
        return ServiceMessage(
            Batch([request] + others.filter { $0.command(to: Queues.self)?.fitsInBatch == true }))
    }

    private func ordinaryRequest(
        _ queue: String, _ text: String, _ prng: inout Prng
    ) -> ServiceMessage {
        if let item = work.first, prng.chance(3, in: 5) { return process(item, text, &prng) }
        switch prng.below(100) {
        case 0..<32: return .queue(queue, .send(message(text, &prng)))
        case 32..<66:
            var receive = receiveOptions(&prng)
            receive.isProvisional =
                receive.wait > .zero && !receive.isFinal && prng.chance(1, in: 2)
            return .queue(queue, .receive(receive))
        case 66..<82: return jobRequest(queue, &prng)
        case 82..<90: return query(queue, &prng)
        case 90..<95: return scheduleRequest(queue, text, &prng)
        case 95..<98: return .queue(queue, .configure(settingsChange(&prng)))
        default: return .queue(queue, prng.pick([.purge, .purgeDead, .revive, .revive]))
        }
    }

    func message(_ text: String, _ prng: inout Prng) -> NewMessage {
        var message = NewMessage(options.message(text))
        message.priority = prng.chance(1, in: 4) ? prng.int(in: 0..<10) : 0
        let byDefault = options.mayMeetOldNodes ? 5 : Queues.unspecifiedAttempts
        message.attempts = prng.pick([1, 1, 2, 3, 4, 9, byDefault])
        if prng.chance(1, in: 5) { message.delay = options.randomDuration(1..<3_000, &prng) }
        if prng.chance(1, in: 8) { message.limit = prng.int(in: 1..<10) }
        if prng.chance(1, in: 8) { message.deduplicationID = "k\(prng.below(3))" }
        if prng.chance(2, in: 3) { message.options = jobOptions(&prng) }
        guard !options.mayMeetOldNodes else { return message }
        if prng.chance(1, in: 6) { message.options.ownBackoff = .zero }
        if prng.chance(1, in: 4) { message.trace = trace(&prng) }
        return message
    }

    private func trace(_ prng: inout Prng) -> TraceContext? {
        let id = String(prng.int(in: 1 << 60..<1 << 62), radix: 16)
        var trace = TraceContext(parent: "00-\(id)\(id)-\(id)-01")
        if prng.chance(1, in: 3) { trace?.state = "sim=\(id)" }
        return trace
    }

    func jobOptions(_ prng: inout Prng) -> JobOptions {
        var job = JobOptions()
        if prng.chance(2, in: 3) { job.group = prng.pick(["a", "a", "b", "c"]) }
        if prng.chance(1, in: 2) { job.keep = options.randomDuration(500..<10_000, &prng) }
        if prng.chance(1, in: 3) { job.timeLimit = options.randomDuration(200..<4_000, &prng) }
        if prng.chance(1, in: 3) { job.backoff = options.randomDuration(50..<1_000, &prng) }
        return job
    }

    func receiveOptions(_ prng: inout Prng) -> ReceiveOptions {
        var receive = ReceiveOptions()
        receive.count = prng.chance(1, in: 4) ? prng.int(in: 2..<6) : 1
        receive.visibility = options.randomDuration(500..<5_000, &prng)
        if prng.chance(1, in: 2) { receive.wait = options.randomDuration(100..<3_000, &prng) }
        receive.isFinal = prng.chance(1, in: 12)
        return receive
    }

    private func process(
        _ item: Item<QueueReceipt>, _ text: String, _ prng: inout Prng
    ) -> ServiceMessage {
        let receipt = item.value
        let delay = prng.chance(1, in: 2) ? .zero : options.randomDuration(1..<2_000, &prng)
        let visibility = options.randomDuration(200..<4_000, &prng)
        let command: QueueCommand
        switch prng.below(20) {
        case 0..<3: command = .complete(receipt, result: options.value(text))
        case 3:
            command = .complete(receipt, result: prng.chance(1, in: 2) ? options.value(text) : nil)
        case 11 where options.mayMeetOldNodes: command = .extend(receipt, visibility)
        case 5..<8 where sendsReceiptLists:
            // Some have expired meanwhile. The others must not suffer from that.
            let items = (prng.chance(1, in: 3) ? oldReceipt.map { [$0] } ?? [] : []) + work
            command = .acknowledgeEach(
                items.filter { $0.queue == item.queue }.prefix(100).map(\.value))
        // HTTP has no route that acknowledges all receipts or none.
        case 4 where !options.speaksHTTP, 5 where !options.speaksHTTP:
            command = .acknowledge(work.filter { $0.queue == item.queue }.prefix(100).map(\.value))
        case 4..<8: command = .acknowledge([receipt])
        case 8: command = .extend(receipt, visibility)
        case 9:
            command = prng.pick([QueueCommand.extend, QueueCommand.extendBlocked])(
                receipt, visibility)
        case 11:
            // As the libraries' routine renewal, or as a script that does not repeat the duration.
            var renewal = JobRenewal()
            if prng.chance(1, in: 2) {
                renewal = JobRenewal(duration: visibility, mayShorten: false)
            }
            if prng.chance(1, in: 3) { renewal.progress = options.value(text) }
            renewal.isBlocked = renewal.progress == nil && prng.chance(1, in: 4)
            command = .renew(receipt, renewal)
        case 10: command = .report(receipt, visibility, progress: options.value(text))
        case 12: command = .refund(receipt, delay: delay)
        case 13, 14: command = .giveBack(receipt, delay: delay)
        case 15, 16: command = .cancelJob(receipt.message)
        default:
            var failure = JobFailure(
                delay: prng.chance(1, in: 3) ? delay : nil,
                error: prng.chance(3, in: 4) ? text : nil,
                isFinal: prng.chance(1, in: 4))
            if prng.chance(1, in: 2) { failure.worker = tag }
            if prng.chance(1, in: 2) { failure.trace = "at \(text)" }
            command = .fail(receipt, failure)
        }
        return .queue(item.queue, command)
    }

    /// A request about one job, which usually exists or has existed.
    private func jobRequest(_ queue: String, _ prng: inout Prng) -> ServiceMessage {
        let job =
            knownJobs.isEmpty || prng.chance(1, in: 10)
            ? Item(queue: queue, value: 1 + prng.below(200)) : prng.pick(knownJobs)
        switch prng.below(10) {
        case 0..<4: return .queues(.job(job.value), job.queue)
        case 4..<7:
            let wait = options.randomDuration(100..<3_000, &prng)
            return .queue(job.queue, .awaitJob(job.value, wait: wait))
        case 7, 8: return .queue(job.queue, .cancelJob(job.value))
        default: return .queue(job.queue, .retryJob(job.value))
        }
    }

    private func query(_ queue: String, _ prng: inout Prng) -> ServiceMessage {
        let start = prng.chance(2, in: 3) ? 0 : knownJobs.first?.value ?? 0
        switch prng.below(10) {
        case 0, 1: return .queues(.state, queue)
        case 2: return .queues(.list, prng.chance(1, in: 2) ? "" : queue)
        case 3: return .queues(.dead(from: start), queue)
        case 4: return .queues(.settings, queue)
        default:
            let state: JobState = prng.pick([
                .ready, .ready, .delayed, .active, .dead, .dead, .done,
            ])
            return .queues(.jobs(state, after: start, limit: prng.pick([1, 2, 3, 50])), queue)
        }
    }

    private func settingsChange(_ prng: inout Prng) -> QueueSettingsChange {
        var change = QueueSettingsChange()
        if prng.chance(1, in: 3) { change.isPaused = prng.chance(2, in: 3) }
        if prng.chance(2, in: 3) { change.rate = prng.int(in: 0..<4) }
        if prng.chance(2, in: 3) { change.per = options.randomDuration(300..<3_000, &prng) }
        return change
    }

    private static func unthrottle(_ queue: String) -> ServiceMessage {
        .queue(queue, .configure(QueueSettingsChange(isPaused: false, rate: 0)))
    }

    /// Cleans up, and then passes a message through a queue that nobody throttles.
    private func finalRequest(_ text: String) -> ServiceMessage {
        if let schedule = schedules.last {
            return .queue(schedule.queue, .unschedule(schedule.value))
        }
        if let queue = throttled.last { return Self.unthrottle(queue) }
        if let item = work.last { return .queue(item.queue, .acknowledge([item.value])) }
        guard hasSent else { return .queue(finalQueue, .send(NewMessage(options.message(text)))) }
        var receive = ReceiveOptions()
        receive.visibility = .seconds(5)
        receive.wait = .seconds(3)
        return .queue(finalQueue, .receive(receive))
    }

    private var finalQueue: String { options.keys[0] + ".final" }

    // MARK: Answers

    package mutating func accept(
        _ answer: ServiceMessage, to request: ServiceMessage, isQuiescing: Bool
    ) -> Bool {
        if request.isQuery {
            guard let query = try? QueueQuery(decoding: request.body) else { return false }
            return accept(answer.answer(of: Queues.self), to: query, request.key)
        }
        guard let batch = request.batch else { return accept(answer, to: request) }
        switch answer.batchAnswer {
        case .done(let answers)?:
            return answers.count == batch.commands.count
                && zip(answers, batch.commands).allSatisfy { accept($0, to: $1) }
        case .stopped(let index, let reason)?:
            return batch.commands.indices.contains(index)
                && accept(reason, to: batch.commands[index])
        case .tooManyKeys?: return batch.key != nil
        case .keyReused?, .refused?, nil: return false
        }
    }

    private mutating func accept(_ answer: ServiceMessage, to request: ServiceMessage) -> Bool {
        guard let command = request.command(to: Queues.self),
            let answer = answer.answer(of: Queues.self)
        else { return false }
        let queue = request.key
        switch (command, answer) {
        case (.send, .sent(let id, _)):
            remember(id, queue)
            if queue == finalQueue { hasSent = true }
        case (.send(let message), .replaced(let id, _)) where message.replaces: remember(id, queue)
        case (.send(let message), .full(let count)): return count >= message.limit
        case (.receive(let receive), .received(let messages)):
            for message in messages {
                remember(message.receipt.message, queue)
                if message.isProvisional {
                    followUp = .queue(queue, .extend(message.receipt, receive.visibility))
                }
                if !receive.isFinal { work.append(Item(queue: queue, value: message.receipt)) }
            }
            return messages.count <= receive.count && messages.allSatisfy { $0.body != nil }
        // Other clients have taken this client's message.
        case (.receive, .empty): if queue == finalQueue { hasSent = false }
        case (.acknowledge, .acknowledged), (.complete, .acknowledged), (.giveBack, .givenBack),
            (.fail, .givenBack), (.refund, .givenBack), (.complete(_, nil), .resultNotStored):
            if queue == finalQueue { hasAcknowledged = true }
            for receipt in command.receipts { drop(receipt, queue) }
            followUp = command.lookupAfterward.map { .queues($0, queue) }
        case (.acknowledgeEach(let receipts), .acknowledgedEach(let outcomes)):
            for receipt in receipts { drop(receipt, queue) }
            return outcomes.count == receipts.count
        // Drop only the first receipt: the others may still be valid.
        case (_, .stale) where !command.receipts.isEmpty: drop(command.receipts[0], queue)
        case (.configure, .settings(let settings)):
            throttled.removeAll { $0 == queue }
            if settings != QueueSettings() { throttled.append(queue) }
        case (.schedule(let id, _, _, _), .schedule(let schedule)):
            let item = Item(queue: queue, value: id)
            if !schedules.contains(item) { schedules.append(item) }
            knownDueTime = schedule.lastRun ?? schedule.nextRun
            return schedule.id == id
        case (.unschedule(let id), .unscheduled), (.unschedule(let id), .notFound):
            schedules.removeAll { $0 == Item(queue: queue, value: id) }
            generation += 1
        case (.awaitJob(let id, _), .job(let job, _)): return accept(job, queue) && job.id == id
        case (.extend, .extended), (.report, .extended), (.purge, .purged), (.purgeDead, .purged),
            (.revive, .revived), (.cancelJob, .canceled), (.cancelJob, .notFound),
            (.retryJob, .retried), (.retryJob, .notDead), (.retryJob, .notFound),
            (.awaitJob, .notFound), (.schedule, .tooFrequent), (.extendBlocked, .extended),
            (.receive, .unread), (.renew, .extended):
            break
        default: return false
        }
        return true
    }

    private mutating func accept(_ answer: QueueAnswer?, to query: QueueQuery, _ queue: String)
        -> Bool
    {
        switch (query, answer) {
        case (.job(let id), .job(let job, _)?): return accept(job, queue) && job.id == id
        case (.jobs(let state, _, let limit), .jobs(let page, let next, _)?):
            if let job = page.first { _ = accept(job, queue) }
            if let next { followUp = .queues(.jobs(state, after: next, limit: limit), queue) }
            return page.allSatisfy { $0.body != nil }
        case (.schedules, .schedules(let page, _)?):
            followUp = page.first.map { .queues(.schedules(after: $0.id), queue) }
            return true
        case (.state, .state?), (.list, .list?), (.dead, .dead?), (.settings, .settings?),
            (.job, .notFound?), (.schedule, .schedule?), (.schedule, .notFound?):
            return true
        default: return false
        }
    }

    /// An operator who finds a dead letter sends it again.
    private mutating func accept(_ job: JobView, _ queue: String) -> Bool {
        remember(job.id, queue)
        if job.state == .dead { followUp = .queue(queue, .retryJob(job.id)) }
        return job.deliveries <= job.attempts
    }

    private mutating func remember(_ id: UInt64, _ queue: String) {
        knownJobs = knownJobs.suffix(4) + [Item(queue: queue, value: id)]
    }

    private mutating func drop(_ receipt: QueueReceipt, _ queue: String) {
        let item = Item(queue: queue, value: receipt)
        guard work.contains(item) else { return }
        work.removeAll { $0 == item }
        oldReceipt = item
    }
}

extension QueueCommand {
    /// False for commands that wait.
    fileprivate var fitsInBatch: Bool {
        switch self {
        case .receive(let options): options.wait == .zero
        case .awaitJob: false
        default: true
        }
    }

    /// False if checkers could conclude little after a command that may run again at any time.
    fileprivate var isHarmlessIfRepeated: Bool {
        switch self {
        case .receive(let options): !options.isFinal
        case .purge, .purgeDead, .revive, .configure: false
        default: true
        }
    }

    /// The lookup that shows what the command stored.
    fileprivate var lookupAfterward: QueueQuery? {
        switch self {
        case .complete(let receipt, _), .fail(let receipt, _): .job(receipt.message)
        default: nil
        }
    }
}
