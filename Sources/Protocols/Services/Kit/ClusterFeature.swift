/// A change to the commands, the results of entries, the stored state or the messages of members
/// that the previous release lacks.
///
/// Its nodes run beside these during a rolling update, so a feature waits for its cluster version.
/// Once no node serves without it, its line goes. If it has changed how an existing command is
/// applied, the earlier behavior becomes an `OldRule`.
public struct ClusterFeature: Sendable {
    /// The first cluster version that has it.
    public let version: UInt32

    /// A command can name its `Call`. Before, that is an ordinary idempotency key.
    public static let calls = Self(version: 29)
    /// A renewal can repeat the last duration of its lease, or refuse to shorten it.
    public static let repeatedLeases = Self(version: 29)
    /// A closed host records its peers' tokens, and names their users as guests.
    public static let peerGrants = Self(version: 29)
    /// The cache records removals, also of absent keys, and can `fill` a key that has had none.
    public static let recentRemovals = Self(version: 29)
    /// An increment gives its lifetime to an existing value that has none.
    public static let lifetimeByIncrement = Self(version: 29)
    /// Cached values can be bytes or evictable, live for years, get a new lifetime alone, and be
    /// removed by prefix. A write can keep a lifetime, or require a value.
    public static let cacheOptions = Self(version: 29)
    /// Registers can be deleted.
    public static let registerRemoval = Self(version: 29)
    /// A result may be as large as a job, and stays briefly without `keep`. A kept job whose result
    /// cannot be stored becomes a dead letter.
    public static let reliableResults = Self(version: 29)
    /// Mirrors follow their host's edits, deletions and history limits.
    public static let mirroredChanges = Self(version: 29)
    /// A job has 25 attempts by default, and pauses between them even without a backoff.
    public static let retryPauses = Self(version: 29)
    /// A job keeps the `TraceContext` of its sender.
    public static let jobTraces = Self(version: 29)
    /// A large upload gets its space as its bytes arrive. Before, it reserves its declared length.
    public static let gradualReservations = Self(version: 29)
    /// A member whose disk takes no images tells the others.
    public static let imageDiskReports = Self(version: 29)
    /// Every member has marked its image directory, so one without a mark may be another cluster's.
    public static let directoryMarks = Self(version: 29)
    /// No member is rolled back to a program that takes the log's `LogFill` for damage.
    public static let logFill = Self(version: 29)
    /// A run of a schedule that finds its queue full stays due. Before, it is skipped.
    public static let heldRuns = Self(version: 29)
    /// Every member records what it has written to a list in Redis; see `RedisListScript`.
    public static let redisFingerprints = Self(version: 29)
    /// A new room is personal until others use it, and a deletion can depend on that.
    public static let personalRooms = Self(version: 29)
    /// A mute or ban without an end is added to the user's others. Before, it replaces them.
    public static let addedRestrictions = Self(version: 29)
    /// Whatever sets `AppliedEntry.hasErased` counts as an erasure, and so starts a purge.
    public static let widerErasures = Self(version: 29)
    /// The state records that the cluster is closed; see `AccessRecord`.
    public static let accessRecord = Self(version: 29)
    /// A restored state waits for its founders, whose clocks then give its `Numbering`.
    public static let clockNumbering = Self(version: 29)
    /// Downtime counts toward the ends of values, restrictions and uploads; see `ClockOrigins`.
    public static let downtime = Self(version: 29)
}

extension UInt32 {
    /// Whether this cluster version has a feature.
    @inlinable
    public func supports(_ feature: ClusterFeature) -> Bool { self >= feature.version }
}
