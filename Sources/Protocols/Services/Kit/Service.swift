/// A feature of Parley, such as locks, with its own part of the replicated state.
///
/// A command goes into the log, and `apply` executes it on every node. A query is answered by one
/// node, once that node has applied everything that was committed when the query arrived. Both
/// carry a key, such as the name of a lock, and both get an answer.
///
/// `Services` lists all services. docs/internals/Extending.md has the other steps.
public protocol Service: PayloadOwner, RoomObserver, ServiceBytes {
    /// A request that changes the state.
    associatedtype Command: Wire
    /// A request that only reads the state.
    associatedtype Query: Wire
    /// The result of a command or query. Sessions store it, so that a retry gets the same answer.
    associatedtype Answer: Wire
    /// The remaining parts of a snapshot in progress.
    associatedtype Parts: SnapshotParts

    /// Identifies the service in logs and snapshots. It is 1 to 254, and is never reused.
    static var number: UInt8 { get }
    /// The name in metrics and log messages.
    static var name: String { get }
    /// The name in tokens, as in `lock:report`. Defaults to `name`.
    static var scope: String { get }
    /// The first cluster version that supports the service. Only one that the previous release lacks
    /// states it.
    static var since: UInt32 { get }

    /// Creates the state before the first command.
    init()
    /// Called once after `init`, for a service whose queries depend on limits. Commands find the
    /// limits in their entry.
    mutating func configure(_ limits: StateLimits)
    /// The number of items, such as rooms or locks.
    var count: Int { get }
    /// An estimate of the memory in use. It must depend only on the state and on which blocks are
    /// evicted, and be 0 before the first command.
    var byteCount: Int { get }
    /// The memory of what the service may drop to make room. It is not part of `byteCount`, so it
    /// counts toward no limit. Defaults to 0.
    var evictableBytes: Int { get }
    /// The size that goes into the digest that members compare. Its formula must never change,
    /// whereas `byteCount` follows the layout in memory. Defaults to `byteCount`.
    var nominalByteCount: Int { get }
    /// By how much a snapshot may be larger than `byteCount`. Defaults to 0.
    var snapshotExcess: Int { get }
    /// True if that excess is a bounded record of requests, which grows even in a full cluster.
    /// Defaults to false.
    static var keepsRecords: Bool { get }
    /// Executes a command. The result must depend only on the state and the arguments.
    mutating func apply(
        _ command: Command, to key: String, _ entry: inout AppliedEntry
    ) throws(Refusal) -> Reply<Answer>
    /// Answers a query at approximately `time`.
    ///
    /// Use the time only to report how long something remains valid, never to decide whether it
    /// exists: only a log entry removes things, so that all nodes do so at the same index.
    func answer(_ query: Query, of key: String, at time: ClusterTime) -> Answer
    /// The query to answer instead, in a cluster that is not at the newest version yet.
    static func downgrade(_ query: ServiceMessage, to version: UInt32) -> ServiceMessage
    /// Whether nodes may answer queries locally under a read lease, without contacting the leader.
    /// All writes in the cluster then wait for the nodes that hold a lease. Defaults to false.
    static var allowsLocalReads: Bool { get }
    /// Prepares a stored answer for the client, possibly long after the command was applied.
    ///
    /// Fills in data that the answer only refers to, so that sessions need not duplicate the state,
    /// and removes what has expired since.
    func finalize(_ answer: ServiceMessage, at time: ClusterTime) -> ServiceMessage
    /// True if the stored answer to a successful command has content that the state no longer has.
    /// A backup leaves such an answer out. Defaults to false.
    func quotesErasedData(_ answer: ServiceMessage) -> Bool

    /// Called when a client stops waiting. Removes the ticket from the wait queue, and revokes what
    /// it was granted unless a client has been notified of the grant.
    mutating func cancel(_ ticket: Ticket, of key: String, _ entry: inout AppliedEntry)
    /// When the next item, such as a lease, expires; nil if none does.
    var nextExpiry: ClusterTime? { get }
    /// Expires everything that is due at the entry's stamp. A log entry triggers this shortly after
    /// `nextExpiry`.
    mutating func expire(_ entry: inout AppliedEntry)
    /// True if the service shows users the date at which something ends. Its `nextExpiry` and the
    /// time of its queries are then calendar times, and it reads `AppliedEntry.calendarTime`.
    static var countsDowntime: Bool { get }
    /// From now on, treats what has ended by this calendar time as absent. After downtime, `expire`
    /// may need many entries to remove it. Snapshots need not keep the time: it is given again.
    mutating func hide(endedBy time: ClusterTime)
    /// Called when the session of a node or a client ends.
    mutating func endSession(
        _ session: SessionID, _ reason: SessionEnd, _ entry: inout AppliedEntry)
    /// Why `member` cannot leave yet, if it holds data of this service that the others lack.
    func obstacle(toLeaving member: NodeID, others: [NodeID]) -> MemberObstacle?

