/// The blocks in one pack file. All other bytes of the file are zeros, and holes where possible.
struct Pack: Equatable, Sendable {
    /// One copy of a block.
    struct Entry: Equatable, Sendable {
        let name: BlockName
        /// Only the snapshots between these indexes can refer to the block.
        var firstUse: LogIndex
        var lastUse: LogIndex
        let offset: UInt32
        /// The copy only waits to be freed, usually because a later pack has the block.
        var isReplaced = false

        var range: Range<Int> { Int(offset)..<Int(offset) + name.length }

        func isUsed(inAnyOf ranges: [ClosedRange<LogIndex>]) -> Bool {
            ranges.contains { firstUse <= $0.upperBound && $0.lowerBound <= lastUse }
        }
    }

    /// A step handles whole packs, so their number of blocks is limited.
    static let maxEntries = 8_192
    /// A hole extends this far into the dead bytes around it, which covers a page of any file system.
    private static let holeMargin = 64 << 10
    private static let maxLength = 1 << 33

    /// In the order of their offsets.
    var entries: [Entry] = []
    /// The total length of the entries.
    private(set) var bytes = 0
    /// The space that the file took beyond `bytes` at the last survey.
    var deadBytes = 0
    /// The value of `PackIndex.saves` when an entry was last replaced.
    var replacedAt = -1
    /// The file is from an earlier boot, so it may have been copied without its holes.
    var mayLackHoles = false
    /// Its blocks are not moved, because one has failed verification since a copy was last freed.
    var isDamaged = false

    var end: Int { entries.last?.range.upperBound ?? 0 }
    /// Everything after the last entry.
    var tail: Range<Int> { end..<Self.maxLength }

    /// All ranges that no entry covers.
    var gaps: [Range<Int>] {
        var gaps = [Range<Int>]()
        var start = 0
        for entry in entries {
            if start < entry.offset { gaps.append(start..<Int(entry.offset)) }
            start = entry.range.upperBound
        }
        return gaps + [tail]
    }

    mutating func append(_ entry: Entry) {
        entries.append(entry)
        bytes += entry.name.length
    }

    /// The position in `entries` of the one at this offset.
    func position(of offset: UInt32) -> Int {
        entries.indices.dropLast().partitioningIndex { entries[$0].offset >= offset }
    }

    /// Removes entries, and returns them with the holes that free their space.
    ///
    /// A file system frees only the pages that a single hole covers. So a hole includes the
    /// neighbors that died earlier:
    ///
    /// ```
    /// pages  |       |       |       |
    /// blocks | live | old | dead | old | live
    /// hole          |<---------------->|
    /// ```
    mutating func remove(where isDead: (Entry) -> Bool) -> (dead: [Entry], holes: [Range<Int>]) {
        let dead = entries.filter(isDead)
        guard !dead.isEmpty else { return ([], []) }
        entries = entries.filter { !isDead($0) }
        bytes -= dead.reduce(0) { $0 + $1.name.length }
        isDamaged = false
        var holes = [Range<Int>]()
        var rest = dead[...]
        for gap in gaps {
            let inside = rest.prefix { $0.offset < gap.upperBound }
            guard let first = inside.first?.range, let last = inside.last?.range else { continue }
            rest = rest.dropFirst(inside.count)
            let hole = first.lowerBound - Self.holeMargin..<last.upperBound + Self.holeMargin
            holes.append(hole.clamped(to: gap))
        }
        return (dead, holes)
    }

    static func punch(_ holes: [Range<Int>], in number: UInt32) -> [FileOperation] {
        let file = DataFile.packName(number)
        return holes.map { .punchHole(file, $0) } + [.sync(file)]
    }
}
