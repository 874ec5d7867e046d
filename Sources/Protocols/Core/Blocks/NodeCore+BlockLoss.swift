/// A block that a node cannot read from its packs, for the operator.
package struct DamagedBlock: Equatable, Sendable {
    package let name: BlockName
    /// What giving it up would cost.
    package let loss: BlockLoss
    /// The members that may still have a copy. Without any, the block is unrecoverable.
    package let possibleHolders: [NodeID]
}

// Reports damage to the operator, and gives up what no member has.
extension NodeCore {
    package var damagedBlockCount: Int { blocks.damage.count }

    package var unrecoverableBlockCount: Int { unrecoverableBlocks.count }

    /// The committed entry that waits for a block which the connected members could not supply.
    package var stalledEntry: LogIndex? {
        let index = state.applied.index.next
        return blocks.loads.blocks(awaitedBy: .entry(index)).contains(where: hasRepairFailed)
            ? index : nil
    }

    /// The unrecoverable ones come first.
    package func damagedBlocks(limit: Int) -> [DamagedBlock] {
        guard !blocks.damage.records.isEmpty else { return [] }
        let first = unrecoverableBlocks.prefix(limit)
        let others = blocks.damage.records.prefix(limit).map(\.key).filter { !first.contains($0) }
        return (first + others).prefix(limit).compactMap(damagedBlock)
    }

    package func damagedBlock(_ name: BlockName) -> DamagedBlock? {
        guard let record = blocks.damage.records[name],
            let loss = state.loss(of: record.reference, extendedTo: record.end)
        else { return nil }
        return DamagedBlock(name: name, loss: loss, possibleHolders: possibleHolders(of: record))
    }

    /// Proposes to give up those of the blocks that are unrecoverable.
    package mutating func giveUpBlocks(_ names: [BlockName]) {
        guard state.effectiveVersion.supports(.blockLoss), session != nil else { return }
        for block in names.compactMap(damagedBlock) where block.possibleHolders.isEmpty {
            guard requests.count < configuration.limits.pendingRequests else { return }
            submit(.giveUp(block.loss))
        }
    }

    /// An answer counts only while its sender stays connected, because a member may return with its
    /// files restored.
    func possibleHolders(of record: BlockDamage.Record) -> [NodeID] {
        guard state.services.isEvicted(record.reference) else { return [configuration.id] }
        return copyHolders.filter { !record.lackedBy.contains($0) }
    }

    /// Must follow the start and the end of a link. The peer is then asked again.
    package mutating func forgetRepairReplies(of peer: NodeID) {
        guard !blocks.damage.records.isEmpty else { return }
        blocks.damage.records.updateAll { $0.lackedBy.removeAll { $0 == peer } }
        blocks.damage.lapAt = .zero
    }

    private var unrecoverableBlocks: [BlockName] {
        let holders = copyHolders
        return blocks.damage.records.compactMap { name, record in
            holders.allSatisfy(record.lackedBy.contains)
                && state.services.isEvicted(record.reference) ? name : nil
        }
    }
}
