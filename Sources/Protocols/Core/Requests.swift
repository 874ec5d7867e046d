/// A command that waits for its outcome.
public struct PendingCommand: Equatable, Sendable {
    /// The client that waits for the answer; nil if the node or one of its agents asks.
    package var client: ConnectionID?
    package var operation: Operation
    /// Whose token asked for it.
    var caller: TextKey?
    /// The client numbers the request itself.
    package var numbering: RequestNumbering?
    /// How long its service may let it wait.
    var patience = Interval.zero
    /// The commands whose results are given back if no client hears of them, such as a lock.
    var gifts: [ServiceMessage] = []
    /// It cancels a command that was waiting.
    var endsWait = false
    var deadline: Instant
    /// When it was last proposed; `nil` when that is to happen as soon as can be.
    package var proposedAt: Instant?
    /// It was proposed at least once, so it may have happened.
    package var mayHaveHappened = false
}

/// A read that waits to be linearizable.
package struct PendingRead: Equatable, Sendable {
    /// The client that waits for the answer; nil if an agent asks.
    package var client: ConnectionID?
    /// Whose token asked for it.
    var caller: TextKey?
    /// What a client asks of a service.
    package var query: ServiceMessage?
    /// What a client has waited for, and is told if it is still so.
    package var late: LateAnswer?
    /// A request that is taken again then; one or none.
    package var request: [ClientRequest] = []
    package var deadline: Instant
    var askedAt: Instant?
    /// It may be answered once this index is applied.
    var index: LogIndex?
}

/// What came of a command that had to wait.
package struct LateAnswer: Equatable, Sendable {
    package let ticket: Ticket
    package let command: PendingCommand
    package let outcome: Outcome

    package init(ticket: Ticket, command: PendingCommand, outcome: Outcome) {
        self.ticket = ticket
        self.command = command
        self.outcome = outcome
    }
}

