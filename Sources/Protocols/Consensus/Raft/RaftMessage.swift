/// A message between the nodes of one Raft group.
///
/// Every message carries the group and the sender's term. A pre-vote request instead carries the
/// term in which the sender would campaign, and a granted pre-vote echoes that term (thesis 9.6).
public struct RaftMessage: Equatable, Sendable {
    public var group: GroupID
    public var term: Term
    public var body: Body

    public init(group: GroupID, term: Term, body: Body) {
        self.group = group
        self.term = term
        self.body = body
    }

    /// The type and content of a message.
    public enum Body: Equatable, Sendable {
        /// Asks whether the receiver would grant its vote in this term.
        case preVoteRequest(VoteRequest)
        /// A rejection carries the sender's own term.
        case preVoteResponse(granted: Bool)
        /// The paper's RequestVote.
        case voteRequest(VoteRequest)
        /// Sent only after the vote is durable.
        case voteResponse(granted: Bool)
        /// The paper's AppendEntries.
        case append(AppendRequest)
        case appendResponse(AppendResponse)
        /// `commit` is the leader's commit index, capped at the receiver's match index.
        case heartbeat(commit: LogIndex, round: UInt64)
        /// Echoes the heartbeat's round, which confirms pending reads.
        case heartbeatResponse(round: UInt64)
        /// The paper's InstallSnapshot.
        case snapshotChunk(SnapshotChunk)
        case snapshotResponse(SnapshotResponse)
        /// Tells the target of a leadership transfer to campaign immediately (thesis 3.10).
        case timeoutNow
        /// A proposal that a follower forwards to the leader.
        case forward(kind: EntryKind, payload: [UInt8])
        /// A follower's ReadIndex request. With `leaseRequestedAt`, a time on its own clock, the
        /// follower also requests a read lease that starts then.
        case readRequest(ReadID, leaseRequestedAt: Instant? = nil)
        /// The read is safe once `index` is applied; nil means retry later. `until` is the expiry
        /// of the read lease by the follower's clock, or nil if none was granted.
        case readResponse(ReadID, index: LogIndex?, until: Instant? = nil)
    }
}

/// A protocol violation by a peer. The message is ignored, and the operator is told that the peer
/// is faulty.
public enum PeerFault: UInt8, Equatable, Sendable {
    /// The peer claims to lead a term that the receiver leads (election safety, Raft section 5.2).
    case secondLeader
    /// The peer acknowledges entries that the leader never had.
    case claimBeyondLog
    /// The peer forwards a kind of entry that only the leader may create.
    case foreignEntry
}

extension RaftMessage.Body {
    /// A single message that is equivalent to both; nil if they cannot be merged.
    func merged(with later: Self) -> Self? {
        if case .heartbeatResponse(let a) = self, case .heartbeatResponse(let b) = later {
            return .heartbeatResponse(round: max(a, b))
        }
        if case .appendResponse(.matched(let a)) = self,
            case .appendResponse(.matched(let b)) = later
        {
            return .appendResponse(.matched(max(a, b)))
        }
        return self == later ? self : nil
    }

    /// True for messages that only the leader of their term sends.
    var isLeaderOnly: Bool {
        switch self {
        case .append, .heartbeat, .snapshotChunk: true
        case .preVoteRequest, .preVoteResponse, .voteRequest, .voteResponse, .appendResponse,
            .heartbeatResponse, .snapshotResponse, .timeoutNow, .forward, .readRequest,
            .readResponse:
            false
        }
    }
}

/// A request for a vote or pre-vote (Raft sections 5.2 and 5.4.1).
public struct VoteRequest: Equatable, Sendable {
    /// The candidate's last entry.
    public var last: SnapshotPoint
    /// The leader requested this election, so an active leader is no reason to reject it.
    public var transfer: Bool
    /// The candidate's log may lack entries that it acknowledged, so `last` proves nothing.
    public var isInRepair: Bool

    package init(last: SnapshotPoint, transfer: Bool, isInRepair: Bool = false) {
        self.last = last
        self.transfer = transfer
        self.isInRepair = isInRepair
    }
}

/// Entries for a follower's log (Raft section 5.3).
public struct AppendRequest: Equatable, Sendable {
    /// The entry that precedes `entries`: the paper's prevLogIndex and prevLogTerm.
    public var previous: SnapshotPoint
    public var commit: LogIndex
    /// Consecutive entries; empty for a probe.
    public var entries: [Entry]

    public init(previous: SnapshotPoint, commit: LogIndex, entries: [Entry]) {
        self.previous = previous
        self.commit = commit
        self.entries = entries
    }
}

/// A follower's response to an append.
public enum AppendResponse: Equatable, Sendable {
    /// The follower's log matches the leader's through this index, and is durable.
    case matched(LogIndex)
    /// The follower has no matching entry at `previous`. `hint` is the last entry in its log that
    /// could still match.
    case rejected(previous: LogIndex, hint: SnapshotPoint)
}

/// One chunk of a snapshot that is being sent to a follower (Raft section 7).
public struct SnapshotChunk: Equatable, Sendable {
    /// The last entry that the snapshot includes.
    public var point: SnapshotPoint
    /// The zero-based number of this chunk.
    public var number: Int
    /// The total number of chunks, at least 1.
    public var count: Int
    public var bytes: [UInt8]
    /// True if the driver must read `bytes` from the snapshot's file before it sends the chunk.
    public var isEvicted = false

    public init(point: SnapshotPoint, number: Int, count: Int, bytes: [UInt8]) {
        self.point = point
        self.number = number
        self.count = count
        self.bytes = bytes
    }
}

/// A follower's response to a snapshot chunk.
public enum SnapshotResponse: Equatable, Sendable {
    /// Requests the next chunk of the snapshot at this index.
    case wants(number: Int, of: LogIndex)
    /// The follower's log is durable through this index, so no more chunks are needed.
    case installed(LogIndex)
}

/// Identifies one linearizable read of a node; unique within a boot.
public struct ReadID: Hashable, Comparable, Sendable {
    /// The reading node's boot. Responses meant for an earlier boot are dropped.
    public var boot: Boot
    /// Increases within the boot, starting at 1.
    public var sequence: UInt64

    package init(boot: Boot, sequence: UInt64) {
        self.boot = boot
        self.sequence = sequence
    }

    public static func < (a: ReadID, b: ReadID) -> Bool {
        (a.boot, a.sequence) < (b.boot, b.sequence)
    }
}
