/// The checkers' view of a node. It is a protocol so that tests can present a replica in any state,
/// including an invalid one.
public protocol Replica {
    /// The values that may change with each step.
    var summary: ReplicaSummary { get }
    /// The voters in this node's configuration.
    var voters: [NodeID] { get }
    /// The term at an index, if the log contains that entry or starts right after it.
    func term(at index: LogIndex) -> Term?
    func entry(at index: LogIndex) -> Entry?
}

/// The values of a replica that the Raft checkers compare. The defaults are those of a new node.
public struct ReplicaSummary: Equatable, Sendable {
    /// The incarnation of its data directory.
    package var incarnation = Incarnation(0)
    /// How many times it was started with this directory.
    package var boot = Boot(1)
    package var term = Term.zero
    /// The candidate that it voted for in `term`.
    package var vote: NodeID?
    package var role = Role.follower
    package var commit = LogIndex.zero
    package var applied = LogIndex.zero
    /// The last index that it reports as durable on its disk.
    package var durable = LogIndex.zero
    /// The position just before the first entry in its log.
    package var start = SnapshotPoint.zero
    /// The last entry in its log.
    package var last = SnapshotPoint.zero
    /// The node knows that its log may lack entries that it acknowledged.
    package var isInRepair = false

    package init(
        incarnation: Incarnation = Incarnation(0), boot: Boot = Boot(1), term: Term = Term.zero,
        vote: NodeID? = nil, role: Role = Role.follower, commit: LogIndex = LogIndex.zero,
        applied: LogIndex = LogIndex.zero, durable: LogIndex = LogIndex.zero,
        start: SnapshotPoint = SnapshotPoint.zero, last: SnapshotPoint = SnapshotPoint.zero,
        isInRepair: Bool = false
    ) {
        self.incarnation = incarnation
        self.boot = boot
        self.term = term
        self.vote = vote
        self.role = role
        self.commit = commit
        self.applied = applied
        self.durable = durable
        self.start = start
        self.last = last
        self.isInRepair = isInRepair
    }
}

/// One value per node incarnation, stored in an array: the first incarnations of all nodes, then
/// their second ones, and so on.
public struct PerNode<Value: Sendable>: Sendable {
    private var values: [Value] = []
    private let initial: Value

    private static func position(of id: NodeID) -> Int {
        precondition(id.number < 16, "the world numbers its nodes from 1 to 15: \(id)")
        return Int(id.rawValue >> 16) * 16 + Int(id.number)
    }

    public init(_ initial: Value) { self.initial = initial }

    public subscript(id: NodeID) -> Value {
        get {
            let position = Self.position(of: id)
            return position < values.count ? values[position] : initial
        }
        set {
            let position = Self.position(of: id)
            while values.count <= position { values.append(initial) }
            values[position] = newValue
        }
    }

    /// Changes one value in place.
    public mutating func update(_ id: NodeID, _ change: (inout Value) -> Void) {
        let position = Self.position(of: id)
        if position >= values.count { self[id] = initial }
        change(&values[position])
    }
}

extension Entry {
    /// A fingerprint of everything but the index.
    var contentDigest: UInt64 {
        var digest = Digest(term.rawValue)
        digest.combine(UInt64(bitPattern: stamp.nanoseconds))
        digest.combine(UInt64(kind.rawValue))
        digest.combine(payload)
        return digest.value
    }
}
