/// Snapshots: taking them, and sending them in parts (Raft section 7, thesis chapter 5).

/// A snapshot that is arriving, part by part.
package struct IncomingSnapshot: Equatable, Sendable {
    var point: SnapshotPoint
    var count: Int
    package var chunks: [[UInt8]] = []
    /// All parts are here and the disk is at work.
    var isSaving = false
}

/// A snapshot on its way to the member's own disk.
package struct SavingSnapshot: Equatable, Sendable {
    var sequence: UInt64
    var snapshot: Snapshot
    /// The leader that sent it; `nil` for one of the member's own.
    var sender: NodeID?
}

extension Raft {
    // MARK: Taking

    /// True when no snapshot is on its way to the disk.
    public var canTakeSnapshot: Bool { savingSnapshots.isEmpty }

    /// The state at an index that is committed here and durable.
    mutating func onSnapshotTaken(_ taken: Snapshot, _ step: inout Step) {
        guard taken.point.index > snapshot?.point.index ?? .zero, savingSnapshots.isEmpty else {
            return
        }
        precondition(
            taken.point.index <= min(commitIndex, durableIndex) && log.matches(taken.point),
            "\(id): a snapshot of \(taken.point) is not of this log")
        step.mark(.snapshotTaken)
        save(taken, from: nil, &step)
    }

