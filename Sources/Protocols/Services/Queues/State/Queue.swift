/// One queue: its messages, and the consumers that wait for one.
///
/// Calling a nonmutating member from a mutating one copies the whole struct, and retains each of its
/// arrays. Those that every command uses are therefore inlined.
struct Queue: Equatable, Sendable {
    /// All messages that are not acknowledged, including dead letters.
    var messages = MessageTable()
    /// The acknowledged messages that are kept.
    var finished = MessageTable()
    /// By number, in order of arrival.
    var consumers = OrderedMap<UInt64, Consumer>()
    /// By number, in order of arrival.
    var watchers = OrderedMap<UInt64, JobWatcher>()
    var deduplications = DeduplicationTable()
    /// By the number of the canceled message.
    var holds = OrderedMap<UInt64, GroupHold>()
    var control = QueueControl()
    /// How many schedules `ScheduleTable` has for this queue.
    var scheduleCount = 0
    /// How many sources `SourceTable` has for this queue.
    var sourceCount = 0

    var index = QueueIndex()
    var remainder: Box<PurgeRemainder>?
    /// The messages that have payloads to seal, and the size of those.
    var unsealed = OrderedMap<UInt64, Nothing>()
    var unsealedBytes = 0
    var blocks: Box<QueueBlocks>?
    /// The size of the items in the tables.
    var tableSize = QueueSize()

    static func == (a: Queue, b: Queue) -> Bool {
        a.messages == b.messages && a.finished == b.finished && a.consumers == b.consumers
            && a.watchers == b.watchers && a.deduplications == b.deduplications
            && a.holds == b.holds
            && a.control == b.control && a.scheduleCount == b.scheduleCount
            && a.sourceCount == b.sourceCount
    }

    /// The size of what the queue holds.
    @inline(__always) var size: QueueSize {
        var size = tableSize + QueueSize(control.throttle.byteCount)
        let looseCount = min(messages.count + finished.count, MessageTable.shortLength)
        size.estimated += looseCount * QueuedMessage.looseBytes
        return size
    }

    @inline(__always) var itemCount: Int {
        messages.count + finished.count + holds.count + deduplications.count
    }

    /// True if the queue has nothing but its totals, not even deduplication IDs.
    @inline(__always) var isIdle: Bool {
        messages.isEmpty && consumers.isEmpty && deduplications.isEmpty && finished.isEmpty
            && holds.isEmpty && scheduleCount == 0 && sourceCount == 0 && control.throttle.isDefault
    }

    /// True if the queue can be removed without losing anything.
    @inline(__always)
    var isEmpty: Bool { isIdle && control.totals == QueueTotals() }

    /// When `expire` next has something to do.
    @inline(__always) var nextExpiry: ClusterTime? {
        earliest(firstExpiry?.at.time, control.deliverAt ?? control.idleUntil)
    }

    /// What expires next. A deduplication ID comes after its message if their times are equal.
    @inline(__always) private var firstExpiry: (at: QueueIndex.Expiry, id: TextKey?)? {
        let other = index.expiries.first?.key
        if let (expiry, id) = deduplications.firstExpiry, other.map({ expiry < $0 }) ?? true {
            return (expiry, id)
        }
        return other.map { ($0, nil) }
    }

    // MARK: - Commands

