// Names services: a restore keeps only the images that have files, and renumbers the messages of rooms.

/// Identifies the content of a restored directory. Founders must have the same.
///
/// A restored member's incarnation is random. If it were derived from the backup, a repeated
/// restore would pass for the member that it replaces.
public struct RestoredState: Equatable, Sendable {
    /// The nodes that are to found the cluster, ascending.
    public var founders: [NodeID]
    /// The last entry that the state includes.
    public var index: LogIndex
    public var digest: UInt64
}

extension RestoredState {
    /// Nil unless the state is restored, and belongs to no cluster yet.
    package init?(_ state: ReplicatedState) {
        guard state.numbering.isPending, state.founders.isEmpty else { return nil }
        var digest = Digest(state.rollingDigest)
        // Restores of one log differ by their program's version, and by what they had to give up.
        digest.combine(UInt64(state.clusterVersion))
        digest.combine(state.services.nominalByteCount)
        for (id, _) in state.images.table.values { digest.combine(Array(id.text.utf8)) }
        self.init(
            founders: state.members.map(\.id), index: state.applied.index, digest: digest.value)
    }
}

extension RestoredState: Wire {
    public func write(to writer: inout ByteWriter) {
        writer.write(fields: founders, index)
        writer.write(fixed64: digest)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(
            founders: try reader.values(limit: MembershipPayload.memberLimit),
            index: try reader.read(), digest: try reader.fixed64())
    }
}

extension ReplicatedState {
    /// This state as the content of a restored directory, which belongs to no cluster until these
    /// distinct nodes have founded one. Only images whose files exist are kept.
    public func restoredAsNewCluster(by founders: [NodeID], images: Set<String>) -> ReplicatedState
    {
        var state = self
        state.numbering.isPending = true
        // The new cluster has no members that run an older release.
        state.clusterVersion = state.newestVersion
        state.founders = []
        state.clockOrigins = clockOrigins.inherited(by: founders, from: members)
        // The founders learn each other's incarnations from their hellos.
        state.members = founders.sorted().map { Member(id: $0, incarnation: Incarnation(0)) }
        state.learners = []
        state.sessions.resetIncarnations()
        state.services.change(Members.self) { $0 = $0.restored }
        state.services.change(Images.self) { $0.keep(images, at: founders) }
        state.hideEndedItems()
        return state
    }

    /// Ends a pending numbering. Later entries issue numbers that are derived from this time.
    package mutating func continueNumbers(at time: WallTime) {
        let next = numbering.continued(after: applied.index.previous, at: time)
        services.chat.shiftSequences(by: (next.epoch - numbering.epoch) << 40)
        numbering = next
    }
}

extension DurableState {
    /// A restored directory, without its blocks. See `restoredAsNewCluster`.
    public init(restored state: ReplicatedState) {
        self.init(
            hardState: HardState(term: state.applied.term),
            snapshot: Snapshot(point: state.applied, chunks: state.snapshotChunks()))
    }
}
