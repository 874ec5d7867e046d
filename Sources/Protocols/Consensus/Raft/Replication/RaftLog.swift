/// The in-memory part of the replicated log: all entries after `start`.
///
/// Indexes are consecutive and terms never decrease. `Raft` tracks which entries are durable and
/// committed. Entries are stored in fixed-length blocks, so that a log with millions of entries can
/// grow and be compacted without moving the rest.
///
/// The payload of a durable entry may be evicted. The entry keeps its other fields and its size, so
/// Raft decides the same either way.
public struct RaftLog: Equatable, Sendable {
    /// The entry before the first one in memory. It and all earlier entries are in a snapshot.
    public private(set) var start: SnapshotPoint
    /// The sum of the entries' sizes.
    public private(set) var byteCount = 0
    /// The sum of the sizes of the commands whose payloads are in memory.
    public private(set) var residentBytes = 0
    private var count = 0
    /// All blocks but the last are full.
    private var blocks: [[Entry]] = []
    /// The number of compacted entries at the start of the first block.
    private var skipped = 0
    /// A block holds 2^`blockBits` entries.
    private var blockBits = 8

    private var blockLength: Int { 1 &<< blockBits }

    /// `entries` must be consecutive and directly follow `start`.
    public init(start: SnapshotPoint = .zero, entries: [Entry] = []) {
        self.start = start
        append(entries[...])
    }

    /// The index after `start`, even if the log is empty.
    public var firstIndex: LogIndex { start.index.next }
    /// The index of the last entry, or of `start` if the log is empty.
    public var lastIndex: LogIndex { start.index + count }
    public var lastTerm: Term { blocks.last?.last?.term ?? start.term }
    public var last: SnapshotPoint { SnapshotPoint(index: lastIndex, term: lastTerm) }
    /// The last entry's timestamp; nil if the log is empty.
    public var lastStamp: ClusterTime? { blocks.last?.last?.stamp }

    /// The term at `index`. Nil unless `index` is in the log or is that of `start`.
    public func term(at index: LogIndex) -> Term? {
        if index == start.index { return start.term }
        return entry(at: index)?.term
    }

    /// Nil if the entry is compacted or beyond the end of the log.
    public func entry(at index: LogIndex) -> Entry? {
        guard index > start.index, index <= lastIndex else { return nil }
        return storedEntry(index - firstIndex)
    }

    /// The entry at a zero-based position from `firstIndex`.
    private func storedEntry(_ position: Int) -> Entry {
        let offset = skipped + position
        return blocks[offset &>> blockBits][offset & (blockLength &- 1)]
    }

    /// True if the log has an entry with this index and term (log matching, Raft section 5.3).
    public func matches(_ point: SnapshotPoint) -> Bool { term(at: point.index) == point.term }

    /// True if a log that ends at `other` is at least as up to date as this one (section 5.4.1).
    public func isCovered(by other: SnapshotPoint) -> Bool {
        other.isUpToDate(with: last)
    }

    /// The entries starting at `index`, limited to `maximumBytes`. The first one is returned even
    /// if it exceeds the limit.
    public func slice(from index: LogIndex, maximumBytes: Int) -> [Entry] {
        guard index >= firstIndex, index <= lastIndex else { return [] }
        let lower = index - firstIndex
        var upper = lower
        var bytes = 0
        while upper < count {
            bytes += storedEntry(upper).size
            if bytes > maximumBytes, upper > lower { break }
            upper += 1
        }
        return (lower..<upper).map { storedEntry($0) }
    }

    /// The total size of the entries after `index`. Takes time linear in their number.
    package func bytes(after index: LogIndex) -> Int {
        let first = min(max(index, start.index), lastIndex) - start.index
        return (first..<count).reduce(0) { $0 + storedEntry($1).size }
    }

    /// The last entry at or before `index` whose term is at most `term`. No later entry can match a
    /// log that has `term` at `index` (fast backtracking, section 5.3).
    public func lastPoint(atMost index: LogIndex, termAtMost term: Term) -> SnapshotPoint {
        var index = min(index, lastIndex)
        while index > start.index {
            let localTerm = storedEntry(index - firstIndex).term
            if localTerm <= term { return SnapshotPoint(index: index, term: localTerm) }
            index = index.previous
        }
        return start
    }

    /// The entries must directly follow the last one.
    public mutating func append(_ new: ArraySlice<Entry>) {
        for entry in new { append(entry) }
    }

    /// The entry must directly follow the last one.
    public mutating func append(_ entry: Entry) {
        precondition(
            entry.index == lastIndex.next && entry.term >= lastTerm,
            "entry \(entry.index) of \(entry.term) does not follow \(last)")
        byteCount += entry.size
        residentBytes += entry.residentSize
        count += 1
        if blocks.last?.count ?? blockLength == blockLength { blocks.append([]) }
        blocks[blocks.count - 1].append(entry)
    }

