/// A command that waits for its outcome.
public struct PendingCommand: Equatable, Sendable {
    /// The client that waits for the answer; nil for commands of the node or its agents.
    package var client: ConnectionID?
    package var operation: Operation
    package var caller: TextKey?
    /// Set if the client numbers the request itself.
    package var numbering: RequestNumbering?
    /// How long its service may let it wait.
    package var maxWait = Interval.zero
    /// The commands whose grants, such as a lock, are revoked if no client receives the answer.
    var grants: [ServiceMessage] = []
    /// Nil if it needs a log entry to itself.
    var claims: EntryClaims?
    /// See `RequestInfo.work`.
    var work = 0
    /// The size of the stored blocks that it changes.
    var rewriteBytes = 0
    /// See the properties of `RequestInfo`.
    var evictableSize = 0
    var payloadBlocks: [UInt64] = []
    package var retries: UInt8 = 0
    var createsRoom = false
    /// See `Command.isJobWork`.
    var isJobWork = false
    /// It cancels a command that was waiting.
    package var endsWait = false
    package var replyForm = ReplyForm.service
    package var deadline: Instant
    /// When it was last proposed; `nil` if it should be proposed as soon as possible.
    package var proposedAt: Instant?
    /// It was proposed at least once, so it may have been committed.
    package var mayHaveHappened = false
}

/// A linearizable read that waits for its read index to be confirmed and applied.
package struct PendingRead: Equatable, Sendable {
    /// What happens once the state is up to date.
    package enum Purpose: Equatable, Sendable {
        case answer(ServiceMessage, to: ConnectionID)
        indirect case deliver(LateAnswer)
        /// The request is handled again.
        indirect case retry(ClientRequest, from: ConnectionID)
        /// An agent continues, after the blocks of this query are loaded.
        case notifyAgent(loading: ServiceMessage? = nil)
        /// See `LagMonitor`.
        case probe
    }

    package let purpose: Purpose
    var caller: TextKey?
    /// See `RequestInfo.work`.
    var work = Work.page
    package var deadline: Instant
    package var requestedAt: Instant?
    /// It may be answered once this index is applied.
    package var index: LogIndex?
    /// It gets the answer to a watch.
    package var endsWatch = false

    /// The client that waits for the answer; nil for an agent's read.
    package var client: ConnectionID? {
        switch purpose {
        case .answer(_, let client), .retry(_, let client): client
        case .deliver(let late): late.command.client
        case .notifyAgent, .probe: nil
        }
    }

    package var query: ServiceMessage? {
        switch purpose {
        case .answer(let query, _), .notifyAgent(let query?): query
        default: nil
        }
    }

    package var late: LateAnswer? { if case .deliver(let late) = purpose { late } else { nil } }

}

/// The outcome of a command that had to wait.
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

