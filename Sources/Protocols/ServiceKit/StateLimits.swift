/// Limits of the replicated state. They must be equal on all replicas.
///
/// The history limits are initial values; the chat command `setHistoryLimits` changes them.
public struct StateLimits: Equatable, Sendable {
    /// The maximum number of messages in a room's history.
    public var historyCount = 10_000
    /// The maximum size of the messages in a room's history.
    public var historyBytes = 64 << 20
    /// How long a room's history keeps a message; zero means forever.
    public var historyAge = Interval.zero
    /// The size at which a history block is closed and a new one started.
    public var historyBlockBytes = 64 << 10
    /// How long a node's session lasts after its last command.
    public var nodeSessionLife = Interval.seconds(15)
    /// How long a client's session lasts after its last command.
    public var clientSessionLife = Interval.seconds(60)
    /// How long a client message ID is remembered.
    public var messageKeyLife = Interval.seconds(600)
    /// The maximum number of message IDs per room; the oldest are evicted. Each takes about 200
    /// bytes.
    public var messageKeyCount = 100_000
    /// A federated cluster with more unconfirmed calls than this is marked as away.
    public var outboxItems = 10_000
    /// The maximum number of unacknowledged outcomes per session.
    public var outcomesPerSession = 32_768
    /// The maximum number of client sessions. Opening another evicts the least recently used.
    public var clientSessions = 10_000

    public init() {}
}
