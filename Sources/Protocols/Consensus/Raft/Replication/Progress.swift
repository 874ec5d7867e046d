/// The leader's view of one follower's log, and the state of replication to it.
///
/// The states follow etcd's `tracker`. The transitions are:
/// - probe to replicate, when an append matches;
/// - replicate to probe, when an append is rejected or the link was lost;
/// - probe or replicate to snapshot, when the entries that the follower needs are compacted;
/// - snapshot to probe, when the snapshot is installed.
public struct Progress: Equatable, Sendable {
    /// How the leader replicates to the follower.
    public enum State: Equatable, Sendable {
        /// Sends one append at a time. `waiting` is true until its response arrives.
        case probe(waiting: Bool)
        /// Pipelines appends, up to the in-flight limits.
        case replicate(Inflight)
        /// Sends a snapshot, one chunk at a time.
        case snapshot(SnapshotTransfer)
    }

    /// The highest index known to match the leader's log and to be durable on the follower. Never
    /// decreases, unless the follower reports that it has lost this entry.
    public private(set) var match: LogIndex = .zero
    /// The index of the next entry to send.
    public var next: LogIndex
    public var state: State = .probe(waiting: false)
    /// When the leader last received a response from the follower.
    public var lastContact: Instant
    /// A leadership transfer to this follower timed out, for example because it is in repair.
    var hasFailedTransfer = false
    /// When the follower's read lease expires at the latest, by the leader's clock.
    public var leasedUntil = Instant.zero
    /// The latest heartbeat round that the follower has acknowledged.
    public var confirmedRound: UInt64 = 0
    /// The commit index last sent to the follower in an append.
    public var leaderCommit: LogIndex = .zero

    /// Starts probing a follower whose log is unknown (Raft section 5.3).
    public init(next: LogIndex, now: Instant) {
        self.next = next
        lastContact = now
    }

    /// Records that the follower's log matches through `index`. Returns true if `match` advanced.
    public mutating func advance(to index: LogIndex) -> Bool {
        next = max(next, index.next)
        guard index > match else { return false }
        match = index
        return true
    }

    /// Called when the follower lacks entries that it acknowledged, so its log is unknown again.
    mutating func resetMatch() { match = .zero }

    package func digest(into digest: inout Digest) {
        digest.combine(match.rawValue)
        digest.combine(next.rawValue)
        digest.combine(confirmedRound)
        digest.combine(hasFailedTransfer)
        digest.combine(leaderCommit.rawValue)
        digest.combine(UInt64(bitPattern: lastContact.nanoseconds))
        digest.combine(UInt64(bitPattern: leasedUntil.nanoseconds))
        switch state {
        case .probe(let waiting): digest.combine(waiting)
        case .replicate(let inflight):
            digest.combine(inflight.count)
            digest.combine(inflight.bytes)
        case .snapshot(let transfer):
            digest.combine(transfer.snapshot.point.index.rawValue)
            digest.combine(transfer.number)
        }
    }

    /// Resumes probing at the entry after `match`.
    public mutating func becomeProbe() {
        next = match.next
        state = .probe(waiting: false)
    }
}

/// The unacknowledged appends to one follower, oldest first.
public struct Inflight: Equatable, Sendable {
    private struct Append: Equatable, Sendable {
        var last: LogIndex
        var bytes: Int
    }

    private var appends: [Append] = []
    /// Their total size, in bytes.
    public private(set) var bytes = 0

    public var count: Int { appends.count }

    /// Records an append whose last entry is at `last`.
    public mutating func add(last: LogIndex, bytes: Int) {
        appends.append(Append(last: last, bytes: bytes))
        self.bytes += bytes
    }

    /// Frees the appends that end at or before `index`.
    public mutating func release(through index: LogIndex) {
        var done = 0
        while done < appends.count, appends[done].last <= index {
            bytes -= appends[done].bytes
            done += 1
        }
        if done > 0 { appends.removeFirst(done) }
    }

    /// True if the window is full, by count or by bytes.
    public func isFull(_ configuration: RaftConfiguration) -> Bool {
        count >= configuration.inflightCount || bytes >= configuration.inflightBytes
    }
}

/// A snapshot that is being sent to one follower.
public struct SnapshotTransfer: Equatable, Sendable {
    /// A newer snapshot does not interrupt a transfer in progress.
    public var snapshot: Snapshot
    public var number: Int
    /// When chunk `number` was sent.
    public var sentAt: Instant
}

extension Inflight {
    func checkInvariants(_ check: inout Invariants) {
        check(
            "the sizes of the appends in flight add up",
            bytes == appends.reduce(0) { $0 + $1.bytes }
        )
    }
}
