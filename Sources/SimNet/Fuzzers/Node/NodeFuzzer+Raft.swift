// Well-formed Raft messages whose terms and indexes are at or next to the receiver's own.
extension NodeFuzzer {
    /// The content of snapshots that no node can restore.
    private static let unreadableChunk: [UInt8] = [0xFF]

    mutating func message(
        from sender: NodeID, _ raft: Raft, at now: Instant
    ) -> RaftMessage {
        var term = raft.term
        switch prng.int(in: 0..<12) {
        case 0: term = Term(max(1, term.rawValue - 1))
        case 1, 2: term = term.next
        default: break
        }
        // The messages that matter to the receiver's role are the most likely.
        let kind = prng.chance(1, in: 4) ? prng.pick([.follower, .candidate, .leader]) : raft.role
        let body =
            switch kind {
            case .follower: fromLeader(in: term, raft, at: now)
            case .preCandidate, .candidate: ofElection(in: &term, raft)
            case .leader: fromFollower(sender, raft, at: now)
            }
        return RaftMessage(
            group: prng.chance(1, in: 40) ? GroupID(1) : .main, term: term, body: body)
    }

    private mutating func index(_ raft: Raft) -> LogIndex {
        let base = prng.pick([
            raft.log.lastIndex, raft.log.lastIndex, raft.commitIndex, raft.log.start.index,
        ])
        return prng.pick([base, base, base.previous, base.next, base + 2])
    }

    /// A position that is usually in the log, with a term of at most `term`.
    private mutating func point(upTo term: Term, _ raft: Raft) -> SnapshotPoint {
        let index = max(LogIndex(1), index(raft))
        let local = raft.log.term(at: index) ?? raft.log.lastTerm
        let other = prng.pick([local.next, Term(max(1, local.rawValue - 1))])
        return SnapshotPoint(index: index, term: min(term, prng.chance(1, in: 6) ? other : local))
    }

    private mutating func ofElection(
        in term: inout Term, _ raft: Raft
    ) -> RaftMessage.Body {
        let request = VoteRequest(
            last: point(upTo: term.next, raft), transfer: prng.chance(1, in: 4),
            isInRepair: prng.chance(1, in: 4))
        let granted = prng.chance(2, in: 3)
        switch prng.int(in: 0..<6) {
        case 0:
            if prng.chance(3, in: 4) { term = raft.term.next }
            return .preVoteRequest(request)
        case 1, 2:
            if prng.chance(1, in: 2) { term = raft.term.next }
            return .voteRequest(request)
        default:
            guard raft.role == .preCandidate else { return .voteResponse(granted: granted) }
            if granted, prng.chance(3, in: 4) { term = raft.term.next }
            return .preVoteResponse(granted: granted)
        }
    }

    private mutating func fromLeader(
        in term: Term, _ raft: Raft, at now: Instant
    ) -> RaftMessage.Body {
        switch prng.int(in: 0..<12) {
        case 0: return .timeoutNow
        case 1, 2: return .heartbeat(commit: index(raft), round: prng.below(4))
        case 3:
            let boot = prng.chance(1, in: 4) ? Boot(raft.boot.rawValue - 1) : raft.boot
            let until = prng.pick([nil, now + raft.configuration.readLease])
            return .readResponse(
                ReadID(boot: boot, sequence: 0), index: index(raft), until: until)
        case 4..<7: return .snapshotChunk(nextChunk(upTo: term, raft))
        default: return .append(append(in: term, raft))
        }
    }

    /// Begins a snapshot, or continues one that began here.
    private mutating func nextChunk(upTo term: Term, _ raft: Raft) -> SnapshotChunk {
        var chunk = SnapshotChunk(
            point: point(upTo: term, raft), number: 0, count: prng.int(in: 1..<4),
            bytes: Self.unreadableChunk)
        defer { self.chunk = chunk }
        guard let incoming = self.chunk else { return chunk }
        if prng.chance(3, in: 4), incoming.point.term <= term { chunk.point = incoming.point }
        if prng.chance(7, in: 8) { chunk.count = incoming.count }
        chunk.number = prng.int(in: 0..<chunk.count)
        return chunk
    }

    private mutating func append(in term: Term, _ raft: Raft) -> AppendRequest {
        let previous = point(upTo: term, raft)
        var request = AppendRequest(previous: previous, commit: index(raft), entries: [])
        // A leader never replaces entries that it has sent.
        guard term > raft.term || previous.index >= raft.log.lastIndex else { return request }
        for offset in 0..<prng.int(in: 0..<4) {
            let members = prng.chance(1, in: 6) ? membership(raft) : nil
            request.entries.append(
                Entry(
                    index: previous.index + (offset + 1), term: term,
                    stamp: raft.log.lastStamp ?? .zero, kind: members == nil ? .noop : .membership,
                    payload: members?.encoded() ?? []))
        }
        return request
    }

    /// The voters with one fewer or one more.
    private mutating func membership(_ raft: Raft) -> MembershipPayload {
        var voters = raft.quorum.voters
        if voters.count > 1, prng.chance(1, in: 2) {
            voters.remove(at: prng.int(in: voters.indices))
        } else {
            voters.append(NodeID(voters[voters.count - 1].rawValue + 1))
        }
        return MembershipPayload(
            members: voters.map { Member(id: $0, incarnation: Incarnation(1)) },
            clusterVersion: NodeConfiguration.foundingVersion)
    }

    private mutating func fromFollower(
        _ sender: NodeID, _ raft: Raft, at now: Instant
    ) -> RaftMessage.Body {
        let follower = raft.progress[sender]
        let index = prng.pick([
            index(raft), follower?.match ?? .zero, follower?.next.previous ?? .zero,
            raft.snapshot?.point.index ?? raft.log.lastIndex,
        ])
        switch prng.int(in: 0..<12) {
        case 0..<3: return .appendResponse(.matched(index))
        case 3..<6:
            let hint = prng.chance(1, in: 4) ? .zero : point(upTo: raft.term, raft)
            return .appendResponse(.rejected(previous: index, hint: hint))
        case 6, 7: return .heartbeatResponse(round: prng.pick([0, prng.below(64)]))
        case 8:
            let number = prng.int(in: 0..<4)
            return .snapshotResponse(
                prng.pick([.installed(index), .wants(number: number, of: index)]))
        case 9:
            // An entry that fills the leader's limit exactly, if that is small.
            let room = raft.configuration.uncommittedBytes - raft.uncommittedBytes - 48
            let payload = [UInt8](repeating: 0xFF, count: (0..<4_096).contains(room) ? room : 1)
            return .forward(kind: prng.chance(1, in: 8) ? .noop : .command, payload: payload)
        default:
            return .readRequest(
                ReadID(boot: Boot(1), sequence: prng.below(4)),
                leaseRequestedAt: prng.pick([nil, now]))
        }
    }
}
