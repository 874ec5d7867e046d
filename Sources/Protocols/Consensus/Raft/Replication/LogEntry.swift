/// The type of an entry in the replicated log.
public enum EntryKind: UInt8, Sendable {
    /// A new leader's first entry. Committing it commits all earlier entries (thesis 6.4).
    case noop = 0
    /// A `Command` that the replicated state applies.
    case command = 1
    /// The members of the cluster with their incarnations.
    case membership = 2
    /// A cluster version that all members support.
    case clusterVersion = 3
    /// The leader's rolling state digest at an earlier index.
    case checkpoint = 4
}

/// One entry of the replicated log.
public struct Entry: Equatable, Sendable {
    public let index: LogIndex
    /// The term of the leader that created the entry.
    public let term: Term
    /// The cluster time at which the leader created the entry. Never decreases along the log.
    public let stamp: ClusterTime
    public let kind: EntryKind
    /// The size of the payload if it is only on disk, and 0 otherwise.
    private var evictedBytes: UInt32 = 0
    /// The encoded content; its format depends on `kind`. Empty if the entry `isEvicted`.
    public let payload: [UInt8]

    public init(
        index: LogIndex, term: Term, stamp: ClusterTime, kind: EntryKind, payload: [UInt8]
    ) {
        self.index = index
        self.term = term
        self.stamp = stamp
        self.kind = kind
        self.payload = payload
    }

    /// The size that counts against byte limits: the payload plus a fixed overhead.
    public var size: Int { payloadSize + Self.overhead }
    package static var overhead: Int { 48 }

    /// True if the payload is only on disk. That happens only with `NodeLimits.logTailBytes`.
    public var isEvicted: Bool { evictedBytes > 0 }

    /// The size of the payload, wherever it is.
    public var payloadSize: Int { payload.count + Int(evictedBytes) }

    /// The size that counts against the in-memory tail. Only commands are ever evicted.
    public var residentSize: Int { kind == .command && !payload.isEmpty ? size : 0 }

    /// The entry without its payload, which has this size on disk.
    public func evicted(payloadSize: Int) -> Entry {
        var entry = Entry(index: index, term: term, stamp: stamp, kind: kind, payload: [])
        entry.evictedBytes = UInt32(payloadSize)
        return entry
    }
}

/// The election state that must be durable before a node sends any message that depends on it (Raft
/// figure 2, persistent state).
public struct HardState: Equatable, Sendable {
    /// The latest term the node has seen.
    public var term: Term
    /// The candidate that the node voted for in that term.
    public var vote: NodeID?

    public init(term: Term = .zero, vote: NodeID? = nil) {
        self.term = term
        self.vote = vote
    }
}

/// The index and term of a log entry, such as the last entry that a snapshot includes.
public struct SnapshotPoint: Equatable, Sendable {
    public var index: LogIndex
    public var term: Term

    public init(index: LogIndex, term: Term) {
        self.index = index
        self.term = term
    }

    /// The position before the first entry.
    public static let zero = SnapshotPoint(index: .zero, term: .zero)

    /// True if a log that ends here is at least as up to date as one that ends at `other` (Raft
    /// section 5.4.1).
    func isUpToDate(with other: SnapshotPoint) -> Bool {
        (term, index) >= (other.term, other.index)
    }
}

/// The entire replicated state at one log position, in chunks that are sent and stored
/// individually.
public struct Snapshot: Equatable, Sendable {
    /// The last entry that the snapshot includes.
    public var point: SnapshotPoint
    /// The encoded state. History blocks are shared with the live state, so holding a snapshot is
    /// cheap. No chunk exceeds `maximumChunk`.
    public var chunks: [[UInt8]]
    /// Set if the chunks are in a file. `chunks` is then empty, except for a snapshot to restore.
    public var stored: StoredSnapshot?

    /// The maximum size of a chunk, in bytes.
    public static let maximumChunk = maximumSnapshotChunk

    public init(point: SnapshotPoint, chunks: [[UInt8]]) {
        self.point = point
        self.chunks = chunks
    }

    /// Creates a snapshot whose chunks are only on disk.
    public init(point: SnapshotPoint, stored: StoredSnapshot) {
        self.init(point: point, chunks: [])
        self.stored = stored
    }

    /// The total size of the chunks, in bytes.
    public var size: Int { stored?.size ?? chunks.reduce(0) { $0 + $1.count } }

    public var chunkCount: Int { stored?.chunkCount ?? chunks.count }

    /// The snapshot without the chunks that are also in a file.
    var evicted: Snapshot { stored.map { Snapshot(point: point, stored: $0) } ?? self }
}

/// Changes that must be persisted together, in this order: hard state, then entries.
///
/// An entry whose index is already in the log replaces the existing entry and all later ones.
public struct LogWrite: Equatable, Sendable {
    /// The new hard state, if it changed.
    public var hardState: HardState?
    /// Discards the log and restarts it after this point, which a durable snapshot covers.
    public var startAfter: SnapshotPoint?
    /// Entries with consecutive indexes.
    public var entries: [Entry]
    /// Repair is complete: with this write, the log again holds every entry that the node
    /// acknowledged.
    public var endsRepair: Bool

    public init(
        hardState: HardState? = nil, startAfter: SnapshotPoint? = nil, entries: [Entry] = [],
        endsRepair: Bool = false
    ) {
        self.hardState = hardState
        self.startAfter = startAfter
        self.entries = entries
        self.endsRepair = endsRepair
    }
}

/// The contents of a data directory, from which a node starts.
public struct DurableState: Equatable, Sendable {
    public var hardState: HardState
    /// The latest complete snapshot.
    public var snapshot: Snapshot?
    /// The consecutive entries after the snapshot.
    public var entries: [Entry]
    /// Acknowledged entries may be missing from the end of the log; other nodes have them.
    public var mayLackTail: Bool

    /// The defaults describe an empty directory.
    public init(
        hardState: HardState = HardState(), snapshot: Snapshot? = nil, entries: [Entry] = [],
        mayLackTail: Bool = false
    ) {
        self.hardState = hardState
        self.snapshot = snapshot
        self.entries = entries
        self.mayLackTail = mayLackTail
    }
}
