/// The numbers of the messages whose latest change is stored in their block, by revision.
///
/// It stays in memory, so it is packed into pages of differences between neighbors. The numbers have
/// no epoch.
///
/// It lets a client that rejoins fetch only what has changed, with one item for each message,
/// however often that is edited. Edits are no messages of their own, because clients that do not
/// know them would display them. A log of changes would keep replaced texts.
///
/// Not even a hash of an erased text is kept, because a short password can be guessed from it. So a
/// retry of such a message gets the first answer without a comparison.
struct RevisionIndex: Equatable, Sendable {
    struct Item: Equatable, Sendable {
        let revision: UInt64
        let number: UInt64
    }

    /// By their first revision.
    private(set) var pages = OrderedMap<UInt64, [UInt8]>()
    /// The lowest number and the key of each page, so that trimming visits only pages that shrink.
    private var lowestNumbers = OrderedMap<Pair<UInt64, UInt64>, Nothing>()
    private(set) var count = 0

    private static let itemsPerPage = 128

    /// Estimated memory use.
    var byteCount: Int { 6 * count }

    func items(after revision: UInt64) -> some Sequence<Item> {
        pages.elements(from: pages.keyAtMost(revision) ?? 0).lazy
            .flatMap { Self.items(in: $0.value) }.drop { $0.revision <= revision }
    }

    /// The revision must be higher than all others.
    mutating func append(_ item: Item) {
        let items = (pages.lastKey.map { take($0) } ?? []) + [item]
        put(Array(items.prefix(Self.itemsPerPage)))
        put(Array(items.dropFirst(Self.itemsPerPage)))
    }

    mutating func remove(revision: UInt64) {
        if let key = pages.keyAtMost(revision) { removeAll(in: key) { $0.revision == revision } }
    }

    mutating func remove(numbers: Range<UInt64>) {
        let keys = lowestNumbers.prefix { $0.key.first < numbers.upperBound }.map(\.key.second)
        // In this order, no page is merged into one that is still to be visited.
        for key in keys.sorted() { removeAll(in: key) { numbers.contains($0.number) } }
    }

    /// Adds the next page of a snapshot. Returns false if it is invalid.
    mutating func restore(_ page: [UInt8], revisions: Range<UInt64>, numbers: Range<UInt64>) -> Bool
    {
        let items = Self.items(in: page)
        guard (1...Self.itemsPerPage).contains(items.count), Self.page(of: items) == page else {
            return false
        }
        var last = pages.last.flatMap { Self.items(in: $0.value).last?.revision } ?? 0
        for item in items {
            guard item.revision > last, revisions.contains(item.revision),
                numbers.contains(item.number)
            else { return false }
            last = item.revision
        }
        put(items)
        return true
    }

    // MARK: Pages

    /// Merges the rest into the previous page if it fits, so that pages stay full.
    private mutating func removeAll(in key: UInt64, where isRemoved: (Item) -> Bool) {
        let rest = take(key).filter { !isRemoved($0) }
        guard let previous = pages.keyAtMost(key),
            Self.items(in: pages[previous] ?? []).count + rest.count <= Self.itemsPerPage
        else { return put(rest) }
        put(take(previous) + rest)
    }

    private mutating func take(_ key: UInt64) -> [Item] {
        let items = Self.items(in: pages.removeValue(forKey: key) ?? [])
        if let lowest = items.lazy.map({ $0.number }).min() {
            lowestNumbers[Pair(lowest, key)] = nil
        }
        count -= items.count
        return items
    }

    private mutating func put(_ items: [Item]) {
        guard let lowest = items.lazy.map({ $0.number }).min() else { return }
        pages[items[0].revision] = Self.page(of: items)
        lowestNumbers[Pair(lowest, items[0].revision)] = Nothing()
        count += items.count
    }

    private static func page(of items: [Item]) -> [UInt8] {
        var writer = ByteWriter(capacity: 3 * items.count + 8)
        var last = Item(revision: 0, number: 0)
        for item in items {
            writer.write(item.revision &- last.revision)
            writer.write(signed: Int64(bitPattern: item.number &- last.number))
            last = item
        }
        return writer.bytes
    }

    private static func items(in page: [UInt8]) -> [Item] {
        var reader = ByteReader(page)
        var items = [Item]()
        var last = Item(revision: 0, number: 0)
        items.reserveCapacity(itemsPerPage + 1)
        while let revisions = try? reader.number(), let numbers = try? reader.signed() {
            last = Item(
                revision: last.revision &+ revisions,
                number: last.number &+ UInt64(bitPattern: numbers))
            items.append(last)
        }
        return items
    }
}

extension RevisionIndex {
    func checkInvariants(_ check: inout Invariants) {
        var total = 0
        for (key, page) in pages {
            let items = Self.items(in: page)
            check("a page is found by its first revision", items.first?.revision == key)
            check(
                "trimming finds a page by its lowest number",
                lowestNumbers.contains(Pair(items.map(\.number).min() ?? 0, key)))
            total += items.count
        }
        check("a removed page is not indexed", lowestNumbers.count == pages.count)
        check("the revisions add up", count == total)
    }
}
