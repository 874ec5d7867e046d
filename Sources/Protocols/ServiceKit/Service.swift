/// One thing that Parley does for its users: a part of the replicated state, equal on all nodes.
///
/// A client's command goes into the log, and `apply` carries it out on every node. A query asks one
/// node, after everything that was committed when it came. Both name a key, such as the name of a
/// lock, and both are answered.
///
/// `Services` lists all of them. CONTRIBUTING.md, "Add a service", shows what else there is to do.
public protocol Service: ServiceBytes {
    /// What changes the service.
    associatedtype Command: Wire
    /// What reads it.
    associatedtype Query: Wire
    /// What came of either. Sessions remember it, so that a retry gets the same answer.
    associatedtype Answer: Wire
    /// What is left of a snapshot that is being taken.
    associatedtype Parts: SnapshotParts

    /// The number that names the service in logs and snapshots; never given to another one, and
    /// not 0.
    static var number: UInt8 { get }
    /// What people call it.
    static var name: String { get }
    /// What tokens call it, as in `lock:report`; its name if it does not say otherwise.
    static var scope: String { get }
    /// The first cluster version whose nodes all know it.
    static var since: UInt32 { get }

    /// Makes the state before the first command.
    init()
    /// How many rooms, locks or the like there are.
    var count: Int { get }
    /// An estimate of the memory in use; follows from the state alone, and is 0 before the first
    /// command.
    var byteCount: Int { get }
    /// Carries a command out. What it does must follow from the state and the arguments alone.
    mutating func apply(
        _ command: Command, to key: String, _ entry: inout Applied
    ) throws(Refusal) -> Reply<Answer>
    /// Answers a question; `time` is about what it is now. It may say for how long something lasts, never
    /// whether it is there: that ends by an entry alone, at the same place for all nodes.
    func answer(_ query: Query, of key: String, at time: ClusterTime) -> Answer
    /// True if nodes may answer questions alone for a while, without asking the leader each time.
    /// Then all writes of the cluster wait for the nodes that do so.
    static var isReadAlone: Bool { get }
    /// What the client is told, which may be long after the command: puts in what the answer refers to, for
    /// sessions need not keep twice what is in the state, and takes out what is over by now.
    func complete(_ answer: ServiceMessage, at time: ClusterTime) -> ServiceMessage

    /// The client does not wait any more: removes the ticket from the line, and takes back what it has got
    /// if no client was told of that.
    mutating func cancel(_ ticket: Ticket, of key: String, _ entry: inout Applied)
    /// The cluster time at which something ends by itself, such as a lease; nil if nothing does.
    var nextExpiry: ClusterTime? { get }
    /// Ends what ends by itself up to the entry's time. An entry of the log asks for it, soon after
    /// `nextExpiry`.
    mutating func expire(_ entry: inout Applied)
    /// A session of a node or a client is over.
    mutating func end(_ session: SessionID, _ why: SessionEnd, _ entry: inout Applied)
    /// What the service still needs of a member that is to leave, and that the others have not got yet.
    func obstacle(toLeaving member: NodeID, others: [NodeID]) -> MemberObstacle?

    /// True for a question about all that the service has. Its key is no name, but may say where a list begins.
    static func isList(_ query: Query) -> Bool
    /// False for a command that no correct client sends; it never reaches the log.
    static func isSound(_ command: Command, for key: String) -> Bool
    /// False for a sound command that clients may not send, over any transport. Unlike `isSound`, this is
    /// never asked when an entry is applied, so it may become stricter: older entries keep their results.
    static func isAdmissible(_ command: Command, for key: String) -> Bool
    /// False for an answer that says that nothing was done: it stops a batch.
    static func isDone(_ answer: Answer) -> Bool
    /// True if a sound command will be done when its turn in a batch comes; false if that is not known. `isFirst`: no
    /// earlier command of the batch is about this key. A batch of such commands needs no copy of the state to go
    /// back to, which costs the more, the larger the state is.
    func isSure(_ command: Command, of key: String, isFirst: Bool) -> Bool
    /// True if a later command of a batch can undo an earlier one for the same key, as a release undoes
    /// a lock. The earlier answer is then returned as it was, without `complete`.
    static var canUndoInBatch: Bool { get }
    /// What the node has to know of a command.
    static func traits(of command: Command) -> CommandTraits

