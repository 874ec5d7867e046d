/// What is known about a command before it is applied. Only reads.
extension Queues {
    /// Checks the bounds of times, counts and sizes.
    public static func validate(_ command: QueueCommand, for name: String) throws(FieldError) {
        switch command {
        case .send(let message): try message.validate()
        case .receive(let options):
            try ensure("max", options.count, in: 1...maxMessagesPerCommand)
            try ensure("wait", options.wait, in: .zero...maxWait)
            try ensure("visibility", positive: options.visibility, atMost: maxDelay)
            try ensure(
                !options.isProvisional || options.wait > .zero && !options.isFinal,
                "provisional needs wait, and cannot be used with ack")
        case .acknowledge(let receipts):
            guard receipts.count != 1 else { return }
            try ensure("The number of receipts", receipts.count, in: 1...maxMessagesPerCommand)
            try ensure(Set(receipts).count == receipts.count, "The receipts must differ")
        case .acknowledgeEach(let receipts):
            try ensure("The number of receipts", receipts.count, in: 1...maxMessagesPerCommand)
        case .giveBack(_, let delay), .refund(_, let delay):
            try ensure("delay", delay, in: .zero...maxJobDelay)
        case .extend(_, let time), .extendBlocked(_, let time):
            try ensure("visibility", positive: time, atMost: maxDelay)
        case .complete(_, let result?):
            try ensure("result", bytes: result.count, atMost: maxResultBytes)
        case .fail(_, let failure):
            try ensure("delay", failure.delay ?? .zero, in: .zero...maxJobDelay)
            try ensure("error", bytes: failure.error?.utf8.count, atMost: maxErrorBytes)
            try ensure("trace", bytes: failure.trace?.utf8.count, atMost: maxTraceBytes)
            try ensure("worker", bytes: failure.worker?.utf8.count, atMost: TextRules.maximumName)
        case .report(_, let time, let progress):
            try ensure("visibility", positive: time, atMost: maxDelay)
            try ensure("progress", bytes: progress.count, atMost: maxProgressBytes)
        case .renew(let receipt, let renewal):
            try ensure(
                renewal.progress == nil || !renewal.isBlocked,
                "blocked cannot be used with progress")
            try validate(renewal.exactCommand(for: receipt), for: name)
        case .awaitJob(_, let wait): try ensure("wait", positive: wait, atMost: maxWait)
        case .configure(let change): try change.validate()
        case .schedule(let id, let definition, let firstRun, _):
            try ensure(TextRules.hasValidNameLength(id), "id must have 1 to 255 bytes")
            try definition.validate()
            try ensure(firstRun.map(ScheduleTiming.times.contains) ?? true, "start_at is too late")
        case .putSource(let id, let definition, _, _):
            try ensure(TextRules.hasValidNameLength(id), "id must have 1 to 255 bytes")
            try definition.validate()
        case .unschedule(let id), .deleteSource(let id, _), .cancelNamed(let id):
            try ensure(TextRules.hasValidNameLength(id), "id must have 1 to 255 bytes")
        case .runSchedule(_, let run): guard run.isValid else { throw .nodesOnly }
        case .repack(_, let payloads):
            let size = payloads.reduce(0) { $0 + $1.bytes.count }
            guard size <= maximumSnapshotChunk else { throw .nodesOnly }
        case .revive, .purge, .purgeDead, .cancelJob, .retryJob, .releaseJobs, .runSource,
            .allowSourceJobs, .complete(_, nil):
            break
        }
    }

    /// A message must be a JSON object, and a visibility timeout long enough for the delivery to
    /// reach the worker. Only the leader runs schedules and sources.
    public static func checkAdmission(_ command: QueueCommand, for name: String) throws(FieldError)
    {
        switch command {
        case .send(let message):
            try ensure(JSONSyntax.isObject(message.body), "The body must be a JSON object")
        case .receive(let options):
            try ensure("visibility", options.visibility, in: minVisibility...maxDelay)
        case .extend(_, let time), .extendBlocked(_, let time):
            try ensure("visibility", time, in: minVisibility...maxDelay)
        case .complete(_, let result?):
            try ensure(JSONSyntax.isValue(result), "result must be JSON")
        case .report(_, let time, let progress):
            try ensure("visibility", time, in: minVisibility...maxDelay)
            try ensure(JSONSyntax.isValue(progress), "progress must be JSON")
        case .renew(let receipt, let renewal):
            try checkAdmission(renewal.exactCommand(for: receipt), for: name)
        case .schedule(let id, let definition, _, _):
            if case .cron(let text, _) = definition.timing {
                try ensure((try? CronExpression(text)) != nil, "cron must be a cron expression")
            }
            try ensure(!TextRules.hasASCIIControl(id), "id must have no control characters")
            try ensure(JSONSyntax.isObject(definition.body), "data must be a JSON object")
        case .putSource(let id, let definition, _, _):
            try ensure(!TextRules.hasASCIIControl(id), "id must have no control characters")
            try ensure(
                !TextRules.hasASCIIControl(definition.rooms),
                "rooms must have no control characters")
        case .runSchedule, .runSource, .allowSourceJobs, .releaseJobs, .repack: throw .nodesOnly
        case .acknowledge, .giveBack, .refund, .revive, .purge, .purgeDead, .fail, .cancelJob,
            .retryJob, .awaitJob, .configure, .unschedule, .cancelNamed, .deleteSource,
            .acknowledgeEach, .complete(_, nil):
            break
        }
    }

