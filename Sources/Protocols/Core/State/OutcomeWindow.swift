/// The outcomes of one session's recent requests, by number.
///
/// Numbers mostly arrive in ascending order and are removed from the front, so a sorted array with
/// lazy removal is faster than a tree.
public struct OutcomeWindow: Equatable, Sendable {
    struct Item: Equatable, Sendable {
        let sequence: UInt64
        let outcome: Outcome
    }

    private var items: [Item] = []
    /// The index of the first live item.
    private var head = 0
    /// An estimate of the memory in use.
    private(set) var byteCount = 0

    static let outcomeBytes = 80

    public var count: Int { items.count - head }
    /// The lowest number that has an outcome.
    public var lowest: UInt64? { head < items.count ? items[head].sequence : nil }

    public subscript(sequence: UInt64) -> Outcome? {
        guard let last = items.last, sequence <= last.sequence else { return nil }
        let index = lowerBound(of: sequence)
        return items[index].sequence == sequence ? items[index].outcome : nil
    }

    var live: ArraySlice<Item> { items[head...] }

    /// Adds the outcome of a request that has none; returns the bytes it takes.
    mutating func insert(_ outcome: Outcome, at sequence: UInt64) -> Int {
        let item = Item(sequence: sequence, outcome: outcome)
        if let last = items.last, sequence <= last.sequence {
            items.insert(item, at: lowerBound(of: sequence))
        } else {
            items.append(item)
        }
        let bytes = outcome.byteCount
        byteCount += bytes
        return bytes
    }

    /// Replaces an outcome, if it is still stored. Returns the change in size, in bytes.
    mutating func replace(at sequence: UInt64, by outcome: Outcome) -> Int {
        let index = lowerBound(of: sequence)
        guard index < items.count, items[index].sequence == sequence else { return 0 }
        let change = outcome.byteCount - items[index].outcome.byteCount
        items[index] = Item(sequence: sequence, outcome: outcome)
        byteCount += change
        return change
    }

    /// Forgets the outcomes of lower numbers; returns the bytes they took.
    mutating func remove(below sequence: UInt64) -> Int {
        var freed = 0
        while head < items.count, items[head].sequence < sequence {
            freed += items[head].outcome.byteCount
            head += 1
        }
        if head == items.count {
            items.removeAll(keepingCapacity: true)
            head = 0
        } else if head >= 32, head * 2 >= items.count {
            items.removeFirst(head)
            head = 0
        }
        byteCount -= freed
        return freed
    }

    private func lowerBound(of sequence: UInt64) -> Int {
        (head..<items.count).partitioningIndex { items[$0].sequence >= sequence }
    }

    public static func == (a: OutcomeWindow, b: OutcomeWindow) -> Bool { a.live == b.live }
}

extension Outcome {
    /// An estimate of the memory an outcome takes in its session.
    var byteCount: Int {
        switch self {
        case .answered(let answer): OutcomeWindow.outcomeBytes + answer.count
        case .done, .sessionOpened, .waiting, .refused: OutcomeWindow.outcomeBytes
        }
    }
}

extension OutcomeWindow {
    func checkInvariants(_ check: inout Invariants, acknowledgedBelow: UInt64) {
        var (previous, bytes) = (0 as UInt64, 0)
        for item in live {
            check("acknowledged outcomes are forgotten", item.sequence >= acknowledgedBelow)
            check("outcomes are in order, one per request", item.sequence > previous)
            previous = item.sequence
            bytes += item.outcome.byteCount
        }
        check("the sizes of the outcomes add up", byteCount == bytes)
    }
}
