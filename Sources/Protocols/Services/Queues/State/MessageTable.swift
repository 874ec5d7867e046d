/// The messages of a queue by number.
///
/// A message is either *loose*, with its body in an array of its own, or *packed* into a block with
/// its neighbors. Loose messages are quicker to change, and packed ones need about 100 bytes less.
/// So the backlog of a long queue is packed, while short queues, messages in flight and large
/// messages are loose. Which form a message has depends on the history of the table, and shows in
/// no answer, snapshot or comparison.
struct MessageTable: Sendable {
    typealias Iterator = MergedIterator<UInt64, QueuedMessage>

    private var loose = OrderedMap<UInt64, QueuedMessage>()
    private var packed: Box<PackedMap<UInt64>>?

    /// How many messages stay loose, besides those in flight.
    static let shortLength = 16
    /// With this many loose messages, even those in flight are packed.
    static let maxLooseCount = 1_024

    @inline(__always) var packedCount: Int { packed?.value.count ?? 0 }
    @inline(__always) var count: Int { loose.count + packedCount }
    @inline(__always) var isEmpty: Bool { count == 0 }

    /// The message with the smallest number.
    var first: QueuedMessage? {
        var messages = makeIterator()
        return messages.next()?.value
    }

    var lastNumber: UInt64? {
        guard let last = packed?.value.lastKey else { return loose.lastKey }
        return Swift.max(last, loose.lastKey ?? last)
    }

    func contains(_ number: UInt64) -> Bool {
        loose.contains(number) || packed?.value[number] != nil
    }

    subscript(number: UInt64) -> QueuedMessage? {
        loose[number] ?? packed?.value[number].map(QueuedMessage.init)
    }

    /// Calls `body` with a message, without copying a loose one. Returns nil if there is none.
    @inline(__always)
    func read<Result>(_ number: UInt64, _ body: (borrowing QueuedMessage) -> Result) -> Result? {
        if let result = loose.read(number, body) { return result }
        guard let value = packed?.value[number] else { return nil }
        return body(QueuedMessage(value))
    }

    /// Calls `visit` for the messages with these ascending numbers, until it returns false. It must
    /// use the slice for the body, which the message itself may lack.
    @inline(__always)
    func forEach(
        of numbers: [UInt64], while visit: (UInt64, borrowing QueuedMessage, PayloadSlice) -> Bool
    ) {
        guard let first = numbers.first else { return }
        let blocks = packed?.value ?? PackedMap()
        var rest = blocks.elements(from: first)
        var next = rest.next()
        for number in numbers {
            // The numbers are usually neighbors, which need no search.
            if let key = next?.key, key < number {
                rest = blocks.elements(from: number)
                next = rest.next()
            }
            if let found = next, found.key == number {
                let (head, body) = QueuedMessage.split(found.value)
                guard visit(number, head, body) else { return }
                next = rest.next()
            } else if loose.read(number, { visit(number, $0, PayloadSlice($0.body)) }) == false {
                return
            }
        }
    }

    func state(of number: UInt64) -> QueuedMessage.State? {
        loose.read(number) { $0.state } ?? packed?.value[number].map(QueuedMessage.state)
    }

    // MARK: - Changes

    /// Also keeps fewer than `length` small messages loose.
    mutating func shrinkBlocks(to length: Int) {
        loose.shrinkBlocks(to: length)
    }

    /// Adds a message whose number is not in the table.
    mutating func insert(_ message: consuming QueuedMessage, _ number: UInt64, inFlight: Int) {
        let length = loose.shrunkBlockLength
        if Self.staysLoose(message, others: loose.count, inFlight: inFlight, length) {
            return loose.set(number, message)
        }
        let message = consume message
        packed.update(default: PackedMap()) {
            if let length { $0.shrinkBlocks(to: length) }
            _ = $0.set(number, expiry: nil, capacity: (message.body.bytes?.count ?? 0) + 64) {
                message.pack(into: &$0)
            } old: { _ in
                preconditionFailure("two messages have the same number")
            }
        }
    }

    mutating func remove(_ number: UInt64) -> QueuedMessage? {
        loose.removeValue(forKey: number) ?? removePacked(number)
    }

    /// Changes a message, in place if it stays loose. Does nothing if there is none.
    @inline(__always)
    mutating func update(_ number: UInt64, inFlight: Int, _ change: (inout QueuedMessage) -> Void) {
        let others = loose.count - 1
        let length = loose.shrunkBlockLength
        let staysLoose = loose.update(number) { message in
            change(&message)
            return Self.staysLoose(message, others: others, inFlight: inFlight, length)
        }
        guard staysLoose != true, var message = remove(number) else { return }
        if staysLoose == nil { change(&message) }
        insert(message, number, inFlight: inFlight)
    }

    private mutating func removePacked(_ number: UInt64) -> QueuedMessage? {
        guard packedCount > 0 else { return nil }
        let message = packed.update(default: PackedMap()) {
            $0.remove(number, old: QueuedMessage.init)
        }
        if packedCount == 0 { packed = nil }
        return message
    }

    @inline(__always)
    private static func staysLoose(
        _ message: borrowing QueuedMessage, others: Int, inFlight: Int, _ shrunkLength: Int?
    ) -> Bool {
        let (shortLength, maxLooseCount) =
            shrunkLength.map { ($0 - 2, $0 - 1) } ?? (shortLength, maxLooseCount)
        let limit = message.jobState == .active ? maxLooseCount : shortLength + inFlight
        return others < Swift.min(limit, maxLooseCount) || message.isLarge
    }
}

extension MessageTable: Sequence {
    func makeIterator() -> Iterator { elements(from: 0) }

    /// The messages whose number is greater than or equal to `number`, in ascending order.
    func elements(from number: UInt64) -> Iterator {
        let blocks = packed?.value ?? PackedMap()
        return Iterator(blocks.elements(from: number), loose.elements(from: number))
    }
}

extension MessageTable: Equatable {
    /// Compares the messages, regardless of which of them are packed.
    static func == (a: MessageTable, b: MessageTable) -> Bool {
        guard a.count == b.count else { return false }
        guard a.loose == b.loose else { return a.elementsEqual(b) { $0 == $1 } }
        return a.packed?.value == b.packed?.value
    }
}

extension MessageTable {
    func checkInvariants(_ check: inout Invariants) {
        guard let packed = packed?.value else { return }
        packed.checkInvariants(&check)
        check("a message is either loose or packed", loose.allSatisfy { packed[$0.key] == nil })
    }
}
