/// Tracks which part of the log and hard state is durable, and the messages that wait for a write.
package struct Durability: Equatable, Sendable {
    struct Write: Equatable, Sendable {
        var sequence: UInt64
        var last: SnapshotPoint?
        var hardState: Bool
        var issuedAt: Instant
    }

    struct HeldMessage: Equatable, Sendable {
        var sequence: UInt64
        var recipient: NodeID
        var message: RaftMessage
    }

    /// A message from the current step, and what must be durable before it is sent.
    struct Outgoing: Equatable, Sendable {
        var recipient: NodeID
        var message: RaftMessage
        var after: Raft.SendBarrier
    }

    /// The highest durable index.
    var durableIndex: LogIndex
    /// The first entry for which no write has been issued.
    var unwritten: LogIndex
    /// Term or vote changed since the last write.
    var hardStateChanged = false
    /// Set if the log was reset to a snapshot since the last write.
    var startAfter: SnapshotPoint?
    /// Repair has completed since the last write, and that must be persisted.
    var endsRepair = false
    /// The sequence number of the last write issued.
    var issued: UInt64 = 0
    /// The sequence number of the last snapshot save issued.
    var issuedSnapshots: UInt64 = 0
    /// Writes in progress, oldest first.
    var writes: [Write] = []
    /// Messages that wait for a write to complete.
    var held: [HeldMessage] = []
    /// Messages from the current step, in order.
    var outgoing: [Outgoing] = []

    /// When the oldest write in progress will count as stalled.
    func stallTime(_ configuration: RaftConfiguration) -> Instant? {
        writes.first.map { $0.issuedAt + configuration.diskStall }
    }

    /// Records that the log was truncated to `last`. Neither completed nor pending writes count
    /// beyond it, even if an identical entry is appended again.
    mutating func truncated(to last: SnapshotPoint) {
        durableIndex = min(durableIndex, last.index)
        unwritten = min(unwritten, last.index.next)
        capWrites(at: last)
    }

    /// Caps the pending writes at the log's new last entry.
    private mutating func capWrites(at last: SnapshotPoint) {
        for position in writes.indices where writes[position].last?.index ?? .zero > last.index {
            writes[position].last = last
        }
    }

    /// Holds a message until a write is durable. Responses that wait for the same write are merged,
    /// so that a disk that recovers from a long stall does not release thousands at once.
    mutating func hold(_ message: RaftMessage, to recipient: NodeID, until sequence: UInt64) {
        for index in held.indices
        where held[index].sequence == sequence && held[index].recipient == recipient
            && held[index].message.term == message.term
        {
            guard let merged = held[index].message.body.merged(with: message.body) else { continue }
            held[index].message.body = merged
            return
        }
        held.append(HeldMessage(sequence: sequence, recipient: recipient, message: message))
    }

    /// Records that the log was reset to a durable snapshot.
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
    /// What must be durable before a message is sent.
    enum SendBarrier: Equatable, Sendable {
        /// The message does not depend on persistent state.
        case nothing
        /// The hard state: term and vote.
        case term
        /// All writes issued so far.
        case everything
    }

    /// The highest index that is durable on the local disk.
    public var durableIndex: LogIndex { durability.durableIndex }

    /// True if the oldest write in progress has taken `diskStall` or longer.
    package func isDiskStalled(at now: Instant) -> Bool {
        durability.stallTime(configuration).map { now >= $0 } ?? false
    }

    /// Queues a message, to be sent once the state that it depends on is durable.
    mutating func send(
        _ recipient: NodeID, _ body: RaftMessage.Body, in other: Term? = nil,
        after barrier: SendBarrier
    ) {
        let message = RaftMessage(group: group, term: other ?? term, body: body)
        durability.outgoing.append(.init(recipient: recipient, message: message, after: barrier))
    }

    /// Requests an immediate tick, which writes and sends everything batched until then.
    mutating func scheduleFlush(_ now: Instant) {
        flushAt = min(flushAt ?? now, now)
    }

    /// Issues the step's write, then sends its messages or holds them until the write completes.
    mutating func finishStep(_ step: inout Step) {
        endRepairIfComplete(&step)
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

    /// Issues one write with all changes since the previous write.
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
            // The vote requests are sent only now, and the voters must persist their votes as well.
            // Extend the deadline by the duration of the write.
            electionDeadline =
                electionDeadline + min(step.now - vote.issuedAt, configuration.electionUpper)
        }
        durability.writes.removeFirst(done)
        trimLog(afterWrite: token.sequence, &step)
        releaseHeld(through: token.sequence, &step)
        if role == .leader { advanceCommit(&step) }
    }

    private mutating func releaseHeld(through sequence: UInt64, _ step: inout Step) {
        // The messages are not sorted by write: one that waits for the hard state may follow one
        // that waits for a later write. So scan all of them.
        for entry in durability.held where entry.sequence <= sequence {
            deliver(entry.message, to: entry.recipient, &step)
        }
        durability.held.removeAll { $0.sequence <= sequence }
    }

    /// Emits a message, or handles it if it is addressed to this node. A candidate's vote for
    /// itself counts only once it is durable, like any other vote.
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