    mutating func apply(
        _ command: QueueCommand, _ entry: inout AppliedEntry, _ work: inout QueueWork
    ) -> Reply<QueueAnswer> {
        let answer: QueueAnswer
        switch command {
        case .send(let new): answer = send(new, origin: nil, &entry, &work)
        case .receive(let options): return receive(options, &entry, &work)
        case .acknowledge(let receipts):
            entry.work += 2 * (receipts.count - 1) * Work.item
            for receipt in receipts where !isCurrent(receipt) {
                return refuse(receipts, &entry, &work)
            }
            for receipt in receipts { complete(receipt.message, &entry, &work) }
            answer = .acknowledged
        case .acknowledgeEach(let receipts): answer = acknowledgeEach(receipts, &entry, &work)
        case .complete(let receipt, let result):
            guard isCurrent(receipt) else { return refuse([receipt], &entry, &work) }
            updateMessage(receipt.message) { message in
                message.details.result = result.map(Payload.inline)
                message.details.isResultDropped = result == nil
            }
            complete(receipt.message, &entry, &work)
            work.hasNewPayload = result != nil
            answer = .acknowledged
        case .giveBack(let receipt, let delay):
            let failure = JobFailure(delay: delay > .zero ? delay : nil)
            return apply(.fail(receipt, failure), &entry, &work)
        case .fail(let receipt, let failure):
            guard isCurrent(receipt) else { return refuse([receipt], &entry, &work) }
            fail(receipt.message, .failed, failure, &entry, &work)
            answer = .givenBack
        case .refund(let receipt, let delay):
            guard isCurrent(receipt) else { return refuse([receipt], &entry, &work) }
            refund(receipt.message, delay: delay, entry)
            answer = .givenBack
        case .extend(let receipt, _), .report(let receipt, _, _), .extendBlocked(let receipt, _),
            .renew(let receipt, _):
            guard isCurrent(receipt) else { return refuse([receipt], &entry, &work) }
            if let renewal = command.renewal { renew(receipt, renewal, entry) }
            answer = .extended
        case .revive:
            let numbers = nextDeadLetters(&entry)
            for number in numbers { revive(number, &entry, &work) }
            answer = .revived(numbers.count)
        case .purge: answer = purge(&entry)
        case .purgeDead:
            let numbers = nextDeadLetters(&entry)
            for number in numbers { remove(number) }
            answer = .purged(numbers.count)
        case .cancelJob(let number): answer = cancelJob(number, &entry, &work)
        case .retryJob(let number): answer = retryJob(number, &entry, &work)
        case .awaitJob(let number, let wait): return awaitJob(number, wait: wait, &entry, &work)
        case .configure(let change):
            control.throttle.apply(change)
            answer = .settings(control.throttle.settings)
        case .cancelNamed(let name): answer = cancelJobs(named: name, &entry, &work)
        case .releaseJobs(let time):
            releaseJobs(through: time, &entry)
            answer = .ran(job: nil)
        case .schedule, .unschedule, .runSchedule, .putSource, .deleteSource, .runSource,
            .allowSourceJobs, .repack:
            preconditionFailure("Queues applies the commands for schedules, sources and blocks")
        }
        if Queues.isSuccess(answer) { deliver(&entry, &work) }
        return .done(answer)
    }

    /// The dead letters for one command. A batch cannot be split, so its later commands get fewer.
    private func nextDeadLetters(_ entry: inout AppliedEntry) -> [UInt64] {
        let count = min(entry.limits.queueWorkPerEntry, entry.stopsIfWorkIsSpent() ? 10 : .max)
        let numbers = index.dead.prefix(count).map(\.key)
        entry.work += 2 * numbers.count * Work.item
        return numbers
    }

    mutating func send(
        _ new: NewMessage, origin: JobOrigin?, _ entry: inout AppliedEntry, _ work: inout QueueWork
    ) -> QueueAnswer {
        if !new.deduplicationID.isEmpty, let sent = deduplications[TextKey(new.deduplicationID)] {
            return .sent(sent.message, isRepeated: true)
        }
        guard new.jobKey.isEmpty else { return send(named: new, &entry, &work) }
        guard messages.count < new.limit else { return .full(messages.count) }
        return .sent(append(new, origin: origin, &entry, &work), isRepeated: false)
    }

