/// Commands that wait for a service's answer, and late answers that may not have been delivered
/// yet.
///
/// They are stored apart from a session's other outcomes, so that a client that waits for a minute
/// does not prevent the session from discarding later outcomes.
package struct Tickets: Equatable, Sendable {
    struct Held: Equatable, Sendable {
        let service: UInt8
        let key: String
        /// Nil while the command waits.
        var answer: [UInt8]?

        fileprivate var byteCount: Int { ticketBytes + key.utf8.count + (answer?.count ?? 0) }
    }

    private(set) var table = OrderedMap<Ticket, Held>()
    /// An estimate of the memory in use.
    package private(set) var byteCount = 0
    /// The part of `byteCount` used by answered commands.
    private var answeredBytes = 0
    /// When answers are forgotten.
    private var expiries = TimerHeap<ClusterTime, Ticket>()

    private static let ticketBytes = 112

    package var waitingCount: Int { table.count - expiries.count }

    /// The outcome of a command that is waiting or was answered recently; nil for all others.
    package func outcome(of ticket: Ticket) -> Outcome? {
        guard let held = table[ticket] else { return nil }
        return held.answer.map { .answered($0) } ?? .waiting
    }

    /// True if a command of this session waits.
    func isWaiting(_ session: SessionID) -> Bool {
        held(by: session).contains { $0.value.answer == nil }
    }

    mutating func wait(_ ticket: Ticket, for command: EncodedCommand) {
        table[ticket] = Held(service: command.service, key: command.key)
        byteCount += Tickets.ticketBytes + command.key.utf8.count
    }

    /// Records the answer to a waiting command. Returns false if the command is not waiting.
    mutating func settle(
        _ ticket: Ticket, _ answer: [UInt8], _ entry: borrowing AppliedEntry
    ) -> Bool {
        guard let held = table[ticket], held.answer == nil else { return false }
        // Large answers would take too much memory. In the rare case that one is needed, the client
        // gets `outcomeUnknown`.
        guard answer.count <= entry.limits.lateAnswerBytes,
            answeredBytes < entry.limits.lateAnswerTotalBytes
                || entry.replays(.unlimitedLateAnswers)
        else {
            remove(ticket)
            return true
        }
        table.update(ticket) { $0.answer = answer }
        byteCount += answer.count
        answeredBytes += held.byteCount + answer.count
        expiries.schedule(ticket, at: entry.stamp + entry.limits.lateAnswerLife)
        return true
    }

    @discardableResult
    mutating func remove(_ ticket: Ticket) -> Held? {
        guard let held = table.removeValue(forKey: ticket) else { return nil }
        byteCount -= held.byteCount
        if held.answer != nil { answeredBytes -= held.byteCount }
        expiries.cancel(ticket)
        return held
    }

    mutating func removeAll(of session: SessionID) {
        for (ticket, _) in held(by: session) { remove(ticket) }
    }

    /// The tickets that a session has now, oldest first.
    func held(by session: SessionID) -> some Sequence<(key: Ticket, value: Held)> {
        table.elements(from: Ticket(session: session, sequence: 0)).lazy.prefix {
            $0.key.session == session
        }
    }

    /// Removes up to two expired answers. It runs for every entry, so later entries remove the
    /// rest.
    mutating func sweep(at stamp: ClusterTime) {
        if let (ticket, _) = expiries.popFirst(through: stamp) { remove(ticket) }
        if let (ticket, _) = expiries.popFirst(through: stamp) { remove(ticket) }
    }

    package static func == (a: Tickets, b: Tickets) -> Bool { a.table == b.table }

    // MARK: Encoding

    func encode(into writer: inout SnapshotWriter) {
        writer.item { $0.write(count: table.count) }
        for (ticket, held) in table {
            writer.item { stream in
                stream.write(fields: ticket, held.service, held.key, held.answer)
                if held.answer != nil { stream.write(fields: expiries.time(of: ticket) ?? .zero) }
            }
        }
    }

    init() {}

    init(reading reader: inout SnapshotReader) throws(DecodeError) {
        for _ in 0..<(try reader.count()) {
            let ticket: Ticket = try reader.stream.read()
            if let last = table.last, last.key >= ticket { throw .malformed }
            let held = try reader.stream.read(Held.init)
            if held.answer != nil { expiries.schedule(ticket, at: try reader.stream.read()) }
            table[ticket] = held
            byteCount += held.byteCount
            if held.answer != nil { answeredBytes += held.byteCount }
        }
    }
}

// MARK: - Simulation

extension Tickets {
    var nextExpiry: ClusterTime? { expiries.next }

    func checkInvariants(_ check: inout Invariants) {
        var waiting = 0
        var bytes = 0
        var answered = 0
        for (ticket, held) in table {
            check(
                "a ticket expires once it is answered",
                (expiries.time(of: ticket) == nil) == (held.answer == nil))
            bytes += held.byteCount
            if held.answer == nil { waiting += 1 } else { answered += held.byteCount }
        }
        check("a removed ticket leaves no expiry", waitingCount == waiting)
        check("the sizes of the tickets add up", byteCount == bytes && answeredBytes == answered)
    }

    mutating func shrinkBlocks(to length: Int) {
        table.shrinkBlocks(to: length)
        expiries.shrinkBlocks(to: length)
    }
}
