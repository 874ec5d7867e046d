// Replication, flow control and commitment on a leader (Raft sections 5.3 and 5.4.2; thesis 10.2).
extension RaftModel {
    /// The state of one term as leader.
    struct Leadership: Sendable {
        /// The index of the leader's first entry.
        var firstIndex = LogIndex.zero
        var electedAt = Instant.zero
        /// The cluster time at the election.
        var stamp = ClusterTime.zero
        var uncommitted = 0
        var heartbeatAt = Instant.zero
        var quorumCheckAt = Instant.zero
        /// When the batch of new entries, reads and commits must go out.
        var flushAt: Instant?
        /// When a lease expires that something waits for.
        var leaseCheckAt: Instant?
        /// When the leases of removed members have expired.
        var commitsBlockedUntil = Instant.zero
        var grantsLeases = true
        var round: UInt64 = 0
        /// The unconfirmed reads, oldest first. Those without a round come last.
        var reads: [Read] = []
    }

    struct Follower: Sendable {
        enum Mode: Sendable {
            /// The end of its log is unknown, and no append is in flight.
            case probe
            case awaitingProbe
            case pipeline
        }

        let id: NodeID
        var next: LogIndex
        var contact: Instant
        var match = LogIndex.zero
        var mode = Mode.probe
        var inflight: [(last: LogIndex, bytes: Int)] = []
        /// The snapshot that it is being sent instead of entries.
        var sending: (snapshot: Snapshot, number: Int, at: Instant)?
        /// The commit index in the last append to it.
        var announcedCommit = LogIndex.zero
        var round: UInt64 = 0
        var leasedUntil = Instant.zero
        var hasFailedTransfer = false

        mutating func probeAfterMatch() {
            (next, mode, inflight, sending) = (match.next, .probe, [], nil)
        }

        mutating func acknowledge(_ index: LogIndex) {
            (match, next) = (max(match, index), max(next, index.next))
        }
    }

    @inline(__always)
    func position(of peer: NodeID) -> Int? { followers.indices.first { followers[$0].id == peer } }

    /// The highest value that a majority has reached.
    @inline(__always)
    func majorityValue<Value: Comparable>(own: Value, _ value: (Int) -> Value) -> Value {
        func reached(by voter: NodeID) -> Value { position(of: voter).map(value) ?? own }
        var best: Value?
        for voter in voters {
            let candidate = reached(by: voter)
            if best.map({ candidate > $0 }) ?? true, isMajority({ reached(by: $0) >= candidate }) {
                best = candidate
            }
        }
        return best ?? own
    }

    var majorityMatch: LogIndex { majorityValue(own: disk.durable) { followers[$0].match } }

    var leaderDeadline: Instant {
        let timers = min(leadership.heartbeatAt, leadership.quorumCheckAt, stallsAt)
        return min(
            timers, leadership.flushAt ?? timers, leadership.leaseCheckAt ?? timers,
            transfer?.deadline ?? timers)
    }

    // MARK: Terms and timers

    mutating func becomeLeader() {
        (role, leader, incoming, isContradicted) = (.leader, id, nil, false)
        votesBlockedUntil = .zero
        leadership = Leadership(
            firstIndex: last.index.next, electedAt: now, stamp: lastStamp ?? .zero,
            quorumCheckAt: now + configuration.electionUpper)
        followers = others.map { Follower(id: $0, next: last.index.next, contact: now) }
        appendAsLeader(size: 0)
        sendHeartbeats()
    }

    mutating func resign() {
        for read in leadership.reads { answer(read, at: nil) }
        (leadership, followers, transfer) = (Leadership(), [], nil)
    }

    mutating func tickLeader(_ log: RaftLog) {
        if let overdue = transfer, now >= overdue.deadline {
            transfer = nil
            if let target = position(of: overdue.target) {
                followers[target].hasFailedTransfer = true
            }
        }
        if now >= leadership.leaseCheckAt ?? .distantFuture {
            leadership.leaseCheckAt = nil
            advanceCommit(log)
            advanceTransfer()
        }
        if isDiskStalled {
            startTransfer(to: nil)
            return becomeFollower(in: term, of: nil)
        }
        if now >= leadership.quorumCheckAt {
            // CheckQuorum (thesis 6.2).
            let contact = majorityValue(own: now) { followers[$0].contact }
            leadership.quorumCheckAt = contact + configuration.electionUpper
            if now >= leadership.quorumCheckAt { return becomeFollower(in: term, of: nil) }
        }
        if now >= leadership.heartbeatAt { sendHeartbeats() }
        guard leadership.flushAt != nil else { return }
        leadership.flushAt = nil
        startReadRound()
        for position in followers.indices { replicate(to: position, log) }
    }

    mutating func scheduleFlush() { leadership.flushAt = leadership.flushAt ?? now }

    mutating func sendHeartbeats() {
        leadership.heartbeatAt = now + configuration.heartbeat
        for position in followers.indices { sendHeartbeat(to: position) }
    }

