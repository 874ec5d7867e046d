/// A pass over the files that a start reads: the identity, the index of the packs, the newest snapshot
/// and the log. It reads the medium, and applies the checks of recovery (`BlockRequest.scanFiles`).
///
/// The node keeps writing meanwhile. So the pass covers what was durable when it began, and a file that
/// has been replaced or deleted by its end does not count as damaged.
struct FileScan: Equatable, Sendable {
    enum Item: Equatable, Sendable {
        case identity
        /// `saves` is how often the index had been saved.
        case index(file: String, saves: Int)
        case snapshot(LogIndex)
        /// `syncedLength` is nil for a segment that is complete.
        case segment(UInt64, syncedLength: Int?)

        var file: String {
            switch self {
            case .identity: DataFile.identityName
            case .index(let file, _): file
            case .snapshot(let index): DataFile.snapshotName(index)
            case .segment(let number, _): DataFile.logName(number)
            }
        }
    }

    private let identity: DirectoryIdentity
    private(set) var remaining: ArraySlice<Item>
    private(set) var failed: [Item] = []
    /// What the last step has read.
    private(set) var byteCount = 0
    /// The position in the snapshot, which alone is too large for one step.
    private var snapshot: SnapshotFileReader?

    init(_ items: [Item], identity: DirectoryIdentity) {
        remaining = items[...]
        self.identity = identity
    }

    /// Reads at least `bytes`, unless the pass ends before. Any thread may call it.
    mutating func advance(by bytes: Int, on files: some FileSource) {
        byteCount = 0
        while byteCount < bytes, let item = remaining.first {
            do {
                guard try verifyNextPart(of: item, files) else { continue }
            } catch {
                failed.append(item)
            }
            snapshot = nil
            remaining.removeFirst()
        }
    }

    /// Returns true after the last part.
    private mutating func verifyNextPart(of item: Item, _ files: some FileSource)
        throws(RecoveryError) -> Bool
    {
        let file = item.file
        var count = 0
        defer { byteCount += count }
        func read(_ range: Range<Int>) -> [UInt8]? {
            count += range.count
            return files.read(file, range, .medium)
        }
        func content(_ length: Int) throws(RecoveryError) -> [UInt8] {
            guard let bytes = read(0..<length) else { throw .unreadable(file: file) }
            return bytes
        }
        guard let length = files.length(of: file), snapshot != nil || files.sync(file) else {
            throw .unreadable(file: file)
        }
        switch item {
        case .identity:
            guard try DirectoryIdentity(decoding: try content(length)) == identity else {
                throw .corrupt(file: file, offset: 0, reason: .misplaced)
            }
        case .index:
            guard try PackIndexFile.decode(try content(length), of: file).isIntact else {
                throw .corrupt(file: file, offset: 0, reason: .malformed)
            }
        case .snapshot:
            guard snapshot == nil else { return try snapshot?.nextChunk(read) == nil }
            snapshot = try SnapshotFileReader(
                file: file, length: length, incarnation: identity.incarnation, read: read)
            return false
        case .segment(let number, let syncedLength):
            guard syncedLength != nil || mayHaveLength(length, segment: number, files) else {
                throw .corrupt(file: file, offset: length, reason: .length)
            }
            var replay = LogReplay(
                identity: identity, snapshotIndex: LogIndex(LogFormat.numberLimit),
                segmentLimit: length, evictsPayloads: true)
            let bytes = try content(syncedLength ?? length)
            _ = try replay.read(file, number: number, bytes, isLast: false)
        }
        return true
    }

    /// The next segment's header has the length. If that is damaged, its own turn will show it.
    private func mayHaveLength(_ length: Int, segment: UInt64, _ files: some FileSource) -> Bool {
        let bytes = files.read(DataFile.logName(segment + 1), 0..<SegmentHeader.size, .medium)
        guard let next = try? SegmentHeader(decoding: bytes ?? []) else { return true }
        return next.previousLength == length
    }
}

extension LogWriter {
    /// The read follows all jobs so far, because one of them may be creating the index.
    mutating func planFileScan(bytes: Int) -> StorageWork {
        guard bytes > 0 else {
            fileScan = nil
            return .deliver(.blocks(.filesScanned(damaged: [], bytes: 0, isLast: false)))
        }
        let scan = fileScan ?? FileScan(durableFiles, identity: identity)
        let read = BlockRead(sources: [], purpose: .files(scan, bytes: bytes))
        return .job(StorageJob(.write, [], then: .read(read)))
    }

    /// The result follows all jobs so far, because one of them may be replacing a damaged file.
    mutating func finishFileScan(_ scan: FileScan) -> StorageWork {
        let isLast = scan.remaining.isEmpty
        fileScan = isLast ? nil : scan
        let damaged = isLast ? scan.failed.filter(isInUse) : []
        // A new snapshot replaces all other files.
        let repair = damaged.contains(.identity) ? identity.saveOperations() : []
        let result = BlockResult.filesScanned(
            damaged: damaged.map(\.file), bytes: scan.byteCount, isLast: isLast)
        return .job(StorageJob(.write, repair, then: .result(.blocks(result))))
    }

    private var durableFiles: [FileScan.Item] {
        var items = [FileScan.Item.identity]
        for file in PackIndex.fileNames where files.packs.hasFile {
            items.append(.index(file: file, saves: files.packs.saves))
        }
        if let newest = snapshots.last { items.append(.snapshot(newest)) }
        for number in segments.map(\.number) where number <= lastSync.segment {
            let length = number == lastSync.segment ? lastSync.offset : nil
            items.append(.segment(number, syncedLength: length))
        }
        return items
    }

    private func isInUse(_ item: FileScan.Item) -> Bool {
        switch item {
        case .identity: true
        case .index(_, let saves): saves == files.packs.saves
        case .snapshot(let index): index == snapshots.last
        case .segment(let number, _): number >= segments[0].number
        }
    }
}
