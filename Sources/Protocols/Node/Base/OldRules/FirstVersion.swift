/// Reads the data of clusters of version 1, which had only chat and registers. Only this
/// folder knows their formats.
///
/// ## Overview
/// No file is rewritten. When a node starts, `open` translates its snapshot in memory; `translate`
/// does the same for each entry when it is applied. The log is unchanged. So a crash cannot
/// interrupt a migration, and all members have identical entries, as Raft requires, whichever was
/// upgraded first.
///
/// ## Function
/// Members reach the end of version 1 in different ways, but must have the same state from then on:
///
/// ```
/// node 1   snapshot of 1 ... 800 │ 801 ... 950 │ 951 noop │ 952 openNodeSession
/// node 2   1 ... 940                           │  from node 1
///          └───────── version 1 ───────────────┘          └ first entry of a later release
/// ```
///
/// A version 1 snapshot lacks parts of the current state: which entry created a room, and the
/// digest of all earlier entries. So at the first entry written by a later release, `end` rebuilds
/// the state from what every member has. No client is served before that.
package enum FirstVersion {
    /// The cluster version in the first entry of such a cluster.
    package static let number: UInt32 = 1
    /// The first byte of its commands.
    private static let commandFormatVersion: UInt8 = 1

    // MARK: - Startup

    /// The durable state with its snapshot in the current format. Throws if anything cannot be
    /// translated.
    package static func open(_ durable: DurableState) throws(StartRefusal) -> DurableState {
        var durable = durable
        if let snapshot = durable.snapshot, FirstVersionSnapshot.matches(snapshot.chunks) {
            do throws(DecodeError) {
                durable.snapshot?.chunks = try FirstVersionSnapshot.translate(snapshot.chunks)
            } catch {
                throw .snapshotUnreadable(error)
            }
        }
        var hasEnded = false
        for entry in durable.entries {
            if isCommand(entry) {
                // A version 1 command after entries of a later release means that the node was
                // downgraded and ran without understanding those entries.
                guard !hasEnded, (try? FirstVersionCommand.read(entry.payload)) != nil else {
                    throw .outdatedDirectory
                }
            } else if entry.kind == .command || entry.kind == .clusterVersion {
                hasEnded = true
            }
        }
        return durable
    }

    private static func isCommand(_ entry: Entry) -> Bool {
        entry.kind == .command && entry.payload.first == commandFormatVersion
    }

    // MARK: - Applying

    /// Converts an entry of a version 1 cluster to the current format. The first entry written by a
    /// later release triggers `end` before it is applied.
    static func translate(_ entry: Entry, _ state: inout ReplicatedState) -> Entry {
        var kind = entry.kind
        var payload = entry.payload
        switch kind {
        case .membership: break
        case .noop:
            if let limits = limits(payload) { state.services.chat.historyLimits = limits }
        case .checkpoint:
            // Digests of version 1 are not comparable with current ones.
            kind = .noop
        case .command where isCommand(entry):
            if let command = try? FirstVersionCommand.read(payload) { payload = command.encoded() }
        case .command, .clusterVersion: end(&state)
        }
        return Entry(
            index: entry.index, term: entry.term, stamp: entry.stamp, kind: kind, payload: payload)
    }

    private static func limits(_ payload: [UInt8]) -> HistoryLimits? {
        payload.first == 1 ? try? HistoryLimits(decoding: Array(payload.dropFirst())) : nil
    }

    // MARK: - Ending version 1

    /// Ends version 1. Keeps the rooms hosted here, with their histories and message ids, and the registers.
    ///
    /// Drops sessions, room memberships and mirrors of other clusters' rooms, since all nodes have
    /// restarted. Other clusters see a new visit and rejoin their users.
    package static func end(_ state: inout ReplicatedState) {
        var sessions = Sessions()
        for case (let node, var record) in state.sessions.nodes {
            record.session = nil
            sessions.insert(record, for: node)
        }
        state.sessions = sessions
        state.rooms = rooms(of: state)
        // A translated snapshot always sets the limits, while entries only set changed ones.
        // Normalize the defaults to nil, so that all members agree.
        if state.historyLimits == state.limits.history { state.services.chat.historyLimits = nil }
        startNewVisits(&state.clusters, after: state.applied.index)
        let limits = state.limits
        state.services.change(Registers.self) {
            $0 = FirstVersionRegisters.repacked($0)
            $0.configure(limits)
        }

        state.clusterVersion = NodeConfiguration.foundingVersion
        state.checkpoints = []
        var digest = Digest()
        for (id, room) in state.rooms.table {
            digest.combine(id.low)
            digest.combine(room.history.lastSequence)
        }
        state.rollingDigest = digest.value
    }

    private static func rooms(of state: ReplicatedState) -> Rooms {
        let lifetime = state.limits.messageKeyLife
        let age = state.historyLimits.age
        let hosted = state.rooms.table.map(\.value).filter { $0.host == nil }
            .sorted { ($0.createdAt, $0.id) < ($1.createdAt, $1.id) }
        var rooms = Rooms()
        for (index, room) in hosted.enumerated() {
            let creation = RoomCreation(
                id: room.id, name: room.name, creator: room.creator, description: room.description,
                admin: room.admin, at: room.createdAt)
            var kept = Room(creation, creationIndex: LogIndex(UInt64(index) + 1))
            kept.deletion = room.deletion
            kept.history = room.history
            if age > .zero { _ = kept.history.expire(at: state.stamp, age: age) }
            kept.keys = room.keys
            kept.keys.expire(at: state.stamp, lifetime: lifetime, limit: .max)
            kept.sweepAt = kept.keys.oldest.map { $0 + lifetime }
            rooms.insert(kept)
        }
        return rooms
    }

    /// Numbers continue far above those that other clusters have seen, since they would
    /// ignore lower ones as duplicates.
    private static func startNewVisits(_ clusters: inout ForeignClusters, after index: LogIndex) {
        var writer = ByteWriter()
        writer.write(fields: index.rawValue << 16, 0 as UInt64)
        var reader = ByteReader(writer.bytes)
        guard let outbox = try? ForeignOutbox(reading: &reader) else {
            preconditionFailure("cannot decode an empty outbox")
        }
        for name in clusters.table.keys {
            let visit = clusters.beginVisit()
            clusters.table.update(name) { cluster in
                cluster.visit = visit
                cluster.outgoingVisit = 0
                cluster.watermark = (0, 0)
                cluster.outbox = outbox
            }
        }
    }
}
