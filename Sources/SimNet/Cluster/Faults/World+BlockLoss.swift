/// What faults have done to all copies of a block, or to all but one.
struct BlockLosses: Sendable {
    /// The blocks that were destroyed on all nodes, and the end of the log when the last one was.
    fileprivate var destroyed = (blocks: [BlockName](), index: LogIndex.zero)
    /// The blocks that a fault has left with one member.
    fileprivate var lastCopies: [(name: BlockName, holder: NodeID)] = []
}

// A block is destroyed on every node, and an operator responds to damage.
// Overwrites blocks on the hosts' disks, keeps `blockLosses`, and steps nodes to verify and give up
// blocks. May fail the run.
extension World {
    /// Picks a block that every node has only in its packs, and changes a byte in all its copies.
    mutating func destroyBlock(_ host: Int) {
        let isIdle = simNodes.indices.allSatisfy {
            isHealthy($0) && simNodes[$0].storage.backgroundJobs.isEmpty
                && nodes[$0].pendingCount == 0
                && nodes[$0].base.raft.log.lastIndex == checkers.lastCommitted
        }
        guard isIdle else { return }
        let candidates = expendableBlocks(host)
        guard !candidates.isEmpty else { return }
        let name = environment.hosts[host].faultStream.pick(candidates).name
        statistics.count(.blockDestroyed)
        note { _ in "every copy of the block \(name) is destroyed" }
        for other in simNodes.indices {
            overwriteCopies(of: name, other) { $0[0] ^= 1 }
            recordDamage(to: [name], other)
            // A node that could still read the block would propose entries that need it.
            environment.hosts[other].disk.emptyCache()
        }
        blockLosses.destroyed = (blockLosses.destroyed.blocks + [name], checkers.lastCommitted)
    }

    /// The blocks that every node has only in its packs, and whose clients expect losses.
    private func expendableBlocks(_ host: Int) -> [BlockReference] {
        let names =
            ErasureChecker.archiveRooms + (0..<options.load.scripted).flatMap(plan.rooms(of:))
        let rooms = names.compactMap(nodes[host].base.state.rooms.room(named:))
        return nodes[host].base.state.storedBlocks.filter { block in
            if case .history(let room) = block.owner, !rooms.contains(room) { return false }
            return nodes.allSatisfy { $0.state.isEvicted(block) }
        }
    }

    /// Damages all copies of a block but the host's, and has their nodes verify them. `mayDamage`
    /// protects the last copy until they have repaired theirs. If the operator removes members,
    /// nobody verifies, and every host gets such a block.
    mutating func leaveLastCopy(_ host: Int) {
        for other in simNodes.indices where isHealthy(other) { updatePackDamage(other) }
        let isIntact = simNodes.indices.allSatisfy {
            isHealthy($0) && simNodes[$0].storage.backgroundJobs.isEmpty
                && simNodes[$0].packs.unreadable.isEmpty
                && simNodes[$0].storage.writer?.files.packs.hasUnsavedCopies == false
                && nodes[$0].members.contains(simNodes[host].id)
        }
        guard isIntact, simNodes.count > 1 else { return }
        guard !options.load.removesMembers else {
            for (holder, block) in zip(simNodes.indices, expendableBlocks(host).reversed()) {
                damageCopies(of: block.name, except: holder)
            }
            return
        }
        let candidates = nodes[host].base.state.storedBlocks.filter { block in
            nodes.allSatisfy { $0.state.isEvicted(block) }
        }
        guard !candidates.isEmpty else { return }
        let name = environment.hosts[host].faultStream.pick(candidates).name
        damageCopies(of: name, except: host)
        for other in simNodes.indices where other != host {
            simNodes[other].packs.expectVerification(toFind: [name])
            step(other, .verifyBlocks)
        }
    }

    private mutating func damageCopies(of name: BlockName, except host: Int) {
        statistics.count(.packDamaged)
        note { "only \($0.simNodes[host].id) keeps a good copy of the block \(name)" }
        blockLosses.lastCopies.append((name, simNodes[host].id))
        for other in simNodes.indices where other != host {
            overwriteCopies(of: name, other) { $0[0] ^= 1 }
            recordDamage(to: [name], other)
        }
    }

