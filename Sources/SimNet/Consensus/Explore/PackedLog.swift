/// A short log packed into two words, so that logs can be compared without a loop. For each index
/// from 1, it holds the entry's term and value in four bits each.
struct PackedLog: Equatable, Sendable, CustomStringConvertible {
    /// Entries up to here are in a snapshot; their terms and values are not known.
    var start = 0
    /// The index of the last entry.
    var last = 0
    var terms: Word = 0
    var values: Word = 0

    /// Four bits for each index, beginning with index 0.
    typealias Word = UInt128

    /// The highest index that fits.
    static let maxIndex = 31

    init() {}

    init(start: Int) {
        self.start = start
        last = start
    }

    init(_ log: RaftLog) {
        self.init(start: Int(log.start.index.rawValue))
        for index in start..<Int(log.lastIndex.rawValue) {
            guard let entry = log.entry(at: LogIndex(UInt64(index + 1))) else { break }
            append(term: entry.term.rawValue, value: PackedLog.value(of: entry))
        }
    }

    /// Packs the log that a restart would recover.
    init(_ durable: DurableState) {
        self.init(start: Int((durable.snapshot?.point.index ?? .zero).rawValue))
        for entry in durable.entries {
            append(term: entry.term.rawValue, value: PackedLog.value(of: entry))
        }
    }

    /// A four-bit value for an entry's content: 0 for a no-op, the voters of a membership entry, or
    /// a command's number. Longer commands are hashed, which distinguishes most of them.
    static func value(of entry: Entry) -> UInt64 {
        switch entry.kind {
        case .noop: 0
        case .membership: voters(of: entry)
        case .command where entry.payload.count == 1: 2 + UInt64(entry.payload[0])
        case .command: 2 + Digest(of: entry.payload).value % 13
        case .clusterVersion, .checkpoint: 15
        }
    }

    /// One bit for each of the first four members. The bootstrap entry has no payload and counts as
    /// 1.
    private static func voters(of entry: Entry) -> UInt64 {
        guard let membership = try? MembershipPayload(decoding: entry.payload) else { return 1 }
        return membership.members.reduce(0) { $0 | 1 << UInt64($1.id.rawValue - 1) } & 15
    }

    /// Appends one entry. One that does not fit is dropped, because the search prunes such states.
    mutating func append(term: UInt64, value: UInt64) {
        guard last < PackedLog.maxIndex else { return }
        last += 1
        terms |= Word(term & 15) << Word(4 * last)
        values |= Word(value & 15) << Word(4 * last)
    }

    @inline(__always)
    func term(_ index: Int) -> UInt64 { UInt64(truncatingIfNeeded: terms >> Word(4 * index)) & 15 }
    @inline(__always)
    func value(_ index: Int) -> UInt64 {
        UInt64(truncatingIfNeeded: values >> Word(4 * index)) & 15
    }

    /// The bits of the indexes in `lower + 1...upper`.
    @inline(__always)
    static func mask(after lower: Int, through upper: Int) -> Word {
        guard upper > lower else { return 0 }
        let below: Word = upper >= maxIndex ? .max : 1 << Word(4 * (upper + 1)) &- 1
        return below & ~(1 << Word(4 * (lower + 1)) &- 1)
    }

    /// True if both logs are equal at every index that both hold.
    @inline(__always)
    func agrees(with other: PackedLog) -> Bool {
        let mask = PackedLog.mask(after: max(start, other.start), through: min(last, other.last))
        return ((terms ^ other.terms) | (values ^ other.values)) & mask == 0
    }

    /// True if this log contains all of `other`, as far as entries outside snapshots show.
    @inline(__always)
    func covers(_ other: PackedLog) -> Bool { last >= other.last && agrees(with: other) }

    /// The last index at which both have an entry of the same term; 0 when there is none.
    @inline(__always)
    func lastCommon(with other: PackedLog) -> Int {
        var index = min(last, other.last)
        let lowest = max(start, other.start)
        while index > lowest {
            if term(index) == other.term(index) { return index }
            index -= 1
        }
        return 0
    }

    /// The Log Matching property: logs that share an entry are identical up to it (Raft section
    /// 5.3).
    @inline(__always)
    func matches(_ other: PackedLog) -> Bool {
        let mask = PackedLog.mask(
            after: max(start, other.start), through: lastCommon(with: other))
        return ((terms ^ other.terms) | (values ^ other.values)) & mask == 0
    }

    /// True when the entry at an index is of this term, or in a snapshot.
    @inline(__always)
    func holds(_ index: Int, term: UInt64) -> Bool {
        index <= start || index <= last && self.term(index) == term
    }

    func digest(into digest: inout Digest) {
        for word in [terms, values] {
            digest.combine(UInt64(truncatingIfNeeded: word))
            digest.combine(UInt64(truncatingIfNeeded: word >> 64))
        }
        digest.combine(last)
    }

    /// The entries with their terms, such as `[1@1 2@3]`.
    var description: String {
        var words: [String] = start > 0 ? ["…\(start)"] : []
        for index in start..<last { words.append("\(index + 1)@\(term(index + 1))") }
        return "[" + words.joined(separator: " ") + "]"
    }
}

extension Digest {
    fileprivate init(of bytes: [UInt8]) {
        self.init()
        combine(bytes)
    }
}
