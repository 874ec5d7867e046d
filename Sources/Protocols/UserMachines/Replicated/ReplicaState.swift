/// Everything that follows from the log up to one entry, and so everything that a snapshot holds.
struct ReplicaState<State: StateMachine>: Equatable, Sendable {
    private(set) var applied = SnapshotPoint.zero
    private(set) var stamp = ClusterTime.zero
    private(set) var table = SessionTable()
    private(set) var state = State()

    /// Applies the next entry. Returns nil unless it holds a command that is applied now.
    mutating func apply(_ entry: Entry) throws(DecodeError) -> (Proposal, State.Output)? {
        var result: (Proposal, State.Output)?
        if entry.kind == .command {
            let proposal = try Proposal(decoding: entry.payload)
            let command = try proposal.command.map(State.Command.init(decoding:))
            if table.admit(proposal), let command {
                let output = state.apply(command)
                table.record(output.encoded(), of: proposal)
                result = (proposal, output)
            }
        }
        applied = SnapshotPoint(index: entry.index, term: entry.term)
        stamp = entry.stamp
        return result
    }

    /// The snapshot includes the members, because it replaces the entry that lists them.
    func snapshot(members: [Member]) -> Snapshot {
        var writer = ByteWriter()
        writer.write(kind: 1, members, stamp, table, state.snapshot)
        let bytes = writer.bytes
        let chunks = stride(from: 0, to: bytes.count, by: Snapshot.maximumChunk).map {
            Array(bytes[$0...].prefix(Snapshot.maximumChunk))
        }
        return Snapshot(point: applied, chunks: chunks)
    }

    static func restore(_ snapshot: Snapshot) throws(ReplicationError) -> (Self, [Member]) {
        var reader = ByteReader(snapshot.chunks.reduce(into: [], +=))
        do throws(DecodeError) {
            guard try reader.byte() == 1 else { throw .malformed }
            let members: [Member] = try reader.ascending(limit: MembershipPayload.memberLimit)
            let restored = Self(
                applied: snapshot.point, stamp: try reader.read(), table: try reader.read(),
                state: State(snapshot: try reader.read()))
            try reader.finish()
            return (restored, members)
        } catch {
            throw .snapshotUnreadable(snapshot.point.index)
        }
    }
}
