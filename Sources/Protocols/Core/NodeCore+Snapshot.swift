/// A leader's snapshot whose state is being restored.
package struct Restoration: Equatable, Sendable {
    let point: SnapshotPoint
    let size: Int
    package var decoder: StateDecoder
}

/// Takes and restores snapshots incrementally, so that the node serves clients between parts.
extension NodeCore {
    /// The minimum pause between two parts.
    private static let snapshotPause = Interval.milliseconds(1)
    private static let maxPartBytes = 8 << 20

    /// Encodes or restores the next part, if one is due.
    package mutating func resumeSnapshot() {
        guard let due = maintenance.snapshotAt, due <= now else { return }
        maintenance.snapshotAt = nil
        if resumeMeasuring() { maintenance.snapshotAt = now + NodeCore.snapshotPause }
        if !restoration.isEmpty {
            mark(.restoredInParts)
            resumeRestoring()
        }
        if isTakingSnapshot {
            mark(.encodedInParts)
            resumeEncoding()
        }
    }

    // MARK: Taking

    /// True while a snapshot is being encoded, or handed to the disk part by part.
    package var isTakingSnapshot: Bool { !encoder.isEmpty || !storage.draft.isEmpty }

    /// Starts a snapshot once the log is larger than the last one. Over time, snapshots then write
    /// at most about twice as much as the log. A purge also needs one, and so do dead blocks.
    package mutating func takeSnapshotIfDue() {
        // This runs after every event, and the first condition is usually false.
        guard
            maintenance.logBytes >= logBytesPerSnapshot || isReclaimDue
                || encodedSnapshot != nil || storage.purge.needsSnapshot && canCoverPurge(),
            !isTakingSnapshot, restoration.isEmpty, raft.canTakeSnapshot,
            !raft.condition.isIncomplete
        else { return }
        guard encodedSnapshot == nil else { return saveEncoded() }
        guard mayStartSnapshot() else { return }
        encoder = [StateEncoder(state)]
        maintenance.encodedLogBytes = maintenance.logBytes
        maintenance.partLogBytes = maintenance.logBytes
        if configuration.limits.logTailBytes > 0 { beginDraft() }
        resumeEncoding()
    }

    /// With packs, messages are already written twice, so small snapshots are taken less often.
    @inline(__always)
    private var logBytesPerSnapshot: Int {
        let (least, last) = (configuration.limits.snapshotLogBytes, maintenance.snapshotBytes)
        let stored = state.services.blockSizes.stored
        return max(least, last, stored == 0 ? 0 : min(stored, 8 * min(least, last)))
    }

    private mutating func resumeEncoding() {
        guard storage.draft.isEmpty else { return resumeDraft() }
        // Keep pace with the log, which stays in memory until the snapshot is done.
        let grown = min(maintenance.logBytes - maintenance.partLogBytes, NodeCore.maxPartBytes)
        maintenance.partLogBytes = maintenance.logBytes
        let isDone = encoder[0].encode(for: max(configuration.limits.snapshotPartBytes, grown))
        guard isDone, let finished = encoder.popLast() else {
            maintenance.snapshotAt = now + NodeCore.snapshotPause
            return
        }
        encodedSnapshot = Snapshot(point: finished.point, chunks: finished.finish())
        saveEncoded()
    }

    /// Writes the next part to disk, unless too many are waiting for it.
    private mutating func resumeDraft() {
        guard storage.writingBytes < configuration.limits.logTailBytes else { return }
        let growth =
            (maintenance.logBytes - maintenance.partLogBytes) * SnapshotDraft.pace
            + storage.changedKeys * SnapshotDraft.bytesPerChange
        storage.changedKeys = 0
        maintenance.partLogBytes = maintenance.logBytes
        let work = max(configuration.limits.snapshotPartBytes, min(growth, NodeCore.maxPartBytes))
        guard let written = writeDraft(for: work) else {
            maintenance.snapshotAt = now + NodeCore.snapshotPause
            return
        }
        encodedSnapshot = written
        saveEncoded()
    }

    /// Saves the encoded snapshot once the local log is durable up to its index. If the local disk
    /// is the slowest, the commit index is always ahead of it.
    private mutating func saveEncoded() {
        guard let snapshot = encodedSnapshot, snapshot.point.index <= raft.durableIndex else {
            return
        }
        encodedSnapshot = nil
        // A snapshot from the leader may be being saved. The log's size then decides again
        // afterwards.
        guard raft.canTakeSnapshot else {
            if snapshot.stored != nil { emit(.storage(.discardSnapshot(.local))) }
            return
        }
        if snapshot.point.index > raft.purgeThrough { storage.purge.needsSnapshot = false }
        maintenance.logBytes -= maintenance.encodedLogBytes
        maintenance.snapshotBytes = snapshot.size
        emit(.note(.snapshotTaken(snapshot.point, bytes: maintenance.snapshotBytes)))
        stepRaft(.snapshotTaken(snapshot))
    }

    /// Abandons the local snapshot, unless it is already being saved.
    mutating func abandonSnapshot() {
        discardDraft()
        encoder = []
        encodedSnapshot = nil
        if raft.canTakeSnapshot { disk.isSnapshotOptional = false }
    }

    // MARK: Restoring

    /// Starts restoring a snapshot from the leader, which Raft has installed. Until that is
    /// complete the node keeps its old state, as if it had received nothing newer.
    mutating func restore(_ snapshot: Snapshot) {
        abandonSnapshot()
        guard snapshot.stored == nil || !snapshot.chunks.isEmpty && mayKeep(state.byteCount) else {
            return halt(.reloading)
        }
        do throws(DecodeError) {
            var chunks = snapshot.chunks
            let decoder = try NodeCore.decoder(
                taking: &chunks, at: snapshot.point, state.services, configuration)
            // The node may become leader before the state is restored.
            raft.restored(
                stamp: decoder.state.stamp, members: decoder.state.members,
                learners: decoder.state.learners)
            restoration = [
                Restoration(point: snapshot.point, size: snapshot.size, decoder: decoder)
            ]
        } catch {
            // A leader with a later version wrote it; this node needs an upgrade to continue.
            return halt(.snapshotUnreadable(at: snapshot.point.index))
        }
        resumeRestoring()
    }

    private mutating func resumeRestoring() {
        guard let point = restoration.first?.point else { return }
        let part = configuration.limits.snapshotPartBytes
        do throws(DecodeError) {
            guard try restoration[0].decoder.decode(for: part), let finished = restoration.popLast()
            else {
                maintenance.snapshotAt = now + NodeCore.snapshotPause
                return
            }
            guard finished.decoder.state.isUsable(with: configuration.limits) else {
                return halt(.snapshotUnreadable(at: point.index))
            }
            maintenance.snapshotBytes = finished.size
            // The agents are notified later, in `Node.handleReplacedState`.
            if replacedState.isEmpty { replacedState = [state] }
            state = finished.decoder.state
            appliedAt = now
            maintenance.logBytes = 0
            maintenance.scheduleResume(now)
            emit(.note(.snapshotInstalled(point, bytes: finished.size)))
        } catch {
            halt(.snapshotUnreadable(at: point.index))
        }
    }
}
