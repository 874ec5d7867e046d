/// Identifies a source: `first` is the name of its queue, and `second` its ID.
public typealias SourceKey = Pair<TextKey, TextKey>

/// The sources of all queues, and the gaps that they owe.
public struct SourceTable: Equatable, Sendable {
    private struct Gaps: Equatable, Sendable {
        var rooms = OrderedMap<UniqueID, RoomGap>()
        var byteCount = 0
    }

    public private(set) var all = OrderedMap<SourceKey, JobSource>()
    /// How many more jobs all sources together may send; nil until the leader has set it.
    ///
    /// Only the leader can judge the state's size, and a burst is in the log before its verdict.
    public internal(set) var allowance: UInt64?
    /// Estimated memory use.
    private(set) var byteCount = 0
    /// The sources with each prefix, in ascending order.
    private var byPrefix = OrderedMap<TextKey, [SourceKey]>()
    /// Only for sources that have any.
    private var gaps = OrderedMap<SourceKey, Gaps>()
    /// How many sources each caller has.
    private var owners = OwnerTotals()

    private static let overheadBytes = 600

    // MARK: Sources

    /// Inserts or replaces a source, which keeps its gaps; nil removes both.
    mutating func set(_ key: SourceKey, _ source: JobSource?) {
        if let old = all[key] { account(old, key, sign: -1) }
        all[key] = source
        if let source {
            account(source, key, sign: 1)
        } else {
            byteCount -= gaps.removeValue(forKey: key)?.byteCount ?? 0
        }
    }

    /// Stores a source whose definition and creator have not changed.
    mutating func saveProgress(_ key: SourceKey, _ source: JobSource) { all[key] = source }

    private mutating func account(_ source: JobSource, _ key: SourceKey, sign: Int) {
        let names = key.first.text.utf8.count + key.second.text.utf8.count
        let content = source.definition.encoded().count + source.creator.encoded().count
        byteCount += sign * (Self.overheadBytes + names + content)
        owners.add(sign, to: source.creator?.caller)
        let prefix = TextKey(source.definition.rooms)
        let others = byPrefix[prefix] ?? []
        let keys = sign > 0 ? (others + [key]).sorted() : others.filter { $0 != key }
        byPrefix[prefix] = keys.isEmpty ? nil : keys
    }

    /// True if this caller may create another source. The last tenth is a `Reserve`.
    func hasRoom(for creator: ScheduleCreator?) -> Bool {
        guard let creator else { return all.count < Queues.maxSources }
        return Reserve.admits(
            1, held: owners[creator.caller], used: all.count, limit: Queues.maxSources)
    }

    /// The sources whose prefix starts a name.
    ///
    /// The greatest prefix that is not above the name either starts it, or differs from it at some
    /// position. All others that start the name end before that position.
    func matching(_ name: String, work: inout Int) -> [SourceKey] {
        var found: [SourceKey] = []
        var rest = name
        while let prefix = byPrefix.keyAtMost(TextKey(rest)) {
            work += 1
            if rest.utf8.starts(with: prefix.text.utf8) {
                found += byPrefix[prefix] ?? []
                guard !prefix.text.isEmpty else { break }
                rest = String(prefix.text.unicodeScalars.dropLast())
            } else {
                let pairs = zip(rest.unicodeScalars, prefix.text.unicodeScalars)
                rest = String(rest.unicodeScalars.prefix(pairs.prefix { $0 == $1 }.count))
            }
        }
        return found
    }

    /// The most sources that match one of the rooms with this prefix, not counting `excluded`.
    ///
    /// Nil if that takes a search, for which the entry has no work left. A batch cannot be split, so
    /// it could otherwise go through all sources with each of its commands.
    func overlap(under prefix: String, excluding excluded: SourceKey, _ entry: inout AppliedEntry)
        -> Int?
    {
        let isWorkSpent = entry.stopsIfWorkIsSpent()
        let above = matching(prefix, work: &entry.work).count { $0 != excluded }
        var chain = [(prefix: prefix, count: above)]
        var most = above
        for (longer, keys) in byPrefix.elements(from: TextKey(prefix + "\0")) {
            while let last = chain.last, !longer.text.utf8.starts(with: last.prefix.utf8) {
                chain.removeLast()
            }
            guard let parent = chain.last else { break }
            guard !isWorkSpent else { return nil }
            entry.work += 1
            let count = parent.count + keys.count { $0 != excluded }
            chain.append((prefix: longer.text, count: count))
            most = max(most, count)
        }
        return most
    }

    /// One page of a queue's sources.
    func page(of queue: TextKey, after: TextKey) -> QueueAnswer {
        var page: [JobSource] = []
        for (key, source) in all.elements(from: Pair(queue, after)) {
            guard key.first == queue else { break }
            guard key.second != after else { continue }
            guard page.count < Queues.maxPageCount else {
                return .sources(page, next: page.last?.id)
            }
            page.append(source)
        }
        return .sources(page, next: nil)
    }

    // MARK: Gaps

    func gaps(of key: SourceKey) -> OrderedMap<UniqueID, RoomGap> {
        gaps.read(key) { $0.rooms } ?? OrderedMap()
    }

    /// The gap of the first room after this one, wrapping around.
    func gap(of key: SourceKey, after last: UniqueID) -> (key: UniqueID, value: RoomGap)? {
        let rooms = gaps(of: key)
        return rooms.elements(from: last).first { $0.key != last } ?? rooms.first
    }

    /// Inserts, replaces or removes a gap. Returns how many the source has.
    mutating func setGap(_ gap: RoomGap?, in room: UniqueID, of key: SourceKey) -> Int {
        let (added, count) = gaps.update(key, default: Gaps()) { gaps in
            let added = (gap?.byteCount ?? 0) - (gaps.rooms[room]?.byteCount ?? 0)
            gaps.rooms[room] = gap
            gaps.byteCount += added
            return (added, gaps.rooms.count)
        }
        byteCount += added
        if count == 0 { gaps[key] = nil }
        return count
    }
}
