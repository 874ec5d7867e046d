/// Another cluster, as the replicated state knows it.
public struct ForeignCluster: Equatable, Sendable {
    /// The session of its users in rooms hosted here. When all of them are removed, a new one begins, which tells the
    /// cluster that they must join again.
    public package(set) var visit: SessionID
    /// Its number for the present visit of this cluster's users; 0 before it says one.
    public package(set) var ownVisit: UInt64 = 0
    /// It cannot be reached, and gets no news of rooms.
    public internal(set) var isAway = false
    /// The news that it has not confirmed.
    public package(set) var outbox = ForeignOutbox()
    /// The run of its outbox that its last call was from, and the lowest number in it that is not an echo.
    package var heard: (stream: UInt64, number: UInt64) = (0, 0)

    /// True if a later call of its outbox was taken before.
    mutating func isEcho(_ place: CallPlace) -> Bool {
        guard place.number > 0 else { return false }
        if place.stream == heard.stream, place.number < heard.number { return true }
        heard = (place.stream, place.number)
        return false
    }

    /// Marks a call as done, so that a second copy of it is an echo, too.
    mutating func noteDone(_ place: CallPlace) {
        guard place.number > 0, place.number < .max,
            heard.stream == 0 || heard.stream == place.stream
        else { return }
        heard = (place.stream, max(heard.number, place.number + 1))
    }

    /// Compares all fields.
    public static func == (a: ForeignCluster, b: ForeignCluster) -> Bool {
        a.visit == b.visit && a.ownVisit == b.ownVisit && a.isAway == b.isAway
            && a.heard == b.heard && a.outbox == b.outbox
    }
}

/// All clusters that this one has ever been in touch with.
public struct ForeignClusters: Equatable, Sendable {
    /// The clusters by name.
    public package(set) var table = SortedMap<ClusterName, ForeignCluster>()
    /// How many visits have begun.
    private var visits: UInt64 = 0

    /// A cluster with more unconfirmed items counts as away.
    static let outboxLimit = 10_000
    /// Sessions of nodes and clients are log indexes, which are lower.
    private static let firstVisit: UInt64 = 1 << 62

    /// Makes a table of none.
    public init() {}

    /// An estimate of the memory in use.
    public var byteCount: Int {
        table.reduce(0) { $0 + 160 + $1.key.text.utf8.count + $1.value.outbox.byteCount }
    }

    /// A new session for a cluster's users.
    package mutating func beginVisit() -> SessionID {
        visits += 1
        return SessionID(ForeignClusters.firstVisit + visits)
    }

    /// True for the session of another cluster's users.
    func isVisit(_ session: SessionID) -> Bool {
        table.contains { $0.value.visit == session }
    }

    /// Makes sure that a cluster is known.
    mutating func meet(_ name: ClusterName) {
        guard !table.contains(name) else { return }
        table[name] = ForeignCluster(visit: beginVisit())
    }

    mutating func push(_ item: OutboxItem, to name: ClusterName) {
        meet(name)
        table.update(name) { $0.outbox.push(item) }
    }

    // MARK: Binary form

    func encode(into writer: inout SnapshotWriter) {
        writer.item {
            $0.write(visits)
            $0.write(count: table.count)
        }
        for (name, cluster) in table {
            writer.item { stream in
                stream.write(
                    fields: name, cluster.visit, cluster.ownVisit, cluster.isAway,
                    cluster.heard.stream, cluster.heard.number)
                cluster.outbox.encode(into: &stream)
            }
        }
    }

    init(reading reader: inout SnapshotReader) throws(DecodeError) {
        visits = try reader.stream.number()
        guard visits < ForeignClusters.firstVisit else { throw .malformed }
        var last: ClusterName?
        for _ in 0..<(try reader.count()) {
            let name = try reader.stream.read() as ClusterName
            if let last, !(last < name) { throw .malformed }
            last = name
            let visit = try reader.stream.number()
            guard visit > ForeignClusters.firstVisit,
                visit - ForeignClusters.firstVisit <= visits, !isVisit(SessionID(visit))
            else { throw .malformed }
            var cluster = ForeignCluster(visit: SessionID(visit))
            cluster.ownVisit = try reader.stream.number()
            cluster.isAway = try reader.stream.flag()
            cluster.heard = (try reader.stream.number(), try reader.stream.number())
            cluster.outbox = try ForeignOutbox(reading: &reader.stream)
            table[name] = cluster
        }
    }
}