/// The requests of a node's clients that have no answer yet; bounded by `NodeLimits`.
///
/// Each has a number that counts up over the boot. It is the request's number in the node's own
/// exactly-once session, unless the client numbers its requests itself.
package struct Requests: Equatable, Sendable {
    package private(set) var commands: OrderedMap<UInt64, PendingCommand> = OrderedMap()
    package private(set) var reads: OrderedMap<UInt64, PendingRead> = OrderedMap()
    /// Commands that their services answer later.
    package private(set) var waiting = Waiting()
    /// Of the commands without those that wait for their services.
    package private(set) var bytes = 0
    /// What each caller has among them.
    private(set) var loads = CallerLoads()
    /// The commands and reads that end a wait. They count as waits, not as new requests: when thousands of waits
    /// end at once, other clients must not be refused.
    package private(set) var endingWaits = 0
    private var numbers: OrderedMap<Ticket, UInt64> = OrderedMap()
    /// The commands that are numbered in the node's own session, ascending.
    private var own = OrderedMap<UInt64, Nothing>()
    private var lastNumber: UInt64 = 0
    /// The commands up to this number go on until their outcome is known.
    private var unlimitedThrough: UInt64 = 0
    private var proposals = Retries()
    private var questions = Retries()
    /// Commands that wait until the oldest ones have their outcome, ascending.
    private var heldBack = OrderedMap<UInt64, Nothing>()
    /// Reads that may be answered once an index is applied.
    private var confirmed = TimerHeap<LogIndex, UInt64>()

    /// How many requests have no answer, but for those that their services answer later.
    package var count: Int { commands.count + reads.count }

    /// The number below which every outcome in the node's own session is known.
    var acknowledgedBelow: UInt64 { own.first?.key ?? lastNumber + 1 }

    /// True when a command's number is so near the oldest without a known outcome that the node's
    /// session, which keeps `limit` outcomes, forgets none that is needed; else the command waits.
    mutating func mayPropose(_ number: UInt64, limit: Int) -> Bool {
        guard number - acknowledgedBelow >= UInt64(max(1, limit)) else { return true }
        proposals.remove(number)
        heldBack[number] = Nothing()
        return false
    }

    /// The next command that was held back and need not wait any more.
    package mutating func releaseHeldBack(limit: Int) -> UInt64? {
        guard let number = heldBack.first?.key,
            number - acknowledgedBelow < UInt64(max(1, limit))
        else { return nil }
        heldBack.removeValue(forKey: number)
        return number
    }

    /// How many of them the clients numbered themselves.
    package var numberedCount: Int { numbers.count }

    /// The earliest time at which a request has waited too long.
    @inline(__always)
    var deadline: Instant? { earliest(ownDeadline, waiting.deadline) }

    /// The same without those that their services answer later.
    @inline(__always)
    package var ownDeadline: Instant? { earliest(commandDeadline, reads.readFirst { $0.deadline }) }

    @inline(__always)
    private var commandDeadline: Instant? {
        guard unlimitedThrough > 0, commands.keyAtMost(unlimitedThrough) != nil else {
            return commands.readFirst { $0.deadline }
        }
        return firstLimited?.value.deadline
    }

    /// The oldest command whose time is over.
    package func overdueCommand(_ now: Instant) -> UInt64? {
        firstLimited.flatMap { $0.value.deadline <= now ? $0.key : nil }
    }

    private var firstLimited: (key: UInt64, value: PendingCommand)? {
        var limited = commands.elements(from: unlimitedThrough + 1)
        return limited.next()
    }

    mutating func add(_ command: PendingCommand) -> UInt64 {
        lastNumber += 1
        commands[lastNumber] = command
        if command.endsWait { endingWaits += 1 }
        bytes += command.operation.weight
        loads.change(command.caller, pending: 1, pendingBytes: command.operation.weight)
        if let ticket = command.numbering?.ticket {
            // Asked again, perhaps through another connection: the newest gets the answer.
            if let older = numbers[ticket] { _ = removeCommand(older) }
            numbers[ticket] = lastNumber
        } else {
            own[lastNumber] = Nothing()
        }
        return lastNumber
    }

    /// The command could not be proposed, and is as soon as can be.
    mutating func postpone(_ number: UInt64) { proposals.add(number) }

    mutating func add(_ read: PendingRead) -> UInt64 {
        lastNumber += 1
        reads[lastNumber] = read
        loads.change(read.caller, pending: 1)
        if read.late != nil { endingWaits += 1 }
        questions.add(lastNumber)
        return lastNumber
    }

    /// The number of the command that has this ticket; `own` is the node's session.
    package func number(of ticket: Ticket, own: SessionID?) -> UInt64? {
        ticket.session == own ? ticket.sequence : numbers[ticket]
    }

    package mutating func removeCommand(_ number: UInt64) -> PendingCommand? {
        guard let command = commands.removeValue(forKey: number) else { return nil }
        proposals.remove(number)
        heldBack.removeValue(forKey: number)
        own.removeValue(forKey: number)
        if command.endsWait { endingWaits -= 1 }
        bytes -= command.operation.weight
        loads.change(command.caller, pending: -1, pendingBytes: -command.operation.weight)
        if let ticket = command.numbering?.ticket, numbers[ticket] == number {
            numbers[ticket] = nil
        }
        return command
    }

    package mutating func removeRead(_ number: UInt64) -> PendingRead? {
        guard let read = reads.removeValue(forKey: number) else { return nil }
        loads.change(read.caller, pending: -1)
        if read.late != nil { endingWaits -= 1 }
        questions.remove(number)
        confirmed.cancel(number)
        return read
    }

    /// A service answers the command later. Until then the command costs nothing per step.
    mutating func wait(_ ticket: Ticket, _ command: PendingCommand, until deadline: Instant) {
        _ = removeWaiting(ticket)
        waiting.add(ticket, command, until: deadline)
        loads.change(command.caller, waiting: 1, waitingBytes: command.operation.weight)
    }

    /// The command that has waited under this ticket.
    package mutating func removeWaiting(_ ticket: Ticket) -> PendingCommand? {
        guard let command = waiting.remove(ticket) else { return nil }
        loads.change(command.caller, waiting: -1, waitingBytes: -command.operation.weight)
        return command
    }

    /// The command goes on, however long it takes; it must be the oldest whose time is over.
    package mutating func setUnlimited(_ number: UInt64) { unlimitedThrough = number }

    /// The command was proposed, so that it may happen from now on.
    mutating func proposed(_ number: UInt64, at now: Instant) {
        proposals.attempted(number, at: now)
        commands.update(number) {
            $0.proposedAt = now
            $0.mayHaveHappened = true
        }
    }

    /// A leader was asked for the read's index.
    mutating func asked(_ number: UInt64, at now: Instant) {
        questions.attempted(number, at: now)
        reads.update(number) { $0.askedAt = now }
    }

    /// The read may be answered when everything up to `index` is applied.
    mutating func confirm(_ number: UInt64, at index: LogIndex) {
        guard reads.read(number, { $0.index }) == .some(nil) else { return }
        reads.update(number) { $0.index = index }
        confirmed.schedule(number, at: index)
    }

    /// The commands to propose: those never proposed, or proposed at `before` or earlier.
    mutating func commandsToPropose(before: Instant) -> [UInt64] {
        let commands = commands
        return proposals.take(before: before) { number, time in
            commands.read(number) { $0.proposedAt == time } ?? false
        }
    }

    /// The commands for whose outcome a client waits.
    package var clientCommands: [UInt64] { commands.filter { $0.value.client != nil }.map(\.key) }
    /// The reads for whose answer a client waits.
    package var clientReads: [UInt64] {
        reads.filter { $0.value.client != nil || $0.value.late != nil }.map(\.key)
    }

    /// The commands that were proposed at least once.
    package var proposedCommands: [UInt64] {
        commands.filter { $0.value.mayHaveHappened }.map(\.key)
    }

    /// True while anything that this client asked for waits for its answer; what its service answers
    /// later does not count.
    package func isWaiting(_ connection: ConnectionID) -> Bool {
        commands.contains { $0.value.client == connection }
            || reads.contains { $0.value.client == connection }
    }

    /// Has every command proposed anew.
    package mutating func forgetProposals() {
        for number in proposedCommands {
            commands.update(number) { $0.proposedAt = nil }
            proposals.add(number)
        }
    }

    /// The reads to ask for, likewise.
    mutating func readsToAsk(before: Instant) -> [UInt64] {
        let reads = reads
        return questions.take(before: before) { number, time in
            reads.read(number) { $0.index == nil && $0.askedAt == time } ?? false
        }
    }

    /// Takes out a read that may be answered when everything up to `applied` is.
    package mutating func nextRead(at applied: LogIndex) -> (UInt64, PendingRead)? {
        guard let (number, _) = confirmed.popFirst(through: applied) else { return nil }
        return removeRead(number).map { (number, $0) }
    }

    package func digest(into digest: inout Digest) {
        digest.combine(lastNumber)
        digest.combine(commands.count)
        digest.combine(reads.count)
        digest.combine(waiting.count)
        digest.combine(bytes + waiting.bytes)
    }
}

