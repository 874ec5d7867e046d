/// Log compaction and chunked snapshot transfer (Raft section 7, thesis chapter 5).

/// A snapshot that is being received from the leader.
package struct IncomingSnapshot: Equatable, Sendable {
    var point: SnapshotPoint
    var count: Int
    /// The term of the leader that sends it.
    var term = Term.zero
    package var chunks: [[UInt8]] = []
    /// The total size of the chunks so far.
    package var size = 0
    /// The chunks are only on disk, and those in `chunks` are empty.
    var isEvicted = false
    /// All chunks have arrived, and the snapshot is being written to disk.
    var isSaving = false

    package var progress: SnapshotProgress {
        SnapshotProgress(
            point: point, count: count, term: term, next: isSaving ? nil : chunks.count, size: size)
    }
}

/// An `IncomingSnapshot` without its chunks.
package struct SnapshotProgress: Equatable, Sendable {
    let point: SnapshotPoint
    let count: Int
    let term: Term
    let next: Int?
    package let size: Int

    package func awaits(_ chunk: SnapshotChunk, in term: Term) -> Bool {
        term == self.term && point == chunk.point && count == chunk.count && next == chunk.number
    }
}

/// A snapshot that is being written to the local disk.
package struct SavingSnapshot: Equatable, Sendable {
    var sequence: UInt64
    var snapshot: Snapshot
    /// The leader that sent it; nil for a snapshot taken locally.
    var sender: NodeID?
}

extension Raft {
    // MARK: Taking

    /// True if no snapshot is being written to disk.
    public var canTakeSnapshot: Bool { savingSnapshots.isEmpty }

    /// Saves a local snapshot. Its index must be committed and durable on this node.
    mutating func onSnapshotTaken(_ taken: Snapshot, _ step: inout Step) {
        guard taken.point.index > snapshot?.point.index ?? .zero, savingSnapshots.isEmpty else {
            return
        }
        precondition(
            taken.point.index <= min(commitIndex, durableIndex) && log.matches(taken.point),
            "\(id): a snapshot of \(taken.point) does not match the log")
        step.mark(.snapshotTaken)
        save(taken, from: nil, &step)
    }

    private mutating func save(_ saving: Snapshot, from sender: NodeID?, _ step: inout Step) {
        durability.issuedSnapshots += 1
        savingSnapshots.append(
            SavingSnapshot(sequence: durability.issuedSnapshots, snapshot: saving, sender: sender))
        let token = PersistToken(boot: boot, sequence: durability.issuedSnapshots)
        step.emit(.saveSnapshot(saving.evicted, token))
    }

    mutating func onSnapshotSaved(_ token: PersistToken, _ step: inout Step) {
        guard token.boot == boot,
            let position = savingSnapshots.firstIndex(where: { $0.sequence == token.sequence })
        else { return }
        let saved = savingSnapshots.remove(at: position)
        if saved.sender != nil {
            install(saved, &step)
            return
        }
        guard saved.snapshot.point.index > snapshot?.point.index ?? .zero else { return }
        adopt(saved.snapshot, &step)
    }

    /// Replaces a prefix of the log with a durable snapshot that covers it.
    private mutating func adopt(_ durable: Snapshot, _ step: inout Step) {
        snapshot = durable
        var keep = log.trailingStart(
            before: durable.point.index, maximumBytes: configuration.trailingBytes)
        // A follower that is receiving an older snapshot needs the entries that follow it. Without
        // them it would need this snapshot as well, then the next one, and so on.
        if let next = oldestTransfer, next < keep, next >= retentionStart(for: durable) {
            keep = next
        }
        if let storage {
            keep = indexForSlowFollowers(below: keep, durable, step.now)
            // The files through the last target are gone, even if its entries are still in memory.
            keep = max(keep, compactionTarget)
            if durable.point.index > storage.purgeThrough { keep = max(keep, storage.purgeThrough) }
        }
        if keep > log.start.index { step.mark(.logCompacted) }
        compactionTarget = keep
        compactFiles(for: durable, &step)
    }

    /// The lowest index after which the log is retained for a follower. The next snapshot is taken
    /// when the log has grown by the size of this one, or by a minimum amount. A follower that is
    /// much further behind needs another snapshot anyway.
    func retentionStart(for durable: Snapshot) -> LogIndex {
        let maxBytes =
            2 * max(configuration.trailingBytes * Raft.trailingForTransfers, durable.size)
        return log.trailingStart(before: durable.point.index, maximumBytes: maxBytes)
    }

    /// While a follower is receiving a snapshot, the log may retain up to `2 *
    /// max(trailingForTransfers * trailingBytes, size of the latest snapshot)` bytes.
    public static let trailingForTransfers = 8

    /// The index of the oldest snapshot that is being sent.
    private var oldestTransfer: LogIndex? {
        progress.values.compactMap {
            if case .snapshot(let transfer) = $0.state {
                transfer.snapshot.point.index
            } else {
                nil
            }
        }.min()
    }

    /// Drops a batch of the entries that the snapshot covers. Freeing millions in one step would
    /// take too long.
    mutating func compactIncrementally() {
        guard log.start.index < compactionTarget else { return }
        let last = min(compactionTarget, log.start.index + Raft.maxCompactedPerStep)
        if let entry = log.entry(at: last) { stampFloor = entry.stamp }
        log.compact(through: last)
    }

    private static let maxCompactedPerStep = 2_048

    // MARK: Sending

    /// Sends the snapshot, because the next entry that the follower needs is compacted.
    mutating func beginSnapshot(to peer: NodeID, _ follower: inout Progress, _ step: inout Step) {
        guard let snapshot else {
            preconditionFailure("\(id): the log starts at \(log.start) without a snapshot")
        }
        step.mark(.snapshotSent)
        sendChunk(0, of: snapshot, to: peer, &follower, step.now)
    }

