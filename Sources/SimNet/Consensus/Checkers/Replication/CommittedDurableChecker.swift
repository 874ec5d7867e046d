/// An entry is durable on a majority before it is committed, and survives every crash (Raft section
/// 5.4.2). A node acknowledges only what is on its disk.
///
/// A node *claims* its log up to an index when it acknowledges that index to the leader, or when it
/// is the leader and counts itself. Claimed entries must be present after a restart. The claim
/// shrinks when the node starts to overwrite a suffix of its log, which must not contain committed
/// entries.
///
/// A node whose log a fault has damaged keeps its claim even though entries may be missing, because
/// it votes for no candidate that lacks them. The claim is checked when its repair ends.
package struct CommittedDurableChecker: Checker {
    package static let name = "committed-durable"
    /// How many commits and restarts were compared with claims.
    package private(set) var exercised = 0

    /// What a node has written or is writing, and how far it claims its log.
    private struct Record: Sendable {
        var incarnation: Incarnation?
        var claim = LogIndex.zero
        var base = LogIndex.zero
        /// The terms of the entries after `base`.
        var terms: [Term] = []
        /// The node is in repair and may lack entries that it claimed.
        var isInRepair = false

        func term(at index: LogIndex) -> Term? {
            guard index > base, index - base <= terms.count else { return nil }
            return terms[index - base - 1]
        }

        /// Records entries that a node receives while in repair.
        mutating func recordRepair(_ entries: [Entry]) {
            for entry in entries where entry.index > base {
                let offset = entry.index - base - 1
                if offset < terms.count {
                    // This replaces a claimed entry and is not durable yet.
                    if terms[offset] != entry.term { claim = min(claim, entry.index.previous) }
                    terms[offset] = entry.term
                } else {
                    if offset > terms.count {
                        base = entry.index.previous
                        terms.removeAll()
                    }
                    terms.append(entry.term)
                }
            }
        }

        /// True if the node claims the same entry that is committed at this index.
        func claims(_ index: LogIndex, _ committed: borrowing CommittedLog) -> Bool {
            guard index <= claim, let item = committed[index] else { return false }
            return index <= base || term(at: index) == item.term
        }
    }

    private var records = PerNode(Record())
    private var isUndamaged = PerNode(false)

    package init() {}

    // MARK: Steps

    package mutating func willWrite(
        _ id: NodeID, _ write: LogWrite, _ committed: borrowing CommittedLog
    ) throws(Violation) {
        if records[id].isInRepair {
            records.update(id) { $0.recordRepair(write.entries) }
            return
        }
        if let start = write.startAfter {
            try checkNotDropped(id, after: start.index, committed) { _ in nil }
            records.update(id) {
                $0.claim = min($0.claim, start.index)
                $0.base = start.index
                $0.terms.removeAll()
            }
        }
        guard let head = write.entries.first else { return }
        if head.index <= records[id].claim {
            try checkNotDropped(id, after: head.index.previous, committed) { index in
                let offset = index - head.index
                return offset < write.entries.count ? write.entries[offset].term : nil
            }
        }
        records.update(id) {
            $0.claim = min($0.claim, head.index.previous)
            let kept = head.index.previous - $0.base
            if kept < 0 || kept > $0.terms.count {
                $0.base = head.index.previous
                $0.terms.removeAll()
            } else {
                $0.terms.removeLast($0.terms.count - kept)
            }
            for entry in write.entries { $0.terms.append(entry.term) }
        }
    }

    /// An acknowledgement extends the sender's claim.
    package mutating func sent(_ id: NodeID, _ message: RaftMessage, _ now: ReplicaSummary) {
        let index: LogIndex
        switch message.body {
        case .appendResponse(.matched(let matched)): index = matched
        case .snapshotResponse(.installed(let installed)): index = installed
        case .appendResponse(.rejected), .snapshotResponse(.wants), .voteRequest, .voteResponse,
            .preVoteRequest, .preVoteResponse, .append, .heartbeat, .heartbeatResponse,
            .snapshotChunk, .timeoutNow, .forward, .readRequest, .readResponse:
            return
        }
        // A delayed message from an earlier term may refer to entries that were overwritten since.
        let claim = message.term < now.term ? min(index, now.durable) : index
        records.update(id) { $0.claim = max($0.claim, claim) }
    }

    /// Checks a node before its newly committed entries are appended to `committed`.
    package mutating func changed(
        _ id: NodeID, to now: ReplicaSummary, _ committed: borrowing CommittedLog
    ) throws(Violation) {
        try Self.require(
            now.durable <= now.last.index,
            "\(id) takes \(now.durable.rawValue) to be durable, beyond its log's end "
                + "\(now.last.index.rawValue)")
        if now.role == .leader {
            let claim = min(now.durable, now.last.index)
            records.update(id) { $0.claim = max($0.claim, claim) }
        }
        if now.last.index < records[id].claim, !records[id].isInRepair {
            try checkNotDropped(id, after: now.last.index, committed) { _ in nil }
        }
    }

    /// A majority must claim a newly committed index. A cluster's first entry is exempt, because each
    /// founder writes it itself.
    package mutating func checkCommit(
        _ id: NodeID, upTo index: LogIndex, by voters: [NodeID], _ committed: borrowing CommittedLog
    ) throws(Violation) {
        guard index > committed.base.index.next else { return }
        exercised += 1
        var holders = 0
        for voter in voters where records[voter].claims(index, committed) { holders += 1 }
        try Self.require(
            holders * 2 > voters.count,
            "\(id) committed \(index.rawValue), which \(holders) of \(voters.count) members hold")
    }

    /// The disk was replaced by an older copy, so the node claims nothing until its next
    /// acknowledgement.
    package mutating func diskRolledBack(_ id: NodeID) { records.update(id) { $0.claim = .zero } }

    // MARK: Restarts

    /// Only damage can take acknowledged entries. A power failure cannot, so a repair is no excuse.
    package mutating func willStart(_ id: NodeID, isDamaged: Bool) { isUndamaged[id] = !isDamaged }

    /// Checks the claim of a node that has restarted or finished a repair. A new incarnation has an
    /// empty directory and claims nothing.
    public mutating func restarted(
        _ id: NodeID, _ now: ReplicaSummary, _ node: some Replica,
        _ committed: borrowing CommittedLog
    ) throws(Violation) {
        if let known = records[id].incarnation, known != now.incarnation {
            records[id] = Record()
        }
        if now.isInRepair {
            if isUndamaged[id], !records[id].isInRepair {
                try checkNotDropped(id, after: now.start.index, committed) { node.term(at: $0) }
            }
            records.update(id) {
                $0.incarnation = now.incarnation
                $0.isInRepair = true
            }
            return
        }
        var terms: [Term] = []
        var index = now.start.index.next
        while index <= now.last.index, let term = node.term(at: index) {
            terms.append(term)
            index = index.next
        }
        let record = records[id]
        if record.claim > .zero {
            exercised += 1
            let found = Record(base: now.start.index, terms: terms)
            try checkNotDropped(id, after: now.start.index, committed) { found.term(at: $0) }
            // Two exceptions: a leader's snapshot may have replaced uncommitted entries, and a
            // repair restores only committed entries.
            try Self.require(
                now.last.index >= record.claim || now.last.index == now.start.index
                    || record.isInRepair,
                "\(id) claimed its log up to \(record.claim.rawValue) and came back with "
                    + "\(now.last.index.rawValue)")
        }
        records[id] = Record(
            incarnation: now.incarnation, claim: min(record.claim, now.last.index),
            base: now.start.index, terms: terms)
    }

    /// Throws if a committed entry that the node claims after `index` is now missing or replaced.
    private func checkNotDropped(
        _ id: NodeID, after index: LogIndex, _ committed: borrowing CommittedLog,
        currentTerm: (LogIndex) -> Term?
    ) throws(Violation) {
        let record = records[id]
        var cursor = min(record.claim, committed.last)
        while cursor > index {
            defer { cursor = cursor.previous }
            guard record.claims(cursor, committed), let item = committed[cursor] else { continue }
            let local = currentTerm(cursor)
            guard local != item.term else { continue }
            throw Violation(
                Self.name,
                "\(id) claimed its log up to \(record.claim.rawValue) and has "
                    + (local.map { "an entry of term \($0.rawValue)" } ?? "nothing")
                    + " instead of the committed entry \(cursor.rawValue) of term "
                    + "\(item.term.rawValue)")
        }
    }
}
