// Boundary values, misbehaving workers, and invalid requests. They change nothing in the workload.
extension QueueWorkload {
    func unusualRequest(_ queue: String, _ text: String, _ prng: inout Prng) -> ServiceMessage {
        if options.sendsInvalidRequests, prng.chance(1, in: 3) {
            return invalidRequest(queue, text, &prng)
        }
        switch prng.below(10) {
        case 0, 1: return .queue(queue, .send(extremeMessage(text, &prng)))
        case 2:
            // A queue that is rarely used, so that it becomes empty and disappears.
            var receive = receiveOptions(&prng)
            receive.isFinal = true
            let send = QueueCommand.send(NewMessage(options.message(text)))
            let name = prng.chance(2, in: 3) ? "z" + options.keys[0] : options.unusualKey(&prng)
            return .queue(
                name, prng.pick([send, send, .receive(receive), .receive(receive), .purge]))
        case 3:
            var receive = receiveOptions(&prng)
            receive.count = prng.pick([1, 100])
            receive.visibility = RequestRules.visibilities.bound(&prng)
            // A numbered request would be retried until its wait is over.
            if !options.usesSession { receive.wait = RequestRules.waits.bound(&prng) }
            return .queue(queue, .receive(receive))
        case 4: return extremeControl(queue, text, &prng)
        case 5, 6:
            guard let item = work.first else { fallthrough }
            return .queue(item.queue, extremeWork(item.value, text, &prng))
        default:
            // No delivery has the number of its message, so the made-up receipt is never current.
            let id = knownJobs.last?.value ?? 1
            var item = Item(queue: queue, value: QueueReceipt(message: id, delivery: id))
            if let oldReceipt, prng.chance(3, in: 4) { item = oldReceipt }
            let valid = work.filter { $0.queue == item.queue && !options.speaksHTTP }.prefix(2)
            let command =
                prng.chance(1, in: 3)
                ? .acknowledge(valid.map(\.value) + [item.value])
                : extremeWork(item.value, text, &prng)
            return .queue(prng.chance(1, in: 8) ? queue : item.queue, command)
        }
    }

    private func extremeMessage(_ text: String, _ prng: inout Prng) -> NewMessage {
        var message = message(text, &prng)
        let longest = String(repeating: "\u{E9}", count: 127) + "/"
        switch prng.below(8) {
        case 0: message.delay = RequestRules.queueDelays.upperBound
        case 1:
            message.priority = 9
            message.attempts = 1_000
        case 2: message.deduplicationID = longest
        case 3: message.options.group = longest
        case 4:
            message.options.keep = prng.pick([.milliseconds(1), RequestRules.keepTimes.upperBound])
        case 5:
            message.options.timeLimit = prng.pick([
                RequestRules.visibilities.lowerBound, RequestRules.queueDelays.upperBound,
            ])
        default:
            // Around the hour at which a backoff stops doubling.
            message.options.backoff = .seconds(
                prng.pick([1_799, 1_801, 3_600, 3_601, 7 * 24 * 3_600]))
            message.priority = 9
            message.attempts = 9
            message.options.group = ""
        }
        return message
    }

    private func extremeWork(
        _ receipt: QueueReceipt, _ text: String, _ prng: inout Prng
    ) -> QueueCommand {
        let delay = RequestRules.queueDelays.bound(&prng)
        let visibility = RequestRules.visibilities.bound(&prng)
        switch prng.below(8) {
        case 0: return .extend(receipt, visibility)
        case 1: return .giveBack(receipt, delay: delay)
        case 2: return .refund(receipt, delay: delay)
        case 3:
            let progress = json(bytes: prng.pick([2, RequestRules.maxProgressBytes]))
            return .report(receipt, visibility, progress: progress)
        case 4:
            let error = String(repeating: "\u{E9}", count: RequestRules.maxErrorBytes / 2)
            return .fail(receipt, JobFailure(delay: delay, error: error))
        case 5: return .complete(receipt, result: nil)
        case 6 where prng.chance(1, in: 8):
            // No WebSocket message holds the largest result.
            let isLargest = prng.chance(1, in: 4) && options.speaksHTTP
            let size = isLargest ? RequestRules.maxResultBytes : 64 << 10 + 1
            return .complete(receipt, result: json(bytes: size))
        // Failing without a delay lets a job fill its history.
        default: return .fail(receipt, JobFailure(delay: .zero, error: text))
        }
    }

    private func extremeControl(_ queue: String, _ text: String, _ prng: inout Prng)
        -> ServiceMessage
    {
        switch prng.below(4) {
        case 0:
            let change = QueueSettingsChange(
                rate: prng.pick([1, 1_000_000]), per: RequestRules.ratePeriods.bound(&prng))
            return .queue(queue, .configure(change))
        case 1:
            var definition = definition(text, &prng)
            let interval = RequestRules.scheduleIntervals.bound(&prng)
            // Every second would be too much for a stretched run.
            definition.timing = .every(max(interval, .seconds(options.timeScale)))
            let id = String(repeating: "s", count: RequestRules.maxNameBytes)
            return .queue(queue, .schedule(id, definition))
        case 2 where !options.speaksHTTP:
            let query = QueueQuery.jobs(
                prng.pick(JobState.allCases), after: prng.pick([0, 0, .max]),
                limit: prng.pick([-1, 0, 101]))
            return .queues(query, queue)
        default: return .queue(queue, .unschedule("unknown"))
        }
    }

    /// A JSON string of this size.
    private func json(bytes: Int) -> [UInt8] {
        options.value(String(repeating: "x", count: bytes - 2))
    }

    // MARK: Invalid requests

