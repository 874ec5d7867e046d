/// Times and limits of consensus.
public struct RaftConfiguration: Equatable, Sendable {
    /// How often a leader says that it is alive.
    public var heartbeat = Interval.milliseconds(100)
    /// The shortest silence after which a follower campaigns; drawn anew for each wait.
    public var electionLower = Interval.milliseconds(400)
    /// The longest silence after which a follower campaigns.
    public var electionUpper = Interval.milliseconds(800)
    /// How long a member may read alone without asking the leader again; zero for not at all. The
    /// same on all members, and shorter than `electionLower`.
    public var readLease = Interval.zero
    /// How long one write may take before a leader gives up its role.
    public var diskStall = Interval.milliseconds(1_500)
    /// The most appends on their way to one follower.
    public var inflightCount = 256
    /// The most bytes of appends on their way to one follower.
    public var inflightBytes = 4 << 20
    /// The most bytes of entries in one append; a single larger entry still goes alone.
    public var appendBytes = 256 << 10
    /// The most bytes of entries that are not committed; proposals beyond are refused.
    public var uncommittedBytes = 32 << 20
    /// The most bytes of entries kept after a snapshot's point for followers that lag a little.
    public var trailingBytes = 4 << 20

    /// Makes the default configuration.
    public init() {}
}
