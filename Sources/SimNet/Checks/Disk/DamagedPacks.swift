/// What faults have done to the packs of a data directory.
package struct DamagedPacks: Sendable {
    /// Every block that a fault has ever made unreadable. No other may fail a read.
    package private(set) var struck = OrderedMap<BlockName, Nothing>()
    /// A restart would undo a repair, because the index that names the new copy is not durable yet.
    package private(set) var hasUnsavedRepairs = false
    /// The struck blocks that the node has, or needs, and still cannot read.
    package private(set) var unreadable: [BlockName] = []
    /// Those of them that the node must know of, because a read has failed or an operator has asked.
    package private(set) var noticed: [BlockName] = []
    /// The packs that may hold bytes of no block.
    package private(set) var files: [String] = []
    /// The node has said that it lacks blocks of its snapshot, in this boot or an earlier one.
    package private(set) var isIncomplete = false

    package init() {}

    /// The node lacks a block, or would after a restart.
    package var needsOtherCopies: Bool { !unreadable.isEmpty || hasUnsavedRepairs }

    /// A fault has made these blocks unreadable.
    package mutating func strike(_ names: [BlockName]) {
        for name in names { struck[name] = Nothing() }
        unreadable += names
    }

    /// A fault has changed these packs.
    package mutating func strike(files names: [String]) { files += names }

    /// A read of the block has failed.
    package mutating func notice(_ name: BlockName) { noticed.append(name) }

    /// An operator asks for a verification, which must find these blocks.
    package mutating func expectVerification(toFind names: [BlockName]) { noticed = names }

    package mutating func forgetProcess() { noticed = [] }

    package mutating func beginFetching() { isIncomplete = true }

    /// The node has fetched what it could. Its state needs the `lacking` blocks, and its old snapshot
    /// may name the `freed` ones.
    package mutating func endFetching(lacking: [BlockName], freed: [BlockName]) {
        for name in freed { struck[name] = Nothing() }
        unreadable += lacking
        isIncomplete = false
    }

    /// Forgets the damage that the node has repaired, or no longer depends on. `stored` are the blocks
    /// of its state, and `isBusy` says that it has background jobs.
    package mutating func update(
        _ index: PackIndex, on disk: Disk, stored: [BlockName], isBusy: Bool
    ) {
        let needed = Set(index.names + stored)
        let names = struck.map(\.key).filter(needed.contains)
        let readable = Set(index.read(names).perform(on: DiskFiles(disk: disk)).blocks.map(\.name))
        // The writer counts the index as saved once it has planned that job.
        let mayBeSaving = needsOtherCopies && isBusy
        hasUnsavedRepairs = index.hasUnsavedCopies || mayBeSaving
        unreadable = names.filter { !readable.contains($0) }
        noticed.removeAll { readable.contains($0) || !needed.contains($0) }
    }
}