    /// Whether the query lists all items. Its key is then not a name, but may be where the list
    /// starts.
    static func isList(_ query: Query) -> Bool
    /// The keys that a command or query is about. Defaults to its own key.
    static func reach(of request: ServiceMessage) -> KeyReach
    /// What a client sends back to wait until this encoded answer to a query changes. By default,
    /// and for nil, that is a digest of the whole answer.
    static func index(of answer: [UInt8]) -> UInt64?
    /// Whether the query shows data that permission to read does not cover. Defaults to false.
    static func requiresWriteAccess(_ query: Query) -> Bool
    /// Throws for a command that no correct client sends. Such a command never reaches the log.
    static func validate(_ command: Command, for key: String) throws(FieldError)
    /// Throws for a valid command that clients may not send, over any transport. Unlike `validate`,
    /// this is never checked when an entry is applied, so it can become stricter without changing
    /// the results of older entries.
    static func checkAdmission(_ command: Command, for key: String) throws(FieldError)
    /// False for an answer that reports that nothing was done. Such an answer aborts a batch.
    static func isSuccess(_ answer: Answer) -> Bool
    /// True for an encoded answer that reports that nothing was done, and that a retry may succeed.
    /// A `Call` is executed again after such an answer, and a query is refused as unavailable.
    /// Defaults to false.
    static func asksForRetry(_ answer: [UInt8]) -> Bool
    /// True if a valid command is certain to succeed in a batch; false if that is unknown.
    ///
    /// `isFirst` means that no earlier command of the batch has this key. A batch of such commands
    /// needs no copy of the state to roll back to; the cost of that copy grows with the state.
    func cannotFail(_ command: Command, of key: String, isFirst: Bool) -> Bool
    /// True if a later command of a batch can undo an earlier one for the same key, as a release
    /// undoes a lock. The earlier answer is then returned unchanged, without `finalize`.
    static var canUndoInBatch: Bool { get }
    /// False if a command that is alone in its batch, as one with an idempotency key is, needs no
    /// rollback when it fails. It then acts as it does outside a batch. Defaults to true.
    static var rollsBackSingleCommand: Bool { get }
    /// The command without the parts that depend on the node that received it. A retry with the
    /// same idempotency key must have the same identity.
    static func identity(of command: ServiceMessage) -> ServiceMessage
    /// The identity for an idempotency key, which unlike a call can be retried across a raise of the
    /// cluster version. It also leaves out the defaults that have changed. Defaults to `identity`.
    static func keyIdentity(of command: ServiceMessage) -> ServiceMessage
    /// By default a command may grow the state and is answered immediately.
    static func traits(of command: Command) -> CommandTraits
    /// By default a command has a log entry to itself. One that may wait always has.
    static func entrySharing(of command: Command) -> EntrySharing

    /// Starts a snapshot. The parts may share memory with the state.
    func makeParts() -> Parts
    /// Restores the next part of a snapshot, whose first byte was `kind`. Throws on anything that
    /// `makeParts` does not write.
    mutating func restore(
        _ kind: UInt8, from reader: inout SnapshotReader, at stamp: ClusterTime
    ) throws(DecodeError)
}

extension Service where Query == Nothing {
    public static func isList(_ query: Nothing) -> Bool { false }
}

