/// Why a node cannot start from its data directory.
public enum StartRefusal: Error, Equatable, Sendable {
    /// The snapshot is intact, but this version does not know its format.
    case snapshotUnreadable(DecodeError)
    /// The log does not start with a readable membership entry.
    case membershipUnreadable
    /// The log has entries from an earlier release that cannot be migrated.
    case outdatedDirectory
    /// The membership names another data directory for this node.
    case foreignDirectory
}

extension ReplicatedState {
    /// The state that the snapshot holds, or the empty one. Unless `keepsChunks`, they are freed as
    /// they are decoded, and the snapshot then refers to its file.
    init(
        taking snapshot: inout Snapshot?, keepsChunks: Bool, _ services: ServiceTable,
        _ configuration: NodeConfiguration
    ) throws(StartRefusal) {
        guard let point = snapshot?.point else {
            self.init(empty: services, configuration)
            return
        }
        var chunks = snapshot?.chunks ?? []
        if !keepsChunks {
            let stored = StoredSnapshot(
                source: .local, chunkCount: chunks.count, size: snapshot?.size ?? 0)
            snapshot = Snapshot(point: point, stored: stored)
        }
        do throws(DecodeError) {
            var decoder = try StateDecoder(taking: &chunks, at: point, services, configuration)
            _ = try decoder.decode(for: .max)
            guard decoder.state.isUsable(with: configuration.limits) else { throw .malformed }
            self = decoder.state
        } catch {
            throw .snapshotUnreadable(error)
        }
    }

    fileprivate init(empty services: ServiceTable, _ configuration: NodeConfiguration) {
        self.init(
            services: services.emptied, limits: configuration.state,
            checkpointEntries: configuration.limits.checkpointEntries,
            newestVersion: configuration.versions.upperBound)
    }

    /// False if the state has blocks in packs, and the node's driver cannot read those.
    func isUsable(with limits: NodeLimits) -> Bool {
        limits.blockCacheBytes > 0 || services.blockSizes.stored == 0
    }
}

extension StateDecoder {
    /// Starts decoding a snapshot. Its state must be at the snapshot's point, because the log
    /// continues from there.
    init(
        taking chunks: inout [[UInt8]], at point: SnapshotPoint, _ services: ServiceTable,
        _ configuration: NodeConfiguration
    ) throws(DecodeError) {
        try self.init(taking: &chunks, into: ReplicatedState(empty: services, configuration))
        guard state.applied == point else { throw .malformed }
    }
}

extension DurableState {
    /// The voters with which a node would start, found without restoring its state; nil if the
    /// snapshot is unreadable.
    package func voters(_ services: ServiceTable, _ configuration: NodeConfiguration) -> [NodeID]? {
        for entry in entries.reversed() where entry.kind == .membership {
            guard let membership = try? MembershipPayload(decoding: entry.payload) else { continue }
            return membership.members.map(\.id)
        }
        guard var snapshot = (try? FirstVersion.open(self))?.snapshot else { return nil }
        let point = snapshot.point
        let header = try? StateDecoder(taking: &snapshot.chunks, at: point, services, configuration)
        return header?.state.members.map(\.id)
    }

    /// The founders according to the snapshot or the log; empty for a new or newly restored directory.
    func founders(_ state: ReplicatedState) throws(StartRefusal) -> [Member] {
        guard snapshot == nil || state.numbering.isPending && state.founders.isEmpty else {
            return state.founders
        }
        guard let first = entries.first else { return [] }
        guard first.index == state.applied.index.next, first.kind == .membership,
            let payload = try? MembershipPayload(decoding: first.payload)
        else { throw .membershipUnreadable }
        return payload.members
    }
}
