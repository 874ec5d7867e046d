/// The numbers of a history's deleted and lost messages, so that counting them reads no block.
///
/// As in a roaring bitmap, a page has the low bits of the numbers that share their high bits. It also
/// knows how many numbers precede it, so a count takes logarithmic time. The numbers have no epoch.
struct DeletionIndex: Equatable, Sendable {
    struct Page: Equatable, Sendable {
        /// A multiple of `pageSpan`.
        fileprivate let start: UInt64
        fileprivate var countBefore: Int
        /// Ascending, and never empty.
        fileprivate var offsets: [UInt16] = []

        var numbers: [UInt64] { offsets.map { start + UInt64($0) } }
    }

    private(set) var pages: [Page] = []
    private(set) var count = 0

    private static let pageSpan: UInt64 = 4_096

    /// Estimated memory use.
    var byteCount: Int { 2 &* count }

    /// How many numbers are at least `number`.
    func count(from number: UInt64) -> Int {
        let (page, index) = lowerBound(of: number)
        return page < pages.count ? count - pages[page].countBefore - index : 0
    }

    /// Ignores those that it has already.
    mutating func insert(_ numbers: some Sequence<UInt64>) {
        var firstChanged = pages.count
        for number in numbers {
            let (page, index) = lowerBound(of: number)
            let offset = UInt16(number % Self.pageSpan)
            if page == pages.count || pages[page].start > number {
                pages.insert(Page(start: number - UInt64(offset), countBefore: 0), at: page)
            }
            guard !pages[page].offsets.containsSorted(offset) else { continue }
            pages[page].offsets.insert(offset, at: index)
            firstChanged = min(firstChanged, page)
        }
        recount(from: firstChanged)
    }

    mutating func remove(below number: UInt64) {
        guard count(from: number) < count else { return }
        let (page, index) = lowerBound(of: number)
        pages.removeFirst(page)
        if index > 0 { pages[0].offsets.removeFirst(index) }
        if pages.first?.offsets.isEmpty == true { pages.removeFirst() }
        recount(from: 0)
    }

    /// Adds the next page of a snapshot. Returns false if it is invalid.
    mutating func restore(_ page: [UInt64], numbers: Range<UInt64>) -> Bool {
        guard let first = page.first, lowerBound(of: first).page == pages.count,
            page.allSatisfy({ numbers.contains($0) })
        else { return false }
        insert(page)
        return pages.last?.numbers == page
    }

    /// Where a number is, or would be inserted.
    private func lowerBound(of number: UInt64) -> (page: Int, index: Int) {
        let page = pages.indices.partitioningIndex { pages[$0].start + Self.pageSpan > number }
        guard page < pages.count, pages[page].start <= number else { return (page, 0) }
        return (page, pages[page].offsets.sortedIndex(of: UInt16(number % Self.pageSpan)))
    }

    private mutating func recount(from first: Int) {
        count = first > 0 ? pages[first - 1].countBefore + pages[first - 1].offsets.count : 0
        for page in first..<pages.count {
            pages[page].countBefore = count
            count += pages[page].offsets.count
        }
    }
}

extension DeletionIndex {
    func checkInvariants(_ check: inout Invariants) {
        var total = 0
        for page in pages {
            check("a page without deletions is removed", !page.offsets.isEmpty)
            check("a page counts the deletions before it", page.countBefore == total)
            total += page.offsets.count
        }
        check("the deletions add up", count == total)
    }
}
