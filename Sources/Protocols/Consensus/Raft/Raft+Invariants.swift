/// What is true of a Raft node between two steps.
///
/// ```
/// log.start ≤ snapshot ≤ commitIndex              ≤ log.lastIndex
///             snapshot ≤ durableIndex < unwritten ≤ log.lastIndex + 1
/// ```
///
/// The commit index and the durable index are not ordered: the other nodes may form a majority.
///
/// Only reads.
extension Raft {
    /// The invariants whose cost does not depend on the length of the log.
    package func checkInvariants(_ check: inout Invariants) {
        let covered = snapshot?.point ?? .zero
        check("the log continues the snapshot", log.matches(covered))
        check("only what a snapshot covers is compacted", compactionTarget <= covered.index)
        check("a snapshot covers only committed entries", covered.index <= commitIndex)
        check("a snapshot covers only durable entries", covered.index <= durableIndex)
        check("committed entries are in the log", commitIndex <= log.lastIndex)
        check("no entry is from a future term", log.lastTerm <= term)
        checkDurability(&check)
        checkRole(&check)
        if role == .leader { checkLeader(&check) }
    }

    private func checkDurability(_ check: inout Invariants) {
        let unwritten = durability.unwritten
        let end = log.lastIndex.next
        check("only written entries are durable", durableIndex < unwritten && unwritten <= end)
        check("a new term or vote is written in the same step", !durability.hardStateChanged)
        check("a reset of the log is written in the same step", durability.startAfter == nil)
        check("each message is sent or held in the same step", durability.outgoing.isEmpty)
        check(
            "only a leader delays a write, and only until its flush",
            unwritten == end || role == .leader && flushAt != nil)
        var written = durableIndex
        for write in durability.writes {
            guard let last = write.last, last.index > durableIndex else { continue }
            check("a pending write does not count for replaced entries", log.matches(last))
            written = max(written, last.index)
        }
        check("each written entry is durable or in a pending write", written.next == unwritten)
        let oldest = durability.writes.first?.sequence ?? .max
        for held in durability.held {
            check(
                "a held message waits for a pending write",
                oldest <= held.sequence && held.sequence <= durability.issued)
        }
    }

    private func checkRole(_ check: inout Invariants) {
        check("only a leader names itself as leader", (leader == id) == (role == .leader))
        if role == .candidate || role == .leader {
            check("a candidate or leader has voted for itself", vote == id)
        }
        if role == .preCandidate || role == .candidate {
            check("a node that campaigns knows no leader", leader == nil)
        } else {
            check("votes do not outlast their election", votes.isEmpty)
        }
        guard role != .leader else { return }
        check("only a leader tracks followers", progress.isEmpty)
        check("only a leader transfers leadership", pendingTransfer == nil)
        check("only a leader has reads to confirm", reads.count == 0)
    }

    private func checkLeader(_ check: inout Invariants) {
        check("a leader's log ends in its own term", log.lastTerm == term)
        check("a leader receives no snapshot", incoming == nil)
        check("a leader tracks exactly the other members", progress.keys == others)
        check(
            "reads are deferred only until the term's first commit or a barrier",
            reads.deferred.isEmpty || !mayStartReads)
        check("queued reads have a flush", reads.queued.isEmpty || flushAt != nil)
        if let transfer = pendingTransfer {
            check("leadership goes only to a voter", quorum.contains(transfer.target))
            check("a transfer ends on time", deadline.map { $0 <= transfer.deadline } == true)
            check(
                "no lease is granted once the successor may campaign",
                !transfer.hasSentTimeoutNow || leases.hasStoppedGranting)
        }
        // A new membership may form a majority that only the next acknowledgment notices.
        if case let match = quorumMatchIndex, match > commitIndex, log.term(at: match) == term,
            memberships[memberships.count - 1].index <= commitIndex
        {
            check("only a lease delays the commit of what a majority has", leases.checkAt != nil)
        }
        for follower in progress.values {
            check("acknowledged entries are not sent again", follower.match < follower.next)
            check("no follower is ahead of its leader", follower.next <= log.lastIndex.next)
            check("followers are told only of real commits", follower.leaderCommit <= commitIndex)
            guard case .replicate(let inflight) = follower.state else { continue }
            check("the window is within its limit", inflight.count <= configuration.inflightCount)
            check(
                "only an empty window has no bytes", (inflight.count == 0) == (inflight.bytes == 0))
        }
    }

    /// The invariants of the entries and of what is derived from them. Takes linear time.
    package func checkLogInvariants(_ check: inout Invariants) {
        log.checkInvariants(&check)
        let latest = memberships[memberships.count - 1]
        let peers = (latest.voters + latest.learners).filter { $0 != id }.sorted()
        check("a truncated membership is forgotten", latest.index <= log.lastIndex)
        check("truncation cannot remove all memberships", memberships[0].index <= commitIndex)
        check(
            "the latest membership is in effect",
            quorum.voters == latest.voters.sorted() && others == peers
                && isVoter == quorum.contains(id))
        var uncommitted = 0
        for entry in log.slice(from: min(commitIndex, durableIndex).next, maximumBytes: .max) {
            check("an evicted payload is on disk", !entry.isEvicted || entry.index <= durableIndex)
            if role == .leader, entry.term == term, entry.index > commitIndex {
                uncommitted += entry.size
            }
        }
        check("only a leader's own entries count as uncommitted", uncommittedBytes == uncommitted)
        checkMemberships(&check)
        for follower in progress.values {
            if case .replicate(let inflight) = follower.state { inflight.checkInvariants(&check) }
        }
        if let incoming, !incoming.isEvicted, !incoming.isSaving {
            check(
                "the sizes of the received chunks add up",
                incoming.size == incoming.chunks.reduce(0) { $0 + $1.count })
        }
    }

    /// The list may have forgotten committed memberships that the log still has, and the log may
    /// have compacted some that the list still has. From the later start on, they agree.
    private func checkMemberships(_ check: inout Invariants) {
        check(
            "memberships are in the order of their entries",
            zip(memberships, memberships.dropFirst()).allSatisfy { $0.index < $1.index })
        check(
            "peers are validated against the latest membership",
            latestMembers == memberships[memberships.count - 1].allMembers)
        let first = max(memberships[0].index, log.firstIndex)
        var rest = memberships.drop { $0.index < first }
        for entry in log.slice(from: first, maximumBytes: .max) where entry.kind == .membership {
            guard let payload = try? MembershipPayload(decoding: entry.payload) else { continue }
            var logged = LoggedMembership(entry.index, payload.members, payload.learners)
            let listed = rest.popFirst()
            // `bootstrap` gets no incarnations.
            if listed?.allMembers.isEmpty == true { logged.allMembers = [] }
            check("each membership in the log is listed", listed == logged)
        }
        check("each listed membership is in the log", rest.isEmpty)
    }
}
