/// Limits of the replicated state. They must be equal on all replicas.
///
/// The history limits are initial values, by which old logs are replayed. They are not the defaults
/// of the settings: the leader replaces them with `setHistoryLimits` before the first message.
public struct StateLimits: Equatable, Sendable {
    /// The maximum number of messages in a room's history.
    public var historyCount = 10_000
    /// The maximum size of the messages in a room's history.
    public var historyBytes = 64 << 20
    /// How long a room's history keeps a message; zero means forever.
    public var historyAge = Interval.zero
    /// The size at which a history block is closed and a new one started.
    public var historyBlockBytes = 64 << 10
    /// The size of a block of job bodies and results. A queue keeps four times as much outside blocks.
    public var jobBlockBytes = 64 << 10
    /// How long a node's session lasts after its last command.
    public var nodeSessionLife = Interval.seconds(15)
    /// How long a client's session lasts after its last command.
    public var clientSessionLife = Interval.seconds(60)
    /// How long an upload of an image may make no progress before it is removed.
    public var uploadExpiry = Interval.seconds(24 * 3_600)
    /// How long a client message ID is remembered.
    public var messageKeyLife = Interval.seconds(600)
    /// The maximum number of message IDs per room; the oldest are evicted. Each takes about 200
    /// bytes.
    public var messageKeyCount = 100_000
    /// A federated cluster with more unconfirmed calls than this is marked as away.
    public var outboxItems = 10_000
    /// The maximum number of unacknowledged outcomes per session.
    public var outcomesPerSession = 32_768
    /// The maximum number of client sessions. Opening another evicts the least recently used
    /// one of the caller who has the most.
    public var clientSessions = 10_000
    /// The maximum number of things in queues that one entry expires, of dead letters that it
    /// revives or removes, and of messages that it hands to waiting consumers. At least 1.
    ///
    /// Inside a large batch, a command may revive as few as 10.
    public var queueWorkPerEntry = 1_000
    /// The `Work` after which an entry starts no further batch or operation of a bulk. At least 1.
    public var workPerEntry = 10_000
    /// About how many waits, memberships or sessions one entry ends. It grants a quarter as many
    /// locks. At least 1.
    package var itemsPerSlice = 2_000
    /// How long a queue remembers a deduplication ID.
    public var deduplicationWindow = Interval.seconds(300)
    /// How long an empty queue keeps its totals.
    public var idleQueueLife = Interval.seconds(60)
    /// How long the result of a job without `keep` stays at most.
    public var recentResultLife = Interval.seconds(60)
    /// The memory for all those results. It does not count toward the limit of the state.
    public var recentResultBytes = 8 << 20
    /// How late a due time of a schedule may be before it counts as missed.
    public var scheduleGrace = Interval.seconds(10)
    /// The number of jobs at which a queue is full for its schedules.
    package var scheduledJobLimit = 1_000_000
    /// The maximum number of items of one service that one entry expires. Later entries expire the
    /// rest.
    public var expiriesPerEntry = 1_000
    /// The maximum number of owners that a lock names in a list, or in the answer to a command.
    /// Sessions store these answers, so they must be short.
    public var lockOwnersPerAnswer = 10
    /// The maximum number of holders, and of waiters, in the answer to a query about one lock.
    public var lockOwnersPerQuery = 100
    /// The maximum number of locks in a list.
    public var locksPerPage = 500
    /// The maximum number of cache keys or registers in a list.
    public var cacheKeysPerPage = 100
    /// The same for a list with a prefix. A watch covers one such page.
    public var keysPerPrefixPage = 10_000
    /// The size of the values after which a list of registers, or a read of many keys, ends.
    public var valueBytesPerAnswer = 2 << 20
    /// How many removed keys the cache and the registers each remember, in about 32 bytes per key.
    public var cacheRemovals = 10_000
    /// The maximum number of images or uploads in a list.
    public var imagesPerPage = 500
    /// The size at which a block of registers is split.
    public var registerBlockBytes = 64 << 10
    /// How long the answer to a request with an idempotency key or a `Call` is remembered.
    public var idempotencyKeyLife = Interval.seconds(600)
    /// The maximum number of idempotency keys. There can be about as many slots of calls.
    public var idempotencyKeyCount = 100_000
    /// How long the answer to a command that had to wait is kept for a node that installs a
    /// snapshot in the meantime. This is longer than the session of a silent node lasts.
    public var lateAnswerLife = Interval.seconds(20)
    /// The maximum size of such an answer that is kept.
    public var lateAnswerBytes = 16 << 10
    /// The maximum memory for all of them, from cluster version 11 on. No caller is charged for it.
    public var lateAnswerTotalBytes = 1 << 20

    public init() {}
}
