/// Writes `fillBytes` in evictable values, which is more than the cluster can hold, and removes none
/// of them at the end.
///
/// Sometimes it replaces a page by a small durable value, which must then outlast all evictions.
package struct CrawlerWorkload: ServiceWorkload {
    /// How many pages make up `fillBytes`.
    private static let pageCount = 96
    private static let maxBookmarks = 6

    private let options: WorkloadOptions
    private var planned: [ServiceMessage] = []
    private var nextPage = 0
    private var storedBytes = 0
    /// The keys that may have a durable value.
    private var bookmarks: [String] = []
    /// It has read them since faults stopped.
    package private(set) var isSatisfied = false

    package init(_ options: WorkloadOptions, _ id: ClientID) { self.options = options }

    package var plannedCount: Int { planned.count }

    package mutating func next(_ operation: Int, isQuiescing: Bool, _ prng: inout Prng)
        -> ServiceMessage
    {
        if isQuiescing {
            planned = []
            return .cached(keys: bookmarks + [key(max(nextPage - 1, 0))])
        }
        if planned.isEmpty { planned = plan(operation, &prng) }
        return planned.removeFirst()
    }

    private func key(_ page: Int) -> String { "\(options.keys[0])/\(page % 4)/\(page)" }

    private mutating func plan(_ operation: Int, _ prng: inout Prng) -> [ServiceMessage] {
        let recent = key(max(nextPage - 1 - prng.int(in: 0..<12), 0))
        switch prng.below(24) {
        case 0, 1: return [.cached(recent)]
        case 2: return [.cached(keys: [recent, key(0)] + bookmarks)]
        case 3: return [.cache(recent, .touch(life: nil))]
        case 4 where prng.chance(1, in: 3):
            return [.cache("\(options.keys[0])/\(prng.below(4))/", .removePrefix)]
        case 5 where bookmarks.count < Self.maxBookmarks:
            bookmarks.append(recent)
            return [.cache(recent, .put(options.value("\(operation)"), ifVersion: nil, life: nil))]
        case _ where storedBytes >= options.fillBytes: return [.cached(recent)]
        // The page becomes the newest.
        case 6 where !bookmarks.contains(recent): return [write(recent, operation, &prng)]
        default:
            let pages = nextPage..<nextPage + prng.pick([1, 1, 2, 6])
            nextPage = pages.upperBound
            return pages.map { write(key($0), operation, &prng) }
        }
    }

    private func write(_ key: String, _ operation: Int, _ prng: inout Prng) -> ServiceMessage {
        let size = prng.chance(1, in: 6) ? 100 : options.fillBytes / Self.pageCount
        let value = options.value("\(key).\(operation)".padded(toAbout: size, &prng))
        let life = prng.chance(1, in: 8) ? options.randomDuration(500..<9_000, &prng) : nil
        let flags: CacheOptions = prng.pick([.evictable, [.evictable, .binary]])
        return .cache(key, .put(value, ifVersion: nil, life: life, options: flags))
    }

    package mutating func accept(
        _ answer: ServiceMessage, to request: ServiceMessage, isQuiescing: Bool
    ) -> Bool {
        switch (request.command(to: Cache.self), answer.answer(of: Cache.self)) {
        case (.put(let value, _, _, _)?, .written?): storedBytes += value.count
        case (.touch?, .touched?), (.touch?, .absent?), (.removePrefix?, .prefixRemoved?): break
        case (nil, .value?), (nil, .absent?): break
        case (nil, .values?): if isQuiescing { isSatisfied = true }
        default: return false
        }
        return true
    }
}
