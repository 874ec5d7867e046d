import Protocols

/// What the checkers read of a node. It is a protocol, so that tests can show them a replica in any
/// state, also in a wrong one.
protocol Replica {
    /// The values that may change with each step.
    var glance: Glance { get }
    /// The voters, as this node knows them.
    var voters: [NodeID] { get }
    /// The term at an index of its log, if it holds the entry or starts right after it.
    func term(at index: LogIndex) -> Term?
    /// The entry at an index of its log, if held.
    func entry(at index: LogIndex) -> Entry?
}

/// The numbers of a replica that the checkers of consensus compare. The defaults are those of a new member.
struct Glance: Equatable, Sendable {
    /// The incarnation of its data directory.
    var incarnation = Incarnation(0)
    /// How often it was started with this directory.
    var boot = Boot(1)
    /// The latest term it has seen.
    var term = Term.zero
    /// The candidate that it voted for in that term.
    var vote: NodeID?
    /// Its role in that term.
    var role = Role.follower
    /// The last index that it knows as committed.
    var commit = LogIndex.zero
    /// The last index that it has applied.
    var applied = LogIndex.zero
    /// The last index that is durable on its own disk, as it says itself.
    var durable = LogIndex.zero
    /// The entry before the first one that it holds.
    var start = SnapshotPoint.zero
    /// The last entry that it holds.
    var last = SnapshotPoint.zero
    /// Its log may lack entries that it acknowledged, and it knows that.
    var isInRepair = false
}

/// Lets the checkers read a node in place after each step. Passed as a `Node`, its 1,500 bytes
/// would be copied each time.
struct NodeInPlace: Replica {
    /// Only valid during the call that receives it.
    let place: UnsafePointer<Node>

    var glance: Glance {
        Glance(
            incarnation: place.pointee.configuration.incarnation,
            boot: place.pointee.configuration.boot, term: place.pointee.raft.term,
            vote: place.pointee.raft.vote, role: place.pointee.raft.role,
            commit: place.pointee.raft.commitIndex, applied: place.pointee.state.applied.index,
            durable: place.pointee.raft.durableIndex, start: place.pointee.raft.log.start,
            last: place.pointee.raft.log.last, isInRepair: place.pointee.raft.isInRepair)
    }

    var voters: [NodeID] { place.pointee.raft.quorum.voters }

    func term(at index: LogIndex) -> Term? { place.pointee.raft.log.term(at: index) }

    func entry(at index: LogIndex) -> Entry? { place.pointee.raft.log.entry(at: index) }
}

extension UnsafePointer<Node> {
    /// Reads a computed property of the node. Through `pointee`, each would first copy the whole node, since the
    /// compiler cannot know that nothing changes it meanwhile. `body` must not change it.
    @inline(never)
    func look<Answer>(_ body: (inout Node) -> Answer) -> Answer {
        body(&UnsafeMutablePointer(mutating: self).pointee)
    }
}

/// One value for each data directory, in an array: first the original directories of all nodes,
/// then their second ones.
struct PerNode<Value: Sendable>: Sendable {
    private var values: [Value] = []
    private let initial: Value

    private static func position(of id: NodeID) -> Int {
        precondition(id.number < 16, "the world numbers its nodes from 1 to 15: \(id)")
        return Int(id.rawValue >> 16) * 16 + Int(id.number)
    }

    init(_ initial: Value) { self.initial = initial }

    subscript(id: NodeID) -> Value {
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
    mutating func update(_ id: NodeID, _ change: (inout Value) -> Void) {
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