    /// The operator verifies a damaged node from time to time, and tries to give up whatever it
    /// reports. The node must refuse that for any block of which a copy is left.
    mutating func attendToDamage(_ host: Int) {
        guard !simNodes[host].packs.unreadable.isEmpty, isHealthy(host),
            phase != .chaos
                || !options.load.removesMembers
                    && backupStream.chance(UInt64(min(options.load.pace, 4)), in: 4)
        else { return }
        let destroyed = blockLosses.destroyed
        let lost = destroyed.blocks + removalChecker.lostBlocks
        let reported = nodes[host].base.damagedBlocks(limit: 100)
        for block in reported
        where block.possibleHolders.isEmpty && !lost.contains(block.name) {
            // The node with the last copy frees it once its own state no longer needs it.
            guard
                options.lastCopyPeriod == .zero
                    || simNodes.indices.contains(where: { hasGoodCopy(of: block.name, $0) })
            else { continue }
            fail(
                BlockChecker.name,
                "\(simNodes[host].id) would give up \(block.name), of which a copy is left")
        }
        if let entry = nodes[host].base.stalledEntry, !destroyed.blocks.isEmpty,
            entry > destroyed.index, nodes.allSatisfy({ $0.base.stalledEntry == entry })
        {
            fail(
                BlockChecker.name,
                "entry \(entry.rawValue) was proposed although its block was lost")
        }
        // Giving up needs all members, and they must be able to apply it. Otherwise the operator
        // copies the block from a backup.
        let isAnyoneGone =
            !environment.hosts.allSatisfy(\.isCore)
            || !reported.flatMap(\.possibleHolders).allSatisfy(simNodes.map(\.id).contains)
        if isAnyoneGone || nodes[host].base.stalledEntry != nil {
            for name in lost + strandedBlocks { overwriteCopies(of: name, host) { _ in } }
        }
        simNodes[host].packs.expectVerification(toFind: simNodes[host].packs.unreadable)
        step(host, .verifyBlocks)
        if !reported.isEmpty { giveUp(blocks: reported.map(\.name), host) }
    }

    private mutating func giveUp(blocks names: [BlockName], _ host: Int) {
        let unrecoverable = nodes[host].base.damagedBlocks(limit: .max / 2)
            .filter(\.possibleHolders.isEmpty).map(\.loss)
        for case .giveUp(let loss) in operations(after: .giveUpBlocks(names), host)
        where !unrecoverable.contains(loss) {
            fail(
                BlockChecker.name,
                "\(simNodes[host].id) gives up \(loss), which a member may still have")
        }
    }

    /// Steps a node, and returns what it has submitted for itself.
    mutating func operations(after event: NodeEvent, _ host: Int) -> [Operation] {
        let last = nodes[host].base.requests.commands.last?.key ?? 0
        step(host, event)
        return nodes[host].base.requests.commands
            .filter { $0.key > last && $0.value.client == nil }.map(\.value.operation)
    }

    /// The blocks that a fault has left with a member that is gone, and of which no copy is left. The
    /// fault may have struck after the removal was appended, or a restart may have undone a repair.
    private var strandedBlocks: [BlockName] {
        blockLosses.lastCopies.filter { copy in
            !simNodes.contains { $0.id == copy.holder && !$0.isWiped }
                && !simNodes.indices.contains { hasGoodCopy(of: copy.name, $0) }
        }.map(\.name)
    }

    /// Writes the block's true content, as changed by `change`, wherever the host has stored it.
    private mutating func overwriteCopies(
        of name: BlockName, _ host: Int, _ change: (inout [UInt8]) -> Void
    ) {
        guard var bytes = checkers.blocks[name]?.bytes else { return }
        change(&bytes)
        for copy in simNodes[host].storage.writer?.files.packs.copies ?? []
        where copy.name == name
            && environment.hosts[host].disk.read(copy.file)?.count ?? 0 >= copy.range.upperBound
        {
            environment.hosts[host].disk.damage(copy.file) {
                $0.replaceSubrange(copy.range, with: bytes)
            }
            simNodes[host].packs.strike(files: [copy.file])
        }
    }
}
