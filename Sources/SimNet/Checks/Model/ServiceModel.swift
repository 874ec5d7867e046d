/// Computes the expected answer to each command in the log, from the models of the single services.
///
/// It has the rules that span services: batches, bulks, calls, waits and the order of expiry.
struct ServiceModel: Sendable {
    var locks = LockModel()
    private(set) var queues = QueueModel()
    var images = ImageModel()
    /// It is here because a batch may roll it back.
    var rooms: RoomModel
    private(set) var cache = CacheModel()
    private(set) var registers = RegisterModel()
    /// The answers to batches with an idempotency key.
    private var keyedBatches = SortedMap<TextKey, KeyedBatch>()
    private var calls = CallModel()
    /// The answers since the last comparison.
    var answers: [ExpectedAnswer] = []
    /// The operations and results so far of the bulks that a later entry may continue.
    private(set) var unfinishedBulks: [CommandID: (items: [Bulk.Item], results: [Bulk.Item])] = [:]
    private(set) var revocations = RevocationModel()
    /// The commands that are waiting for a lock or a message.
    private(set) var waiting: [(commandID: CommandID, command: ServiceMessage)] = []
    /// The commands that were executed, and those that were canceled, since the last comparison.
    var executed: [ServiceMessage] = []
    var canceled: [CommandID] = []
    /// The entry that is being applied.
    private var entry = ModelEntry()
    var choices: EntryChoices {
        get { entry.choices }
        set { entry.choices = newValue }
    }
    /// The last entry that changed each key, by service and key.
    private var changes: [ChangedKey: LogIndex] = [:]

    private struct ChangedKey: Hashable {
        let service: UInt8
        /// Nil for any key of the service.
        let key: String?
    }

    private struct KeyedBatch: Sendable {
        let commands: [ServiceMessage]
        let answer: BatchAnswer
        let expiresAt: ClusterTime
    }

    init(limits: StateLimits, connectionIDs: ConnectionIDMap) {
        rooms = RoomModel(limits: limits, connectionIDs: connectionIDs)
        entry.limits = limits
        locks.limits = limits
        images.limits = limits
    }

    static func covers(_ service: UInt8) -> Bool {
        [0, Registers.number, Locks.number, Queues.number, Cache.number].contains(service)
            || service == Images.number || service == Chat.number || service == Bulk.service
    }

    // MARK: Entries

    mutating func begin(
        _ index: LogIndex, _ stamp: ClusterTime, downtime: Interval, hidesEndedValues: Bool
    ) {
        entry.index = index
        entry.stamp = stamp
        entry.version = images.version
        entry.downtime = downtime
        entry.settled = []
        if hidesEndedValues, cache.hideEndedValues(at: entry.calendarTime) { lastExpiry = index }
    }

    /// Finishes an entry by recording the answers that it produced for waiting commands.
    /// Those of `closing` sessions get none, and a later entry revokes what they were granted.
    mutating func finish(closing: [SessionID] = []) {
        for (commandID, answer) in entry.settled where !closing.contains(commandID.session) {
            guard let index = waiting.firstIndex(where: { $0.commandID == commandID }) else {
                continue
            }
            let command = waiting.remove(at: index).command
            recordChange(command.service, command.key)
            expect(.done(answer), of: command, commandID)
        }
        for id in images.hide(at: entry.calendarTime, unless: { [rooms] in rooms.find($0) != nil })
        {
            recordChange(Images.number, id.text)
        }
    }

    /// Executes a command that is not a duplicate.
    mutating func apply(_ command: ServiceMessage, by commandID: CommandID, caller: String? = nil) {
        images.caller = caller
        if let bulk = command.bulk { return apply(bulk, commandID, caller) }
        let expected = performOnce(command, commandID, caller)
        guard Self.covers(command.service) else { return }
        expect(expected, of: command, commandID)
        if case .waiting = expected { waiting.append((commandID, command)) }
    }

    private mutating func expect(
        _ expected: ExpectedOutcome<[UInt8]>, of command: ServiceMessage, _ commandID: CommandID,
        isPartial: Bool = false
    ) {
        answers.append(
            ExpectedAnswer(
                commandID: commandID, command: command, expected: expected, isPartial: isPartial))
    }

