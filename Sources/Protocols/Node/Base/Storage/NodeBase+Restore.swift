/// A leader's snapshot whose state is being restored.
package struct Restoration: Equatable, Sendable {
    let point: SnapshotPoint
    let size: Int
    package var decoder: StateDecoder
}

/// Restores snapshots incrementally, so that the node serves clients between parts.
extension NodeBase {
    /// Starts restoring a snapshot from the leader, which Raft has installed. Until that is
    /// complete the node keeps its old state, as if it had received nothing newer.
    mutating func restore(_ snapshot: Snapshot) {
        stepStorage(.restoreBegan)
        let fits = configuration.limits.mayRestore(beside: state.residentByteCount)
        guard snapshot.stored == nil || !snapshot.chunks.isEmpty && fits else {
            return halt(.reloading)
        }
        do throws(DecodeError) {
            var chunks = snapshot.chunks
            let decoder = try StateDecoder(
                taking: &chunks, at: snapshot.point, state.services, configuration)
            // The snapshot that a restored cluster began with lacks the founders' incarnations.
            let members = decoder.state.founders.isEmpty ? peering.founders : decoder.state.members
            // The node may become leader before the state is restored.
            raft.restored(
                stamp: decoder.state.stamp, members: members, learners: decoder.state.learners)
            restoration = Box(
                Restoration(point: snapshot.point, size: snapshot.size, decoder: decoder))
        } catch {
            // A leader with a later version wrote it; this node needs an upgrade to continue.
            return halt(.snapshotUnreadable(at: snapshot.point.index))
        }
        resumeRestoring()
    }

    mutating func resumeRestoring() {
        guard let point = restoration?.value.point else { return }
        let part = configuration.limits.snapshotPartBytes
        do throws(DecodeError) {
            guard try restoration?.value.decoder.decode(for: part) == true,
                let finished = restoration.take()?.value
            else {
                stepStorage(.restorePaused)
                return
            }
            guard finished.decoder.state.isUsable(with: configuration.limits) else {
                return halt(.snapshotUnreadable(at: point.index))
            }
            // The agents are notified later, in `Node.handleReplacedState`.
            if !replacedState.isSome { replacedState = Box(state) }
            state = finished.decoder.state
            appliedAt = now
            stepStorage(.restored(bytes: finished.size))
            maintenance.scheduleResume(now)
            emit(.note(.snapshotInstalled(point, bytes: finished.size)))
        } catch {
            halt(.snapshotUnreadable(at: point.index))
        }
    }
}
