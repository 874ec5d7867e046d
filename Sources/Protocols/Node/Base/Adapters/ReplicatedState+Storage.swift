// Names services: storage sees the histories of rooms, and the sizes of images, only through this file.

/// The storage machine's view of the state: its sizes, and the blocks of room history and job payloads.
/// Loading and evicting a block change where it is kept, never the content of the state.
extension ReplicatedState: StoredState {
    package var summary: StateSummary {
        var summary = StateSummary()
        summary.applied = applied
        summary.stamp = stamp
        summary.mayEvict = mayEvict
        summary.byteCount = byteCount
        summary.evictableValueBytes = services.evictableBytes
        summary.snapshotExcess = services.snapshotExcess
        summary.blocks = services.blockSizes
        summary.history = services.chat.rooms.blockSizes
        summary.hasJobs = services.hasJobs
        summary.recordBytes = services.recordBytes
        summary.callBytes = services.callBytes
        return summary
    }

    package var imageBytes: (stored: Int, reserved: Int) {
        (images.storedLength, min(Int(clamping: images.space.reserved), DiskUsage.maxBytes))
    }

    package var erasures: (count: UInt64, last: LogIndex) { (erasureCount, rooms.lastErasure) }

    package func recordedDisk(of member: NodeID) -> DiskBudget? {
        services.state(of: Members.self)?[member]?.disk
    }

    package func historyBlocks(from position: inout BlockSweep) -> (
        blocks: [BlockReference], isLast: Bool
    ) { rooms.blocks(from: &position) }

    package func payloadBlock(_ number: UInt64) -> BlockReference? {
        services.payloads.reference(to: number)
    }

    package var storedBlocks: [BlockReference] {
        services.chat.rooms.storedBlocks + services.payloads.storedBlocks
    }

    package func isEvicted(_ block: BlockReference) -> Bool {
        block.owner == .payloads
            ? services.payloads.isEvicted(block) : services.chat.rooms.isEvicted(block)
    }

    package func storedBlock(at other: BlockReference) -> BlockReference? {
        guard case .history(let room) = other.owner else {
            return services.payloads.reference(to: other.number)
        }
        return services.chat.rooms.blocks(of: room, holding: [other.number]).first {
            $0.number == other.number
        }
    }

    package func copy(of block: BlockReference) -> DataBlock? {
        block.owner == .payloads
            ? services.payloads.copy(named: block.name) : services.chat.rooms.copy(of: block)
    }

    package func loss(of reference: BlockReference, extendedTo end: UInt64 = 0) -> BlockLoss? {
        guard storedBlock(at: reference) == reference else { return nil }
        guard case .history(let room) = reference.owner else {
            return .payloads(block: reference.number)
        }
        return rooms.sequences(in: reference).map {
            .messages(room: room, $0.lowerBound..<max($0.upperBound, end))
        }
    }

    package mutating func load(_ block: DataBlock, into reference: BlockReference) {
        services.load(block, into: reference)
    }

    package mutating func evict(_ block: BlockReference) {
        if block.owner == .payloads {
            services.changePayloads { $0.evict(block) }
        } else {
            services.chat.rooms.evict(block)
        }
    }

    package mutating func sweep(
        _ sweep: inout BlockSweep, maxBytes: Int, isCold: (ClusterTime, Bool) -> Bool
    ) -> BlockSweep.Found {
        var found = BlockSweep.Found()
        if sweep.payloadBlock == nil {
            found = services.chat.rooms.sweep(&sweep, maxBytes: maxBytes, isCold: isCold)
        }
        guard found.isLast else { return found }
        if services.payloadSizes.resident == 0 { sweep.payloadBlock = nil }
        services.changePayloads {
            $0.sweep(&sweep, into: &found, maxBytes: maxBytes) { isCold($0, true) }
        }
        return found
    }

    /// Gives up a block outside the log, for the state of a new cluster.
    package mutating func giveUp(_ loss: BlockLoss) {
        var entry = AppliedEntry(
            index: applied.index, stamp: stamp, numbering: numbering, version: effectiveVersion,
            members: members, ticket: .noCommand, limits: limits)
        services.giveUp(loss, &entry)
        settle(&entry)
    }
}

// The blocks of chat history and of the `PayloadStore`, as one set. Moving them between memory and
// packs does not change the replicated content.
extension ServiceTable {
    package var blockSizes: BlockSizes {
        var sizes = chat.rooms.blockSizes
        sizes.replace(with: payloadSizes)
        return sizes
    }

    package mutating func load(_ block: DataBlock, into reference: BlockReference) {
        guard reference.owner == .payloads else { return chat.rooms.load(block, into: reference) }
        changePayloads { $0.load(block) }
    }

    /// Makes the state independent of packs. Returns false if `read` lacks a block.
    package mutating func loadAll(_ read: (BlockName) -> DataBlock?) -> Bool {
        changePayloads { _ = $0.loadAll(read) }
        return chat.rooms.loadAll(read) && payloadSizes.stored == 0
    }
}
