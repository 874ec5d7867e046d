/// If two logs have an entry with the same index and term, they are identical up to that entry
/// (Raft section 5.3).
///
/// By induction, it suffices that each pair of index and term has one content and one preceding
/// term.
package struct LogMatchingChecker: Checker {
    package static let name = "log-matching"
    /// How many entries were compared with an earlier write of the same index and term.
    package private(set) var exercised = 0

    private struct Fingerprint: Sendable {
        var term: Term
        var previous: Term
        var digest: UInt64
    }

    private struct EntryID: Hashable, Sendable {
        var index: LogIndex
        var term: Term
    }

    /// The first entry seen at each index, which is almost always the only one.
    private var first: [Fingerprint?] = []
    /// Entries of other terms at the same index.
    private var others: [EntryID: Fingerprint] = [:]

    package init() {}

    /// A node is about to persist entries that are already in its in-memory log.
    public mutating func willWrite(_ id: NodeID, _ entries: [Entry], _ node: some Replica)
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
    public mutating func restarted(_ id: NodeID, _ now: ReplicaSummary, _ node: some Replica)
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
        let local = Fingerprint(term: entry.term, previous: previous, digest: entry.contentDigest)
        let position = Int(entry.index.rawValue)
        while first.count <= position { first.append(nil) }
        guard let head = first[position] else {
            first[position] = local
            return
        }
        let known: Fingerprint
        if head.term == entry.term {
            known = head
        } else if let other = others[EntryID(index: entry.index, term: entry.term)] {
            known = other
        } else {
            others[EntryID(index: entry.index, term: entry.term)] = local
            return
        }
        exercised += 1
        try Self.require(
            known.digest == local.digest && known.previous == local.previous,
            "\(id) has a different entry \(entry.index.rawValue) of term \(entry.term.rawValue) "
                + "than the one written before: content \(hex(local.digest)) after term "
                + "\(local.previous.rawValue), not \(hex(known.digest)) after term "
                + "\(known.previous.rawValue)")
    }
}

package func hex(_ digest: UInt64) -> String { String(digest, radix: 16) }
