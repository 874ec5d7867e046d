/// What faults have done to the packs of a data directory.
package struct DamagedPacks: Sendable {
    /// Every block that a fault has ever made unreadable. No other may fail a read.
    package var struck = OrderedMap<BlockName, Nothing>()
    /// A restart would undo a repair, because the index that names the new copy is not durable yet.
    package var hasUnsavedRepairs = false
    /// The struck blocks that the node has, or needs, and still cannot read.
    package var unreadable: [BlockName] = []
    /// Those of them that the node must know of, because a read has failed or an operator has asked.
    package var noticed: [BlockName] = []
    /// The packs that may hold bytes of no block.
    package var files: [String] = []
    /// The node has said that it lacks blocks of its snapshot, in this boot or an earlier one.
    package var isIncomplete = false

    package init() {}

    /// The node lacks a block, or would after a restart.
    package var needsOtherCopies: Bool { !unreadable.isEmpty || hasUnsavedRepairs }
}
