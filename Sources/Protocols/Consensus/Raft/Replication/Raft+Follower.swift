/// Log replication on a follower (Raft section 5.3).
/// Changes `log` with its memberships and `durability`, `commitIndex`, what is known of the leader,
/// and the election timer. May become a follower, block votes and drop `incoming`.
extension Raft {
    /// Accepts the sender as the leader of the current term. A term has at most one leader.
    mutating func followLeader(_ sender: NodeID, _ step: inout Step) {
        precondition(role != .leader, "\(id) leads \(term) and would follow \(sender)")
        if role != .follower || leader != sender {
            becomeFollower(in: term, of: sender, &step)
        } else {
            resetElectionTimer(step.now)
        }
        lastLeaderContact = step.now
        hasLostLeaderLink = false
    }

    mutating func onAppend(_ request: AppendRequest, from sender: NodeID, _ step: inout Step) {
        followLeader(sender, &step)
        leaderCommit = max(leaderCommit, request.commit)
        // An incomplete node only rejects, so that a new leader can find that it needs a snapshot.
        guard !condition.isIncomplete || request.previous.index > log.lastIndex else { return }
        if let conflictIndex = contradiction(in: request) {
            reportContradiction(by: sender, at: conflictIndex, &step)
            return
        }
        guard request.previous.index >= commitIndex else {
            guard !isContradicted else { return }
            // What is committed equals the leader's log; an old append must not undo anything.
            step.mark(.staleAppendIgnored)
            send(sender, .appendResponse(.matched(commitIndex)), after: .everything)
            return
        }
        if isDiskStalled(at: step.now) {
            // Entries must not pile up in memory while the disk is stalled. The leader will resend
            // them.
            step.mark(.appendDroppedOnStalledDisk)
            return
        }
        guard log.matches(request.previous) else {
            step.mark(.appendRejected)
            let hint = log.lastPoint(
                atMost: request.previous.index, termAtMost: request.previous.term)
            send(
                sender,
                .appendResponse(.rejected(previous: request.previous.index, hint: hint)),
                after: .term)
            return
        }
        isContradicted = false
        append(request.entries, &step)
        let lastNew = request.previous.index + request.entries.count
        // If the earlier response was lost, the leader probes with another empty append. That one
        // is answered, because the commit index cannot advance beyond `lastNew`.
        let onlyCommits =
            request.entries.isEmpty && lastNew <= verifiedIndex
            && min(request.commit, lastNew) > commitIndex
        verifiedIndex = max(verifiedIndex, lastNew)
        commit(through: min(request.commit, lastNew))
        guard !onlyCommits || configuration.acknowledgesCommits else { return }
        send(sender, .appendResponse(.matched(lastNew)), after: .everything)
    }

    /// The index at which the leader's log conflicts with a locally committed entry, if any.
    ///
    /// As long as a majority keeps its data, every leader has all committed entries (Raft section
    /// 5.4.3). A conflict means that the majority that elected this leader has lost data or was
    /// restored from older data.
    private func contradiction(in request: AppendRequest) -> LogIndex? {
        guard request.previous.index <= commitIndex else { return nil }
        if hasConflict(request.previous) { return request.previous.index }
        return request.entries.prefix { $0.index <= commitIndex }
            .first { hasConflict(SnapshotPoint(index: $0.index, term: $0.term)) }?.index
    }

    /// True if the local log has an entry with that index and a different term.
    func hasConflict(_ point: SnapshotPoint) -> Bool {
        log.term(at: point.index).map { $0 != point.term } ?? false
    }

    /// Stops accepting and acknowledging entries until a leader's log matches again, and reports
    /// this once. Following the leader could destroy the last copy of committed entries, and
    /// acknowledging could help to commit others in their place.
    mutating func reportContradiction(by leader: NodeID, at index: LogIndex, _ step: inout Step) {
        guard !isContradicted else { return }
        isContradicted = true
        step.emit(.contradicted(by: leader, at: index))
    }

    /// Appends the entries that are not in the log yet, truncating the log at the first conflict.
    private mutating func append(_ entries: [Entry], _ step: inout Step) {
        for (offset, entry) in entries.enumerated() {
            if let localTerm = log.term(at: entry.index) {
                if localTerm == entry.term { continue }
                precondition(
                    entry.index > commitIndex, "\(id) would truncate committed \(entry.index)")
                step.mark(.truncatedConflictingSuffix)
                log.truncate(from: entry.index)
                rollBackMemberships(from: entry.index)
                durability.truncated(to: log.last)
            }
            log.append(entries[offset...])
            for entry in entries[offset...] where entry.kind == .membership {
                recordMembership(in: entry)
                activateMembership()
            }
            return
        }
    }

    mutating func onHeartbeat(
        commit: LogIndex, round: UInt64, from sender: NodeID, _ step: inout Step
    ) {
        followLeader(sender, &step)
        blockVotes(step.now)
        // `commit` never exceeds what this node has acknowledged as durable, but its disk may have
        // lost entries since. So commit only what is known to match the leader's log now.
        if commit > max(log.lastIndex, lostThrough) {
            step.mark(.acknowledgedEntriesLost)
            step.emit(.entriesLost(after: log.lastIndex, through: commit))
            lostThrough = commit
        }
        self.commit(through: min(commit, verifiedIndex))
        send(sender, .heartbeatResponse(round: round), after: .term)
    }

    /// Advances the commit index; never decreases it.
    mutating func commit(through index: LogIndex) {
        guard index > commitIndex else { return }
        if role == .leader {
            var position = commitIndex.next
            while position <= index, let entry = log.entry(at: position) {
                if entry.term == term { uncommittedBytes -= entry.size }
                position = position.next
            }
        }
        commitIndex = index
        // A node that has caught up from the log no longer needs a partially received snapshot.
        if let incoming, !incoming.isSaving, incoming.point.index <= commitIndex,
            !needsState(at: incoming.point)
        {
            self.incoming = nil
        }
    }
}