    /// False if the command had no effect, for example because there was no message.
    public static func isSuccess(_ answer: QueueAnswer) -> Bool {
        switch answer {
        case .sent, .received, .acknowledged, .givenBack, .extended, .revived, .purged, .canceled,
            .retried, .settings, .schedule, .unscheduled, .ran, .replaced, .source, .sourceDeleted,
            .acknowledgedEach:
            true
        case .full, .empty, .stale, .state, .list, .dead, .job, .jobs, .notFound, .notDead,
            .schedules, .tooMany, .tooFrequent, .sources, .notModerator, .unread,
            .resultNotStored:
            false
        }
    }

    /// True if there is room for a full batch, the receipts are current, a message is ready, or the
    /// job or schedule exists, depending on the command.
    public func cannotFail(_ command: QueueCommand, of name: String, isFirst: Bool) -> Bool {
        let name = TextKey(name)
        func holds(_ condition: (borrowing Queue) -> Bool) -> Bool {
            isFirst && table.read(name, condition) == true
        }
        switch command {
        case .send(let new):
            let count = table.read(name) { $0.messages.count } ?? 0
            return count + CommandLimits.batchCount <= new.limit
        case .acknowledge(let receipts): return holds { receipts.allSatisfy($0.isCurrent) }
        case .complete(_, nil): return false
        case .giveBack(let receipt, _), .refund(let receipt, _), .extend(let receipt, _),
            .complete(let receipt, _?), .fail(let receipt, _), .report(let receipt, _, _),
            .extendBlocked(let receipt, _), .renew(let receipt, _):
            return holds { $0.isCurrent(receipt) }
        case .receive(let options):
            // The time is unknown here, so all recorded deliveries count against the rate.
            return holds {
                $0.index.hasNext && !$0.isNextUnread(options) && $0.consumers.isEmpty
                    && $0.control.throttle.allowance(at: .zero) > 0
            }
        case .cancelJob(let number): return holds { $0.message(number) != nil }
        case .retryJob(let number): return holds { $0.index.dead.contains(number) }
        case .unschedule(let id): return isFirst && schedules.all.contains(Pair(name, TextKey(id)))
        case .revive, .purge, .purgeDead, .configure, .acknowledgeEach: return true
        case .cancelNamed(let job): return holds { !$0.index.jobs(named: job).isEmpty }
        case .awaitJob, .schedule, .runSchedule, .releaseJobs, .putSource, .deleteSource,
            .runSource, .allowSourceJobs, .repack:
            return false
        }
    }

    /// A delivery is revoked if the client disconnects before receiving it. Workers need no space,
    /// so queues can be drained while the state is full.
    public static func traits(of command: QueueCommand) -> CommandTraits {
        switch command {
        case .send(let new) where new.trace.isSome:
            CommandTraits(since: ClusterFeature.jobTraces.version, needsResolving: new.at != nil)
        case .send(let new): CommandTraits(needsResolving: new.at != nil)
        case .receive(let options):
            CommandTraits(
                grantsResource: true, growsState: false, maxWait: options.wait,
                needsResolving: options.isFinal)
        // The grant is the place among the watchers, which ends with the client's connection.
        case .awaitJob(_, let wait):
            CommandTraits(grantsResource: true, growsState: false, maxWait: wait, isRead: true)
        case .complete, .fail, .report:
            CommandTraits(growsState: false, growsIfRoom: true, needsResolving: true)
        case .renew(_, let renewal):
            CommandTraits(
                growsState: false, since: ClusterFeature.repeatedLeases.version,
                growsIfRoom: renewal.progress != nil, needsResolving: renewal.progress != nil)
        case .configure(let change): CommandTraits(growsState: !change.isReset)
        case .schedule, .putSource: CommandTraits(needsResolving: true)
        case .deleteSource: CommandTraits(growsState: false, needsResolving: true)
        case .runSchedule, .runSource, .allowSourceJobs: CommandTraits()
        case .acknowledge, .acknowledgeEach, .extend, .extendBlocked, .giveBack, .refund, .revive,
            .purge, .purgeDead, .cancelJob, .cancelNamed, .retryJob, .releaseJobs, .unschedule,
            .repack:
            CommandTraits(growsState: false)
        }
    }

    /// The commands that remove other clients' messages stay apart, because a message that is
    /// received in the same entry would be gone before its answer is finalized.
    public static func entrySharing(of command: QueueCommand) -> EntrySharing {
        switch command {
        case .send, .receive, .acknowledge, .giveBack, .extend, .refund, .complete, .fail, .report,
            .extendBlocked, .acknowledgeEach, .renew:
            .always
        case .revive, .purge, .purgeDead, .cancelJob, .retryJob, .unschedule, .awaitJob, .configure,
            .schedule, .runSchedule, .cancelNamed, .releaseJobs, .putSource, .deleteSource,
            .runSource, .allowSourceJobs, .repack:
            .never
        }
    }

    private static let unread = QueueAnswer.unread.encoded()

    /// The jobs were in blocks that the node had not read.
    public static func asksForRetry(_ answer: [UInt8]) -> Bool { answer == unread }

    /// See `QueueCommand.plain`.
    public static func identity(of request: ServiceMessage) -> ServiceMessage {
        if var options = request.finalReceive {
            options.readBlocks = nil
            return .queue(request.key, .receive(options))
        }
        guard
            (request.body.first ?? 0) >= QueueCommand.firstJobKind
                || NewMessage.hasAddedFields(inCommand: request.body),
            let command = request.command(to: Queues.self)
        else { return request }
        return .queue(request.key, command.plain)
    }
}