/// A node's unanswered requests, bounded by `NodeLimits`.
///
/// Each gets a number that increases during one boot. This is also its sequence number in the
/// node's session, unless the client numbers its requests itself.
package struct Requests: Equatable, Sendable {
    package private(set) var commands = PendingCommands()
    package private(set) var reads: OrderedMap<UInt64, PendingRead> = OrderedMap()
    /// Commands that their services answer later.
    package private(set) var waiting = WaitingCommands()
    /// The total size of `commands`, which excludes `waiting`.
    package private(set) var bytes = 0
    /// The size of the stored blocks that `commands` change.
    package private(set) var rewriteBytes = 0
    /// The share of each caller.
    private(set) var loads = CallerLoads()
    /// The commands and reads that end a wait. They count as waits, not as new requests: when thousands of waits
    /// end at once, other clients must not be refused.
    package private(set) var endingWaits = 0
    private(set) var numbers: OrderedMap<Ticket, UInt64> = OrderedMap()
    /// The oldest command that is numbered in the node's own session.
    private(set) var oldestInSession: UInt64?
    private var lastNumber: UInt64 = 0
    /// Commands up to this number never time out.
    private(set) var noTimeoutThrough: UInt64 = 0
    private(set) var proposalRetries = RetryQueue()
    private(set) var readRetries = RetryQueue()
    /// Commands held back until older ones have their outcome, ascending.
    private(set) var heldBack = OrderedMap<UInt64, Nothing>()
    /// Reads that may be answered once an index is applied.
    private var confirmed = TimerHeap<LogIndex, UInt64>()

    /// The number of unanswered requests, excluding `waiting`.
    package var count: Int { commands.count + reads.count }

    /// The number below which every outcome in the node's own session is known.
    var acknowledgedBelow: UInt64 { oldestInSession ?? lastNumber + 1 }

    /// Holds a command back and returns false if it is `limit` or more ahead of the oldest one
    /// without an outcome. The session keeps only `limit` outcomes, and would evict one that is
    /// still needed.
    mutating func mayPropose(_ number: UInt64, limit: Int) -> Bool {
        guard number - acknowledgedBelow >= UInt64(max(1, limit)) else { return true }
        proposalRetries.remove(number)
        heldBack[number] = Nothing()
        return false
    }

    /// The next held-back command that may now be proposed.
    package mutating func releaseHeldBack(limit: Int) -> UInt64? {
        guard let number = heldBack.first?.key,
            number - acknowledgedBelow < UInt64(max(1, limit))
        else { return nil }
        heldBack.removeValue(forKey: number)
        return number
    }

    /// The number of client-numbered commands.
    package var numberedCount: Int { numbers.count }

    /// When the next request times out.
    var deadline: Instant? { earliest(pendingDeadline, waiting.deadline) }

    /// Like `deadline`, but excluding `waiting`.
    package var pendingDeadline: Instant? {
        earliest(commandDeadline, reads.readFirst { $0.deadline })
    }

    private var commandDeadline: Instant? {
        guard let oldest = commands.number(after: noTimeoutThrough) else { return nil }
        return commands[existing: oldest].deadline
    }

    /// The oldest command that has timed out.
    package func overdueCommand(_ now: Instant) -> UInt64? {
        commandDeadline ?? .distantFuture <= now ? commands.number(after: noTimeoutThrough) : nil
    }

    mutating func add(_ command: consuming PendingCommand) -> UInt64 {
        lastNumber += 1
        if command.endsWait { endingWaits += 1 }
        rewriteBytes += command.rewriteBytes
        let size = command.operation.estimatedSize
        bytes += size
        loads.change(
            command.caller, pending: 1, pendingBytes: size, evictableBytes: command.evictableSize,
            pendingWork: command.work)
        if let ticket = command.numbering?.ticket {
            // A retry, possibly over another connection. The newest request gets the answer.
            if let older = numbers[ticket] { _ = removeCommand(older) }
            numbers[ticket] = lastNumber
        } else {
            oldestInSession = oldestInSession ?? lastNumber
        }
        commands.append(command, number: lastNumber)
        return lastNumber
    }

    /// Lends a pending command. Its caller and its sizes must not change.
    mutating func withCommand<Result>(_ number: UInt64, _ body: (inout PendingCommand) -> Result)
        -> Result
    {
        body(&commands[existing: number])
    }

    /// Schedules the command to be proposed as soon as possible.
    mutating func postpone(_ number: UInt64) { proposalRetries.add(number) }

    mutating func add(_ read: PendingRead) -> UInt64 {
        lastNumber += 1
        reads[lastNumber] = read
        loads.change(read.caller, pending: 1, pendingWork: read.work)
        if read.late != nil { endingWaits += 1 }
        readRetries.add(lastNumber)
        return lastNumber
    }

    /// The request number of the command with this ticket.
    package func number(of ticket: Ticket, nodeSession: SessionID?) -> UInt64? {
        ticket.session == nodeSession ? ticket.sequence : numbers[ticket]
    }

    /// The command must be pending.
    package mutating func removeCommand(_ number: UInt64) -> PendingCommand {
        let command = commands.remove(existing: number)
        proposalRetries.remove(number)
        if !heldBack.isEmpty { heldBack.removeValue(forKey: number) }
        if number == oldestInSession { oldestInSession = sessionCommand(after: number) }
        if command.endsWait { endingWaits -= 1 }
        rewriteBytes -= command.rewriteBytes
        let size = command.operation.estimatedSize
        bytes -= size
        loads.change(
            command.caller, pending: -1, pendingBytes: -size,
            evictableBytes: -command.evictableSize, pendingWork: -command.work)
        if let ticket = command.numbering?.ticket, numbers[ticket] == number {
            numbers[ticket] = nil
        }
        return command
    }

    private func sessionCommand(after number: UInt64) -> UInt64? {
        var next = commands.number(after: number)
        while !numbers.isEmpty, let found = next, commands[existing: found].numbering.isSome {
            next = commands.number(after: found)
        }
        return next
    }

    package mutating func removeRead(_ number: UInt64) -> PendingRead? {
        guard let read = reads.removeValue(forKey: number) else { return nil }
        loads.change(read.caller, pending: -1, pendingWork: -read.work)
        if read.late != nil { endingWaits -= 1 }
        readRetries.remove(number)
        confirmed.cancel(number)
        return read
    }

    /// Puts back a read that `nextRead` has returned. It keeps its deadline.
    mutating func suspend(_ read: PendingRead, number: UInt64) {
        reads[number] = read
        loads.change(read.caller, pending: 1, pendingWork: read.work)
        if read.late != nil { endingWaits += 1 }
    }

    /// Lets `nextRead` return a suspended read again, unless it has timed out.
    mutating func resume(read number: UInt64) {
        if let index = reads[number]?.index { confirmed.schedule(number, at: index) }
    }

    /// Parks a command that its service answers later. Until then it costs nothing per step.
    mutating func wait(_ ticket: Ticket, _ command: PendingCommand, until deadline: Instant) {
        _ = removeWaiting(ticket)
        waiting.add(ticket, command, until: deadline)
        loads.change(command.caller, waiting: 1, waitingBytes: command.operation.estimatedSize)
    }

    package mutating func removeWaiting(_ ticket: Ticket) -> PendingCommand? {
        guard let command = waiting.remove(ticket) else { return nil }
        loads.change(command.caller, waiting: -1, waitingBytes: -command.operation.estimatedSize)
        return command
    }

    mutating func closeWaiting(of connection: ConnectionID, at now: Instant, limit: Int)
        -> ArraySlice<Ticket>
    {
        waiting.close(connection, at: now, limit: limit)
    }

    /// Makes all of `waiting` overdue.
    package mutating func expireWaiting(at now: Instant) { waiting.expireAll(at: now) }

    /// The command must be the oldest one that has timed out.
    package mutating func disableTimeout(_ number: UInt64) { noTimeoutThrough = number }

    mutating func proposed(_ number: UInt64, at now: Instant) {
        proposalRetries.attempted(number, at: now)
        withCommand(number) {
            $0.proposedAt = now
            $0.mayHaveHappened = true
        }
    }

    mutating func readIndexRequested(_ number: UInt64, at now: Instant) {
        readRetries.attempted(number, at: now)
        reads.update(number) { $0.requestedAt = now }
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
        return proposalRetries.takeDue(before: before) { number, time in
            commands.contains(number) && commands[existing: number].proposedAt == time
        }
    }

    /// The commands that a client waits for.
    package var clientCommands: [UInt64] { commands.filter { $0.value.client != nil }.map(\.key) }
    /// The reads that a client waits for.
    package var clientReads: [UInt64] {
        reads.filter { $0.value.client != nil || $0.value.late != nil }.map(\.key)
    }

    /// The commands that were proposed at least once.
    package var proposedCommands: [UInt64] {
        commands.filter { $0.value.mayHaveHappened }.map(\.key)
    }

    /// True while the client has a pending command or read. Commands in `waiting` do not count.
    package func isWaiting(_ connection: ConnectionID) -> Bool {
        commands.contains { $0.value.client == connection }
            || reads.contains { $0.value.client == connection }
    }

    /// Schedules every proposed command to be proposed again.
    package mutating func resetProposals() {
        for number in proposedCommands {
            commands[existing: number].proposedAt = nil
            proposalRetries.add(number)
        }
    }

    /// The unconfirmed reads that were never sent, or last sent at or before `before`.
    mutating func readsToRetry(before: Instant) -> [UInt64] {
        let reads = reads
        return readRetries.takeDue(before: before) { number, time in
            reads.read(number) { $0.index == nil && $0.requestedAt == time } ?? false
        }
    }

    /// Removes and returns a read whose read index has been applied.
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
    var ticket: Ticket { Ticket(session: session, sequence: sequence) }
}

