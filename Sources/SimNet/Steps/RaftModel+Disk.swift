// What is written, and which messages wait for it (Raft figure 2, persistent state).
extension RaftModel {
    /// What must be durable before a message may leave.
    enum Barrier: Sendable {
        case hardState, allWrites
    }

    struct Write: Sendable {
        let sequence: UInt64
        var last: LogIndex
        let hasHardState: Bool
        let issuedAt: Instant
    }

    struct HeldMessage: Sendable {
        let peer: NodeID
        let term: Term
        var body: RaftMessage.Body
        let barrier: Barrier
        /// The write that it waits for.
        var sequence: UInt64 = 0
    }

    struct Disk: Sendable {
        var durable: LogIndex
        /// The last entry for which a write was issued.
        var written: LogIndex
        var isHardStateDirty = false
        var startAfter: SnapshotPoint?
        var endsRepair = false
        var issued: UInt64 = 0
        var issuedSnapshots: UInt64 = 0
        var writes: [Write] = []
        /// Messages of this step, which may have to wait for its write.
        var outgoing: [HeldMessage] = []
        var held: [HeldMessage] = []

        /// Entries after `index` are gone, even if they are or will be on the disk.
        mutating func discard(after index: LogIndex) {
            durable = min(durable, index)
            written = min(written, index)
            for position in writes.indices {
                writes[position].last = min(writes[position].last, index)
            }
        }
    }

    var stallsAt: Instant {
        disk.writes.isEmpty ? .distantFuture : disk.writes[0].issuedAt + configuration.diskStall
    }

    var isDiskStalled: Bool { now >= stallsAt }

    mutating func reportStall() {
        guard isDiskStalled != isStallReported else { return }
        isStallReported.toggle()
        note(isStallReported ? .diskStalled : .diskRecovered)
    }

    /// Expects a message in this step.
    mutating func send(_ body: RaftMessage.Body, to peer: NodeID, entries: Int = 0) {
        if linked.contains(peer) {
            expected.append(.message(to: peer, term, body, entries: entries))
        }
    }

    /// Expects a message as soon as what it depends on is durable.
    mutating func send(
        _ body: RaftMessage.Body, to peer: NodeID, in other: Term? = nil, after barrier: Barrier
    ) {
        disk.outgoing.append(
            HeldMessage(peer: peer, term: other ?? term, body: body, barrier: barrier))
    }

    /// Writes what the event has changed, unless a leader is batching entries.
    mutating func finishStep() {
        endRepairIfComplete()
        if leadership.flushAt == nil || disk.isHardStateDirty { writeIfNeeded() }
        for position in disk.outgoing.indices {
            var message = disk.outgoing[position]
            let write = disk.writes.last { message.barrier == .allWrites || $0.hasHardState }
            message.sequence = write?.sequence ?? 0
            if write == nil { release(message) } else { hold(message) }
        }
        if !disk.outgoing.isEmpty { disk.outgoing.removeAll(keepingCapacity: true) }
    }

    mutating func writeIfNeeded() {
        let count = last.index - disk.written
        guard count > 0 || disk.isHardStateDirty || disk.startAfter != nil || disk.endsRepair else {
            return
        }
        disk.issued += 1
        disk.writes.append(
            Write(
                sequence: disk.issued, last: count > 0 ? last.index : .zero,
                hasHardState: disk.isHardStateDirty, issuedAt: now))
        expected.append(
            .write(
                PersistToken(boot: boot, sequence: disk.issued),
                disk.isHardStateDirty ? HardState(term: term, vote: vote) : nil,
                startAfter: disk.startAfter, last: count > 0 ? last.index : nil, entries: count,
                endsRepair: disk.endsRepair))
        (disk.isHardStateDirty, disk.startAfter, disk.endsRepair) = (false, nil, false)
        disk.written = last.index
    }

    /// Of several responses that wait for the same write, only the most informative one is sent.
    private mutating func hold(_ message: HeldMessage) {
        for position in disk.held.indices {
            let other = disk.held[position]
            guard other.sequence == message.sequence, other.peer == message.peer,
                other.term == message.term
            else { continue }
            switch (other.body, message.body) {
            case (.heartbeatResponse(let a), .heartbeatResponse(let b)):
                return disk.held[position].body = .heartbeatResponse(round: max(a, b))
            case (.appendResponse(.matched(let a)), .appendResponse(.matched(let b))):
                return disk.held[position].body = .appendResponse(.matched(max(a, b)))
            default: if other.body == message.body { return }
            }
        }
        disk.held.append(message)
    }

    private mutating func release(_ message: HeldMessage) {
        if message.peer == id {
            if message.term == term { onVoteResponse(true, from: id) }
        } else if linked.contains(message.peer) {
            expected.append(.message(to: message.peer, message.term, message.body, entries: 0))
        }
    }

    mutating func onPersisted(_ token: PersistToken, _ log: RaftLog) {
        guard token.boot == boot else { return }
        var voteIssuedAt: Instant?
        while let write = disk.writes.first, write.sequence <= token.sequence {
            disk.writes.removeFirst()
            disk.durable = max(disk.durable, write.last)
            if write.hasHardState { voteIssuedAt = write.issuedAt }
        }
        if role == .candidate, let voteIssuedAt {
            // The time that a candidate's own disk took does not count against its election.
            let delay = min(now - voteIssuedAt, configuration.electionUpper)
            electionWindow =
                (electionWindow.lowerBound + delay)...(electionWindow.upperBound + delay)
        }
        while let position = disk.held.firstIndex(where: { $0.sequence <= token.sequence }) {
            release(disk.held.remove(at: position))
        }
        if role == .leader { advanceCommit(log) }
    }
}
