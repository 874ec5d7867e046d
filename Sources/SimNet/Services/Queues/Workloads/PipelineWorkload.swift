/// Fills the cluster with jobs, and then runs handlers that write, as the libraries' workers do.
///
/// No handler needs more room than it frees, at least once its data has expired. So when faults have
/// stopped, the backlog must reach zero, although the producer takes whatever becomes free. Priorities,
/// groups and delays make the jobs finish in another order than the one in which they are stored.
package struct PipelineWorkload: ServiceWorkload {
    private enum Handler: CaseIterable {
        /// A smaller job, in one batch with the acknowledgment.
        case commits
        case sends
        case caches
        case returnsResult
    }

    private let options: WorkloadOptions
    private var handler: Handler?
    private var job: QueueReceipt?
    private var jobBytes = 0
    private var hasWritten = false
    private var wasRefused = false
    private var wasFull = false
    /// Nil while the workers are down.
    private var turn: Int?
    private var sendCount = 0
    private var finishCount = 0
    /// How many more jobs the producer sends after the faults.
    private var finalSends = 8
    private var isEmpty = false
    package private(set) var handledJob: JobLease?
    package private(set) var isSatisfied = false

    package init(_ options: WorkloadOptions, _ id: ClientID) { self.options = options }

    package var remainingOperations: Int { max(sendCount + finalSends - finishCount, 0) }
    private var queue: String { options.keys[0] }
    private var nextQueue: String { options.keys[1] }

    package mutating func next(_ operation: Int, isQuiescing: Bool, _ prng: inout Prng)
        -> ServiceMessage
    {
        let handler =
            self.handler
            ?? prng.pick(Handler.allCases + (options.fillsDisk ? [.caches, .caches] : []))
        self.handler = handler
        handledJob = nil
        if turn != nil || isQuiescing || wasFull && prng.chance(1, in: 40) {
            turn = (turn ?? 0) + 1
        }
        let name = "\(queue).\(operation)"
        if (turn ?? 0) % 5 == 0, finalSends > 0 {
            sendCount += 1
            if isQuiescing { finalSends -= 1 }
            return .queue(queue, .send(newJob(name, handler, &prng)))
        }
        var receive = ReceiveOptions()
        receive.visibility = .seconds(isQuiescing ? 20 : 4)
        if (turn ?? 0) % 7 == 0 {
            receive.count = 10
            receive.isFinal = true
            return .queue(nextQueue, .receive(receive))
        }
        if let job {
            guard exchange(&wasRefused, with: false) else { return handle(job, handler, name) }
            return .queue(queue, .extendBlocked(job, receive.visibility))
        }
        if exchange(&isEmpty, with: false) { return .queues(.state, queue) }
        receive.wait = .seconds(1)
        return .queue(queue, .receive(receive))
    }

    private func newJob(_ name: String, _ handler: Handler, _ prng: inout Prng) -> NewMessage {
        let size = options.fillsDisk ? 2_500 : 600
        var new = NewMessage(options.message(name.padded(toAbout: size, &prng)))
        new.priority = prng.int(in: 0..<3)
        if prng.chance(1, in: 4) { new.options.group = prng.pick(["a", "b"]) }
        if prng.chance(1, in: 8) { new.delay = .milliseconds(Int64(prng.int(in: 1..<4_000))) }
        new.attempts = Queues.attempts.upperBound
        // The default pause of a job whose lease has often expired would outlast the run.
        new.options.backoff = .milliseconds(1)
        if handler == .returnsResult, sendCount % 4 != 0 { new.options.keep = .seconds(1) }
        return new
    }

    private mutating func handle(_ job: QueueReceipt, _ handler: Handler, _ name: String)
        -> ServiceMessage
    {
        let acknowledgment = ServiceMessage.queue(queue, .acknowledge([job]))
        let successor = ServiceMessage.queue(nextQueue, .send(NewMessage(options.message(name))))
        let value = options.value(
            name + String(repeating: ".", count: options.fillsDisk ? jobBytes / 8 : 900))
        let life: Interval? = options.fillsDisk ? nil : .seconds(1)
        switch handler {
        case .commits: return ServiceMessage(Batch([acknowledgment, successor]))
        case .returnsResult: return .queue(queue, .complete(job, result: value))
        case .sends, .caches:
            guard !hasWritten else { return acknowledgment }
            handledJob = JobLease(queue: queue, message: job.message, delivery: job.delivery)
            return handler == .sends
                ? successor : .cache(name, .put(value, ifVersion: nil, life: life))
        }
    }

    package mutating func foundClusterFull() {
        wasFull = true
        wasRefused = job != nil
    }

    package mutating func accept(
        _ answer: ServiceMessage, to request: ServiceMessage, isQuiescing: Bool
    ) -> Bool {
        if handledJob != nil { hasWritten = true }
        var answer = answer
        if case .done(let parts)? = answer.batchAnswer { answer = parts[0] }
        if case .stopped(0, let reason)? = answer.batchAnswer { answer = reason }
        guard answer.key == queue else { return answer.batchAnswer == nil }
        switch answer.answer(of: Queues.self) {
        case .received(let jobs)?:
            job = jobs[0].receipt
            jobBytes = jobs[0].body?.count ?? 0
            hasWritten = false
        case .acknowledged?:
            job = nil
            finishCount = finishCount + 1
        case .stale?: job = nil
        case .empty?: isEmpty = true
        case .state(let view)?:
            isSatisfied = isQuiescing && view.ready + view.taken + view.delayed == 0
        case .sent?, .extended?: break
        default: return false
        }
        return true
    }
}