    /// Adds a message, and returns its number.
    mutating func append(
        _ new: NewMessage, origin: JobOrigin?, after predecessor: UInt64? = nil,
        _ entry: inout AppliedEntry, _ work: inout QueueWork
    ) -> UInt64 {
        let number = entry.increment(&work.lastNumber)
        var message = QueuedMessage(new, origin: origin, at: entry.stamp)
        if let group = message.group { join(group, &message, as: number, after: predecessor) }
        add(consume message, number)
        work.hasNewPayload = true
        if !new.deduplicationID.isEmpty {
            let end = entry.stamp + entry.limits.deduplicationWindow
            addDeduplication(
                TextKey(new.deduplicationID), DeduplicationRecord(message: number, expiresAt: end))
        }
        if entry.hasJobs { control.totals.sent &+= 1 }
        return number
    }

    private mutating func receive(
        _ options: ReceiveOptions, _ entry: inout AppliedEntry, _ work: inout QueueWork
    ) -> Reply<QueueAnswer> {
        // With a rate limit, consumers may wait although messages are ready. They come first.
        if consumers.isEmpty {
            var options = options
            options.isProvisional = false
            let found = takeMessages(options, for: entry.ticket, &entry, &work)
            if !found.isEmpty { return .done(.received(found)) }
            if index.hasNext, control.throttle.allowance(at: entry.stamp) > 0 {
                return .done(.unread)
            }
        }
        guard options.wait > .zero else { return .done(.empty) }
        let consumer = Consumer(
            options: options, ticket: entry.ticket, expiresAt: entry.stamp + options.wait)
        add(consumer, entry.increment(&work.lastNumber))
        return .waiting
    }

    /// Takes the next ready messages, up to the requested count, the rate limit and the size limit
    /// of an answer.
    private mutating func takeMessages(
        _ options: ReceiveOptions, for ticket: Ticket, _ entry: inout AppliedEntry,
        _ work: inout QueueWork
    ) -> [Delivery] {
        let stamp = entry.stamp
        let hasJobs = entry.hasJobs
        let count = min(options.count, control.throttle.allowance(at: stamp))
        let leaseEnd =
            stamp + (options.isProvisional ? Queues.confirmationTimeout : options.visibility)
        let duration = entry.version.supports(.repeatedLeases) ? options.visibility : nil
        var found: [Delivery] = []
        var bytes = 0
        var reader = PayloadReader()
        while found.count < count, bytes < Queues.maxAnswerBytes, let number = index.next {
            if entry.stops(if: reader.cost(ofContent: bytes) >= Queues.maxAnswerBytes) { break }
            if options.readBlocks != nil, entry.stops(if: isNextUnread(options)) { break }
            let receipt = QueueReceipt(message: number, delivery: entry.increment(&work.lastNumber))
            updateMessage(number) { message in
                message.deliveries += 1
                if hasJobs { message.startedAt = stamp }
                message.lease(receipt.delivery, to: ticket, until: leaseEnd)
                message.isProvisional = options.isProvisional
                message.leaseDuration = duration
                let body = reader.read(message.body)
                found.append(
                    Delivery(
                        receipt: receipt, count: Int(message.deliveries),
                        body: options.isFinal ? body : nil,
                        details: options.isFinal && hasJobs ? message.deliveryDetails : nil,
                        isProvisional: options.isProvisional,
                        span: options.isFinal ? message.body.span : nil))
                bytes += message.body.count
            }
            if options.isFinal { complete(number, &entry, &work) }
        }
        if options.isFinal, !reader.blocks.isEmpty {
            // The messages are gone, but a retry must get the same answer.
            let end = stamp + max(entry.limits.idempotencyKeyLife, entry.limits.clientSessionLife)
            blocks.update(default: QueueBlocks()) { $0.kept += reader.blocks.map { ($0, end) } }
        }
        entry.work += 2 * found.count * Work.item
        control.throttle.recordDeliveries(found.count, at: stamp)
        return found
    }