    /// Drops the entry at `index` and all after it.
    public mutating func truncate(from index: LogIndex) {
        precondition(index > start.index, "\(index) is compacted, the log starts at \(start)")
        guard index <= lastIndex else { return }
        while lastIndex >= index {
            guard let entry = blocks[blocks.count - 1].popLast() else {
                preconditionFailure("a log's last block is empty")
            }
            byteCount -= entry.size
            residentBytes -= entry.residentSize
            count -= 1
            if count == 0 || blocks[blocks.count - 1].isEmpty { blocks.removeLast() }
        }
        if count == 0 { skipped = 0 }
    }

    /// Drops the entries through `index`, which must be in the log or be that of `start`.
    public mutating func compact(through index: LogIndex) {
        guard index > start.index, let term = term(at: index) else { return }
        let drop = index - start.index
        for position in 0..<drop {
            byteCount -= storedEntry(position).size
            // The block may stay, but must not keep the payload alive.
            evict(at: firstIndex + position)
        }
        count -= drop
        skipped += drop
        start = SnapshotPoint(index: index, term: term)
        if count == 0 {
            blocks = []
            skipped = 0
        } else if skipped >= blockLength {
            blocks.removeFirst(skipped / blockLength)
            skipped %= blockLength
        }
    }

    /// Frees the payload of the entry at `index`, which must be in the log, if it is a command.
    mutating func evict(at index: LogIndex) {
        let entry = storedEntry(index - firstIndex)
        if entry.residentSize > 0 {
            replace(entry, with: entry.evicted(payloadSize: entry.payloadSize))
        }
    }

    /// Puts back the payloads of entries that were read from disk, if they are still in the log.
    mutating func load(_ entries: [Entry]) {
        for loaded in entries {
            guard let entry = entry(at: loaded.index), entry.isEvicted,
                entry == loaded.evicted(payloadSize: loaded.payloadSize)
            else { continue }
            replace(entry, with: loaded)
        }
    }

    private mutating func replace(_ old: Entry, with new: Entry) {
        residentBytes += new.residentSize - old.residentSize
        let offset = skipped + (old.index - firstIndex)
        blocks[offset &>> blockBits][offset & (blockLength &- 1)] = new
    }

    /// Drops all entries and restarts the log after `point`.
    public mutating func reset(to point: SnapshotPoint) {
        let bits = blockBits
        self = RaftLog(start: point)
        blockBits = bits
    }

    /// Moves the entries into blocks of `length`, rounded down to a power of two.
    mutating func shrinkBlocks(to length: Int) {
        guard blockLength > length else { return }
        let entries = slice(from: firstIndex, maximumBytes: .max)
        while blockLength > length { blockBits -= 1 }
        reset(to: start)
        append(entries[...])
    }

    /// The lowest index such that the entries after it, through `end`, total at most
    /// `maximumBytes`.
    public func trailingStart(before end: LogIndex, maximumBytes: Int) -> LogIndex {
        var index = end
        var bytes = 0
        while let entry = entry(at: index) {
            bytes += entry.size
            if bytes > maximumBytes { return index }
            index = index.previous
        }
        return start.index
    }

    public func digest(into digest: inout Digest) {
        digest.combine(start.index.rawValue)
        digest.combine(start.term.rawValue)
        for position in 0..<count {
            let entry = storedEntry(position)
            digest.combine(entry.term.rawValue)
            digest.combine(entry.payload)
        }
    }

    public static func == (a: RaftLog, b: RaftLog) -> Bool {
        a.start == b.start && a.count == b.count
            && (0..<a.count).allSatisfy { a.storedEntry($0) == b.storedEntry($0) }
    }
}

extension RaftLog {
    func checkInvariants(_ check: inout Invariants) {
        var previous = start
        var bytes = 0
        var resident = 0
        for (number, block) in blocks.enumerated() {
            let compacted = number == 0 ? skipped : 0
            check("every block has a live entry", block.count > compacted)
            check(
                "all blocks but the last are full",
                block.count == blockLength || number == blocks.count - 1)
            for entry in block.prefix(compacted) {
                check("a compacted entry keeps no payload", entry.residentSize == 0)
            }
            for entry in block.dropFirst(compacted) {
                check("indexes are consecutive", entry.index == previous.index.next)
                check("terms never decrease", entry.term >= previous.term)
                previous = SnapshotPoint(index: entry.index, term: entry.term)
                bytes += entry.size
                resident += entry.residentSize
            }
        }
        check("the blocks end where the log ends", previous == last)
        check("the log's sizes add up", bytes == byteCount && resident == residentBytes)
    }
}
