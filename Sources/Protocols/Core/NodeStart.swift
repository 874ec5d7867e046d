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
    /// The state that the snapshot holds, or the empty one.
    static func state(
        of durable: DurableState, _ services: ServiceTable, _ configuration: NodeConfiguration
    ) throws(StartRefusal) -> ReplicatedState {
        guard let snapshot = durable.snapshot else { return emptyState(services, configuration) }
        do throws(DecodeError) {
            var decoder = try decoder(of: snapshot, services, configuration)
            _ = try decoder.decode(for: .max)
            return decoder.state
        } catch {
            throw .snapshotUnreadable(error)
        }
    }

    /// Starts decoding a snapshot. Its state must be at the snapshot's point, because the log
    /// continues from there.
    static func decoder(
        of snapshot: Snapshot, _ services: ServiceTable, _ configuration: NodeConfiguration
    ) throws(DecodeError) -> StateDecoder {
        let decoder = try StateDecoder(snapshot.chunks, into: emptyState(services, configuration))
        guard decoder.state.applied == snapshot.point else { throw .malformed }
        return decoder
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