/// Commands that their services answer later. They are indexed by ticket, deadline and client, so
/// that waiting costs nothing per step.
package struct WaitingCommands: Equatable, Sendable {
    package static let limit = 65_536

    private(set) var commands = OrderedMap<Ticket, PendingCommand>()
    private(set) var deadlines = TimerHeap<Instant, Ticket>()
    private(set) var clients = OrderedMap<Pair<ConnectionID, Ticket>, Nothing>()
    package private(set) var bytes = 0

    package var count: Int { commands.count }
    var deadline: Instant? { deadlines.next }
    package var tickets: [Ticket] { commands.map(\.key) }
    /// The clients that wait, in ascending order.
    package var connections: [ConnectionID] {
        clients.reduce(into: []) { if $0.last != $1.key.first { $0.append($1.key.first) } }
    }
    /// True if the clients of all commands satisfy the predicate.
    package func hasOnlyClients(where isOpen: (ConnectionID) -> Bool) -> Bool {
        clients.allSatisfy { isOpen($0.key.first) }
    }
    package func contains(_ ticket: Ticket) -> Bool { commands.contains(ticket) }
    package subscript(ticket: Ticket) -> PendingCommand? { commands[ticket] }

    mutating func add(_ ticket: Ticket, _ command: PendingCommand, until deadline: Instant) {
        commands[ticket] = command
        bytes += command.operation.estimatedSize
        deadlines.schedule(ticket, at: deadline)
        if let client = command.client { clients[Pair(client, ticket)] = Nothing() }
    }

    mutating func remove(_ ticket: Ticket) -> PendingCommand? {
        guard let command = commands.removeValue(forKey: ticket) else { return nil }
        bytes -= command.operation.estimatedSize
        deadlines.cancel(ticket)
        if let client = command.client { clients.removeValue(forKey: Pair(client, ticket)) }
        return command
    }

    /// A ticket that has timed out.
    package func overdue(_ now: Instant) -> Ticket? {
        deadlines.first.flatMap { $0.time <= now ? $0.id : nil }
    }

    mutating func expireAll(at now: Instant) {
        for ticket in tickets { deadlines.schedule(ticket, at: now) }
    }

    /// Returns a slice of a closed connection's tickets. The others become overdue.
    mutating func close(_ connection: ConnectionID, at now: Instant, limit: Int) -> ArraySlice<
        Ticket
    > {
        let tickets = tickets(of: connection)
        for ticket in tickets.dropFirst(limit) { deadlines.schedule(ticket, at: now) }
        return tickets.prefix(limit)
    }

    func tickets(of connection: ConnectionID) -> [Ticket] {
        clients.secondKeys(of: connection, from: Ticket(session: SessionID(0), sequence: 0))
    }

    package static func == (a: WaitingCommands, b: WaitingCommands) -> Bool {
        a.commands == b.commands
    }
}

extension Requests {
    /// The invariants of what schedules the requests. `isLoading` is true for a read that waits
    /// for blocks.
    func checkQueues(_ check: inout Invariants, isLoading: (UInt64) -> Bool) {
        commands.checkInvariants(&check)
        check(
            "an ended command is not held back", heldBack.allSatisfy { commands.contains($0.key) })
        proposalRetries.checkInvariants(&check, isPending: commands.contains)
        readRetries.checkInvariants(&check, isPending: reads.contains)
        var scheduled = 0
        for (number, read) in reads {
            guard let index = confirmed.time(of: number) else {
                check(
                    "a confirmed read waits for its index or for blocks",
                    read.index == nil || isLoading(number))
                continue
            }
            check("a read is answered at its read index", read.index == index)
            scheduled += 1
        }
        check("an ended read waits for no index", confirmed.count == scheduled)
    }
}
