/// The properties that a search checks. The raw values are the names in reports.
public enum ExploreChecker: String, CaseIterable, Sendable {
    /// At most one leader in a term (Raft section 5.2).
    case electionSafety = "election-safety"
    /// A leader has the votes of a majority (Raft section 5.2).
    case electedByMajority = "elected-by-majority"
    /// A member votes once per term and its term never decreases, even across crashes (Raft figure
    /// 2).
    case termAndVote = "term-and-vote"
    /// A member persists a vote or acknowledgement before sending it.
    case durableClaims = "durable-claims"
    /// Logs that share an entry are identical up to it (Raft section 5.3).
    case logMatching = "log-matching"
    /// A follower has all entries up to the leader's match index for it (Raft section 5.3).
    case matchIndex = "match-index"
    /// A leader has every committed entry (Raft section 5.4).
    case leaderCompleteness = "leader-completeness"
    /// No two members commit different entries at one index (Raft section 5.4.3).
    case stateMachineSafety = "state-machine-safety"
    /// Committed entries are on the disks of a majority (Raft section 5.4.2).
    case committedDurable = "committed-durable"
    /// Once the faults stop, the members elect a leader and commit a command, from any state.
    case liveness = "liveness"
}

/// The bounds of a search. Each number except `term`, `depth` and `inFlight` is a budget for a
/// whole path.
public struct ExploreBounds: Equatable, Sendable {
    /// The maximum term; states beyond it are pruned.
    public var term: UInt64 = 3
    /// Election timeouts, and quorum checks that a leader fails.
    public var timeouts = 2
    /// Commands that clients submit to leaders.
    public var proposals = 0
    /// Messages that arrive twice.
    public var duplicates = 0
    /// Dropped messages. A message that merely stays in flight forever does not count.
    public var drops = 0
    /// Crashes, each with a restart.
    public var crashes = 0
    /// Heartbeats, not counting those that a new leader sends.
    public var heartbeats = 0
    /// Drops the heartbeats of a new leader, because its first appends carry the same information.
    public var losesHeartbeats = false
    /// Snapshots taken.
    public var snapshots = 0
    /// The maximum number of messages in flight; states beyond it are pruned.
    public var inFlight = 24
    /// The maximum number of actions in a path, not counting its start.
    public var depth = 200
}

/// The kinds of actions that a path may take only a limited number of times.
public enum ExploreBudget: UInt32, Sendable {
    case timeouts
    case proposals
    case duplicates
    case drops
    case crashes
    case heartbeats
    case snapshots

    /// What one use adds to the packed counters, which have four bits per budget.
    var unit: UInt32 { 1 << (4 * rawValue) }
    public static let maxCount = 15
}

/// A fixed sequence of steps that leads to an initial state of a search.
public struct ExploreStart: Sendable {
    var lines: [Steps.Line]
    /// Paths from this start have one use less of each of these budgets.
    var spent: [ExploreBudget]

    init(_ lines: [Steps.Line] = [], spending spent: [ExploreBudget] = []) {
        self.lines = lines
        self.spent = spent
    }
}

/// A named search: members, starts, bounds.
public struct ExploreConfiguration: Sendable {
    /// What the search models.
    public enum World: Equatable, Sendable {
        /// Consensus only; commands are numbers.
        case consensus
        /// Consensus with membership changes: a command adds or removes a voter.
        case members
    }

    public var name: String
    public var world = World.consensus
    /// The number of members, 1 to 5.
    public var members: Int
    public var bounds: ExploreBounds
    /// The search begins at all of these.
    public var starts = [ExploreStart()]
    /// Makes every write durable immediately, which halves the work if no member crashes.
    public var syncsImmediately = false
    /// Removes messages from the network once their term shows that the recipient will always
    /// ignore them.
    public var dropsStaleMessages = true
    /// The number of chunks in a snapshot.
    public var snapshotParts = 1
    /// Symmetry reduction: states that differ only in the members' IDs count as equal.
    public var isSymmetric = true
    /// Liveness is checked in one of this many states; 0 disables the check.
    public var livenessSample: UInt64 = 1
    public var disabledCheckers: [ExploreChecker] = []
    /// The disabled checkers, and those that do not apply with membership changes: a removed member
    /// receives nothing more, and later commits are on fewer disks.
    var skippedCheckers: [ExploreChecker] {
        world == .members ? disabledCheckers + [.liveness, .committedDurable] : disabledCheckers
    }
    /// The memory limit for the search's tables.
    public var maxMemoryBytes = 2 << 30
    /// An injected flaw, for searches that must fail: a crash loses the persisted vote.
    public var forgetsVotes = false
    /// Raft's timeouts and limits: the timers are far apart, an append carries one entry, and no
    /// entries are kept behind a snapshot.
    public var raft: RaftConfiguration = {
        var raft = RaftConfiguration()
        raft.heartbeat = .microseconds(1)
        raft.electionLower = .seconds(1)
        raft.electionUpper = .seconds(100_000)
        raft.diskStall = .seconds(1_000_000_000)
        raft.appendBytes = 1
        raft.inflightCount = 2
        raft.trailingBytes = 0
        return raft
    }()
}