    mutating func giveUp(_ jobs: PayloadUsers) {
        queues.giveUp(jobs, &entry)
        recordChange(Queues.number, jobs.key)
    }

    /// Passes on the events of a command, or of a whole batch.
    mutating func runSources() {
        guard !rooms.reported.isEmpty else { return }
        for event in exchange(&rooms.reported, with: []) {
            for queue in queues.react(to: event, revocations, &entry) {
                recordChange(Queues.number, queue.text)
            }
        }
    }

    /// True if a node may ask for a newer position.
    var mayHaveForgottenCalls: Bool { calls.mayHaveForgotten(entry) }

    /// Executes a command, unless its call has been executed or overtaken.
    private mutating func performOnce(
        _ command: ServiceMessage, _ commandID: CommandID, _ caller: String?
    ) -> ExpectedOutcome<[UInt8]> {
        guard let call = command.call else { return perform(command, commandID, caller) }
        switch calls.verdict(on: call, of: caller, &entry) {
        case .settled(let outcome): return outcome
        case .execute(let previous?)
        where !entry.settled.contains(where: { $0.commandID == previous }):
            if let earlier = waiting.first(where: { $0.commandID == previous })?.command {
                answers.removeAll { $0.commandID == previous }
                cancel(previous, of: earlier.service, earlier.key)
            }
        case .execute: break
        }
        let outcome = perform(command, commandID, caller)
        let answer = outcome.answer ?? []
        if call.isAttempt || !command.answer(answer).asksForRetry {
            calls.record(call, of: caller, by: commandID, answer: answer, entry)
        }
        return outcome
    }

    /// Executes a single command or a batch.
    private mutating func perform(
        _ command: ServiceMessage, _ commandID: CommandID, _ caller: String?
    ) -> ExpectedOutcome<[UInt8]> {
        if let change = command.command(to: Revocations.self) {
            revocations.apply(change, to: TextKey(command.key))
        }
        guard Self.covers(command.service) else { return .done([]) }
        executed.append(command)
        defer { runSources() }
        let batch = command.batch
        for command in batch?.commands ?? [command] { recordChange(command.service, command.key) }
        return batch.map { apply($0, commandID, caller) } ?? execute(command, commandID)
    }

    /// Executes the operations one by one. What one with an idempotency key is granted belongs to no
    /// command, so it is never revoked.
    ///
    /// An entry may stop after any operation. The next entry with this bulk continues there.
    private mutating func apply(_ bulk: Bulk, _ commandID: CommandID, _ caller: String?) {
        let nobody = CommandID(session: SessionID(0), sequence: 0)
        var (items, results) = unfinishedBulks[commandID] ?? ([], [])
        let rest = bulk.items.dropFirst(items.count)
        let command = ServiceMessage(Bulk(items + rest))
        for item in rest {
            if item.message != nil, choices.isWorkSpent() { break }
            items.append(item)
            guard let operation = item.message else {
                results.append(item)
                continue
            }
            switch performOnce(operation, operation.keepsAnswer ? nobody : commandID, caller) {
            case .done(let answer), .refused(let answer):
                results.append(.message(operation.answer(answer)))
            case .rejected(let refusal): results.append(.refused(RequestError(refusal)))
            case .waiting, .deadlock: results.append(.refused(.invalidRequest))
            }
        }
        let isPartial = items.count < bulk.items.count
        unfinishedBulks[commandID] = isPartial ? (items, results) : nil
        let answer = BulkAnswer.results(Bulk(results)).encoded()
        expect(.done(answer), of: command, commandID, isPartial: isPartial)
    }

    private mutating func recordChange(_ service: UInt8, _ key: String) {
        changes[ChangedKey(service: service, key: key)] = entry.index
        changes[ChangedKey(service: service, key: nil)] = entry.index
    }