    /// A request that is invalid, or whose name is only valid for reading and removing.
    private func invalidRequest(_ queue: String, _ text: String, _ prng: inout Prng)
        -> ServiceMessage
    {
        let receipt = work.first?.value ?? QueueReceipt(message: 1, delivery: 1)
        let wait = RequestRules.waits.upperBound + Interval(nanoseconds: 1)
        var receive = ReceiveOptions()
        let command: QueueCommand
        switch prng.below(10) {
        case 0, 1: command = .send(invalidMessage(text, &prng))
        case 2:
            switch prng.below(3) {
            case 0: receive.count = prng.pick([0, 101])
            case 1: receive.wait = prng.pick([wait, Interval(nanoseconds: -1)])
            default: receive.visibility = RequestRules.visibilities.outlier(&prng)
            }
            command = .receive(receive)
        case 3, 4, 5: command = invalidWork(receipt, &prng)
        case 6, 7: command = invalidSchedule(text, &prng)
        case 8:
            let time = WallTime(milliseconds: 0)
            let run = ScheduleRun(revision: 1, expected: time, due: time, skipped: 0, next: nil)
            command = prng.pick([
                .configure(QueueSettingsChange(rate: prng.pick([-1, 1_000_001]))),
                .configure(QueueSettingsChange(per: RequestRules.ratePeriods.outlier(&prng))),
                .awaitJob(1, wait: prng.pick([.zero, wait])), .runSchedule("shared", run),
                .unschedule(""), .cancelNamed(""), .runSource("a", .active),
                .releaseJobs(through: time), .repack(block: 0, []),
                .putSource("", SourceDefinition(rooms: "")),
            ])
        default:
            receive.wait = prng.pick([.zero, .seconds(1)])
            let choices: [QueueCommand] = [
                .send(NewMessage(options.message(text))), .receive(receive), .purge,
                .configure(QueueSettingsChange(isPaused: prng.chance(1, in: 2))),
            ]
            return .queue(options.invalidKey(&prng), prng.pick(choices))
        }
        return .queue(queue, command)
    }

    private func invalidMessage(_ text: String, _ prng: inout Prng) -> NewMessage {
        var message = NewMessage(options.message(text))
        let long = String(repeating: "n", count: RequestRules.maxNameBytes + 1)
        switch prng.below(10) {
        case 0: message.priority = prng.pick([-1, 10])
        case 1: message.attempts = prng.pick([0, 1_001])
        case 2: message.body = prng.pick(RequestRules.malformedJSON + [options.value(text)])
        case 3: message.options.group = long
        case 4: message.options.keep = RequestRules.keepTimes.outlier(&prng)
        case 5: message.options.timeLimit = RequestRules.queueDelays.outlier(&prng)
        case 6: message.options.backoff = RequestRules.queueDelays.outlier(&prng)
        case 7: message.limit = prng.pick([0, 100_000_001])
        case 8: message.delay = RequestRules.jobDelays.outlier(&prng)
        default: message.deduplicationID = long
        }
        return message
    }

    private func invalidWork(_ receipt: QueueReceipt, _ prng: inout Prng) -> QueueCommand {
        let delay = RequestRules.jobDelays.outlier(&prng)
        let visibility = RequestRules.visibilities.outlier(&prng)
        let malformed = prng.pick(RequestRules.malformedJSON)
        switch prng.below(10) {
        case 0:
            let count: UInt64 = prng.pick([0, 100, 101])
            let receipts = (0..<count).map { QueueReceipt(message: $0, delivery: 0) }
            return sendsReceiptLists ? .acknowledgeEach(receipts) : .acknowledge(receipts)
        case 1:
            return sendsReceiptLists
                ? .acknowledgeEach([receipt, receipt]) : .acknowledge([receipt, receipt])
        case 2:
            return prng.pick([.giveBack(receipt, delay: delay), .refund(receipt, delay: delay)])
        case 3: return .extend(receipt, visibility)
        case 4: return .report(receipt, visibility, progress: json(bytes: 2))
        case 5:
            let long = json(bytes: RequestRules.maxProgressBytes + 1)
            return .report(receipt, .seconds(1), progress: prng.pick([malformed, long]))
        case 6: return .fail(receipt, JobFailure(delay: delay))
        case 7:
            let error = String(repeating: "e", count: RequestRules.maxErrorBytes + 1)
            return .fail(receipt, JobFailure(error: error))
        case 8 where prng.chance(1, in: 4) && options.speaksHTTP:
            return .complete(receipt, result: json(bytes: RequestRules.maxResultBytes + 1))
        default: return .complete(receipt, result: malformed)
        }
    }

    private func invalidSchedule(_ text: String, _ prng: inout Prng) -> QueueCommand {
        var definition = definition(text, &prng)
        switch prng.below(6) {
        case 0: return .schedule(options.invalidKey(&prng), definition)
        case 1:
            let second = Interval.seconds(1) + Interval(nanoseconds: 1)
            let longest = RequestRules.scheduleIntervals.upperBound
            definition.timing = .every(
                prng.pick([.milliseconds(999), second, longest + .milliseconds(1)]))
        case 2:
            if prng.chance(1, in: 2) {
                definition.attempts = 0
            } else {
                definition.body = options.value(text)
            }
        default: definition.timing = .cron(prng.pick(RequestRules.malformedCron), .utc)
        }
        return .schedule("invalid", definition)
    }
}

extension ClosedRange<Interval> {
    /// The shortest or the longest duration of the range.
    fileprivate func bound(_ prng: inout Prng) -> Interval {
        prng.chance(3, in: 4) ? lowerBound : upperBound
    }
}
