/// State that the exhaustive search inspects and that a driver does not need. Only reads.
extension Raft {
    /// Hashes only the state that determines the node's future behavior. Instants, the random
    /// state, entry timestamps and absolute write numbers are excluded.
    ///
    /// Two nodes with equal digests behave identically if the driver advances time only to a
    /// deadline or by a full `electionLower`. Time enters in just two ways: whether there was
    /// recent contact with a leader, and whether a snapshot chunk is overdue. Reads and leadership
    /// transfers are included as in `digest(into:)`.
    ///
    /// - Parameters:
    ///   - now: the node's current time.
    ///   - names: the name of each node, indexed by its raw ID. A search that uses symmetry
    ///     reduction permutes the nodes here.
    public func abstractDigest(at now: Instant, names: [UInt32], into digest: inout Digest) {
        func name(_ member: NodeID?) -> UInt64 {
            member.map { UInt64(names[Int($0.rawValue)]) } ?? 0
        }
        digest.combine(name(id))
        digest.combine(term.rawValue)
        digest.combine(name(vote))
        digest.combine(UInt64(role.rawValue))
        digest.combine(name(leader))
        digest.combine(hasRecentLeader(now))
        digest.combine(commitIndex.rawValue)
        digest.combine(flushAt != nil)
        digest.combine(uncommittedBytes)
        log.abstractDigest(into: &digest)
        snapshot?.abstractDigest(into: &digest)
        durability.abstractDigest(names: names, into: &digest)
        // Use a sum, because permuting the names changes the order of the nodes.
        var members: UInt64 = 0
        for (peer, granted) in votes {
            var part = Digest()
            part.combine(name(peer))
            part.combine(granted)
            members &+= part.value
        }
        for (peer, follower) in progress {
            var part = Digest()
            part.combine(name(peer))
            follower.abstractDigest(at: now, overdueAfter: configuration.electionLower, into: &part)
            members &+= part.value
        }
        digest.combine(members)
        reads.digest(into: &digest)
        digest.combine(name(pendingTransfer?.target))
        digest.combine(pendingTransfer?.hasSentTimeoutNow ?? false)
        if let incoming {
            digest.combine(incoming.point.index.rawValue)
            digest.combine(incoming.point.term.rawValue)
            digest.combine(incoming.count)
            digest.combine(incoming.chunks.count)
            for chunk in incoming.chunks { digest.combine(chunk) }
            digest.combine(incoming.isSaving)
        }
        repair?.digest(into: &digest)
        for saving in savingSnapshots {
            digest.combine(durability.issuedSnapshots - saving.sequence)
            saving.snapshot.abstractDigest(into: &digest)
            digest.combine(name(saving.sender))
        }
    }

    /// True if an immediate tick is due, to write and send what was batched.
    public var wantsFlush: Bool { flushAt != nil }

    /// True for a follower that has heard from a leader too recently to help elect another.
    public func followsLiveLeader(at now: Instant) -> Bool {
        role != .leader && hasRecentLeader(now)
    }

    /// The peer's match index on a leader; 0 in other roles.
    public func matchIndex(of peer: NodeID) -> LogIndex {
        progress.read(peer) { $0.match } ?? .zero
    }

    /// True if the peer has acknowledged entries from this leader and has responded recently.
    package func isRecentlyActive(_ peer: NodeID, _ now: Instant) -> Bool {
        progress.read(peer) {
            $0.match > .zero && $0.lastContact + configuration.electionUpper > now
        } ?? false
    }

    /// True for a leader that is sending a snapshot.
    public var sendsSnapshot: Bool {
        for (_, follower) in progress {
            if case .snapshot = follower.state { return true }
        }
        return false
    }
}

extension RaftLog {
    func abstractDigest(into digest: inout Digest) {
        digest.combine(start.index.rawValue)
        digest.combine(start.term.rawValue)
        digest.combine(lastIndex.rawValue)
        var index = start.index.next
        while let entry = entry(at: index) {
            entry.abstractDigest(into: &digest)
            index = index.next
        }
    }
}

extension Entry {
    /// Hashes everything except the timestamp, which does not affect consensus.
    public func abstractDigest(into digest: inout Digest) {
        digest.combine(term.rawValue)
        digest.combine(UInt64(kind.rawValue))
        digest.combine(payload)
    }
}

extension Snapshot {
    /// Hashes the content too, because the same index and term may have different content in
    /// another run.
    public func abstractDigest(into digest: inout Digest) {
        digest.combine(point.index.rawValue)
        digest.combine(point.term.rawValue)
        for chunk in chunks { digest.combine(chunk) }
    }
}

