/// Linearizable reads without a log entry: ReadIndex (thesis 6.4).
///
/// The leader confirms reads in rounds. A round is a numbered heartbeat, and confirms every read
/// that arrived before it started. The leader assigns the numbers, because IDs from followers could
/// collide and confirm each other's reads (etcd raft issue 397).
package struct LeaderReads: Equatable, Sendable {
    package struct Request: Equatable, Sendable {
        package var origin: NodeID
        package var read: ReadID
        /// When the node requested a lease, by its own clock. Nil if it requested none or was
        /// denied.
        package var leaseRequestedAt: Instant?
    }

    struct Waiting: Equatable, Sendable {
        var request: Request
        /// The commit index when the round started.
        var index: LogIndex
        var round: UInt64
    }

    /// The last round started in this term.
    var round: UInt64 = 0
    /// Reads whose round has started, in round order.
    var waiting: [Waiting] = []
    /// Reads for the next round.
    package var queued: [Request] = []
    /// Reads that arrived before the leader committed an entry in its own term, or `barrier`.
    package var deferred: [Request] = []
    /// No round starts until this entry is committed.
    package var barrier = LogIndex.zero

    var count: Int { waiting.count + queued.count + deferred.count }

    /// The maximum number of pending reads; further ones fail.
    package static let limit = 65_536

    package func digest(into digest: inout Digest) {
        digest.combine(round)
        for entry in waiting {
            digest.combine(entry.request.read.sequence)
            digest.combine(entry.index.rawValue)
            digest.combine(entry.round)
            digest.combine(UInt64(bitPattern: entry.request.leaseRequestedAt?.nanoseconds ?? -1))
        }
        for request in queued + deferred {
            digest.combine(UInt64(request.origin.rawValue))
            digest.combine(request.read.sequence)
            digest.combine(UInt64(bitPattern: request.leaseRequestedAt?.nanoseconds ?? -1))
        }
    }
}

extension Raft {
    mutating func onRead(
        _ read: ReadID, from origin: NodeID, leaseRequestedAt: Instant?, _ step: inout Step
    ) {
        guard role == .leader else {
            if origin == id, let leader, role == .follower {
                step.mark(.readIndexForwarded)
                send(
                    leader, .readRequest(read, leaseRequestedAt: leaseRequestedAt), after: .nothing)
            } else {
                respondToRead(read, to: origin, index: nil, until: nil, &step)
            }
            return
        }
        guard reads.count < LeaderReads.limit else {
            respondToRead(read, to: origin, index: nil, until: nil, &step)
            return
        }
        if mayStartReads {
            reads.queued.append(
                .init(origin: origin, read: read, leaseRequestedAt: leaseRequestedAt))
            scheduleFlush(step.now)
        } else {
            // Until it commits an entry in its own term, a leader does not know the commit index.
            step.mark(.readIndexDeferred)
            reads.deferred.append(
                .init(origin: origin, read: read, leaseRequestedAt: leaseRequestedAt))
        }
    }

    var mayStartReads: Bool { log.term(at: commitIndex) == term && commitIndex >= reads.barrier }

    /// Makes the reads whose round has not started see all entries that this leader has appended.
    package mutating func deferReadsUntilLogIsCommitted() {
        guard role == .leader, commitIndex < log.lastIndex else { return }
        reads.barrier = log.lastIndex
        reads.deferred += exchange(&reads.queued, with: [])
    }

    mutating func releaseDeferredReads() {
        guard !reads.deferred.isEmpty, mayStartReads else { return }
        reads.queued += reads.deferred
        reads.deferred.removeAll()
    }

    /// Starts a round for the queued reads: a majority must confirm that this node is still the
    /// leader.
    mutating func startReadRound(_ step: inout Step) {
        guard !reads.queued.isEmpty else { return }
        reads.round += 1
        for request in reads.queued {
            var request = request
            if request.leaseRequestedAt != nil, !grantLease(to: request.origin, step.now) {
                request.leaseRequestedAt = nil
            }
            reads.waiting.append(.init(request: request, index: commitIndex, round: reads.round))
        }
        reads.queued.removeAll(keepingCapacity: true)
        broadcastHeartbeat(&step)
        confirmReads(&step)
    }

    mutating func confirmReads(_ step: inout Step) {
        guard !reads.waiting.isEmpty else { return }
        let confirmed = quorum.reached { peer in
            peer == id ? reads.round : progress.read(peer) { $0.confirmedRound } ?? 0
        }
        guard let confirmed else { return }
        var done = 0
        while done < reads.waiting.count, reads.waiting[done].round <= confirmed {
            let waiting = reads.waiting[done]
            respondToRead(
                waiting.request.read, to: waiting.request.origin, index: waiting.index,
                until: waiting.request.leaseRequestedAt.map { $0 + configuration.readLease }, &step)
            done += 1
        }
        guard done > 0 else { return }
        step.mark(.readIndexServed)
        reads.waiting.removeFirst(done)
    }

    /// Fails all unconfirmed reads.
    mutating func failReads(_ step: inout Step) {
        let unconfirmed = reads.waiting.map(\.request) + reads.queued + reads.deferred
        if !unconfirmed.isEmpty { step.mark(.readIndexAborted) }
        for request in unconfirmed {
            respondToRead(request.read, to: request.origin, index: nil, until: nil, &step)
        }
        reads = LeaderReads()
    }

    private mutating func respondToRead(
        _ read: ReadID, to origin: NodeID, index: LogIndex?, until: Instant?,
        _ step: inout Step
    ) {
        if origin == id {
            onReadResponse(read, index: index, until: until, &step)
        } else {
            send(origin, .readResponse(read, index: index, until: until), after: .nothing)
        }
    }

    /// Handles the leader's response to a read from this node.
    mutating func onReadResponse(
        _ read: ReadID, index: LogIndex?, until: Instant?, _ step: inout Step
    ) {
        guard let index else { return step.emit(.readFailed(read)) }
        if let until, until > leases.expiresAt {
            leases.expiresAt = until
            leases.index = max(leases.index, index)
        }
        step.emit(.readReady(read, index))
    }
}
