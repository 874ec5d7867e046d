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

extension NodeCore {
    /// The state that the snapshot holds, or the empty one. Unless `keepsChunks`, they are freed as
    /// they are decoded, and the snapshot then refers to its file.
    static func state(
        of snapshot: inout Snapshot?, keepsChunks: Bool, _ services: ServiceTable,
        _ configuration: NodeConfiguration
    ) throws(StartRefusal) -> ReplicatedState {
        guard let point = snapshot?.point else { return emptyState(services, configuration) }
        var chunks = snapshot?.chunks ?? []
        if !keepsChunks {
            let stored = StoredSnapshot(
                source: .local, chunkCount: chunks.count, size: snapshot?.size ?? 0)
            snapshot = Snapshot(point: point, stored: stored)
        }
        do throws(DecodeError) {
            var decoder = try decoder(taking: &chunks, at: point, services, configuration)
            _ = try decoder.decode(for: .max)
            guard decoder.state.isUsable(with: configuration.limits) else { throw .malformed }
            return decoder.state
        } catch {
            throw .snapshotUnreadable(error)
        }
    }

    /// Starts decoding a snapshot. Its state must be at the snapshot's point, because the log
    /// continues from there.
    static func decoder(
        taking chunks: inout [[UInt8]], at point: SnapshotPoint, _ services: ServiceTable,
        _ configuration: NodeConfiguration
    ) throws(DecodeError) -> StateDecoder {
        let decoder = try StateDecoder(taking: &chunks, into: emptyState(services, configuration))
        guard decoder.state.applied == point else { throw .malformed }
        return decoder
    }

    /// The voters with which a node would start, found without restoring its state; nil if the
    /// snapshot is unreadable.
    package static func voters(
        in durable: DurableState, _ services: ServiceTable, _ configuration: NodeConfiguration
    ) -> [NodeID]? {
        for entry in durable.entries.reversed() where entry.kind == .membership {
            guard let membership = try? MembershipPayload(decoding: entry.payload) else { continue }
            return membership.members.map(\.id)
        }
        guard var snapshot = (try? FirstVersion.open(durable))?.snapshot else { return nil }
        let point = snapshot.point
        let header = try? decoder(taking: &snapshot.chunks, at: point, services, configuration)
        return header?.state.members.map(\.id)
    }

    private static func emptyState(
        _ services: ServiceTable, _ configuration: NodeConfiguration
    ) -> ReplicatedState {
        ReplicatedState(
            services: services.emptied, limits: configuration.state,
            checkpointEntries: configuration.limits.checkpointEntries,
            newestVersion: configuration.versions.upperBound)
    }

    /// The founders according to the snapshot or the log; empty for a new directory.
    static func founders(
        _ state: ReplicatedState, _ durable: DurableState
    ) throws(StartRefusal) -> [Member] {
        guard durable.snapshot == nil else { return state.founders }
        guard let first = durable.entries.first else { return [] }
        guard first.index == LogIndex(1), first.kind == .membership,
            let payload = try? MembershipPayload(decoding: first.payload)
        else { throw .membershipUnreadable }
        return payload.members
    }
}

extension ReplicatedState {
    /// False if the state has blocks in packs, and the node's driver cannot read those.
    func isUsable(with limits: NodeLimits) -> Bool {
        limits.blockCacheBytes > 0 || services.blockSizes.stored == 0
    }
}