    private mutating func sendHeartbeat(to position: Int) {
        send(
            .heartbeat(commit: min(commit, followers[position].match), round: leadership.round),
            to: followers[position].id)
    }

    // MARK: Proposals

    var acceptsProposals: Bool {
        now < transfer?.start ?? .distantFuture
            && leadership.uncommitted < max(1, configuration.uncommittedBytes)
    }

    /// The previous change and an entry of this term must be committed.
    var mayChangeMembers: Bool {
        role == .leader && transfer == nil && commit >= leadership.firstIndex
            && commit >= memberships[memberships.count - 1].index
    }

    mutating func onForward(_ kind: EntryKind, size: Int, from peer: NodeID) {
        guard role == .leader else { return }
        guard kind == .command else { return note(.peerFaulty(peer, .foreignEntry)) }
        if acceptsProposals { appendAsLeader(size: size) }
    }

    private mutating func appendAsLeader(size: Int) {
        last = SnapshotPoint(index: last.index.next, term: term)
        lastStamp = leadership.stamp + (now - leadership.electedAt)
        leadership.uncommitted += size + 48
        scheduleFlush()
    }

    /// Accounts for what the rest of the node has asked of the leader in this step.
    mutating func observeLeader(_ step: NodeStep) throws(Violation) {
        while last.index < step.node.pointee.core.raft.log.lastIndex,
            let entry = step.node.pointee.core.raft.log.entry(at: last.index.next)
        {
            if entry.kind == .membership {
                try observeMembership(entry)
            } else {
                try require(acceptsProposals, "appends entry \(entry.index.rawValue) too early")
                appendAsLeader(size: entry.payload.count)
            }
        }
        if last.index != step.lastBefore, let stamp = step.node.pointee.core.raft.log.lastStamp {
            try require(
                stamp == lastStamp, "stamps an entry with \(stamp) instead of \(lastStamp as Any)")
        }
        let target = step.node.pointee.core.raft.pendingTransfer?.target
        if transfer == nil, let target, step.isPeriodic {
            linked = step.node.pointee.core.peering.accepted
            requestedTransfer = target
            startTransfer(to: target)
        }
        try require(
            target == transfer?.target,
            "transfers its leadership to \(target as Any) instead of \(transfer?.target as Any)")
        try observeOwnReads(step)
    }

    private mutating func observeMembership(_ entry: Entry) throws(Violation) {
        try require(mayChangeMembers, "changes the members too early")
        let before = voters
        appendAsLeader(size: entry.payload.count)
        recordMembership(entry)
        requestedMembership = try? MembershipPayload(decoding: entry.payload)
        let changed = before.count { !voters.contains($0) } + voters.count { !before.contains($0) }
        try require(isVoter && changed <= 1, "changes the voters from \(before) to \(voters)")
        let (old, peers) = (followers, others)
        for removed in old where !peers.contains(removed.id) {
            leadership.commitsBlockedUntil = max(
                leadership.commitsBlockedUntil, removed.leasedUntil)
        }
        followers = peers.map { peer in
            old.first { $0.id == peer } ?? Follower(id: peer, next: last.index.next, contact: now)
        }
    }

    // MARK: Appends

    /// Sends a follower what it lacks, as far as its window allows. With `isCheck`, it gets at least
    /// an empty append, whose response shows whether earlier ones were lost.
    private mutating func replicate(to position: Int, isCheck: Bool = false, _ log: RaftLog) {
        guard followers[position].sending == nil else { return }
        guard followers[position].next > log.start.index else {
            if let snapshot { sendChunk(0, of: snapshot, to: position) }
            return
        }
        switch followers[position].mode {
        case .probe:
            sendAppend(to: position, hasEntries: true, log)
            followers[position].mode = .awaitingProbe
        case .awaitingProbe: if isCheck { sendAppend(to: position, hasEntries: false, log) }
        case .pipeline:
            while followers[position].next <= log.lastIndex, hasRoom(position) {
                let sent = sendAppend(to: position, hasEntries: true, log)
                followers[position].inflight.append(sent)
                followers[position].next = sent.last.next
            }
            if isCheck || followers[position].announcedCommit < commit {
                sendAppend(to: position, hasEntries: false, log)
            }
        }
    }

    private func hasRoom(_ position: Int) -> Bool {
        followers[position].inflight.count < configuration.inflightCount
            && followers[position].inflight.reduce(0) { $0 + $1.bytes }
                < configuration.inflightBytes
    }

    /// An append has as many entries as fit into `appendBytes`, but at least one.
    @discardableResult
    private mutating func sendAppend(
        to position: Int, hasEntries: Bool, _ log: RaftLog
    ) -> (last: LogIndex, bytes: Int) {
        let previous = followers[position].next.previous
        var (end, bytes) = (previous, 0)
        while hasEntries, let size = log.entry(at: end.next)?.size,
            end == previous || bytes + size <= configuration.appendBytes
        {
            (end, bytes) = (end.next, bytes + size)
        }
        let point = SnapshotPoint(index: previous, term: log.term(at: previous) ?? .zero)
        followers[position].announcedCommit = commit
        send(
            .append(AppendRequest(previous: point, commit: commit, entries: [])),
            to: followers[position].id, entries: end - previous)
        return (end, bytes)
    }

