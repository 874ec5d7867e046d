// The rules of `docs/building/Queues.md`.
extension RequestRules {
    package static let queueDelays = Interval.zero...Interval.seconds(7 * 24 * 3_600)
    package static let jobDelays = Interval.zero...Interval.seconds(3_660 * 24 * 3_600)
    package static let visibilities = Interval.milliseconds(100)...queueDelays.upperBound
    package static let keepTimes = Interval.zero...Interval.seconds(30 * 24 * 3_600)
    package static let ratePeriods = Interval.milliseconds(1)...queueDelays.upperBound
    package static let scheduleIntervals = Interval.seconds(1)...Interval.seconds(366 * 24 * 3_600)
    package static let maxErrorBytes = 2 << 10
    package static let maxProgressBytes = 4 << 10
    package static let maxResultBytes = 1 << 20

    /// Cron expressions that must be refused. Simulated clients send no other invalid ones.
    package static let malformedCron = [
        "* * * *", "* * * * * *", "@often", "60 * * * *", "* 24 * * *", "* * 0 * *", "* * 32 * *",
        "* * * 0 *", "* * * 13 *", "* * * * 8", "* * * mon *", "5-4 * * * *", "*/0 * * * *",
        "*/61 * * * *", "1,,2 * * * *", "+1 * * * *", "1- * * * *", "* * 30 2 *", "* * 31 4,6 *",
        "* * * * \u{E9}", "* * L-2 * *", "* * * * 5L",
    ]

    static func isValid(_ command: QueueCommand, _ name: String) -> Bool? {
        switch command {
        case .send(let message): return isPrintable(name) && isValid(message)
        case .receive(let options):
            return (1...100).contains(options.count) && visibilities.contains(options.visibility)
                && waits.contains(options.wait) && (options.wait == .zero || isPrintable(name))
                && !(options.isProvisional && (options.isFinal || options.wait == .zero))
        case .acknowledge(let receipts):
            return (1...100).contains(receipts.count)
                && receipts.indices.allSatisfy { !receipts[..<$0].contains(receipts[$0]) }
        case .acknowledgeEach(let receipts): return (1...100).contains(receipts.count)
        case .giveBack(_, let delay), .refund(_, let delay): return jobDelays.contains(delay)
        case .extend(_, let time), .extendBlocked(_, let time): return visibilities.contains(time)
        case .complete(_, let result):
            return result.map { $0.count <= maxResultBytes && !malformedJSON.contains($0) } ?? true
        case .fail(_, let failure):
            return jobDelays.contains(failure.delay ?? .zero)
                && failure.error?.utf8.count ?? 0 <= maxErrorBytes
        case .report(_, let time, let progress):
            return visibilities.contains(time) && progress.count <= maxProgressBytes
                && !malformedJSON.contains(progress)
        case .renew(let receipt, let renewal):
            return isValid(renewal.exactCommand(for: receipt), name)
        case .awaitJob(_, let wait):
            return wait > .zero && waits.contains(wait) && isPrintable(name)
        case .configure(let change):
            return (0...1_000_000).contains(change.rate ?? 0)
                && change.per.map(ratePeriods.contains) ?? true
                && (!storesSettings(change) || isPrintable(name))
        case .schedule(let id, let definition, _, _):
            return isPrintable(name) && isPrintable(id)
                && (1...maxNameBytes).contains(id.utf8.count)
                && isValid(definition)
        case .putSource(let id, let definition, _, _):
            return [name, id, definition.rooms].allSatisfy(isPrintable)
                && (1...maxNameBytes).contains(id.utf8.count)
        case .unschedule(let id), .deleteSource(let id, _), .cancelNamed(let id):
            return (1...maxNameBytes).contains(id.utf8.count)
        case .runSchedule, .runSource, .allowSourceJobs, .releaseJobs, .repack: return false
        case .revive, .purge, .purgeDead, .cancelJob, .retryJob: return true
        }
    }

    /// False if the change can only restore defaults, which take no space and need no queue.
    package static func storesSettings(_ change: QueueSettingsChange) -> Bool {
        change.isPaused == true || change.rate ?? 0 != 0 || change.per != nil
    }

    private static func isValid(_ message: NewMessage) -> Bool {
        let options = message.options
        return message.body.count <= 1 << 20 && message.body.first == UInt8(ascii: "{")
            && !malformedJSON.contains(message.body) && (0...9).contains(message.priority)
            && ((1...1_000).contains(message.attempts)
                || message.attempts == Queues.unspecifiedAttempts)
            && (1...100_000_000).contains(message.limit)
            && message.deduplicationID.utf8.count <= maxNameBytes
            && options.group.utf8.count <= maxNameBytes
            && keepTimes.contains(options.keep)
            && jobDelays.contains(message.delay)
            && [options.timeLimit, options.backoff].allSatisfy(queueDelays.contains)
    }

    private static func isValid(_ definition: ScheduleDefinition) -> Bool {
        var message = NewMessage(definition.body)
        message.priority = definition.priority
        message.attempts = definition.attempts
        message.options = definition.options
        guard definition.body.count <= 64 << 10, isValid(message) else { return false }
        switch definition.timing {
        case .every(let interval):
            return scheduleIntervals.contains(interval) && interval.nanoseconds % 1_000_000 == 0
        case .cron(let text, _): return !malformedCron.contains(text)
        }
    }
}
