/// Bounds that shape the replicated state; equal on all replicas of a cluster.
///
/// A cluster begins with these limits of histories; the command `setHistoryLimits` of chat changes them.
public struct StateLimits: Equatable, Sendable {
    /// The most messages a room's history keeps.
    public var historyCount = 10_000
    /// The most bytes of messages a room's history keeps.
    public var historyBytes = 64 << 20
    /// How long a room's history keeps a message; zero: for ever.
    public var historyAge = Interval.zero
    /// The bytes at which a history block is closed and a new one begun.
    public var historyBlockBytes = 64 << 10
    /// How long a node's session lasts after its last command.
    public var nodeSessionLife = Interval.seconds(15)
    /// How long a client's session lasts after its last command.
    public var clientSessionLife = Interval.seconds(60)
    /// How long a client's own message id is remembered.
    public var messageKeyLife = Interval.seconds(600)
    /// The most message ids remembered a room; the oldest go first. One takes about 200 bytes.
    public var messageKeyCount = 100_000
    /// The most outcomes a session keeps for requests that were not acknowledged.
    public var outcomesPerSession = 32_768
    /// The most sessions of clients; opening one more ends the one idle longest.
    public var clientSessions = 10_000

    /// Makes the default limits.
    public init() {}
}