extension RequestNumbering {
    /// The request by session and number.
    var ticket: Ticket { Ticket(session: session, sequence: sequence) }
}

/// Commands that wait for their services, by ticket, by time and by client, so that none of them costs
/// anything while it waits.
package struct Waiting: Equatable, Sendable {
    /// The most of them.
    package static let limit = 65_536

    private var commands = OrderedMap<Ticket, PendingCommand>()
    private var deadlines = TimerHeap<Instant, Ticket>()
    private var clients = OrderedMap<Pair<ConnectionID, Ticket>, Nothing>()
    package private(set) var bytes = 0

    package var count: Int { commands.count }
    var deadline: Instant? { deadlines.next }
    package var tickets: [Ticket] { commands.map(\.key) }
    /// The clients that wait, in ascending order.
    package var connections: [ConnectionID] {
        clients.reduce(into: []) { if $0.last != $1.key.first { $0.append($1.key.first) } }
    }
    /// True if each command that waits for a client waits for one of these.
    package func areForClients(where isOpen: (ConnectionID) -> Bool) -> Bool {
        clients.allSatisfy { isOpen($0.key.first) }
    }
    package subscript(ticket: Ticket) -> PendingCommand? { commands[ticket] }

    mutating func add(_ ticket: Ticket, _ command: PendingCommand, until deadline: Instant) {
        commands[ticket] = command
        bytes += command.operation.weight
        deadlines.schedule(ticket, at: deadline)
        if let client = command.client { clients[Pair(client, ticket)] = Nothing() }
    }

    mutating func remove(_ ticket: Ticket) -> PendingCommand? {
        guard let command = commands.removeValue(forKey: ticket) else { return nil }
        bytes -= command.operation.weight
        deadlines.cancel(ticket)
        if let client = command.client { clients.removeValue(forKey: Pair(client, ticket)) }
        return command
    }

    /// A ticket whose time is over.
    package func overdue(_ now: Instant) -> Ticket? {
        deadlines.first.flatMap { $0.time <= now ? $0.id : nil }
    }

    /// The tickets for which a client waits.
    func tickets(of connection: ConnectionID) -> [Ticket] {
        clients.partners(of: connection, from: Ticket(session: SessionID(0), sequence: 0))
    }

    package static func == (a: Waiting, b: Waiting) -> Bool { a.commands == b.commands }
}
