/// A planned read of evicted entries, or of a snapshot's chunk. Any thread may perform it, as long
/// as it does so before any later compaction.
///
/// Everything that it returns has passed its checksum, and each entry has the index, term, stamp,
/// kind and size that the log in memory expects.
///
/// Raft knows nothing of these reads. Otherwise each state of a follower's progress would need a
/// second one that waits for the disk.
public struct StoredRead: Sendable {
    enum Source: Sendable {
        case entries([Entry], [FileIndex.Extent])
        case chunk(Int, SnapshotPoint, Range<Int>)
    }

    /// The result of a read. One of the two fields is empty.
    public struct Content: Equatable, Sendable {
        public var entries: [Entry] = []
        public var chunk: [UInt8] = []

        /// The message for which the read was planned, ready to be sent.
        public func filling(_ message: RaftMessage) -> RaftMessage {
            var message = message
            switch message.body {
            case .append(var request):
                request.entries = entries
                message.body = .append(request)
            case .snapshotChunk(var evicted):
                evicted.bytes = chunk
                evicted.isEvicted = false
                message.body = .snapshotChunk(evicted)
            default: break
            }
            return message
        }
    }

    let incarnation: Incarnation
    let source: Source

    public func perform(on files: some FileSource) throws(RecoveryError) -> Content {
        switch source {
        case .entries(var entries, let extents):
            for position in extents.indices {
                let next = position + 1 < extents.count ? extents[position + 1].first : nil
                let last = next?.previous ?? entries.last(where: \.isEvicted)?.index ?? .zero
                try load(&entries, through: last, from: extents[position], files)
            }
            return Content(entries: entries)
        case .chunk(let number, let point, let range):
            let file = DataFile.snapshotName(point.index)
            guard let bytes = files.read(file, range) else { throw .unreadable(file: file) }
            let chunk = Array(bytes[SnapshotFormat.chunkHeaderSize...])
            let seed = SnapshotFormat.seed(incarnation, point)
            guard bytes.starts(with: SnapshotFormat.header(of: chunk, number: number, seed: seed))
            else { throw .snapshotCorrupt(file: file, offset: range.lowerBound, reason: .chunk) }
            return Content(chunk: chunk)
        }
    }

    /// Fills in the evicted entries from the start of the extent through `last`.
    ///
    /// Other records are skipped without being verified. If one of them is damaged in a way that
    /// matters, the next entry that is wanted fails verification.
    private func load(
        _ entries: inout [Entry], through last: LogIndex, from extent: FileIndex.Extent,
        _ files: some FileSource
    ) throws(RecoveryError) {
        let file = DataFile.logName(extent.segment)
        // The extent may end with entries that are still being written.
        guard let length = files.length(of: file), length > extent.start,
            let bytes = files.read(file, extent.start..<min(extent.end, length))
        else { throw .unreadable(file: file) }
        let segmentSeed = LogFormat.seed(incarnation: incarnation, segment: extent.segment)
        var index = extent.first
        var seed = extent.seed
        var record = 0
        var damage: RecoveryError {
            .corrupt(file: file, offset: extent.start + record, reason: .batch)
        }
        while index <= last {
            let content = record + LogFormat.recordHeaderSize
            guard content <= bytes.count,
                case let end = content + Int(bytes.load32(at: record + 4)), end <= bytes.count
            else { throw damage }
            switch LogFormat.RecordType(rawValue: bytes[record + 8]) {
            case .batch where end - content == LogFormat.batchContentSize:
                seed = LogFormat.seed(
                    segmentSeed, boot: Boot(bytes.load64(at: content)),
                    batch: bytes.load64(at: content + 8))
            case .hardState: break
            case .entry:
                let position = index - entries[0].index
                index = index.next
                guard position >= 0, entries[position].isEvicted else { break }
                let recordSeed = LogFormat.seed(seed, offset: extent.start + record)
                guard
                    CRC32C.extend(recordSeed, bytes, in: record + 4..<end)
                        == bytes.load32(at: record),
                    let entry = entries[position].loaded(from: bytes, content..<end)
                else { throw damage }
                entries[position] = entry
            case .batch, .start, nil: throw damage
            }
            record = end
        }
    }
}

extension Entry {
    /// This evicted entry with the payload of a record; nil if the record has another entry.
    fileprivate func loaded(from bytes: [UInt8], _ content: Range<Int>) -> Entry? {
        let start = content.lowerBound
        guard content.count == LogFormat.entryHeaderSize + payloadSize,
            bytes.load64(at: start) == index.rawValue, bytes.load64(at: start + 8) == term.rawValue,
            Int64(bitPattern: bytes.load64(at: start + 16)) == stamp.nanoseconds,
            bytes[start + 24] == kind.rawValue
        else { return nil }
        return Entry(
            index: index, term: term, stamp: stamp, kind: kind,
            payload: Array(bytes[start + LogFormat.entryHeaderSize..<content.upperBound]))
    }
}