    /// The state in parts, which may share memory with it.
    func makeParts() -> Parts
    /// Restores the next part of a snapshot, whose first byte was `kind`; throws on anything that
    /// `makeParts` does not write.
    mutating func restore(
        _ kind: UInt8, from reader: inout SnapshotReader, at stamp: ClusterTime
    ) throws(DecodeError)
}

extension Service where Query == Nothing {
    /// The question is about one key.
    public static func isList(_ query: Nothing) -> Bool { false }
}

extension Service {
    /// The name of the service.
    public static var scope: String { name }
    /// The leader is asked.
    public static var isReadAlone: Bool { false }
    public static var canUndoInBatch: Bool { false }
    /// Answers say all.
    public func complete(_ answer: ServiceMessage, at time: ClusterTime) -> ServiceMessage {
        answer
    }
    /// No command ever waits.
    public mutating func cancel(_ ticket: Ticket, of key: String, _ entry: inout Applied) {}
    /// Nothing ends by itself.
    public var nextExpiry: ClusterTime? { nil }
    /// There is nothing to end.
    public mutating func expire(_ entry: inout Applied) {}
    /// Nothing belongs to sessions.
    public mutating func end(_ session: SessionID, _ why: SessionEnd, _ entry: inout Applied) {}
    /// All members have the same.
    public func obstacle(toLeaving member: NodeID, others: [NodeID]) -> MemberObstacle? { nil }
    /// Every command that can be read may come.
    public static func isSound(_ command: Command, for key: String) -> Bool { true }
    /// Clients may send every sound command.
    public static func isAdmissible(_ command: Command, for key: String) -> Bool { true }
    /// Every answer says that it was done.
    public static func isDone(_ answer: Answer) -> Bool { true }
    /// Any command may fail.
    public func isSure(_ command: Command, of key: String, isFirst: Bool) -> Bool { false }
    /// Every command may make the state larger, and is answered at once.
    public static func traits(of command: Command) -> CommandTraits { CommandTraits() }
}

/// What is true of a command whatever the state is.
public struct CommandTraits: Equatable, Sendable {
    /// False for what no correct client sends; it never reaches the log.
    package var isSound = true
    /// It gives the client something, such as a lock, which is taken back if the client has gone before it
    /// hears of it.
    public var gives = false
    /// It may make the state larger: it is refused while the state is full.
    public var adds = true
    /// How long it may have to wait for its answer.
    public var patience = Interval.zero
    /// The first cluster version that knows it, if it is younger than its service.
    public var since: UInt32 = 1
    /// It is about all that the service has.
    package var isList = false

    package init(
        isSound: Bool = true, gives: Bool = false, adds: Bool = true,
        patience: Interval = Interval.zero, since: UInt32 = 1, isList: Bool = false
    ) {
        self.isSound = isSound
        self.gives = gives
        self.adds = adds
        self.patience = patience
        self.since = since
        self.isList = isList
    }
}

/// Writes a service's state, a part at a time.
public protocol SnapshotParts: Sendable {
    /// Writes the next part, which begins with a byte other than 0; false if there is none.
    mutating func writeNext(to writer: inout SnapshotWriter) -> Bool
}

/// What a service replies to a command.
public enum Reply<Answer: Wire>: Equatable, Sendable {
    /// This came of it.
    case done(Answer)
    /// The answer comes by `Applied.settle`, under the ticket of the entry.
    case waiting
}

/// Why a session is over.
public struct SessionEnd: Equatable, Sendable {
    /// It was that of a node, not of a client.
    public var isNode: Bool
    /// When it was seen, for display.
    public var at: WallTime

    package init(isNode: Bool, at: WallTime) {
        self.isNode = isNode
        self.at = at
    }
}
