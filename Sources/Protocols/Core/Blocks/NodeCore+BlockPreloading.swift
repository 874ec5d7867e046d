/// The commands whose blocks a node reads before it proposes them. Applying cannot fail, so an entry
/// whose block is damaged on all members would stop the cluster.
struct BlockPreloads: Equatable, Sendable {
    /// The commands that wait for their blocks, and all later ones, which keep their order.
    fileprivate var held = OrderedMap<UInt64, Nothing>()
    /// The blocks of pending commands, by request number.
    fileprivate var pins = OrderedMap<Pair<UInt64, BlockName>, Nothing>()

    /// These stay in memory until their entry is applied, so that later damage cannot stall it.
    var pinned: [BlockName] { pins.map(\.key.second) }

    var isEmpty: Bool { held.isEmpty && pins.isEmpty }

    func isHeld(_ number: UInt64) -> Bool { held.contains(number) }
}

extension NodeCore {
    /// True if a command must not be proposed yet. `releasePreloaded` proposes it later.
    mutating func awaitsBlocks(for pending: PendingCommand, number: UInt64) -> Bool {
        guard !pending.mayHaveHappened else { return false }
        var mustWait = blocks.preloads.held.first.map { $0.key <= number } ?? false
        if case .service(let command) = pending.operation,
            state.rooms.blockSizes.stored > 0 || !pending.payloadBlocks.isEmpty
        {
            let needed = state.blocks(readBy: command) + storedPayloads(pending.payloadBlocks)
            for block in needed.prefix(maxPins - blocks.preloads.pins.count) {
                blocks.preloads.pins[Pair(number, block.name)] = Nothing()
            }
            if awaits(needed, for: .command(number), caller: pending.caller) { mustWait = true }
        }
        if mustWait { blocks.preloads.held[number] = Nothing() }
        return mustWait
    }

    /// Pinned blocks take about a quarter of the memory for blocks at most.
    private var maxPins: Int {
        4 + configuration.limits.blockCacheBytes / 4 / maximumSnapshotChunk
    }

    /// Proposes the commands that no longer wait.
    package mutating func releasePreloaded() {
        guard !blocks.preloads.isEmpty else { return }
        while let pin = blocks.preloads.pins.first?.key, !requests.commands.contains(pin.first) {
            blocks.preloads.pins[pin] = nil
        }
        while let number = blocks.preloads.held.first?.key,
            !blocks.loads.isWaiting(.command(number)) || !requests.commands.contains(number)
        {
            blocks.preloads.held[number] = nil
            propose(number)
        }
    }

    /// True if the request needs a damaged block that is not worth waiting for.
    package mutating func needsDamagedBlock(_ info: RequestInfo) -> Bool {
        guard !blocks.damage.records.isEmpty else { return false }
        if storedPayloads(info.payloadBlocks).contains(where: hasRepairFailed) { return true }
        return info.messages.contains { message in
            state.blocks(readBy: message).contains {
                message.isQuery ? isUnavailable($0.name) : hasRepairFailed($0)
            }
        }
    }

    private func storedPayloads(_ numbers: [UInt64]) -> [BlockReference] {
        numbers.compactMap(state.services.payloads.reference)
    }

    package mutating func isDamaged(payloadBlock number: UInt64) -> Bool {
        !blocks.damage.records.isEmpty && storedPayloads([number]).contains { isDamaged($0.name) }
    }

    /// A command waits for only one round of repair, because later commands wait behind it.
    func hasRepairFailed(_ block: BlockReference) -> Bool {
        blocks.damage.records[block.name]?.hasRepairFailed == true
            && state.services.isEvicted(block)
    }
}