    private mutating func execute(_ command: ServiceMessage, _ commandID: CommandID)
        -> ExpectedOutcome<[UInt8]>
    {
        if let change = command.command(to: Locks.self) {
            return locks.apply(change, to: command.key, by: commandID, &entry).encoded
        }
        if let change = command.command(to: Queues.self) {
            defer {
                if case .putSource = change { rooms.isFollowed = queues.hasSources }
                if case .deleteSource = change { rooms.isFollowed = queues.hasSources }
            }
            return queues.apply(change, to: command.key, by: commandID, &entry).encoded
        }
        if let change = command.command(to: Images.self) {
            if let room = change.newImage?.room {
                guard let number = rooms.find(room), rooms[number].host == nil else {
                    return .refused(ImageAnswer.roomNotFound.encoded())
                }
                if rooms[number].isClosed { return .refused(ImageAnswer.roomClosed.encoded()) }
            }
            let id = TextKey(command.key)
            let wasComplete = images.images[id]?.isComplete == true
            defer { if !wasComplete { reportIfComplete(id) } }
            let outcome = images.apply(change, to: id, entry)
            if case .done = outcome, let new = change.newImage,
                let number = new.room.flatMap(rooms.find)
            {
                rooms.noteAttachment(new, to: number, by: images.caller)
            }
            return outcome.encoded
        }
        if let change = command.roomCommand {
            let answer = rooms.execute(
                change, for: command.key, in: commandID.session, caller: images.caller)
            let bytes = ChatAnswer.room(answer).encoded()
            return if case .failed = answer { .refused(bytes) } else { .done(bytes) }
        }
        if let change = command.command(to: Cache.self) {
            switch change {
            case .removePrefix, .evict: lastExpiry = entry.index
            default: break
            }
            return cache.apply(change, to: TextKey(command.key), entry, version: images.version)
                .encoded
        }
        if let change = command.command(to: Registers.self) {
            return registers.apply(change, to: TextKey(command.key), entry).encoded
        }
        return .waiting
    }

    private mutating func reportIfComplete(_ id: TextKey) {
        guard rooms.isFollowed, let image = images.images[id], image.isComplete else { return }
        let upload = FinishedUpload(
            id: id.text, name: image.properties.name, length: image.properties.length,
            owner: image.owner)
        guard let number = image.room.flatMap(rooms.find) else {
            return rooms.reported.append(RoomChange(upload, in: nil))
        }
        rooms.report(.attachment, in: number, user: "")
        rooms.reported[rooms.reported.count - 1].upload = upload
    }

    /// Executes all commands or none. A batch with an idempotency key is executed once. The key is
    /// remembered for a limited time, or until a later request in its slot is executed.
    private mutating func apply(_ batch: Batch, _ commandID: CommandID, _ caller: String?)
        -> ExpectedOutcome<[UInt8]>
    {
        if let name = batch.key, let known = keyedBatches[TextKey(name)] {
            let isSame = known.commands == batch.commands.map(Self.identity)
            let answer = isSame ? known.answer : .keyReused
            return .done(answer.encoded())
        }
        let slot = batch.key.flatMap(RequestRules.slot)
        let earlier = keyedBatches.keys.filter {
            guard let slot, $0.text.utf8.starts(with: slot.name.utf8) else { return false }
            return RequestRules.slot($0.text)?.name == slot.name
        }
        if let slot,
            earlier.contains(where: { RequestRules.slot($0.text)?.sequence ?? 0 > slot.sequence })
        {
            return .done(BatchAnswer.keyReused.encoded())
        }
        if let key = batch.key, earlier.isEmpty, !hasRoom(for: key, isScoped: caller != nil) {
            return .done(BatchAnswer.tooManyKeys.encoded())
        }
        var before = self
        var answers: [ServiceMessage] = []
        for (index, command) in batch.commands.enumerated() {
            let answer: [UInt8]
            switch execute(command, commandID) {
            case .done(let done):
                answers.append(command.answer(done))
                continue
            case .refused(let refusal): answer = refusal
            case .rejected, .waiting, .deadlock:
                preconditionFailure("a node takes no batch of which a part waits")
            }
            // A single command acts as it does outside a batch: a stale receipt may release a group.
            if batch.commands.count > 1 {
                before.choices = choices
                self = before
            }
            return .done(BatchAnswer.stopped(at: index, command.answer(answer)).encoded())
        }
        let answer = BatchAnswer.done(answers)
        if let name = batch.key {
            for key in earlier { keyedBatches[key] = nil }
            keyedBatches[TextKey(name)] = KeyedBatch(
                commands: batch.commands.map(Self.identity), answer: answer,
                expiresAt: entry.stamp + entry.limits.idempotencyKeyLife)
        }
        return .done(answer.encoded())
    }