extension Service {
    public static var scope: String { name }
    public static var since: UInt32 { 0 }
    public var nominalByteCount: Int { byteCount }
    public var evictableBytes: Int { 0 }
    public var snapshotExcess: Int { 0 }
    public static func reach(of request: ServiceMessage) -> KeyReach { .key }
    public static func index(of answer: [UInt8]) -> UInt64? { nil }
    public static var keepsRecords: Bool { false }
    public static func downgrade(_ query: ServiceMessage, to _: UInt32) -> ServiceMessage { query }
    public static var allowsLocalReads: Bool { false }
    public static var canUndoInBatch: Bool { false }
    public static var rollsBackSingleCommand: Bool { true }
    public static func identity(of command: ServiceMessage) -> ServiceMessage { command }
    public static func keyIdentity(of command: ServiceMessage) -> ServiceMessage {
        identity(of: command)
    }
    public static func requiresWriteAccess(_ query: Query) -> Bool { false }
    public mutating func configure(_ limits: StateLimits) {}
    public func finalize(_ answer: ServiceMessage, at time: ClusterTime) -> ServiceMessage {
        answer
    }
    public func quotesErasedData(_ answer: ServiceMessage) -> Bool { false }
    public mutating func cancel(_ ticket: Ticket, of key: String, _ entry: inout AppliedEntry) {}
    public var nextExpiry: ClusterTime? { nil }
    public mutating func expire(_ entry: inout AppliedEntry) {}
    public static var countsDowntime: Bool { false }
    public mutating func hide(endedBy time: ClusterTime) {}
    public mutating func endSession(
        _ session: SessionID, _ reason: SessionEnd, _ entry: inout AppliedEntry
    ) {}
    public func obstacle(toLeaving member: NodeID, others: [NodeID]) -> MemberObstacle? { nil }
    public static func validate(_ command: Command, for key: String) throws(FieldError) {}
    public static func checkAdmission(_: Command, for key: String) throws(FieldError) {}
    @inlinable public static func isValid(_ command: Command, for key: String) -> Bool {
        (try? validate(command, for: key)) != nil
    }
    public static func isSuccess(_ answer: Answer) -> Bool { true }
    public static func asksForRetry(_ answer: [UInt8]) -> Bool { false }
    public func cannotFail(_ command: Command, of key: String, isFirst: Bool) -> Bool { false }
    public static func traits(of command: Command) -> CommandTraits { CommandTraits() }
    public static func entrySharing(of command: Command) -> EntrySharing { .never }
}

/// Properties of a command that do not depend on the state.
public struct CommandTraits: Equatable, Sendable {
    /// False for a command that no correct client sends. Such a command never reaches the log.
    package var isValid = true
    /// The command grants the client something, such as a lock. The grant is revoked if the client
    /// disconnects before it gets the answer.
    public var grantsResource = false
    /// The command may grow the state, so it is refused while the state is full.
    public var growsState = true
    /// How long the command may wait for its answer.
    public var maxWait = Interval.zero
    /// The first cluster version that supports the command, if the previous release lacks it.
    public var since: UInt32 = 0
    /// The request lists all items of the service.
    package var isList = false
    /// To its client, the command is a read. It is logged only so that it can wait.
    package var isRead = false
    /// The command has data that is stored if there is room, and that the node drops otherwise.
    package var growsIfRoom = false
    /// What it adds counts as `Service.evictableBytes`.
    package var isEvictable = false
    /// The node completes the command before it proposes it: from its clock, its limits or the token.
    package var needsResolving = false
    /// See `Service.requiresWriteAccess`.
    package var requiresWriteAccess = false
    /// See `Service.entrySharing`.
    package var sharing = EntrySharing.never

    package init(
        isValid: Bool = true, grantsResource: Bool = false, growsState: Bool = true,
        maxWait: Interval = Interval.zero, since: UInt32 = 0, isList: Bool = false,
        isRead: Bool = false,
        growsIfRoom: Bool = false, needsResolving: Bool = false
    ) {
        self.isValid = isValid
        self.grantsResource = grantsResource
        self.growsState = growsState
        self.maxWait = maxWait
        self.since = since
        self.isList = isList
        self.isRead = isRead
        self.needsResolving = needsResolving
        self.growsIfRoom = growsIfRoom
    }
}

/// Whether a command may share its log entry with the commands of other requests.
///
/// The commands of one entry have the same index, and their answers are finalized after the last
/// of them.
public enum EntrySharing: Equatable, Sendable {
    case never
    /// Only with commands for other keys.
    case oncePerKey
    case always
}

/// Writes a service's state, one part at a time.
public protocol SnapshotParts: Sendable {
    /// Writes the next part, which must start with a nonzero byte, or continues a long one. Returns
    /// false if nothing is left.
    mutating func writeNext(to writer: inout SnapshotWriter) -> Bool
}

/// A service's reply to a command.
public enum Reply<Answer: Wire>: Equatable, Sendable {
    case done(Answer)
    /// The answer follows later through `AppliedEntry.settle`, under the entry's ticket.
    case waiting
}

/// Describes the end of a session.
public struct SessionEnd: Equatable, Sendable {
    /// The session belonged to a node rather than a client.
    public var isNode: Bool
    /// When the end was detected; for display only.
    public var at: WallTime

    package init(isNode: Bool, at: WallTime) {
        self.isNode = isNode
        self.at = at
    }
}
