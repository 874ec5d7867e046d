/// The outcomes of one session's recent requests, by number.
///
/// Numbers mostly arrive in ascending order and are removed from the front, so a sorted array with
/// lazy removal is faster than a tree.
public struct OutcomeWindow: Equatable, Sendable {
    private struct Item: Equatable, Sendable {
        let sequence: UInt64
        var outcome: PackedOutcome
    }

    private var items: [Item] = []
    /// The short answers of `items`.
    private var answers: [UInt8] = []
    /// The index of the first live item.
    private var head = 0
    /// An estimate of the memory in use.
    private(set) var byteCount = 0

    static let outcomeBytes = 80
    /// A longer answer has an array of its own, whose overhead is then small in proportion.
    private static let maxPackedBytes = 96

    public var count: Int { items.count - head }
    /// The lowest number that has an outcome.
    public var lowest: UInt64? { head < items.count ? items[head].sequence : nil }

    public subscript(sequence: UInt64) -> Outcome? {
        guard !isBeyondLast(sequence) else { return nil }
        let item = items[lowerBound(of: sequence)]
        return item.sequence == sequence ? item.outcome.unpacked(from: answers) : nil
    }

    /// Adds the outcome of a request that has none; returns the bytes it takes.
    mutating func insert(_ outcome: PackedOutcome, from buffer: [UInt8] = [], at sequence: UInt64)
        -> Int
    {
        let item = Item(sequence: sequence, outcome: store(outcome, from: buffer))
        if isBeyondLast(sequence) {
            items.append(item)
        } else {
            items.insert(item, at: lowerBound(of: sequence))
        }
        let bytes = outcome.byteCount
        byteCount += bytes
        return bytes
    }

    /// Replaces an outcome, if it is still stored. Returns the change in size, in bytes.
    mutating func replace(at sequence: UInt64, by outcome: Outcome) -> Int {
        let index = lowerBound(of: sequence)
        guard index < items.count, items[index].sequence == sequence else { return 0 }
        let change = PackedOutcome.plain(outcome).byteCount - items[index].outcome.byteCount
        items[index].outcome = .plain(outcome)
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
            answers.removeAll(keepingCapacity: answers.capacity <= 4_096)
            head = 0
        } else if head >= 32, head * 2 >= items.count {
            items.removeFirst(head)
            let old = exchange(&answers, with: [])
            answers.reserveCapacity(min(old.count, 4_096))
            for index in items.indices {
                let outcome = store(items[index].outcome, from: old)
                items[index].outcome = outcome
            }
            head = 0
        }
        byteCount -= freed
        return freed
    }

    /// Turns each answer into a refusal. Returns the change in size, in bytes.
    mutating func forgetAnswers() -> Int {
        var change = 0
        for item in items[head...] {
            guard case .answered = item.outcome.unpacked(from: answers) else { continue }
            change += replace(at: item.sequence, by: .refused(.alreadyAcknowledged))
        }
        return change
    }

    func encode(into writer: inout SnapshotWriter) {
        for item in items[head...] {
            writer.item {
                $0.write(item.sequence)
                item.outcome.write(from: answers, to: &$0)
            }
        }
    }

    private mutating func store(_ outcome: PackedOutcome, from buffer: [UInt8]) -> PackedOutcome {
        guard case .answer(let range) = outcome else { return outcome }
        guard range.count <= Self.maxPackedBytes else {
            return .plain(outcome.unpacked(from: buffer))
        }
        answers.append(bytes: buffer, in: range)
        return .answer(in: answers.count - range.count..<answers.count)
    }

    private func isBeyondLast(_ sequence: UInt64) -> Bool {
        items.isEmpty || sequence > items[items.count - 1].sequence
    }

    private func lowerBound(of sequence: UInt64) -> Int {
        (head..<items.count).partitioningIndex { items[$0].sequence >= sequence }
    }

    public static func == (a: OutcomeWindow, b: OutcomeWindow) -> Bool {
        if a.head == b.head, a.items == b.items, a.answers == b.answers { return true }
        return a.items[a.head...].elementsEqual(b.items[b.head...]) {
            $0.sequence == $1.sequence
                && $0.outcome.unpacked(from: a.answers) == $1.outcome.unpacked(from: b.answers)
        }
    }
}

extension PackedOutcome {
    /// An estimate of the memory an outcome takes in its session.
    fileprivate var byteCount: Int {
        switch self {
        case .answer(let range): OutcomeWindow.outcomeBytes + range.count
        case .plain(.answered(let answer)): OutcomeWindow.outcomeBytes + answer.count
        case .plain: OutcomeWindow.outcomeBytes
        }
    }
}

extension OutcomeWindow {
    func checkInvariants(_ check: inout Invariants, acknowledgedBelow: UInt64) {
        var previous = 0 as UInt64
        var bytes = 0
        for item in items[head...] {
            check("acknowledged outcomes are forgotten", item.sequence >= acknowledgedBelow)
            check("outcomes are in order, one per request", item.sequence > previous)
            previous = item.sequence
            bytes += item.outcome.byteCount
        }
        check("the sizes of the outcomes add up", byteCount == bytes)
    }
}
