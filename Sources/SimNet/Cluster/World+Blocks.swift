// The packs of a node that keeps cold blocks only on disk.
extension World {
    /// The name in reports.
    static let blocks = "blocks"

    /// The packs have every block that the snapshot names, and nothing but the blocks of their
    /// index. Call it only while no write is pending.
    mutating func checkPacks(_ host: Int, of writer: LogWriter, snapshot: Snapshot?) {
        let id = hosts[host].id
        let disk = environment.hosts[host].disk
        let packs = writer.files.packs
        let readable = packs.read(packs.names).perform(on: DiskFiles(disk: disk)).blocks
        let present = Set(readable.map(\.name))
        let chunks = hosts[host].packs.isIncomplete ? [] : snapshot?.chunks ?? []
        for name in BlockManifest.names(inChunks: chunks.count, { chunks[$0] }) ?? []
        where !present.contains(name) && !hosts[host].packs.struck.contains(name) {
            fail(World.blocks, "\(id) lacks the block \(name) of its snapshot")
        }
        guard !disk.packs.contains(where: hosts[host].packs.files.contains) else { return }
        var strayBytes = 0
        for copy in packs.copies {
            let bytes = DiskFiles(disk: disk).read(copy.file, copy.range) ?? []
            strayBytes -= DataBlock(copy.name, verifying: bytes)?.bytes.count { $0 != 0 } ?? 0
        }
        for name in disk.packs {
            let count = disk.read(name)?.count { $0 != 0 } ?? 0
            if count == 0 { fail(World.blocks, "\(id) keeps \(name), which has no blocks") }
            strayBytes += count
        }
        if strayBytes != 0 { fail(World.blocks, "\(id) keeps \(strayBytes) bytes of dead blocks") }
    }

    /// Checks the packs once a compaction has freed what it can. Of the blocks that were written
    /// before the oldest snapshot was begun, only those that a snapshot or a backup names may be
    /// left. That is what removes erased text from the packs.
    mutating func checkPacksAfterCompaction(_ host: Int) {
        guard options.usesPacks, exchange(&hosts[host].storage.needsPackCheck, with: false),
            let writer = hosts[host].storage.writer
        else { return }
        let disk = environment.hosts[host].disk
        let pinned = hosts[host].storage.backups.map(\.uses)
        let snapshots = disk.listing.compactMap { name -> LogIndex? in
            if case .snapshot(let index) = DataFile(name: name) { index } else { nil }
        }
        guard let newest = snapshots.max() else { return }
        let file = DataFile.snapshotName(newest)
        let snapshot = try? Snapshot(
            decoding: disk.read(file) ?? [], file: file, incarnation: writer.incarnation)
        checkPacks(host, of: writer, snapshot: snapshot)
        for name in writer.files.packs.copies.map(\.name) {
            guard let uses = checkers.blocks.uses(of: name, by: hosts[host].id),
                uses.upperBound < hosts[host].storage.oldestKeptSnapshot,
                !pinned.contains(where: uses.overlaps)
            else { continue }
            fail(World.blocks, "\(hosts[host].id) keeps the block \(name), which nothing uses")
        }
    }

    /// The blocks of a write that the packs already have; nil if there are none.
    func rewrittenBlocks(of request: StorageRequest, _ host: Int)
        -> (names: [BlockName], index: LogIndex)?
    {
        guard case .blocks(.write(let written, let index, _)) = request else { return nil }
        let names = written.map(\.name).filter {
            hosts[host].storage.writer?.files.packs.contains($0) == true
        }
        return names.isEmpty ? nil : (names, index)
    }

    /// A node evicts what it has written, so a compaction up to that index must keep it. Such a
    /// compaction rarely follows at once, so it is tried on a copy.
    mutating func checkCompactionKeeps(_ names: [BlockName], at index: LogIndex, _ host: Int) {
        guard var packs = hosts[host].storage.writer?.files.packs else { return }
        _ = packs.free(before: index)
        for name in names where !packs.contains(name) {
            fail(
                World.blocks,
                "\(hosts[host].id) would free the block \(name), which it has just written")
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
    private var blocks: [BlockName: DataBlock] = [:]
    private var uses = PerNode(OrderedMap<BlockName, ClosedRange<LogIndex>>())
    /// The length of the largest block.
    private(set) var maxLength = 0

    package mutating func add(_ block: DataBlock) {
        blocks[block.name] = block
        maxLength = max(maxLength, block.name.length)
    }

    subscript(name: BlockName) -> DataBlock? { blocks[name] }

    mutating func record(_ request: BlockRequest, of node: NodeID) {
        func use(_ name: BlockName, at index: LogIndex) {
            uses.update(node) {
                let old = $0[name] ?? index...index
                $0[name] = min(old.lowerBound, index)...max(old.upperBound, index)
            }
        }
        switch request {
        case .write(let written, let index, let damaged):
            for block in written {
                // Any earlier snapshot may name a block that was lost.
                if damaged { use(block.name, at: .zero) }
                add(block)
                use(block.name, at: index)
            }
        case .use(let names, let index, _): for name in names { use(name, at: index) }
        case .read, .scan, .scanFiles, .survey, .free: break
        }
    }

    /// The indexes for which the node has written the block, or named it in a snapshot.
    func uses(of name: BlockName, by node: NodeID) -> ClosedRange<LogIndex>? { uses[node][name] }

    func names(of node: NodeID) -> [BlockName] { uses[node].map(\.key) }

    package func loaded(_ state: ReplicatedState) -> ReplicatedState {
        guard state.services.blockSizes.stored > 0 else { return state }
        var state = state
        let isComplete = state.services.loadAll { blocks[$0] }
        precondition(isComplete, "a state refers to a block that no node has written")
        return state
    }
}