    /// A retry at another node is the same request, even if that node adapts it differently.
    private static func identity(of command: ServiceMessage) -> ServiceMessage {
        if case .begin(let new, _, _)? = command.command(to: Images.self) {
            let plain = NewImage(
                length: new.length, name: new.name, metadata: new.metadata,
                at: WallTime(milliseconds: 0))
            return .image("", .begin(plain))
        }
        if let change = command.command(to: Locks.self) {
            return .lock(command.key, change.downgraded)
        }
        if let change = command.roomCommand {
            var plain = RoomCommand(change.action, by: change.requester.user)
            plain.roles = change.roles
            return .room(command.key, plain)
        }
        let job = command.withFormerJobDefaults.command(to: Queues.self)
        return job.map { .queue(command.key, $0.plain) } ?? command
    }

    /// True if one more idempotency key can be stored. The last tenth of the table is for callers
    /// who hold less than an eighth of what is left.
    private func hasRoom(for key: String, isScoped: Bool) -> Bool {
        let used = keyedBatches.count
        let limit = entry.limits.idempotencyKeyCount
        guard isScoped else { return used < limit }
        if used < limit - limit / 10 { return true }
        let caller = key.prefix { $0 != ":" } + ":"
        return keyedBatches.keys.count { $0.text.hasPrefix(caller) } < (limit - used) / 8
    }

    // MARK: Cancellation and expiry

    /// True while a command of the session is waiting for a lock or a message.
    func isWaiting(_ session: SessionID) -> Bool {
        waiting.contains { $0.commandID.session == session }
    }

    /// No client is waiting for the answer anymore, so anything granted to the command is revoked.
    mutating func cancel(_ commandID: CommandID, of service: UInt8, _ key: String) {
        waiting.removeAll { $0.commandID == commandID }
        canceled.append(commandID)
        if unfinishedBulks.removeValue(forKey: commandID) != nil {
            answers.removeAll { $0.commandID == commandID }
        }
        if service == Locks.number { locks.cancel(commandID, of: key, &entry) }
        if service == Queues.number { queues.cancel(commandID, of: key, &entry) }
        recordChange(service, key)
    }

    /// Ends a session by canceling its waiting commands. Locks and messages that it holds remain
    /// until their leases expire.
    /// Returns false if some still wait.
    @discardableResult
    mutating func endSession(_ session: SessionID, isSliced: Bool = false) -> Bool {
        withdrawWaits(of: session, isSliced: isSliced)
        return !isWaiting(session)
    }

    /// Cancels the waiting commands of a session, oldest first. A slice may be shorter than its
    /// limit if it has passed a lock or a job on.
    mutating func withdrawWaits(of session: SessionID, isSliced: Bool = true) {
        let canceled = waiting.filter { $0.commandID.session == session }
            .sorted { $0.commandID.sequence < $1.commandID.sequence }
        let settledCount = entry.settled.count
        for (count, (commandID, command)) in canceled.enumerated() {
            let isFull = isSliced && count >= entry.limits.itemsPerSlice
            let hasPassedOn = isSliced && entry.settled.count > settledCount
            if choices.stops(isPermitted: isFull || hasPassedOn) || isFull { break }
            // The wait may have begun since the last comparison.
            answers.removeAll { $0.commandID == commandID }
            cancel(commandID, of: command.service, command.key)
        }
    }

    /// When the next lease, wait, cache value or idempotency key expires.
    var nextExpiry: ClusterTime? {
        let dates = cacheWork.map(\.0) + [images.nextExpiry, rooms.restrictionEnds.first?.time]
        let expiries = [
            locks.nextExpiry, queues.nextExpiry, keyedBatches.map(\.value.expiresAt).min(),
        ]
        return (expiries + dates.map(clusterTime)).compactMap { $0 }.min()
    }

    private var cacheWork: [(ClusterTime?, TextKey)] { cache.ends + cache.sweepSteps }

    private func clusterTime(of calendarTime: ClusterTime?) -> ClusterTime? {
        calendarTime.map { $0 + (.zero - entry.downtime) }
    }

