/// Which part of a member's log and hard state is durable, and which messages wait for a write.
package struct Durability: Equatable, Sendable {
    struct Write: Equatable, Sendable {
        var sequence: UInt64
        var last: SnapshotPoint?
        var hardState: Bool
        var issuedAt: Instant
    }

    struct Held: Equatable, Sendable {
        var sequence: UInt64
        var recipient: NodeID
        var message: RaftMessage
    }

    /// A message of the step under way and what must be durable before it leaves.
    struct Outgoing: Equatable, Sendable {
        var recipient: NodeID
        var message: RaftMessage
        var after: Raft.Promise
    }

    /// The log is durable up to here.
    var durableIndex: LogIndex
    /// The first entry that no write has been put out for.
    var unwritten: LogIndex
    /// Term or vote changed since the last write.
    var hardStateChanged = false
    /// The log was started anew after a snapshot since the last write.
    var startAfter: SnapshotPoint?
    /// The repair has ended since the last write, which must go to disk.
    var endsRepair = false
    /// The number of the last write put out.
    var issued: UInt64 = 0
    /// The number of the last snapshot put out.
    var issuedSnapshots: UInt64 = 0
    /// Writes not completed, oldest first.
    var writes: [Write] = []
    /// Messages that wait for a write, in order of their writes.
    var held: [Held] = []
    /// Messages of this step, in order.
    var outgoing: [Outgoing] = []

    /// When the oldest unfinished write will have taken too long.
    func stallTime(_ configuration: RaftConfiguration) -> Instant? {
        writes.first.map { $0.issuedAt + configuration.diskStall }
    }

    /// The log was cut and ends at `last` now: neither what is durable nor what is being written
    /// reaches further, even if an equal entry should come back.
    mutating func truncated(to last: SnapshotPoint) {
        durableIndex = min(durableIndex, last.index)
        unwritten = min(unwritten, last.index.next)
        capWrites(at: last)
    }

    /// Limits what writes under way will make durable to what the log still holds.
    private mutating func capWrites(at last: SnapshotPoint) {
        for position in writes.indices where writes[position].last?.index ?? .zero > last.index {
            writes[position].last = last
        }
    }

    /// Holds a message back until a write is durable. Answers that wait for the same write become
    /// one: a disk that hangs for long must not let thousands go at once when it works again.
    mutating func hold(_ message: RaftMessage, to recipient: NodeID, until sequence: UInt64) {
        for place in held.indices
        where held[place].sequence == sequence && held[place].recipient == recipient
            && held[place].message.term == message.term
        {
            guard let both = held[place].message.body.joined(with: message.body) else { continue }
            held[place].message.body = both
            return
        }
        held.append(Held(sequence: sequence, recipient: recipient, message: message))
    }

    /// The log starts anew after a snapshot that is durable.
    mutating func restarted(after point: SnapshotPoint) {
        durableIndex = point.index
        unwritten = point.index.next
        startAfter = point
        capWrites(at: point)
    }

    package func digest(into digest: inout Digest) {
        digest.combine(durableIndex.rawValue)
        digest.combine(unwritten.rawValue)
        digest.combine(issued)
        for write in writes {
            digest.combine(write.last?.index.rawValue ?? 0)
            digest.combine(write.last?.term.rawValue ?? 0)
            digest.combine(write.hardState)
            digest.combine(UInt64(bitPattern: write.issuedAt.nanoseconds))
        }
        for entry in held {
            digest.combine(entry.sequence)
            digest.combine(UInt64(entry.recipient.rawValue))
            digest.combine([1] + entry.message.encoded())
        }
    }
}

extension Raft {
    /// What must be durable before a message may leave.
    enum Promise: Equatable, Sendable {
        /// Nothing: the message promises nothing.
        case nothing
        /// Term and vote.
        case term
        /// Everything that was put out so far.
        case everything
    }

    /// The log is durable up to here on this member's own disk.
    public var durableIndex: LogIndex { durability.durableIndex }

    /// True when the oldest write under way has taken so long that the disk counts as hung.
    package func isDiskStalled(at now: Instant) -> Bool {
        durability.stallTime(configuration).map { now >= $0 } ?? false
    }

