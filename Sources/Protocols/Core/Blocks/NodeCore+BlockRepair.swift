// Replaces damaged blocks with the copies of other members. See `BlockDamage`.
extension NodeCore {
    // MARK: Reports

    /// Every reader reports here what it could not read from the packs.
    mutating func repair(_ names: [BlockName]) {
        guard !names.isEmpty, acceptsDamageReports else { return }
        let (unwritten, payloads) = (blocks.unwritten, state.services.payloads)
        for name in names where !isDamaged(name) && !unwritten.contains(name) {
            guard blocks.damage.count < BlockDamage.maxCount else { return }
            noteDamage(name)
            if let reference = payloads.reference(to: name.key), reference.name == name {
                record(reference)
            } else {
                blocks.damage.locator.add(name)
                maintenance.scheduleResume(now)
            }
        }
    }

    /// For a reader that knows where the block belongs.
    mutating func repair(_ reference: BlockReference) {
        guard acceptsDamageReports, !blocks.damage.records.contains(reference.name),
            !blocks.unwritten.contains(reference.name)
        else { return }
        if !isDamaged(reference.name) { noteDamage(reference.name) }
        blocks.damage.locator.remove(reference.name)
        record(reference)
    }

    /// The blocks of a state that a snapshot is replacing are already freed.
    private var acceptsDamageReports: Bool { restoration.isEmpty }

    /// A lost pack has a thousand blocks, and the first ones tell the operator enough.
    private mutating func noteDamage(_ name: BlockName) {
        if blocks.damage.count < RepairRequest.maxCount { emit(.note(.blockDamaged(name))) }
    }

    private mutating func record(_ reference: BlockReference) {
        blocks.damage.records[reference.name] = BlockDamage.Record(reference: reference)
        blocks.damage.lapAt = .zero
    }

    package func isDamaged(_ name: BlockName) -> Bool {
        blocks.damage.records.contains(name) || blocks.damage.locator.contains(name)
    }

    /// True if waiting for the block is pointless: all connected members, which are a majority, have
    /// lost it.
    package func isUnavailable(_ name: BlockName) -> Bool {
        guard let record = blocks.damage.records[name] else { return false }
        return record.lackedBy.count > members.count / 2
            && repairSources.allSatisfy(record.lackedBy.contains)
            && state.services.isEvicted(record.reference)
    }

    /// The connected members and learners, and then this node.
    var repairSources: [NodeID] { copyHolders.filter(peering.accepts) + [configuration.id] }

    /// The members and learners, including those whose addition or removal is not applied yet.
    var copyHolders: [NodeID] {
        let applied = members + state.learners.map(\.id)
        return applied + raft.latestMembers.map(\.id).filter { !applied.contains($0) }
    }

    // MARK: Asking

    /// Follows every step while there is damage.
    mutating func continueRepairs(isTick: Bool) {
        guard restoration.isEmpty else { return }
        if isTick, blocks.damage.locator.count > 0 {
            let (found, hasUnused) = blocks.damage.locator.advance(in: state.rooms)
            for reference in found { record(reference) }
            if hasUnused { blocks.damage.needsSnapshot = true }
            if blocks.damage.locator.count > 0 {
                maintenance.scheduleResume(now + .milliseconds(1))
            }
        }
        if blocks.damage.needsSnapshot, blocks.damage.snapshotAt <= now {
            blocks.damage.needsSnapshot = false
            blocks.damage.snapshotAt = now + configuration.limits.requestTimeout
            replaceSnapshot()
        }
        if let round = blocks.damage.round.first, round.deadline <= now {
            onRepairReply(RepairReply(id: blocks.damage.lastRequest), from: round.sources[0])
        }
        if blocks.damage.round.isEmpty, blocks.writes.count < 4 { beginRound() }
    }

    private mutating func beginRound() {
        let awaited = blocks.loads.awaited.filter {
            blocks.damage.records[$0]?.hasRepairFailed == false
        }
        let names = awaited.isEmpty ? advanceLap() : firstRequest(of: awaited)
        guard !names.isEmpty else { return }
        var sources = repairSources
        if let index = blocks.damage.preferredSource.flatMap(sources.firstIndex) {
            sources.swapAt(0, index)
        }
        blocks.damage.round = [BlockDamage.Round(names: names, sources: sources)]
        askNextSource()
    }

    private func firstRequest(of names: some Sequence<BlockName>) -> [BlockName] {
        names.prefix(RepairRequest.maxCount)
            .prefix(bytes: min(BlockRequest.maxPeerBytes, roomForBlocks))
    }

