/// A node's pending commands, by request number.
///
/// Numbers are added in ascending order, and mostly removed in that order. Every operation then takes
/// constant time, and none copies a command. Gaps in the numbers cost a binary search.
package struct PendingCommands: Sequence, Equatable, Sendable {
    package typealias Element = (key: UInt64, value: PendingCommand)

    private struct Link {
        let number: UInt64
        /// Its position in `values`; nil once the command is removed.
        var slot: Int?
    }

    /// Ascending. The links before `head` are removed; the one at `head` and the last one are not.
    private var links: [Link] = []
    private var head = 0
    /// In no order: the last one fills the gap that a removal leaves.
    private var values: [PendingCommand] = []
    /// The number of each of the `values`.
    private var numbers: [UInt64] = []

    /// An empty table frees the storage for more commands than this.
    private static let idleCapacity = 1_024

    package var count: Int { values.count }
    package var last: Element? { links.last.map { ($0.number, self[existing: $0.number]) } }
    package func contains(_ number: UInt64) -> Bool { slot(of: number) != nil }
    package subscript(number: UInt64) -> PendingCommand? { slot(of: number).map { values[$0] } }

    /// Accesses a command in place.
    subscript(existing number: UInt64) -> PendingCommand {
        _read { yield values[existingSlot(of: number)] }
        _modify { yield &values[existingSlot(of: number)] }
    }

    /// The lowest number above this one.
    func number(after number: UInt64) -> UInt64? {
        (position(of: number + 1)..<links.count).first { links[$0].slot != nil }
            .map { links[$0].number }
    }

    /// `number` must be higher than all others.
    mutating func append(_ command: consuming PendingCommand, number: UInt64) {
        links.append(Link(number: number, slot: values.count))
        numbers.append(number)
        values.append(command)
    }

    mutating func remove(existing number: UInt64) -> PendingCommand {
        let slot = existingSlot(of: number)
        let last = values.count - 1
        let moved = numbers.removeLast()
        if slot != last {
            numbers[slot] = moved
            links[position(of: moved)].slot = slot
        }
        links[position(of: number)].slot = nil
        let command = values.swapRemove(at: slot)
        dropRemovedLinks()
        return command
    }

    private mutating func dropRemovedLinks() {
        if links.count > 2 * count + 256 || values.isEmpty {
            links.removeAll { $0.slot == nil }
            head = 0
            if values.isEmpty, values.capacity > Self.idleCapacity { self = PendingCommands() }
        } else {
            while links[head].slot == nil { head += 1 }
            while links[links.count - 1].slot == nil { links.removeLast() }
        }
    }

    private func slot(of number: UInt64) -> Int? {
        let position = position(of: number)
        return position < links.count && links[position].number == number
            ? links[position].slot : nil
    }

    private func existingSlot(of number: UInt64) -> Int {
        guard let slot = slot(of: number) else { preconditionFailure("the command is not pending") }
        return slot
    }

    /// The first link whose number is at least this one.
    private func position(of number: UInt64) -> Int {
        guard head < links.count, number > links[head].number else { return head }
        let newest = links[links.count - 1].number
        guard number <= newest else { return links.count }
        // Without gaps, the distance to either end gives the position.
        var low = Swift.max(head, links.count - 1 - Int(newest - number))
        var high = Swift.min(links.count - 1, head + Int(number - links[head].number))
        while low < high {
            let middle = (low + high) / 2
            if links[middle].number < number { low = middle + 1 } else { high = middle }
        }
        return low
    }

    /// Iterates in ascending order.
    package struct Iterator: IteratorProtocol {
        fileprivate let table: PendingCommands
        fileprivate var position: Int

        package mutating func next() -> Element? {
            while position < table.links.count {
                let link = table.links[position]
                position += 1
                if let slot = link.slot { return (link.number, table.values[slot]) }
            }
            return nil
        }
    }

    package func makeIterator() -> Iterator { Iterator(table: self, position: head) }

    package static func == (a: Self, b: Self) -> Bool { a.elementsEqual(b, by: ==) }
}

extension PendingCommands {
    func checkInvariants(_ check: inout Invariants) {
        var previous = 0 as UInt64
        var linked = 0
        for (position, link) in links.enumerated() {
            check("commands are in the order of their numbers", previous < link.number)
            previous = link.number
            guard let slot = link.slot else { continue }
            check(
                "a command is found by its number",
                position >= head && slot < numbers.count && numbers[slot] == link.number)
            linked += 1
        }
        check("a removed command leaves no slot", values.count == linked && numbers.count == linked)
    }
}
