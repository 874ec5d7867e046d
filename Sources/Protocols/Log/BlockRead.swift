/// A planned read of blocks from their packs. Any thread may perform it.
public struct BlockRead: Sendable {
    /// What a read has found.
    public struct Content: Sendable {
        public fileprivate(set) var blocks: [DataBlock] = []
        /// The blocks that are unreadable, or fail their checksum.
        public fileprivate(set) var failed: [BlockName] = []
        fileprivate let purpose: Purpose
    }

    fileprivate enum Purpose: Sendable {
        case read(for: NodeID?)
        case scan(isLast: Bool)
    }

    fileprivate let sources: [(name: BlockName, location: PackIndex.Location)]
    fileprivate let purpose: Purpose

    public func perform(on files: some FileSource) -> Content {
        var content = Content(purpose: purpose)
        for (name, location) in sources {
            let bytes = files.read(DataFile.packName(location.pack), location.range(of: name))
            if let block = bytes.flatMap({ DataBlock(name, verifying: $0) }) {
                content.blocks.append(block)
            } else {
                content.failed.append(name)
            }
        }
        return content
    }
}

extension PackIndex {
    /// Plans the read of those of the blocks that the packs have.
    package func read(_ names: [BlockName], for peer: NodeID? = nil) -> BlockRead {
        let maxBytes = peer == nil ? .max : BlockRequest.maxPeerBytes
        let present = names.lazy.filter(locations.contains).prefix(bytes: maxBytes)
        let sources = present.compactMap { name in locations[name].map { (name, $0) } }
        return BlockRead(sources: sources, purpose: .read(for: peer))
    }
}

/// What a driver must do for a `BlockRequest`.
public enum BlockWork: Sendable {
    /// Perform the operations, which may be none, in order with those of snapshots. Then deliver the
    /// result.
    case write([FileOperation], BlockResult)
    /// Perform the read, and deliver what `LogWriter.result(of:)` returns.
    case read(BlockRead)
}

extension LogWriter {
    public mutating func perform(_ request: BlockRequest) -> BlockWork {
        switch request {
        case .write(let blocks, let index, let damaged):
            return .write(files.packs.write(blocks, usedAt: index, damaged: damaged), .written)
        case .use(let names, let index, let ticket):
            return .write([], .missing(files.packs.use(names, at: index), ticket: ticket))
        case .read(let names, let peer): return .read(files.packs.read(names, for: peer))
        case .free(let index):
            let holes = files.packs.free(before: index)
            return .write(files.packs.willSave(snapshot: .zero) + holes, .written)
        case .scan(let bytes):
            let locations = files.packs.locations
            let rest = lastScanned.map(locations.elements) ?? locations.makeIterator()
            let start = lastScanned
            let names = rest.lazy.map(\.key).filter { $0 != start }
                .prefix(BlockRequest.maxScanCount).prefix(bytes: bytes)
            lastScanned = names.last == locations.lastKey ? nil : names.last
            let sources = files.packs.read(names).sources.filter { !$0.location.isReplaced }
            return .read(BlockRead(sources: sources, purpose: .scan(isLast: lastScanned == nil)))
        }
    }

    /// The answer to the request of a read. A block that was freed meanwhile is not damaged.
    public func result(of content: BlockRead.Content) -> BlockResult {
        let damaged = content.failed.filter(files.packs.locations.contains)
        switch content.purpose {
        case .read(let peer): return .read(content.blocks, damaged: damaged, for: peer)
        case .scan(let isLast): return .scanned(damaged: damaged, isLast: isLast)
        }
    }

    /// The operations that must precede those of `save`. `finish` includes them.
    package mutating func willSave(_ snapshot: Snapshot) -> [FileOperation] {
        files.packs.willSave(snapshot: snapshot.point.index)
    }

    /// The operations that free the blocks which only deleted snapshots use. Call it after `compact`.
    /// `pinned` is the index of the oldest snapshot that a backup is still reading.
    public mutating func freeBlocks(pinned: LogIndex? = nil) -> [FileOperation] {
        guard let oldest = snapshots.first else { return [] }
        return files.packs.free(before: min(oldest, pinned ?? oldest))
    }
}
