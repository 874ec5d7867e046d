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
        for (ticket, held) in table.elements(from: Ticket(session: session, sequence: 0)) {
            guard ticket.session == session else { return false }
            if held.answer == nil { return true }
        }
        return false
    }

    mutating func wait(_ ticket: Ticket, for command: ServiceMessage) {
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
            answeredBytes < entry.limits.lateAnswerTotalBytes || entry.version < Command.callerSince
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

    /// Removes all tickets of a session and returns those that were waiting.
    mutating func removeAll(of session: SessionID) -> [(Ticket, Held)] {
        let waiting = removeWaiting(of: session)
        for (ticket, _) in held(by: session) { remove(ticket) }
        return waiting
    }

    /// Removes and returns the commands of a session that wait.
    mutating func removeWaiting(of session: SessionID) -> [(Ticket, Held)] {
        let waiting = held(by: session).filter { $1.answer == nil }
        for (ticket, _) in waiting { remove(ticket) }
        return waiting
    }

    private func held(by session: SessionID) -> [(Ticket, Held)] {
        var found: [(Ticket, Held)] = []
        for (ticket, held) in table.elements(from: Ticket(session: session, sequence: 0)) {
            guard ticket.session == session else { break }
            found.append((ticket, held))
        }
        return found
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
            let held = Held(
                service: try reader.stream.read(), key: try reader.stream.read(),
                answer: try reader.stream.read())
            if held.answer != nil { expiries.schedule(ticket, at: try reader.stream.read()) }
            table[ticket] = held
            byteCount += held.byteCount
            if held.answer != nil { answeredBytes += held.byteCount }
        }
    }
}
