/// The damaged blocks of a node.
struct BlockDamage: Equatable, Sendable {
    struct Repair: Equatable, Sendable {
        let usedAt: LogIndex
        let deadline: Instant
    }

    var repairs = OrderedMap<BlockName, Repair>()
    /// When the scan continues; nil while the driver is at it.
    fileprivate var scanAt: Instant? = .zero
    fileprivate var hasPassFoundDamage = false

    fileprivate static let maxRepairs = BlockRequest.maxScanCount
    /// The scan verifies 1 MiB a second, and rests for this many `blockIdleTime`s between passes.
    fileprivate static let scanBytes = 256 << 10
    fileprivate static let scanPause: Int64 = 1_440
}

extension NodeCore {
    mutating func resumeRepairs() {
        blocks.loads.retryStalled()
        for (name, repair) in blocks.damage.repairs where repair.deadline <= now {
            blocks.damage.repairs[name] = nil
        }
        requestRepairs()
        guard let time = blocks.damage.scanAt, time <= now, blocks.writes.isEmpty,
            blocks.damage.repairs.isEmpty, state.services.blockSizes.stored > 0
        else { return }
        blocks.damage.scanAt = nil
        emit(.storage(.blocks(.scan(bytes: BlockDamage.scanBytes))))
    }

    func isDamaged(_ name: BlockName) -> Bool { blocks.damage.repairs.contains(name) }

    mutating func repair(with received: [DataBlock]) {
        for block in received {
            guard let repair = blocks.damage.repairs.removeValue(forKey: block.name) else {
                continue
            }
            mark(.blockRepaired)
            emit(.note(.blockRepaired(block.name)))
            write([block], usedAt: repair.usedAt, damaged: true)
        }
    }

    // MARK: Repair

    /// Asks all peers for blocks that are damaged, or that the state uses and the packs lack.
    mutating func repair(_ names: [BlockName], usedAt index: LogIndex) {
        // The blocks of a state that a snapshot is replacing are already freed.
        guard !names.isEmpty, restoration.isEmpty else { return }
        let count = blocks.damage.repairs.count
        for name in names.prefix(BlockDamage.maxRepairs - count)
        where !blocks.damage.repairs.contains(name)
            && !blocks.writes.contains(where: { $0.names.contains(name) })
        {
            blocks.damage.repairs[name] = BlockDamage.Repair(
                usedAt: index, deadline: now + configuration.limits.requestTimeout)
            emit(.note(.blockDamaged(name)))
        }
        if blocks.damage.repairs.count > count { requestRepairs() }
    }

    private mutating func requestRepairs() {
        guard !blocks.damage.repairs.isEmpty else { return }
        let names = blocks.damage.repairs.map(\.key)
        for peer in peering.accepted
        where peering.hellos[peer]?.newestVersion ?? 0 >= BlockManifest.since {
            emit(.send(peer, .blockRequest(names)))
        }
    }

    mutating func onScanned(damaged: [BlockName], isLast: Bool) {
        repair(damaged, usedAt: .zero)
        // A repair may have failed, so a pass that has found damage is soon repeated.
        let hasFoundDamage = blocks.damage.hasPassFoundDamage || !damaged.isEmpty
        let idleTimes = !isLast ? 0 : hasFoundDamage ? 1 : BlockDamage.scanPause
        blocks.damage.scanAt = now + configuration.limits.blockIdleTime * idleTimes
        blocks.damage.hasPassFoundDamage = hasFoundDamage && !isLast
    }
}
