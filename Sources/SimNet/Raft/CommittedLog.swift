/// The entries that any node has ever known as committed, one for each index.
///
/// Kept for the whole run with 24 bytes per entry, because a node may restart from an early snapshot.
package struct CommittedLog: Sendable {
    struct Item: Sendable {
        /// The entry's term.
        var term: Term
        /// The entry's content.
        var digest: UInt64
        /// The term in which a node first knew it as committed.
        var committedIn: Term
    }

    /// Entries up to here are unknown; zero for a cluster that is observed from its beginning.
    let base: SnapshotPoint
    private var items: [Item] = []

    /// Makes the empty log of a cluster that is observed from here on.
    package init(after base: SnapshotPoint = .zero) { self.base = base }

    /// The last committed index.
    package var last: LogIndex { LogIndex(base.index.rawValue + UInt64(items.count)) }

    subscript(index: LogIndex) -> Item? {
        index > base.index && index <= last ? items[index - base.index - 1] : nil
    }

    mutating func append(_ item: Item) { items.append(item) }
}