    /// Delivers messages to waiting consumers, in order of arrival.
    mutating func deliver(_ entry: inout AppliedEntry, _ work: inout QueueWork) {
        while index.hasNext, work.deliveries > 0, let (number, consumer) = consumers.first,
            control.throttle.allowance(at: entry.stamp) > 0
        {
            removeConsumer(number)
            let found = takeMessages(consumer.options, for: consumer.ticket, &entry, &work)
            work.deliveries -= max(found.count, 1)
            entry.settle(consumer.ticket, found.isEmpty ? QueueAnswer.unread : .received(found))
            if entry.stopsIfWorkIsSpent() { work.deliveries = 0 }
        }
    }

    /// True if the receipt is for the latest delivery and its visibility timeout has not expired.
    @inline(__always)
    func isCurrent(_ receipt: QueueReceipt) -> Bool {
        guard case .inFlight(receipt.delivery, _, _)? = state(of: receipt.message) else {
            return false
        }
        return true
    }

    /// Ends a delivery without counting it as an attempt.
    private mutating func refund(_ number: UInt64, delay: Interval, _ entry: borrowing AppliedEntry)
    {
        let state = QueuedMessage.State.ready(after: delay, entry)
        updateMessage(number) { message in
            message.deliveries -= 1
            message.state = state
        }
    }

    // MARK: - Cancellation and expiry

    /// Undoes a command whose client disconnected before the answer: ends its wait, and requeues
    /// its messages without counting the delivery.
    mutating func cancel(_ ticket: Ticket, _ entry: inout AppliedEntry, _ work: inout QueueWork) {
        for number in index.byTicket.secondKeys(of: ticket, from: 0) {
            if consumers.contains(number) {
                removeConsumer(number)
            } else if watchers.contains(number) {
                removeWatcher(number)
            } else {
                refund(number, delay: .zero, entry)
            }
        }
        deliver(&entry, &work)
    }

    /// Handles what is due, as far as `work` allows.
    mutating func expire(_ entry: inout AppliedEntry, _ work: inout QueueWork) {
        if let end = control.idleUntil, end <= entry.stamp {
            work.expiries -= 1
            control.totals = QueueTotals()
        }
        deliver(&entry, &work)
        while work.expiries > 0, let (expiry, id) = firstExpiry, expiry.time <= entry.stamp {
            work.expiries -= 1
            if let id { removeDeduplication(id) } else { expire(expiry.number, &entry, &work) }
            deliver(&entry, &work)
            entry.work += Work.item
            if entry.stopsIfWorkIsSpent() { work.expiries = 0 }
        }
    }

    private mutating func expire(
        _ number: UInt64, _ entry: inout AppliedEntry, _ work: inout QueueWork
    ) {
        if let consumer = consumers[number] {
            removeConsumer(number)
            entry.settle(consumer.ticket, QueueAnswer.empty)
        } else if let watcher = watchers[number] {
            removeWatcher(number)
            let job = message(watcher.message)?.view(watcher.message)
            entry.settle(
                watcher.ticket, job.map { QueueAnswer.job($0, at: entry.stamp) } ?? .notFound)
        } else if holds.contains(number) {
            releaseHold(number, &entry, &work)
        } else if case .delayed? = state(of: number) {
            endDelay(number, entry)
        } else if messages.read(number, { $0.isProvisional }) == true {
            refund(number, delay: .zero, entry)
        } else if case .inFlight(_, _, let end)? = state(of: number) {
            let isTimedOut = messages.read(number) { $0.deadline == end } == true
            fail(number, isTimedOut ? .timedOut : .expired, JobFailure(), &entry, &work)
        } else {
            removeFinished(number)
        }
    }

    /// Must follow every change.
    @inline(__always)
    mutating func updateTimers(_ entry: borrowing AppliedEntry) {
        let stamp = entry.stamp
        let idleLife = entry.limits.idleQueueLife
        let isBacklogged = !consumers.isEmpty && index.hasNext
        control.deliverAt = isBacklogged ? control.throttle.nextOpening(from: stamp) : nil
        control.idleUntil = isIdle && !isEmpty ? control.idleUntil ?? stamp + idleLife : nil
    }
}
