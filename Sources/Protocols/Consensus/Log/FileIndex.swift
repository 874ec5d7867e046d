/// Where the entries and the chunks of snapshots are in the files of a data directory.
///
/// It exists only in memory: recovery builds it, and `LogWriter` keeps it up to date. Entries are
/// located by extents of about 64 KiB, so a gigabyte of log needs 640 KiB.
public struct FileIndex: Equatable, Sendable {
    /// A part of a segment with consecutive entries. Those that the next extent has are replaced.
    struct Extent: Equatable, Sendable {
        let first: LogIndex
        let segment: UInt64
        /// The offset of the first entry's record.
        let start: Int
        /// The end of the last entry's record.
        var end: Int
        /// The CRC seed of the batch that the first entry belongs to.
        let seed: UInt32
    }

    /// The offset of each chunk's header in a snapshot file, and that of the trailer.
    struct SnapshotLayout: Equatable, Sendable {
        let point: SnapshotPoint
        var offsets = [SnapshotFormat.headerSize]

        mutating func add(chunkOfSize size: Int) {
            offsets.append(offsets[offsets.count - 1] + SnapshotFormat.chunkHeaderSize + size)
        }
    }

    private let incarnation: Incarnation
    private let extentBytes: Int
    private var extents: [Extent] = []
    /// The last entry of the last extent.
    private var last = LogIndex.zero
    private var snapshots: [SnapshotLayout] = []
    package internal(set) var packs = PackIndex()

    init(incarnation: Incarnation, segmentLimit: Int) {
        self.incarnation = incarnation
        extentBytes = min(64 << 10, segmentLimit / 4)
    }

    // MARK: Changes

    /// Records an entry, which replaces any at or after its index.
    mutating func add(_ index: LogIndex, segment: UInt64, record: Range<Int>, seed: UInt32) {
        let current = extents.count - 1
        if current >= 0, index == last.next, extents[current].segment == segment,
            record.lowerBound - extents[current].start < extentBytes
        {
            extents[current].end = record.upperBound
        } else {
            while let extent = extents.last, extent.first >= index { extents.removeLast() }
            extents.append(
                Extent(
                    first: index, segment: segment, start: record.lowerBound,
                    end: record.upperBound, seed: seed))
        }
        last = index
    }

    /// Forgets all entries, because the log restarts after a snapshot.
    mutating func removeEntries() { extents = [] }

    mutating func add(_ layout: SnapshotLayout) {
        snapshots.removeAll { $0.point.index == layout.point.index }
        snapshots.append(layout)
    }

    /// Records a snapshot whose chunks are in memory.
    mutating func add(_ snapshot: Snapshot) {
        var layout = SnapshotLayout(point: snapshot.point)
        for chunk in snapshot.chunks { layout.add(chunkOfSize: chunk.count) }
        add(layout)
    }

    /// Forgets the files that a compaction deletes.
    mutating func remove(segmentsBefore segment: UInt64, snapshots deleted: [LogIndex]) {
        extents.removeFirst(extents.prefix { $0.segment < segment }.count)
        snapshots.removeAll { deleted.contains($0.point.index) }
    }

    // MARK: Reads

    /// Plans the read of what a message lacks; nil if a compaction has deleted it.
    public func read(for message: RaftMessage) -> StoredRead? {
        switch message.body {
        case .append(let request): read(request.entries)
        case .snapshotChunk(let chunk): read(chunk: chunk.number, of: chunk.point)
        default: nil
        }
    }

    /// Plans the read of the evicted ones among consecutive entries; nil if a compaction has
    /// deleted one.
    public func read(_ entries: [Entry]) -> StoredRead? {
        guard let lower = entries.first(where: \.isEvicted)?.index,
            let upper = entries.last(where: \.isEvicted)?.index
        else { return StoredRead(incarnation: incarnation, source: .entries(entries, [])) }
        let start = extentCount(through: lower) - 1
        guard start >= 0, upper <= last else { return nil }
        let found = Array(extents[start..<extentCount(through: upper)])
        return StoredRead(incarnation: incarnation, source: .entries(entries, found))
    }

    /// Plans the read of a snapshot's chunk; nil if a compaction has deleted the snapshot.
    public func read(chunk number: Int, of point: SnapshotPoint) -> StoredRead? {
        guard let layout = snapshots.first(where: { $0.point == point }),
            (0..<layout.offsets.count - 1).contains(number)
        else { return nil }
        let range = layout.offsets[number]..<layout.offsets[number + 1]
        return StoredRead(incarnation: incarnation, source: .chunk(number, point, range))
    }

    /// The number of extents that begin at or before `index`.
    private func extentCount(through index: LogIndex) -> Int {
        extents.indices.partitioningIndex { extents[$0].first > index }
    }
}

extension FileIndex {
    func checkInvariants(_ check: inout Invariants, firstSegment: UInt64, end: LogPosition) {
        var index = LogIndex.zero
        var position = LogPosition(segment: firstSegment, offset: 0)
        for extent in extents {
            check(
                "extents are in the order of their entries",
                index < extent.first && extent.first <= last)
            check(
                "extents are in existing segments and do not overlap",
                position <= LogPosition(segment: extent.segment, offset: extent.start))
            index = extent.first
            position = LogPosition(segment: extent.segment, offset: extent.end)
        }
        check("extents cover only written bytes", position <= end)
        packs.checkInvariants(&check)
    }
}
