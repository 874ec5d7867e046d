/// A planned read of blocks from their packs. Any thread may perform it.
public struct BlockRead: Sendable {
    /// What a read has found.
    public struct Content: Sendable {
        public fileprivate(set) var blocks: [DataBlock] = []
        fileprivate(set) var failures: [Source] = []
        fileprivate(set) var sizes: [PackSurvey.Size] = []
        fileprivate var fileScan: FileScan?
        fileprivate let read: BlockRead

        /// The blocks that are unreadable, or fail their checksum.
        public var failed: [BlockName] { failures.map(\.name) }
    }

    struct Source: Equatable, Sendable {
        let name: BlockName
        let location: PackIndex.Location

        var range: Range<Int> { Int(location.offset)..<Int(location.offset) + name.length }
    }

    enum Purpose: Sendable {
        case read(for: NodeID?)
        case scan(isLast: Bool)
        case survey(suspect: UInt32?, maySave: Bool)
        /// Reads no blocks, but the other files.
        indirect case files(FileScan, bytes: Int)
    }

    let sources: [Source]
    let purpose: Purpose
    /// Blocks that are verified, but not returned.
    var checked: [Source] = []
    /// The packs to measure.
    var sizes: [PackSurvey.Size] = []
    package var mode = ReadMode.cached

    public func perform(on files: some FileSource) -> Content {
        var content = Content(read: self)
        if case .files(let scan, let bytes) = purpose {
            content.fileScan = scan
            content.fileScan?.advance(by: bytes, on: files)
        }
        var synced: [UInt32] = []
        func block(_ source: Source, _ mode: ReadMode) -> DataBlock? {
            let file = DataFile.packName(source.location.pack)
            if mode == .medium, !synced.contains(source.location.pack) {
                guard files.sync(file) else { return nil }
                synced.append(source.location.pack)
            }
            let bytes = files.read(file, source.range, mode)
            // A block may be given up for a failed read, so a bad page in the cache must not decide.
            return bytes.flatMap { DataBlock(source.name, verifying: $0) }
                ?? (mode == .cached ? block(source, .medium) : nil)
        }
        for (position, source) in (sources + checked).enumerated() {
            if let block = block(source, mode) {
                if position < sources.count { content.blocks.append(block) }
            } else {
                content.failures.append(source)
            }
        }
        for var size in sizes {
            let file = DataFile.packName(size.pack)
            size.length = files.length(of: file) ?? 0
            size.allocated = files.allocatedBytes(of: file)
            content.sizes.append(size)
        }
        return content
    }
}

extension BlockRead.Source {
    init(_ entry: Pack.Entry, in pack: UInt32) {
        self.init(name: entry.name, location: PackIndex.Location(pack: pack, offset: entry.offset))
    }
}

extension PackIndex {
    /// Plans the read of those of the blocks that the packs have.
    package func read(_ names: [BlockName], for peer: NodeID? = nil) -> BlockRead {
        let maxBytes = peer == nil ? .max : BlockRequest.maxPeerBytes
        let present = names.lazy.filter(locations.contains).prefix(bytes: maxBytes)
        return BlockRead(sources: present.compactMap(source), purpose: .read(for: peer))
    }

    fileprivate func source(of name: BlockName) -> BlockRead.Source? {
        (survey.moving[name] ?? locations[name]).map { BlockRead.Source(name: name, location: $0) }
    }

    /// False if the block has been freed, moved or repaired since its read was planned.
    func isCurrent(_ planned: BlockRead.Source) -> Bool { source(of: planned.name) == planned }
}

extension LogWriter {
    mutating func planScan(bytes: Int) -> BlockRead {
        let locations = files.packs.locations
        let rest = lastScanned.map(locations.elements) ?? locations.makeIterator()
        let start = lastScanned
        let names = rest.lazy.map(\.key).filter { $0 != start }
            .prefix(bytes > 0 ? BlockRequest.maxScanCount : 0).prefix(bytes: bytes)
        lastScanned = names.last == locations.lastKey ? nil : names.last
        return BlockRead(
            sources: [], purpose: .scan(isLast: lastScanned == nil),
            checked: names.compactMap(files.packs.source), mode: .medium)
    }

    /// The work that follows a read of blocks. A block that was freed meanwhile is not damaged, and
    /// one that has moved is read again.
    public mutating func finished(_ content: BlockRead.Content) -> [StorageWork] {
        let damaged = content.failures.filter(files.packs.isCurrent).map(\.name)
        switch content.read.purpose {
        case .read(let peer):
            guard content.failed.count(where: files.packs.contains) == damaged.count else {
                return [.readBlocks(files.packs.read(content.read.sources.map(\.name), for: peer))]
            }
            return [.deliver(.blocks(.read(content.blocks, damaged: damaged, for: peer)))]
        case .scan(let isLast):
            return [.deliver(.blocks(.scanned(damaged: damaged, isLast: isLast)))]
        case .survey(let suspect, let maySave):
            return finishSurvey(content, suspect: suspect, maySave: maySave)
        case .files(let planned, _): return [finishFileScan(content.fileScan ?? planned)]
        }
    }
}