    /// The next blocks of the lap over all records.
    private mutating func advanceLap() -> [BlockName] {
        let records = blocks.damage.records
        if blocks.damage.cursor == nil, blocks.damage.lapAt <= now {
            blocks.damage.cursor = records.first?.key
            // Blocks that nobody has must not keep the disks busy.
            blocks.damage.lapAt = now + .milliseconds(Int64(500 + 10 * records.count))
        }
        guard let rest = blocks.damage.cursor.map(records.elements) else { return [] }
        let names = firstRequest(of: rest.lazy.map(\.key))
        blocks.damage.cursor = rest.dropFirst(names.count).first { _ in true }?.key
        return names
    }

    private mutating func askNextSource() {
        let wanted = blocks.damage.round[0].names.compactMap { referenceInUse($0) }
        guard !wanted.isEmpty, let source = blocks.damage.round[0].sources.first else {
            return endRound(failed: wanted.map(\.name))
        }
        blocks.damage.lastRequest += 1
        blocks.damage.round[0].deadline = now + configuration.raft.electionUpper
        let request = RepairRequest(id: blocks.damage.lastRequest, blocks: wanted)
        let version = peering.accepts(source) ? peering.hellos[source]?.newestVersion ?? 0 : 0
        if source == configuration.id {
            onRepairRequest(request, from: source)
        } else if version > 0, supportsRejoin(source) {
            emit(.send(source, .repairRequest(request)))
        } else if version.supports(.packs) {
            emit(.send(source, .blockRequest(wanted.map(\.name))))
        } else {
            onRepairReply(RepairReply(id: request.id), from: source)
        }
    }

    /// Forgets a block that the state no longer uses. Repairing it could bring back erased text, so
    /// a new snapshot makes it unnecessary instead.
    private mutating func referenceInUse(_ name: BlockName) -> BlockReference? {
        guard let reference = blocks.damage.records[name]?.reference else { return nil }
        guard state.services.storedBlock(at: reference) != reference else { return reference }
        blocks.damage.records[name] = nil
        blocks.damage.needsSnapshot = true
        return nil
    }

    private mutating func endRound(failed: [BlockName]) {
        blocks.damage.round = []
        for name in failed {
            guard var record = blocks.damage.records[name] else { continue }
            record.hasRepairFailed = true
            if !record.wasUnrecoverable, possibleHolders(of: record).isEmpty {
                record.wasUnrecoverable = true
                emit(.note(.blockUnrecoverable(name)))
                // A restart must not replay an entry that has read the block.
                blocks.damage.needsSnapshot = true
            }
            blocks.damage.records[name] = record
        }
        if !failed.isEmpty { blocks.loads.retryStalled() }
        if blocks.damage.cursor != nil { maintenance.scheduleResume(now + .milliseconds(1)) }
    }

    // MARK: Answers

    package mutating func onRepairReply(_ reply: RepairReply, from source: NodeID) {
        if !reply.copies.isEmpty, source != configuration.id {
            blocks.damage.preferredSource = source
        }
        repair(with: reply.copies)
        let round = blocks.damage.round.first
        let isAwaited = reply.id == blocks.damage.lastRequest && round?.sources.first == source
        for name in round?.names ?? [] where isAwaited {
            blocks.damage.records.update(name) { $0.lackedBy.removeAll { $0 == source } }
        }
        // A failing disk may take longer than the round waits.
        for lack in reply.lacks {
            blocks.damage.records.update(lack.name) { record in
                if !record.lackedBy.contains(source) { record.lackedBy.append(source) }
                record.end = max(record.end, lack.end)
            }
        }
        guard isAwaited else { return }
        blocks.damage.round[0].sources.removeFirst()
        askNextSource()
    }

    /// Writes those of the blocks that are damaged here; on a full disk, only if a reader waits.
    mutating func repair(with received: [DataBlock]) {
        guard restoration.isEmpty else { return }
        var copies: [DataBlock] = []
        for block in received {
            guard let reference = referenceInUse(block.name) else { continue }
            if !blocks.damage.round.isEmpty {
                blocks.damage.round[0].names.removeAll { $0 == block.name }
            }
            guard roomForBlocks > 0 || blocks.loads.awaited.contains(block.name) else {
                blocks.damage.records[block.name] = BlockDamage.Record(reference: reference)
                continue
            }
            blocks.damage.records[block.name] = nil
            emit(.note(.blockRepaired(block.name)))
            copies.append(block)
        }
        if blocks.damage.round.first?.names == [] { endRound(failed: []) }
        guard !copies.isEmpty else { return }
        mark(.blockRepaired)
        write(copies, usedAt: state.applied.index, damaged: true)
    }
}
