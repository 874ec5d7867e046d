/// If two logs have an entry with the same index and term, they are identical up to that entry
/// (Raft section 5.3).
///
/// By induction, it suffices that each pair of index and term has one content and one preceding
/// term.
package struct LogMatching: Checker {
    package static let name = "log-matching"
    /// How many entries were compared with an earlier write of the same index and term.
    package private(set) var exercised = 0

    private struct Known: Sendable {
        var term: Term
        var previous: Term
        var digest: UInt64
    }

    private struct Place: Hashable, Sendable {
        var index: LogIndex
        var term: Term
    }

    /// The first entry seen at each index, which is almost always the only one.
    private var first: [Known?] = []
    /// Entries of other terms at the same index.
    private var others: [Place: Known] = [:]

    package init() {}

    /// A node is about to persist entries that are already in its in-memory log.
    public mutating func writes(_ id: NodeID, _ entries: [Entry], _ node: some Replica)
        throws(Violation)
    {
        guard let head = entries.first, node.term(at: head.index) == head.term,
            var previous = node.term(at: head.index.previous)
        else { return }
        for entry in entries {
            try compare(id, entry, after: previous)
            previous = entry.term
        }
    }

    /// Checks all entries that a node recovered from its disk.
    public mutating func restarted(_ id: NodeID, _ now: Glance, _ node: some Replica)
        throws(Violation)
    {
        var previous = now.start.term
        var index = now.start.index.next
        while index <= now.last.index {
            guard let entry = node.entry(at: index) else {
                throw Violation(Self.name, "\(id) has no entry \(index.rawValue) in its own log")
            }
            try compare(id, entry, after: previous)
            previous = entry.term
            index = index.next
        }
    }

    private mutating func compare(
        _ id: NodeID, _ entry: Entry, after previous: Term
    ) throws(Violation) {
        let own = Known(term: entry.term, previous: previous, digest: entry.contentDigest)
        let position = Int(entry.index.rawValue)
        while first.count <= position { first.append(nil) }
        guard let head = first[position] else {
            first[position] = own
            return
        }
        let known: Known
        if head.term == entry.term {
            known = head
        } else if let other = others[Place(index: entry.index, term: entry.term)] {
            known = other
        } else {
            others[Place(index: entry.index, term: entry.term)] = own
            return
        }
        exercised += 1
        try Self.require(
            known.digest == own.digest && known.previous == own.previous,
            "\(id) has another entry \(entry.index.rawValue) of term \(entry.term.rawValue) "
                + "than was written before: content \(hex(own.digest)) after term "
                + "\(own.previous.rawValue), not \(hex(known.digest)) after term "
                + "\(known.previous.rawValue)")
    }
}

package func hex(_ digest: UInt64) -> String { String(digest, radix: 16) }