    /// Sends a message as soon as everything that it promises is durable.
    mutating func send(
        _ recipient: NodeID, _ body: RaftMessage.Body, in other: Term? = nil, after promise: Promise
    ) {
        let message = RaftMessage(group: group, term: other ?? term, body: body)
        durability.outgoing.append(.init(recipient: recipient, message: message, after: promise))
    }

    /// Asks for a tick at once, which writes and sends everything gathered until then.
    mutating func scheduleFlush(_ now: Instant) {
        flushAt = min(flushAt ?? now, now)
    }

    /// Puts out the step's write, then its messages, or holds them back for the write.
    mutating func finishStep(_ step: inout Step) {
        endRepairIfProven(&step)
        if flushAt == nil || role != .leader || durability.hardStateChanged
            || durability.startAfter != nil
        {
            writeIfNeeded(&step)
        }
        guard !durability.outgoing.isEmpty else { return }
        let lastWrite = durability.writes.last?.sequence
        let lastHardState = durability.writes.last { $0.hardState }?.sequence
        for outgoing in durability.outgoing {
            let barrier: UInt64? =
                switch outgoing.after {
                case .nothing: nil
                case .term: lastHardState
                case .everything: lastWrite
                }
            if let barrier {
                durability.hold(outgoing.message, to: outgoing.recipient, until: barrier)
            } else {
                deliver(outgoing.message, to: outgoing.recipient, &step)
            }
        }
        durability.outgoing.removeAll(keepingCapacity: true)
    }

    /// Puts out one write of all that changed since the last one.
    mutating func writeIfNeeded(_ step: inout Step) {
        let entries = log.slice(from: durability.unwritten, maximumBytes: .max)
        guard
            durability.hardStateChanged || durability.startAfter != nil || durability.endsRepair
                || !entries.isEmpty
        else { return }
        let hardState = durability.hardStateChanged ? HardState(term: term, vote: vote) : nil
        durability.issued += 1
        durability.writes.append(
            .init(
                sequence: durability.issued, last: entries.isEmpty ? nil : log.last,
                hardState: hardState != nil, issuedAt: step.now))
        step.emit(
            .persist(
                LogWrite(
                    hardState: hardState, startAfter: durability.startAfter, entries: entries,
                    endsRepair: durability.endsRepair),
                PersistToken(boot: boot, sequence: durability.issued)))
        durability.hardStateChanged = false
        durability.startAfter = nil
        durability.endsRepair = false
        durability.unwritten = log.lastIndex.next
    }

    mutating func onPersisted(_ token: PersistToken, _ step: inout Step) {
        guard token.boot == boot else { return }
        var done = 0
        while done < durability.writes.count, durability.writes[done].sequence <= token.sequence {
            if let last = durability.writes[done].last, last.index > durability.durableIndex {
                precondition(log.matches(last), "\(id): a write ends at \(last), not in the log")
                durability.durableIndex = last.index
            }
            done += 1
        }
        if role == .candidate, let vote = durability.writes.prefix(done).last(where: \.hardState) {
            // The vote requests leave only now, and the others must write their votes, too.
            // So extend the deadline by the time that the write took.
            electionDeadline =
                electionDeadline + min(step.now - vote.issuedAt, configuration.electionUpper)
        }
        durability.writes.removeFirst(done)
        releaseHeld(through: token.sequence, &step)
        if role == .leader { advanceCommit(&step) }
    }

    private mutating func releaseHeld(through sequence: UInt64, _ step: inout Step) {
        // The messages are not in order of their writes: one that waits for the hard state
        // may follow one that waits for a later write. So look at all of them.
        guard durability.held.contains(where: { $0.sequence <= sequence }) else { return }
        let held = durability.held
        durability.held.removeAll { $0.sequence <= sequence }
        for entry in held where entry.sequence <= sequence {
            deliver(entry.message, to: entry.recipient, &step)
        }
    }

    /// Hands a message to the driver, or, for the member itself, takes it: a candidate's vote for
    /// itself counts when it is durable, like any other.
    private mutating func deliver(
        _ message: RaftMessage, to recipient: NodeID, _ step: inout Step
    ) {
        guard recipient == id else {
            step.emit(.send(recipient, message))
            return
        }
        guard message.term == term, case .voteResponse(let granted) = message.body else { return }
        onVoteResponse(granted, from: id, &step)
    }
}
