// Replaces damaged blocks with the copies of other members. See `BlockDamage` and `Repairs`.
// Changes `damage`, retries stalled `loads`, writes the repaired blocks, and may ask for a
// snapshot.
extension NodeStorage {
    // MARK: Reports

    /// Every reader reports here what it could not read from the packs.
    mutating func reportDamage(_ names: [BlockName], _ state: some StoredState) {
        guard !names.isEmpty, acceptsDamageReports else { return }
        let unwritten = unwritten
        for name in names where !isDamaged(name) && !unwritten.contains(name) {
            guard damage.count < BlockDamage.maxCount else { return }
            noteDamage(name)
            if let reference = state.payloadBlock(name.key), reference.name == name {
                damage.add(reference)
            } else {
                damage.add(name)
                emit(.resume(at: now))
            }
        }
    }

    /// For a reader that knows where the block belongs.
    mutating func reportDamagedBlock(_ reference: BlockReference) {
        guard acceptsDamageReports, !damage.repairs.contains(reference.name),
            !unwritten.contains(reference.name)
        else { return }
        if !isDamaged(reference.name) { noteDamage(reference.name) }
        damage.add(reference)
    }

    /// The blocks of a state that a snapshot is replacing are already freed.
    private var acceptsDamageReports: Bool { !log.isRestoring }

    /// A lost pack has a thousand blocks, and the first ones tell the operator enough.
    private mutating func noteDamage(_ name: BlockName) {
        if damage.count < RepairRequest.maxCount { emit(.note(.blockDamaged(name))) }
    }

    package func isDamaged(_ name: BlockName) -> Bool { damage.contains(name) }

    /// See `Repairs.isUnavailable`.
    package func isUnavailable(_ name: BlockName, _ state: some StoredState) -> Bool {
        isOnlyInPacks(name, state) && damage.repairs.isUnavailable(name, among: copyHolders)
    }

    /// A command waits for only one round of repair, because later commands wait behind it.
    package func hasRepairFailed(_ block: BlockReference, _ state: some StoredState) -> Bool {
        damage.repairs.hasFailed(block.name) && state.isEvicted(block)
    }

    /// False for a damaged block that this node still has in memory.
    func isOnlyInPacks(_ name: BlockName, _ state: some StoredState) -> Bool {
        damage.repairs[name].map { state.isEvicted($0.reference) } ?? false
    }

    package var copyHolders: CopyHolders { CopyHolders(peers, own: configuration.id) }

    // MARK: Asking

    /// Follows every step while there is damage.
    mutating func continueRepairs(isTick: Bool, _ state: some StoredState) {
        guard !log.isRestoring else { return }
        if isTick, damage.isLocating {
            damage.locate(in: state)
            if damage.isLocating { emit(.resume(at: now + .milliseconds(1))) }
        }
        if isTick, damage.repairs.failedCount > 0 {
            damage.forgetGivenUp(among: copyHolders, state)
        }
        if damage.takeSnapshotRequest(at: now, pause: configuration.requestTimeout) {
            replaceSnapshot()
        }
        continueRound(state)
        if damage.repairs.namesInRounds.isEmpty, writes.count < 4 { beginRound(state) }
        if !damage.unsaved.isEmpty, roomForBlocks > 0,
            damage.takeSaveRequest(at: now, storedBytes: summary.blocks.stored)
        {
            saveRepairs()
        }
    }

    /// The blocks that readers wait for go first.
    private mutating func beginRound(_ state: some StoredState) {
        let maxBytes = min(BlockRequest.maxPeerBytes, roomForBlocks)
        var names = loads.awaited
            .filter { damage.repairs.contains($0) && !damage.repairs.hasFailed($0) }
            .prefix(RepairRequest.maxCount).prefix(bytes: maxBytes)
        if names.isEmpty {
            names = damage.repairs.takeDueNames(limit: RepairRequest.maxCount, at: now) {
                $0.prefix(bytes: maxBytes)
            }
        }
        guard !names.isEmpty else { return }
        damage.repairs.beginRound(names, among: copyHolders)
        continueRound(state)
    }

    private mutating func continueRound(_ state: some StoredState) {
        let names = damage.repairs.namesInRounds
        guard !names.isEmpty else { return }
        let timeout = configuration.electionUpper
        while let request = damage.repairs.nextRequest(at: now, timeout: timeout) {
            let wanted = request.names.compactMap { damage.referenceInUse($0, state) }
            guard !wanted.isEmpty else { continue }
            send(RepairRequest(id: request.id, blocks: wanted), to: request.source, state)
        }
        let failures = damage.repairs.endRounds(among: copyHolders)
        for failure in failures
        where damage.referenceInUse(failure.name, state) != nil && failure.hasBecomeUnrecoverable {
            emit(.note(.blockUnrecoverable(failure.name)))
            // A restart must not replay an entry that has read the block.
            damage.requireSnapshot()
        }
        if !failures.isEmpty { loads.retryStalled() }
        if damage.repairs.namesInRounds.isEmpty, damage.repairs.hasDueNames {
            emit(.resume(at: now + .milliseconds(1)))
        }
    }

    private mutating func send(
        _ request: RepairRequest, to source: NodeID, _ state: some StoredState
    ) {
        if source == configuration.id {
            onRepairRequest(request, from: source, state)
        } else if peers.connected.contains(source) {
            emit(.send(source, .repairRequest(request)))
        } else {
            damage.repairs.onReply(to: request.id, from: source)
        }
    }

    // MARK: Answers

    mutating func onRepairReply(
        _ reply: RepairReply, from source: NodeID, _ state: some StoredState
    ) {
        if !reply.copies.isEmpty, source != configuration.id { damage.repairs.prefer(source) }
        repair(with: reply.copies, state)
        for lack in reply.lacks {
            damage.repairs.update(lack.name) { $0.end = max($0.end, lack.end) }
        }
        damage.repairs.onReply(to: reply.id, from: source, lacks: reply.lacks.map(\.name))
        if !log.isRestoring { continueRound(state) }
    }

    /// Writes those of the blocks that are damaged here; on a full disk, only if a reader waits.
    mutating func repair(with received: [DataBlock], _ state: some StoredState) {
        guard !log.isRestoring else { return }
        var copies: [DataBlock] = []
        for block in received where damage.referenceInUse(block.name, state) != nil {
            guard roomForBlocks > 0 || loads.awaited.contains(block.name) else {
                damage.repairs.postpone(block.name)
                continue
            }
            damage.repairs.remove(block.name)
            damage.addUnsaved(block.name)
            copies.append(block)
        }
        guard !copies.isEmpty else { return }
        mark(.blockRepaired)
        writeBlocks(copies, usedAt: summary.applied.index, damaged: true)
    }

    /// A repair is complete once the saved index lists the new copy, so that a restart finds it.
    mutating func onRepairsSaved(_ names: [BlockName]) {
        for name in names { emit(.note(.blockRepaired(name))) }
    }
}