    /// The name of what `nextExpiry` stands for, as in a trace.
    func item(expiringAt time: ClusterTime) -> String {
        let lock = locks.locks.first { _, lock in
            lock.next != nil || (lock.holders + lock.waiters).contains { $0.expiresAt == time }
        }
        let keys: [(kind: String, key: TextKey?)] = [
            (Locks.name, lock?.key),
            (Queues.name, queues.queues.first { $0.value.nextExpiry == time }?.key),
            (Queues.name, queues.recent.queue(expiringAt: time)),
            (Cache.name, cacheWork.first { clusterTime(of: $0.0) == time }?.1),
            ("the idempotency key", keyedBatches.first { $0.value.expiresAt == time }?.key),
            (Images.name, images.expiries.first { clusterTime(of: $0.0) == time }?.1),
        ]
        for case (let kind, let key?) in keys { return "\(kind) \(key.text)" }
        return rooms.restrictionEnds.first { clusterTime(of: $0.time) == time }
            .map { "the restriction of \($0.user.text) in room \($0.room)" }
            ?? "an image of a deleted room"
    }

    mutating func expire(onlyByCalendar: Bool = false) {
        guard let next = nextExpiry, next <= entry.stamp else { return }
        lastExpiry = entry.index
        if !onlyByCalendar {
            locks.expire(&entry)
            queues.expire(&entry)
            for key in due(keyedBatches.map { ($0.value.expiresAt, $0.key) }, at: entry.stamp) {
                keyedBatches[key] = nil
            }
        }
        images.expire(stalled: due(images.expiries, at: entry.calendarTime))
        for key in due(cache.ends, at: entry.calendarTime) {
            cache.expire(key, version: images.version)
        }
        cache.sweep(steps: entry.limits.expiriesPerEntry)
        rooms.expireRestrictions()
        runSources()
    }

    /// How many leases, waits, delays, values and keys have expired, but are not removed yet.
    var overdueCount: Int {
        guard let next = nextExpiry, next <= entry.stamp else { return 0 }
        var times = (images.expiries + cacheWork).map { clusterTime(of: $0.0) }
        times += keyedBatches.values.map(\.expiresAt)
        times += queues.recent.expiries
        times += rooms.restrictionEnds.map { clusterTime(of: $0.time) }
        for lock in locks.locks.values { times += (lock.holders + lock.waiters).map(\.expiresAt) }
        for queue in queues.queues.values {
            times += queue.jobs.map(\.view.dueAt)
            times += queue.keys.map(\.expiresAt)
        }
        return max(1, times.compactMap { $0 }.count { $0 <= entry.stamp })
    }

    /// The keys that this entry expires: the earliest ones, up to the limit.
    private func due(_ expiries: [(ClusterTime?, TextKey)], at now: ClusterTime) -> [TextKey] {
        var due: [(ClusterTime, TextKey)] = []
        for case (let time?, let key) in expiries where time <= now {
            due.append((time, key))
        }
        return due.sorted { $0 < $1 }.prefix(entry.limits.expiriesPerEntry).map(\.1)
    }

    /// The last entry at which something expired, or that removed any number of cached values.
    private var lastExpiry = LogIndex.zero

    // MARK: Queries

    /// The last entry that changed the answer to this query.
    func lastChange(of request: ServiceMessage) -> LogIndex {
        switch request.cacheQuery {
        // A miss depends on all keys, and on the cluster version.
        case .load?, .values?: return entry.index
        default: break
        }
        let name = ChangedKey(
            service: request.service, key: request.isListQuery ? nil : request.key)
        return max(lastExpiry, changes[name] ?? .zero)
    }

    /// The commands of a session that hold a lock or a message, and have not renewed it.
    func unrenewedGrants(of session: SessionID) -> [CommandID] {
        var commands = locks.locks.values.flatMap(\.holders).compactMap(\.commandID)
        for queue in queues.queues.values {
            for index in queue.jobs.indices where queue.jobs[index].view.state == .active {
                if let receiver = queue.jobs[index].receiver { commands.append(receiver) }
            }
        }
        return commands.filter { $0.session == session }
    }

    var tables: ServiceTables {
        ServiceTables(
            locks: locks, queues: queues, images: images, cache: cache.contents,
            registers: registers, downtime: entry.downtime)
    }

    /// Those of `answers` that no later one has replaced, as the end of a wait or a bulk does.
    var latestAnswers: [ExpectedAnswer] {
        var seen = Set<CommandID>()
        guard answers.count > 1 else { return answers }
        return answers.reversed().filter { seen.insert($0.commandID).inserted }.reversed()
    }
}
