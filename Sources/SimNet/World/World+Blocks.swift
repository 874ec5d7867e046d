// The packs of a node that keeps cold blocks only on disk.
extension World {
    /// The name in reports.
    static let blocks = "blocks"

    mutating func perform(_ request: BlockRequest, _ host: Int) {
        switch hosts[host].storage.writer?.perform(request) {
        case .write(let operations, let result)?: enqueue(.write(operations, .blocks(result)), host)
        case .read(let read)?:
            var files = DiskFiles(disk: environment.hosts[host].disk)
            if let name = read.perform(on: files).failed.first {
                fail(World.blocks, "\(hosts[host].id) cannot read the undamaged block \(name)")
            }
            // The damage does not last, because no peer may have the block.
            if phase == .chaos, stepFailures.prng.chance(1, in: 24) {
                files.flippedBit = stepFailures.prng.int(in: 0..<1 << 24)
                disturb()
            }
            guard let result = hosts[host].storage.writer?.result(of: read.perform(on: files))
            else {
                return
            }
            finishRead(.result(.blocks(result)), host)
            guard case .read(_, for: nil) = request else { return }
            // The disk serves one read at a time.
            let delay =
                (options.diskLatency + options.diskJitter) * Int64(hosts[host].storage.reads.count)
            checkers.calm.awaitsBlocks(until: Instant(nanoseconds: now) + delay)
        case nil: break
        }
    }

    /// The packs have every block that the snapshot names, and nothing but the blocks of their
    /// index. Call it only while no write is pending.
    mutating func checkPacks(_ host: Int, of writer: LogWriter, snapshot: Snapshot?) {
        let (id, disk, packs) = (hosts[host].id, environment.hosts[host].disk, writer.files.packs)
        let readable = packs.read(packs.names).perform(on: DiskFiles(disk: disk)).blocks
        let present = Set(readable.map(\.name))
        let chunks = snapshot?.chunks ?? []
        for name in BlockManifest.names(inChunks: chunks.count, { chunks[$0] }) ?? []
        where !present.contains(name) {
            fail(World.blocks, "\(id) lacks the block \(name) of its snapshot")
        }
        var strayBytes = -readable.reduce(0) { $0 + $1.bytes.count { $0 != 0 } }
        for name in disk.listing where DataFile.packNumber(name) != nil {
            let count = disk.read(name)?.count { $0 != 0 } ?? 0
            if count == 0 { fail(World.blocks, "\(id) keeps \(name), which has no blocks") }
            strayBytes += count
        }
        if strayBytes != 0 { fail(World.blocks, "\(id) keeps \(strayBytes) bytes of dead blocks") }
    }

    /// Checks the packs once a compaction has freed what it can. Of the blocks that were written
    /// before the oldest snapshot was begun, only those that a snapshot names may be left. That is
    /// what removes erased text from the packs.
    mutating func checkPacksAfterCompaction(_ host: Int) {
        guard options.limits.blockCacheBytes > 0, hosts[host].storage.backgroundJobs.isEmpty,
            !hosts[host].isDamaged, let writer = hosts[host].storage.writer
        else { return }
        let disk = environment.hosts[host].disk
        let snapshots = disk.listing.sorted().compactMap { name -> Snapshot? in
            guard case .snapshot = DataFile(name: name), let bytes = disk.read(name) else {
                return nil
            }
            return try? Snapshot(decoding: bytes, file: name, incarnation: writer.incarnation)
        }
        checkPacks(host, of: writer, snapshot: snapshots.last)
        guard let oldest = snapshots.first?.point.index else { return }
        for name in writer.files.packs.names
        where checkers.blocks.lastUse(of: name, by: hosts[host].id).map({ $0 < oldest }) == true {
            fail(World.blocks, "\(hosts[host].id) keeps the block \(name), which nothing uses")
        }
    }

    /// A host's node with all of its history in memory, for checkers that read it.
    package func loadedNode(_ host: Int) -> Node {
        var node = nodes[host]
        node.replaceState(with: checkers.blocks.loaded(node.state))
        return node
    }
}

/// Every block that a node has written, so that checkers can read the messages that it has evicted.
package struct BlockLibrary: Sendable {
    private struct Use: Hashable {
        let node: NodeID
        let name: BlockName
    }

    private var blocks: [BlockName: DataBlock] = [:]
    private var lastUses: [Use: LogIndex] = [:]

    package mutating func add(_ block: DataBlock) { blocks[block.name] = block }

    subscript(name: BlockName) -> DataBlock? { blocks[name] }

    mutating func record(_ request: BlockRequest, of node: NodeID) {
        func use(_ name: BlockName, at index: LogIndex) {
            let use = Use(node: node, name: name)
            lastUses[use] = max(lastUses[use] ?? .zero, index)
        }
        switch request {
        case .write(let written, let index, _):
            for block in written {
                add(block)
                use(block.name, at: index)
            }
        case .use(let names, let index, _): for name in names { use(name, at: index) }
        case .read, .scan: break
        }
    }

    /// The highest index for which the node has written the block, or named it in a snapshot.
    func lastUse(of name: BlockName, by node: NodeID) -> LogIndex? {
        lastUses[Use(node: node, name: name)]
    }

    package func loaded(_ state: ReplicatedState) -> ReplicatedState {
        guard state.services.blockSizes.stored > 0 else { return state }
        var state = state
        let isComplete = state.services.loadAll { blocks[$0] }
        precondition(isComplete, "a state refers to a block that no node has written")
        return state
    }
}
