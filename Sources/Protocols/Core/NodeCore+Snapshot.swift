/// A leader's snapshot whose state is being restored.
package struct Restoration: Equatable, Sendable {
    let point: SnapshotPoint
    let size: Int
    package var decoder: StateDecoder
}

/// Snapshots, taken and taken over a part at a time: the node serves its clients between two parts.
extension NodeCore {
    /// The least pause between two parts.
    private static let snapshotPause = Interval.milliseconds(1)
    /// The most bytes of a part.
    private static let longestPart = 8 << 20

    /// Goes on with what is under way.
    package mutating func goOnWithSnapshot() {
        guard let due = upkeep.snapshotAt, due <= now else { return }
        upkeep.snapshotAt = nil
        if !restoration.isEmpty {
            mark(.restoredInParts)
            goOnRestoring()
        }
        if !encoder.isEmpty {
            mark(.encodedInParts)
            goOnEncoding()
        }
    }

    // MARK: Taking

    /// Begins a snapshot when the log has outgrown the last one: over time, snapshots then write about
    /// twice what the log does at the most.
    package mutating func takeSnapshotIfDue() {
        // Asked after every event; mostly the first answer is no.
        guard upkeep.logBytes >= max(configuration.limits.snapshotLogBytes, upkeep.snapshotBytes),
            encoder.isEmpty, restoration.isEmpty, raft.canTakeSnapshot
        else { return }
        guard encoded == nil else { return saveEncoded() }
        encoder = [StateEncoder(state)]
        upkeep.encodedLogBytes = upkeep.logBytes
        upkeep.partLogBytes = upkeep.logBytes
        goOnEncoding()
    }

    private mutating func goOnEncoding() {
        // Not slower than the log grows, which is in memory until this is done.
        let grown = min(upkeep.logBytes - upkeep.partLogBytes, NodeCore.longestPart)
        upkeep.partLogBytes = upkeep.logBytes
        let isDone = encoder[0].encode(for: max(configuration.limits.snapshotPartBytes, grown))
        guard isDone, let whole = encoder.popLast() else {
            upkeep.snapshotAt = now + NodeCore.snapshotPause
            return
        }
        encoded = Snapshot(point: whole.point, chunks: whole.finish())
        saveEncoded()
    }

    /// Saves what was encoded once the own log is durable up to there. Where the own disk is the slowest, the
    /// others always have committed more than it holds.
    private mutating func saveEncoded() {
        guard let snapshot = encoded, snapshot.point.index <= raft.durableIndex else { return }
        encoded = nil
        // One of the leader's may be on its way to the disk: then the log decides anew after it.
        guard raft.canTakeSnapshot else { return }
        upkeep.logBytes -= upkeep.encodedLogBytes
        upkeep.snapshotBytes = snapshot.size
        emit(.note(.snapshotTaken(snapshot.point, bytes: upkeep.snapshotBytes)))
        drive(.snapshotTaken(snapshot))
    }

    // MARK: Taking over

    /// A leader's snapshot replaced the log. Until its state is restored the node stays in the old
    /// one, as if it had not heard of anything newer.
    mutating func restore(_ snapshot: Snapshot) {
        encoder = []
        encoded = nil
        do throws(DecodeError) {
            let decoder = try NodeCore.decoder(of: snapshot, state.services, configuration)
            // The node may lead before the state is whole.
            raft.restored(
                stamp: decoder.state.stamp, members: decoder.state.members,
                learners: decoder.state.learners)
            restoration = [
                Restoration(point: snapshot.point, size: snapshot.size, decoder: decoder)
            ]
        } catch {
            // A leader of a later version wrote it; this one can go on only as that version.
            return halt(.snapshotUnreadable(at: snapshot.point.index))
        }
        goOnRestoring()
    }

    private mutating func goOnRestoring() {
        guard let point = restoration.first?.point else { return }
        let part = configuration.limits.snapshotPartBytes
        do throws(DecodeError) {
            guard try restoration[0].decoder.decode(for: part), let whole = restoration.popLast()
            else {
                upkeep.snapshotAt = now + NodeCore.snapshotPause
                return
            }
            upkeep.snapshotBytes = whole.size
            // The agents hear of it when all that is under way is done.
            if replaced.isEmpty { replaced = [state] }
            state = whole.decoder.state
            appliedAt = now
            upkeep.logBytes = 0
            upkeep.continueAt(now)
            emit(.note(.snapshotInstalled(point, bytes: whole.size)))
        } catch {
            halt(.snapshotUnreadable(at: point.index))
        }
    }
}
