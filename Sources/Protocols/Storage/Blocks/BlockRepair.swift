// Replaces damaged blocks with the copies of other members. See `BlockDamage`.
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
                record(reference)
            } else {
                damage.locator.add(name)
                emit(.resume(at: now))
            }
        }
    }

    /// For a reader that knows where the block belongs.
    mutating func reportDamagedBlock(_ reference: BlockReference) {
        guard acceptsDamageReports, !damage.records.contains(reference.name),
            !unwritten.contains(reference.name)
        else { return }
        if !isDamaged(reference.name) { noteDamage(reference.name) }
        damage.locator.remove(reference.name)
        record(reference)
    }

    /// The blocks of a state that a snapshot is replacing are already freed.
    private var acceptsDamageReports: Bool { !log.isRestoring }

    /// A lost pack has a thousand blocks, and the first ones tell the operator enough.
    private mutating func noteDamage(_ name: BlockName) {
        if damage.count < RepairRequest.maxCount { emit(.note(.blockDamaged(name))) }
    }

    private mutating func record(_ reference: BlockReference) {
        damage.records[reference.name] = BlockDamage.Record(reference: reference)
        damage.lapAt = .zero
    }

    package func isDamaged(_ name: BlockName) -> Bool {
        damage.records.contains(name) || damage.locator.contains(name)
    }

    /// True if waiting for the block is pointless: all connected members, which are a majority, have
    /// lost it.
    package func isUnavailable(_ name: BlockName, _ state: some StoredState) -> Bool {
        guard let record = damage.records[name] else { return false }
        return record.lackedBy.count > peers.voters.count / 2
            && repairSources.allSatisfy(record.lackedBy.contains)
            && state.isEvicted(record.reference)
    }

    /// A command waits for only one round of repair, because later commands wait behind it.
    package func hasRepairFailed(_ block: BlockReference, _ state: some StoredState) -> Bool {
        damage.records[block.name]?.hasRepairFailed == true && state.isEvicted(block)
    }

    /// The connected members and learners, and then this node.
    var repairSources: [NodeID] {
        copyHolders.filter(peers.connected.contains) + [configuration.id]
    }

    /// The members and learners, including those whose addition or removal is not applied yet.
    var copyHolders: [NodeID] {
        let applied = (peers.voters + peers.learners).map(\.id)
        return applied + peers.logged.map(\.id).filter { !applied.contains($0) }
    }

    // MARK: Asking

    /// Follows every step while there is damage.
    mutating func continueRepairs(isTick: Bool, _ state: some StoredState) {
        guard !log.isRestoring else { return }
        if isTick, damage.locator.count > 0 {
            let (found, hasUnused) = damage.locator.advance(in: state)
            for reference in found { record(reference) }
            if hasUnused { damage.needsSnapshot = true }
            if damage.locator.count > 0 {
                emit(.resume(at: now + .milliseconds(1)))
            }
        }
        if damage.needsSnapshot, damage.snapshotAt <= now {
            damage.needsSnapshot = false
            damage.snapshotAt = now + configuration.requestTimeout
            replaceSnapshot()
        }
        if let round = damage.round.first, round.deadline <= now {
            onRepairReply(RepairReply(id: damage.lastRequest), from: round.sources[0], state)
        }
        if damage.round.isEmpty, writes.count < 4 { beginRound(state) }
    }

    private mutating func beginRound(_ state: some StoredState) {
        let awaited = loads.awaited.filter {
            damage.records[$0]?.hasRepairFailed == false
        }
        let names = awaited.isEmpty ? advanceLap() : firstRequest(of: awaited)
        guard !names.isEmpty else { return }
        var sources = repairSources
        if let index = damage.preferredSource.flatMap(sources.firstIndex) {
            sources.swapAt(0, index)
        }
        damage.round = [BlockDamage.Round(names: names, sources: sources)]
        askNextSource(state)
    }

    private func firstRequest(of names: some Sequence<BlockName>) -> [BlockName] {
        names.prefix(RepairRequest.maxCount)
            .prefix(bytes: min(BlockRequest.maxPeerBytes, roomForBlocks))
    }

    /// The next blocks of the lap over all records.
    private mutating func advanceLap() -> [BlockName] {
        let records = damage.records
        if damage.cursor == nil, damage.lapAt <= now {
            damage.cursor = records.first?.key
            // Blocks that nobody has must not keep the disks busy.
            damage.lapAt = now + .milliseconds(Int64(500 + 10 * records.count))
        }
        guard let rest = damage.cursor.map(records.elements) else { return [] }
        let names = firstRequest(of: rest.lazy.map(\.key))
        damage.cursor = rest.dropFirst(names.count).first { _ in true }?.key
        return names
    }

    private mutating func askNextSource(_ state: some StoredState) {
        let wanted = damage.round[0].names.compactMap { referenceInUse($0, state) }
        guard !wanted.isEmpty, let source = damage.round[0].sources.first else {
            return endRound(failed: wanted.map(\.name), state)
        }
        damage.lastRequest += 1
        damage.round[0].deadline = now + configuration.electionUpper
        let request = RepairRequest(id: damage.lastRequest, blocks: wanted)
        let version = peers.connected.contains(source) ? peers.versions[source] ?? 0 : 0
        if source == configuration.id {
            onRepairRequest(request, from: source, state)
        } else if version > 0, supportsRejoin(source) {
            emit(.send(source, .repairRequest(request)))
        } else if version.supports(.packs) {
            emit(.send(source, .blockRequest(wanted.map(\.name))))
        } else {
            onRepairReply(RepairReply(id: request.id), from: source, state)
        }
    }

    /// Forgets a block that the state no longer uses. Repairing it could bring back erased text, so
    /// a new snapshot makes it unnecessary instead.
    private mutating func referenceInUse(_ name: BlockName, _ state: some StoredState)
        -> BlockReference?
    {
        guard let reference = damage.records[name]?.reference else { return nil }
        guard state.storedBlock(at: reference) != reference else { return reference }
        damage.records[name] = nil
        damage.needsSnapshot = true
        return nil
    }

    private mutating func endRound(failed: [BlockName], _ state: some StoredState) {
        damage.round = []
        for name in failed {
            guard var record = damage.records[name] else { continue }
            record.hasRepairFailed = true
            if !record.wasUnrecoverable, possibleHolders(of: record, state).isEmpty {
                record.wasUnrecoverable = true
                emit(.note(.blockUnrecoverable(name)))
                // A restart must not replay an entry that has read the block.
                damage.needsSnapshot = true
            }
            damage.records[name] = record
        }
        if !failed.isEmpty { loads.retryStalled() }
        if damage.cursor != nil { emit(.resume(at: now + .milliseconds(1))) }
    }

    // MARK: Answers

    mutating func onRepairReply(
        _ reply: RepairReply, from source: NodeID, _ state: some StoredState
    ) {
        if !reply.copies.isEmpty, source != configuration.id {
            damage.preferredSource = source
        }
        repair(with: reply.copies, state)
        let round = damage.round.first
        let isAwaited = reply.id == damage.lastRequest && round?.sources.first == source
        for name in round?.names ?? [] where isAwaited {
            damage.records.update(name) { $0.lackedBy.removeAll { $0 == source } }
        }
        // A failing disk may take longer than the round waits.
        for lack in reply.lacks {
            damage.records.update(lack.name) { record in
                if !record.lackedBy.contains(source) { record.lackedBy.append(source) }
                record.end = max(record.end, lack.end)
            }
        }
        guard isAwaited else { return }
        damage.round[0].sources.removeFirst()
        askNextSource(state)
    }

    /// Writes those of the blocks that are damaged here; on a full disk, only if a reader waits.
    mutating func repair(with received: [DataBlock], _ state: some StoredState) {
        guard !log.isRestoring else { return }
        var copies: [DataBlock] = []
        for block in received {
            guard let reference = referenceInUse(block.name, state) else { continue }
            if !damage.round.isEmpty {
                damage.round[0].names.removeAll { $0 == block.name }
            }
            guard roomForBlocks > 0 || loads.awaited.contains(block.name) else {
                damage.records[block.name] = BlockDamage.Record(reference: reference)
                continue
            }
            damage.records[block.name] = nil
            emit(.note(.blockRepaired(block.name)))
            copies.append(block)
        }
        if damage.round.first?.names == [] { endRound(failed: [], state) }
        guard !copies.isEmpty else { return }
        mark(.blockRepaired)
        writeBlocks(copies, usedAt: summary.applied.index, damaged: true)
    }
}