    mutating func onAppendResponse(_ response: AppendResponse, from peer: NodeID, _ log: RaftLog) {
        guard let position = position(of: peer) else { return }
        switch response {
        case .matched(let index):
            guard index <= last.index else { return note(.peerFaulty(peer, .claimBeyondLog)) }
            Self.onMatch(index, &followers[position])
        case .rejected(let previous, let hint):
            Self.onReject(previous, hint, &followers[position], log)
        }
        followers[position].contact = now
        advanceCommit(log)
        replicate(to: position, log)
        advanceTransfer()
    }

    private static func onMatch(_ index: LogIndex, _ follower: inout Follower) {
        let isNews = index > follower.match
        follower.acknowledge(index)
        if let sent = follower.sending?.snapshot.point.index {
            if follower.match >= sent { follower.probeAfterMatch() }
        } else if follower.mode != .probe || isNews {
            follower.mode = .pipeline
            follower.inflight.removeAll { $0.last <= index }
        }
    }

    private static func onReject(
        _ previous: LogIndex, _ hint: SnapshotPoint, _ follower: inout Follower, _ log: RaftLog
    ) {
        guard follower.sending == nil else { return }
        if follower.mode == .pipeline {
            if previous > follower.match { follower.probeAfterMatch() }
        } else if previous == follower.next.previous {
            // The follower's disk may have lost what it acknowledged.
            if previous == follower.match { follower.match = .zero }
            let common = lastCommon(with: hint, in: log)
            follower.next = max(min(previous, common.index.next), follower.match.next)
            follower.mode = .probe
        }
    }

    mutating func onHeartbeatResponse(_ round: UInt64, from peer: NodeID, _ log: RaftLog) {
        guard let position = position(of: peer) else { return }
        followers[position].contact = now
        followers[position].round = max(followers[position].round, round)
        if let sending = followers[position].sending {
            if now >= sending.at + configuration.electionLower {
                sendChunk(sending.number, of: sending.snapshot, to: position)
            }
        } else if followers[position].match < last.index
            || followers[position].announcedCommit < commit
        {
            replicate(to: position, isCheck: true, log)
        }
        confirmReads()
    }

    /// Whatever was in flight on the old link is lost.
    mutating func onLinkUp(_ peer: NodeID, _ log: RaftLog) {
        guard let position = position(of: peer) else { return }
        if let sending = followers[position].sending {
            sendChunk(sending.number, of: sending.snapshot, to: position)
        } else if followers[position].mode == .pipeline {
            followers[position].probeAfterMatch()
        } else {
            followers[position].mode = .probe
        }
        sendHeartbeat(to: position)
        replicate(to: position, log)
    }

    // MARK: Snapshots

    private mutating func sendChunk(_ number: Int, of snapshot: Snapshot, to position: Int) {
        followers[position].sending = (snapshot, number, now)
        var chunk = SnapshotChunk(
            point: snapshot.point, number: number, count: snapshot.chunkCount,
            bytes: files == nil ? snapshot.chunks[number] : [])
        chunk.isEvicted = files != nil
        send(.snapshotChunk(chunk), to: followers[position].id)
    }

    mutating func onSnapshotResponse(
        _ response: SnapshotResponse, from peer: NodeID, _ log: RaftLog
    ) {
        guard let position = position(of: peer) else { return }
        let sending = followers[position].sending
        switch response {
        case .wants(let number, let index):
            if let sending, index == sending.snapshot.point.index, number != sending.number,
                number < sending.snapshot.chunkCount
            {
                sendChunk(number, of: sending.snapshot, to: position)
            }
        case .installed(let index):
            guard index <= last.index else { return note(.peerFaulty(peer, .claimBeyondLog)) }
            followers[position].acknowledge(index)
            if let sending, index >= sending.snapshot.point.index {
                followers[position].probeAfterMatch()
            }
        }
        followers[position].contact = now
        advanceCommit(log)
        replicate(to: position, log)
    }

    // MARK: Commitment

    /// Commits what is durable on a majority and on every holder of a lease, if it ends with an
    /// entry of this term.
    mutating func advanceCommit(_ log: RaftLog) {
        let replicated = majorityMatch
        guard replicated > commit else { return }
        guard now >= leadership.commitsBlockedUntil else {
            return checkLeases(at: leadership.commitsBlockedUntil)
        }
        var index = replicated
        for position in followers.indices
        where followers[position].leasedUntil > now && followers[position].match < replicated {
            index = min(index, followers[position].match)
            checkLeases(at: followers[position].leasedUntil)
        }
        guard index > commit, index >= leadership.firstIndex else { return }
        commit(through: index, log)
        scheduleFlush()
    }

    mutating func checkLeases(at time: Instant) {
        leadership.leaseCheckAt = min(leadership.leaseCheckAt ?? time, time)
    }
}