    mutating func sendChunk(
        _ number: Int, of snapshot: Snapshot, to peer: NodeID, _ follower: inout Progress,
        _ now: Instant
    ) {
        follower.state = .snapshot(
            SnapshotTransfer(snapshot: snapshot, number: number, sentAt: now))
        var chunk = SnapshotChunk(
            point: snapshot.point, number: number, count: snapshot.chunkCount, bytes: [])
        chunk.isEvicted = snapshot.stored != nil
        if !chunk.isEvicted { chunk.bytes = snapshot.chunks[number] }
        send(peer, .snapshotChunk(chunk), after: .nothing)
    }

    /// Resends the last chunk if its response is overdue.
    mutating func resendChunk(
        of transfer: SnapshotTransfer, to peer: NodeID, _ follower: inout Progress,
        _ step: inout Step
    ) {
        guard step.now - transfer.sentAt >= configuration.electionLower else { return }
        step.mark(.snapshotChunkResent)
        sendChunk(transfer.number, of: transfer.snapshot, to: peer, &follower, step.now)
    }

    mutating func onSnapshotResponse(
        _ response: SnapshotResponse, from sender: NodeID, _ step: inout Step
    ) {
        guard role == .leader, var follower = progress[sender] else { return }
        follower.lastContact = step.now
        if case .installed(let index) = response, index > log.lastIndex {
            reportFaultyPeer(sender, .claimBeyondLog, &step)
            return
        }
        switch response {
        case .wants(let number, let index):
            // Ignore a duplicate response that requests the chunk already sent. If that chunk was
            // lost, the timer resends it.
            if case .snapshot(let transfer) = follower.state,
                index == transfer.snapshot.point.index, number != transfer.number,
                (0..<transfer.snapshot.chunkCount).contains(number)
            {
                sendChunk(number, of: transfer.snapshot, to: sender, &follower, step.now)
            }
        case .installed(let index):
            _ = follower.advance(to: index)
            if case .snapshot(let transfer) = follower.state, index >= transfer.snapshot.point.index
            {
                follower.becomeProbe()
            }
        }
        progress[sender] = follower
        advanceCommit(&step)
        sendAppends(to: sender, &step)
    }

    // MARK: Receiving

    mutating func onSnapshotChunk(_ chunk: SnapshotChunk, from sender: NodeID, _ step: inout Step) {
        followLeader(sender, &step)
        if needsState(at: chunk.point) {
            // A snapshot covers only durable entries. The leader sends the chunk again.
            if chunk.point.index <= durableIndex { receive(chunk, from: sender, &step) }
            return
        }
        if condition.isIncomplete, chunk.point.index <= commitIndex { return }
        if chunk.point.index <= commitIndex {
            if hasConflict(chunk.point) {
                reportContradiction(by: sender, at: chunk.point.index, &step)
            }
            guard !isContradicted else { return }
            step.mark(.snapshotIgnoredStale)
            incoming = nil
            send(sender, .snapshotResponse(.installed(commitIndex)), after: .everything)
            return
        }
        if log.matches(chunk.point) {
            // The log already contains every entry that the snapshot covers, so keep it.
            step.mark(.snapshotKeptSuffix)
            incoming = nil
            commit(through: chunk.point.index)
            send(sender, .snapshotResponse(.installed(chunk.point.index)), after: .everything)
            return
        }
        receive(chunk, from: sender, &step)
    }

    private mutating func receive(_ chunk: SnapshotChunk, from sender: NodeID, _ step: inout Step) {
        // The snapshots of two members may differ in their bytes, even at the same index.
        if incoming?.isSaving == false, incoming?.term != term { incoming = nil }
        var arriving =
            incoming?.point == chunk.point && incoming?.count == chunk.count
            ? incoming! : IncomingSnapshot(point: chunk.point, count: chunk.count)
        guard !arriving.isSaving else { return }
        incoming = nil
        arriving.term = term
        if chunk.number == arriving.chunks.count { accept(chunk, into: &arriving, &step) }
        if arriving.chunks.count == arriving.count {
            arriving.isSaving = true
            save(complete(arriving), from: sender, &step)
            arriving.chunks = []
        } else if storage?.isCongested != true {
            send(
                sender,
                .snapshotResponse(.wants(number: arriving.chunks.count, of: arriving.point.index)),
                after: .term)
        }
        incoming = arriving
    }

    /// Replaces the log with a leader's snapshot that is now durable, unless the log has caught up
    /// in the meantime.
    private mutating func install(_ saved: SavingSnapshot, _ step: inout Step) {
        let point = saved.snapshot.point
        if incoming?.point == point { incoming = nil }
        if needsState(at: point), point.index <= durableIndex {
            step.mark(.stalledStateReplaced)
            commit(through: point.index)
            step.emit(.restore(saved.snapshot))
            adopt(saved.snapshot.evicted, &step)
        } else if point.index <= commitIndex {
            // The commit index passed the snapshot while it was being saved.
            step.mark(.snapshotIgnoredStale)
        } else if log.matches(point) {
            step.mark(.snapshotKeptSuffix)
            commit(through: point.index)
        } else {
            step.mark(.snapshotInstalled)
            log.reset(to: point)
            durability.restarted(after: point)
            commitIndex = point.index
            snapshot = saved.snapshot.evicted
            step.emit(.restore(saved.snapshot))
            compactFiles(for: saved.snapshot, &step)
        }
        if let leader, role == .follower, !condition.isIncomplete {
            send(leader, .snapshotResponse(.installed(commitIndex)), after: .everything)
        }
    }
}
