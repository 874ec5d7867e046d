/// The replicated state about another cluster.
public struct ForeignCluster: Equatable, Sendable {
    /// The session shared by the cluster's users in rooms hosted here, called a *visit*. When they
    /// are all removed, a new visit begins, which tells the cluster that they must rejoin.
    public package(set) var visit: SessionID
    /// The visit number that the other cluster assigns to this cluster's users; 0 until it reports
    /// one.
    public package(set) var outgoingVisit: UInt64 = 0
    /// The cluster is unreachable and receives no room events.
    public internal(set) var isAway = false
    /// Nil on an open host, and until the cluster has shown a token that covers its guests' rooms.
    public internal(set) var grant: PeerGrant?
    /// The items that the cluster has not confirmed.
    public package(set) var outbox = ForeignOutbox()
    /// The stream of the cluster's last call, and the lowest number in it that is not a duplicate.
    package var watermark: (stream: UInt64, number: UInt64) = (0, 0)

    /// True if a later call of the same stream was already accepted. Otherwise advances the
    /// watermark to this call.
    mutating func isDuplicate(_ position: CallPosition) -> Bool {
        guard position.number > 0 else { return false }
        if position.stream == watermark.stream, position.number < watermark.number { return true }
        watermark = (position.stream, position.number)
        return false
    }

    /// Marks a call as done, so that another copy of it is also a duplicate.
    mutating func markDone(_ position: CallPosition) {
        guard position.number > 0, position.number < .max,
            watermark.stream == 0 || watermark.stream == position.stream
        else { return }
        watermark = (position.stream, max(watermark.number, position.number + 1))
    }

    public static func == (a: ForeignCluster, b: ForeignCluster) -> Bool {
        a.visit == b.visit && a.outgoingVisit == b.outgoingVisit && a.isAway == b.isAway
            && a.watermark == b.watermark && a.outbox == b.outbox && a.grant == b.grant
    }
}

/// All clusters that this one has ever communicated with.
public struct ForeignClusters: Equatable, Sendable {
    public package(set) var table = SortedMap<ClusterName, ForeignCluster>()
    /// How many visits have begun.
    private var visits: UInt64 = 0

    /// Above all session ids of nodes and clients, which are log indexes.
    private static let firstVisit: UInt64 = 1 << 62

    public init() {}

    /// Estimated memory use.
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

    /// Adds the cluster to the table if it is new.
    mutating func register(_ name: ClusterName) {
        guard !table.contains(name) else { return }
        table[name] = ForeignCluster(visit: beginVisit())
    }

    mutating func push(_ item: OutboxItem, to name: ClusterName) {
        register(name)
        table.update(name) { $0.outbox.push(item) }
    }

    // MARK: Encoding

    func encode(into writer: inout SnapshotWriter) {
        writer.item { $0.write(fields: visits, UInt64(table.count)) }
        for (name, cluster) in table {
            writer.item { stream in
                stream.write(fields: name, cluster.visit, cluster.outgoingVisit)
                stream.write(addedFederationField: cluster.grant)
                stream.write(
                    fields: cluster.isAway, cluster.watermark.stream, cluster.watermark.number)
                cluster.outbox.encode(into: &stream)
            }
        }
    }

    init(reading reader: inout SnapshotReader) throws(DecodeError) {
        visits = try reader.stream.number()
        guard visits < ForeignClusters.firstVisit else { throw .malformed }
        for _ in 0..<(try reader.count()) {
            let name = try reader.stream.read() as ClusterName
            if let last = table.keys.last, last >= name { throw .malformed }
            let visit = try reader.stream.number()
            guard visit > ForeignClusters.firstVisit,
                visit - ForeignClusters.firstVisit <= visits, !isVisit(SessionID(visit))
            else { throw .malformed }
            var cluster = ForeignCluster(visit: SessionID(visit))
            cluster.outgoingVisit = try reader.stream.number()
            cluster.grant = try reader.stream.addedFederationField()
            cluster.isAway = try reader.stream.flag()
            cluster.watermark = (try reader.stream.number(), try reader.stream.number())
            cluster.outbox = try ForeignOutbox(reading: &reader.stream)
            table[name] = cluster
        }
    }
}

extension ForeignClusters {
    package func checkInvariants(_ check: inout Invariants) {
        for cluster in table.values { cluster.outbox.checkInvariants(&check) }
    }
}
