/// The entries that any node has ever known to be committed, one per index.
///
/// It is kept for the whole run, at 24 bytes per entry, because a node may restart from an old
/// snapshot.
package struct CommittedLog: Sendable {
    struct Item: Sendable {
        var term: Term
        /// A digest of the entry's content.
        var digest: UInt64
        /// The term in which a node first knew it to be committed.
        var committedIn: Term
    }

    /// Entries up to this point are unknown. Zero for a cluster that is observed from its start.
    let base: SnapshotPoint
    private var items: [Item] = []

    package init(after base: SnapshotPoint = .zero) { self.base = base }

    package var last: LogIndex { LogIndex(base.index.rawValue + UInt64(items.count)) }

    subscript(index: LogIndex) -> Item? {
        index > base.index && index <= last ? items[index - base.index - 1] : nil
    }

    mutating func append(_ item: Item) { items.append(item) }
}
