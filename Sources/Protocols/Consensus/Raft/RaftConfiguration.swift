/// Raft's timeouts and limits.
public struct RaftConfiguration: Equatable, Sendable {
    /// The interval between the leader's heartbeats.
    public var heartbeat = Interval.milliseconds(100)
    /// The minimum election timeout. The timeout is randomized each time the timer is reset.
    public var electionLower = Interval.milliseconds(400)
    /// The maximum election timeout.
    public var electionUpper = Interval.milliseconds(800)
    /// The duration of a read lease; zero disables leases. Must be equal on all nodes and shorter
    /// than `electionLower`.
    public var readLease = Interval.zero
    /// How long a write may take before the leader steps down.
    public var diskStall = Interval.milliseconds(1_500)
    /// The maximum number of in-flight appends per follower.
    public var inflightCount = 256
    /// The maximum size of the in-flight appends per follower.
    public var inflightBytes = 4 << 20
    /// The maximum size of the entries in one append. A larger entry is sent on its own.
    public var appendBytes = 256 << 10
    /// Whether a follower responds to an append that only tells it the commit index. The leader
    /// learns nothing from such a response, and it is a quarter of a write's messages.
    public var acknowledgesCommits = true
    /// The maximum size of the uncommitted entries. Further proposals are dropped.
    public var uncommittedBytes = 32 << 20
    /// The maximum size of the entries retained before a snapshot's index, for followers that lag
    /// slightly.
    public var trailingBytes = 4 << 20

    public init() {}

    /// The minimum election timeout of a follower whose link to the leader has closed.
    var closedLinkTimeout: Interval { electionLower / 2 }
    /// The time between the pre-votes of two such followers.
    var campaignTurn: Interval { electionLower / 8 }
    /// How long a leader can have been deposed without knowing it.
    package var maxDeposedTime: Interval { electionUpper - closedLinkTimeout }
}