extension Durability {
    func abstractDigest(names: [UInt32], into digest: inout Digest) {
        digest.combine(durableIndex.rawValue)
        digest.combine(unwritten.rawValue)
        digest.combine(hardStateChanged)
        digest.combine(startAfter?.index.rawValue ?? 0)
        digest.combine(writes.count)
        for write in writes {
            digest.combine(issued - write.sequence)
            digest.combine(write.last?.index.rawValue ?? 0)
            digest.combine(write.last?.term.rawValue ?? 0)
            digest.combine(write.hardState)
        }
        // Order does not matter: messages held for one write are sent together and may be
        // reordered.
        var messages: UInt64 = 0
        for entry in held {
            var part = Digest()
            part.combine(issued - entry.sequence)
            part.combine(UInt64(names[Int(entry.recipient.rawValue)]))
            entry.message.abstractDigest(into: &part)
            messages &+= part.value
        }
        digest.combine(messages)
    }
}

extension Progress {
    func abstractDigest(
        at now: Instant, overdueAfter limit: Interval, into digest: inout Digest
    ) {
        digest.combine(match.rawValue)
        digest.combine(next.rawValue)
        digest.combine(confirmedRound)
        digest.combine(leaderCommit.rawValue)
        switch state {
        case .probe(let waiting): digest.combine(waiting)
        case .replicate(let inflight):
            digest.combine(inflight.count)
            digest.combine(inflight.bytes)
        case .snapshot(let transfer):
            transfer.snapshot.abstractDigest(into: &digest)
            digest.combine(transfer.number)
            digest.combine(now - transfer.sentAt >= limit)
        }
    }
}

extension RaftMessage {
    /// Hashes the message, except for the timestamps of its entries.
    public func abstractDigest(into digest: inout Digest) {
        func combine(_ point: SnapshotPoint) {
            digest.combine(point.index.rawValue)
            digest.combine(point.term.rawValue)
        }
        func combine(_ kind: UInt64, _ first: UInt64 = 0, _ second: UInt64 = 0) {
            digest.combine(kind)
            digest.combine(first)
            digest.combine(second)
        }
        digest.combine(term.rawValue)
        switch body {
        case .preVoteRequest(let request), .voteRequest(let request):
            if case .voteRequest = body { combine(3) } else { combine(1) }
            combine(request.last)
            digest.combine(request.transfer)
            digest.combine(request.isInRepair)
        case .preVoteResponse(let granted): combine(2, granted ? 1 : 0)
        case .voteResponse(let granted): combine(4, granted ? 1 : 0)
        case .append(let request):
            combine(5, request.commit.rawValue, UInt64(request.entries.count))
            combine(request.previous)
            for entry in request.entries { entry.abstractDigest(into: &digest) }
        case .appendResponse(.matched(let index)): combine(6, index.rawValue)
        case .appendResponse(.rejected(let previous, let hint)):
            combine(7, previous.rawValue)
            combine(hint)
        case .heartbeat(let commit, let round): combine(8, commit.rawValue, round)
        case .heartbeatResponse(let round): combine(9, round)
        case .snapshotChunk(let chunk):
            combine(10, UInt64(chunk.number), UInt64(chunk.count))
            combine(chunk.point)
            digest.combine(chunk.bytes)
        case .snapshotResponse(.wants(let number, let index)):
            combine(11, UInt64(number), index.rawValue)
        case .snapshotResponse(.installed(let index)): combine(12, index.rawValue)
        case .timeoutNow: combine(13)
        case .forward(let kind, let payload):
            combine(14, UInt64(kind.rawValue))
            digest.combine(payload)
        case .readRequest(let read, let leaseRequestedAt):
            combine(15, read.boot.rawValue, read.sequence)
            if let leaseRequestedAt {
                digest.combine(UInt64(bitPattern: leaseRequestedAt.nanoseconds))
            }
        case .readResponse(let read, let index, let until):
            combine(16, read.boot.rawValue, read.sequence)
            digest.combine(index?.rawValue ?? 0)
            if let until { digest.combine(UInt64(bitPattern: until.nanoseconds)) }
        }
    }
}

extension Raft {
    /// Counts the operations in progress, for the simulator's leak checks.
    package var resourceCounts: [(name: StaticString, count: Int)] {
        [
            ("reads", reads.count),
            ("writes", durability.writes.count),
            ("held messages", durability.held.count),
            ("snapshots being saved", savingSnapshots.count),
            ("snapshot chunks", incoming?.chunks.count ?? 0),
            ("leadership transfers", pendingTransfer == nil ? 0 : 1),
        ]
    }
}