    private mutating func save(_ saving: Snapshot, from sender: NodeID?, _ step: inout Step) {
        durability.issuedSnapshots += 1
        savingSnapshots.append(
            SavingSnapshot(sequence: durability.issuedSnapshots, snapshot: saving, sender: sender))
        step.emit(
            .saveSnapshot(saving, PersistToken(boot: boot, sequence: durability.issuedSnapshots)))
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

    /// Replaces the beginning of the log by a durable snapshot of it.
    private mutating func adopt(_ durable: Snapshot, _ step: inout Step) {
        snapshot = durable
        var keep = log.trailingStart(
            before: durable.point.index, maximumBytes: configuration.trailingBytes)
        // A follower that is receiving an earlier snapshot needs the entries behind it.
        // Without them it would need this snapshot as well, then the next one, and so on.
        if let next = oldestTransfer, next < keep {
            // The next snapshot is taken when the log has grown by the size of this one, or by a
            // minimum. A follower that is much further behind needs another snapshot in any case.
            let most =
                2 * max(configuration.trailingBytes * Raft.trailingForTransfers, durable.size)
            if next >= log.trailingStart(before: durable.point.index, maximumBytes: most) {
                keep = next
            }
        }
        if keep > log.start.index { step.mark(.logCompacted) }
        compactable = keep
        step.emit(.compactLog(through: durable.point.index))
    }

    /// While a follower receives a snapshot, the log may keep twice this many times
    /// `trailingBytes`, or twice the size of the newest snapshot if that is more.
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

    /// Drops some of the entries that are in the snapshot. Freeing millions at once would take too long.
    mutating func compactSome() {
        guard log.start.index < compactable else { return }
        let last = min(compactable, log.start.index + Raft.compactedAtOnce)
        if let entry = log.entry(at: last) { stampFloor = entry.stamp }
        log.compact(through: last)
    }

    private static let compactedAtOnce = 2_048

    // MARK: Sending

    /// What the follower needs next is compacted: send the snapshot instead.
    mutating func beginSnapshot(to peer: NodeID, _ known: inout Progress, _ step: inout Step) {
        guard let snapshot else {
            preconditionFailure("\(id): the log starts at \(log.start) without a snapshot")
        }
        step.mark(.snapshotSent)
        sendChunk(0, of: snapshot, to: peer, &known, step.now)
    }

    mutating func sendChunk(
        _ number: Int, of snapshot: Snapshot, to peer: NodeID, _ known: inout Progress,
        _ now: Instant
    ) {
        known.state = .snapshot(SnapshotTransfer(snapshot: snapshot, number: number, sentAt: now))
        send(
            peer,
            .snapshotChunk(
                SnapshotChunk(
                    point: snapshot.point, number: number, count: snapshot.chunks.count,
                    bytes: snapshot.chunks[number])),
            after: .nothing)
    }

    /// Sends the last part again when its answer is overdue.
    mutating func resendChunk(
        of transfer: SnapshotTransfer, to peer: NodeID, _ known: inout Progress, _ step: inout Step
    ) {
        guard step.now - transfer.sentAt >= configuration.electionLower else { return }
        step.mark(.snapshotChunkResent)
        sendChunk(transfer.number, of: transfer.snapshot, to: peer, &known, step.now)
    }

    mutating func onSnapshotResponse(
        _ response: SnapshotResponse, from sender: NodeID, _ step: inout Step
    ) {
        guard role == .leader, var known = progress[sender] else { return }
        known.lastContact = step.now
        if case .installed(let index) = response, index > log.lastIndex {
            refuse(sender, .claimBeyondLog, &step)
            return
        }
        switch response {
        case .wants(let number, let index):
            // A duplicate answer asks for a part that was sent already. If that is lost,
            // the timer sends it again.
            if case .snapshot(let transfer) = known.state,
                index == transfer.snapshot.point.index, number != transfer.number,
                transfer.snapshot.chunks.indices.contains(number)
            {
                sendChunk(number, of: transfer.snapshot, to: sender, &known, step.now)
            }
        case .installed(let index):
            _ = known.advance(to: index)
            if case .snapshot(let transfer) = known.state, index >= transfer.snapshot.point.index {
                known.becomeProbe()
            }
        }
        progress[sender] = known
        advanceCommit(&step)
        sendAppends(to: sender, &step)
    }

    // MARK: Receiving

    mutating func onSnapshotChunk(_ chunk: SnapshotChunk, from sender: NodeID, _ step: inout Step) {
        hearLeader(sender, &step)
        if chunk.point.index <= commitIndex {
            if differs(chunk.point) {
                contradicted(by: sender, at: chunk.point.index, &step)
            }
            guard !isContradicted else { return }
            step.mark(.snapshotIgnoredStale)
            incoming = nil
            send(sender, .snapshotResponse(.installed(commitIndex)), after: .everything)
            return
        }
        if log.matches(chunk.point) {
            // The log has all that the snapshot stands for: nothing needs to be replaced.
            step.mark(.snapshotKeptSuffix)
            incoming = nil
            commit(through: chunk.point.index)
            send(sender, .snapshotResponse(.installed(chunk.point.index)), after: .everything)
            return
        }
        receive(chunk, from: sender, &step)
    }

    private mutating func receive(_ chunk: SnapshotChunk, from sender: NodeID, _ step: inout Step) {
        var arriving =
            incoming?.point == chunk.point && incoming?.count == chunk.count
            ? incoming! : IncomingSnapshot(point: chunk.point, count: chunk.count)
        guard !arriving.isSaving else { return }
        incoming = nil
        if chunk.number == arriving.chunks.count { arriving.chunks.append(chunk.bytes) }
        if arriving.chunks.count == arriving.count {
            arriving.isSaving = true
            save(Snapshot(point: arriving.point, chunks: arriving.chunks), from: sender, &step)
            arriving.chunks = []
        } else {
            send(
                sender,
                .snapshotResponse(.wants(number: arriving.chunks.count, of: arriving.point.index)),
                after: .term)
        }
        incoming = arriving
    }

    /// A leader's snapshot is durable: it replaces the log, unless the log has overtaken it.
    private mutating func install(_ saved: SavingSnapshot, _ step: inout Step) {
        let point = saved.snapshot.point
        if incoming?.point == point { incoming = nil }
        if point.index <= commitIndex {
            // The log has overtaken the snapshot meanwhile.
            step.mark(.snapshotIgnoredStale)
        } else if log.matches(point) {
            step.mark(.snapshotKeptSuffix)
            commit(through: point.index)
        } else {
            step.mark(.snapshotInstalled)
            log.reset(to: point)
            durability.restarted(after: point)
            commitIndex = point.index
            snapshot = saved.snapshot
            step.emit(.restore(saved.snapshot))
            step.emit(.compactLog(through: point.index))
        }
        if let leader, role == .follower {
            send(leader, .snapshotResponse(.installed(commitIndex)), after: .everything)
        }
    }
}
