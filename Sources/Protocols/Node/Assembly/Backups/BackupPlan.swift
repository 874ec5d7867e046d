/// Turns a copy of a node's state into a backup that has nothing that was erased before.
///
/// ## Overview
/// The node's snapshot and log still have erased data, so a backup uses neither. It encodes the
/// state anew, and reads only the blocks that are not in memory.
///
/// ## Function
/// `finish` takes time linear in the state, so a node calls it on another thread.
///
/// A new snapshot would not do either: it needs disk space, and still has the removed jobs of
/// blocks and the stored answers.
package struct BackupPlan: Sendable {
    private var state: ReplicatedState
    package var source: BackupSource
    /// The blocks that must be read to learn their new names; nil before the first `finish`.
    private var unread: [PartlyErasedBlock]?
    /// By the names that the blocks have in the backup.
    private var cleaned = OrderedMap<BlockName, BackupWriter.Block>()

    /// The blocks of the state must stay in the source until the backup is written.
    package init(_ state: ReplicatedState, source: BackupSource) {
        self.state = state
        self.source = source
    }

    /// Nil while the source awaits the repair of a block. Call it again afterward.
    package mutating func finish() -> BackupWriter? {
        if unread == nil { unread = state.removeErasedData() }
        while let erased = unread?.last, let name = state.payloadBlock(erased.number)?.name {
            guard let block = source.read(name) else {
                return source.hasFailed ? BackupWriter(source: source) : nil
            }
            let newName = erased.cleaned(block.bytes).name
            state.services.changePayloads { $0.rename(to: newName) }
            cleaned[newName] = BackupWriter.Block(name: name, erased: erased)
            unread?.removeLast()
        }
        let blocks = namesByAge.map { cleaned[$0] ?? BackupWriter.Block(name: $0) }
        return BackupWriter(state.makeEncoder(), blocks: blocks, source: source)
    }

    /// The blocks in the order in which they were closed, which is the same on all members. The next
    /// backup then mostly adds bytes at the end, and deduplicates well. In the order of the manifest,
    /// it would differ once for every room.
    private var namesByAge: [BlockName] {
        let closed = state.rooms.closedBlocks.sorted {
            ($0.closedAt, $0.name) < ($1.closedAt, $1.name)
        }
        var known = Set<BlockName>()
        return (closed.map(\.name) + state.storedBlocks.map(\.name)).filter {
            known.insert($0).inserted
        }
    }
}

extension ReplicatedState {
    /// Removes what the state still has of erased data. Afterward, it names only the blocks that are
    /// evicted. Returns those of them that have yet to be cleaned.
    package mutating func removeErasedData() -> [PartlyErasedBlock] {
        // The copy of a block that is still in memory may not be written yet.
        _ = services.loadAll { _ in nil }
        forgetErasedAnswers()
        services.change(Images.self) { $0.removeImagesOfDeletedRooms() }
        let blocks = services.state(of: Queues.self)?.partlyErasedBlocks ?? []
        services.changePayloads { payloads in
            payloads.removeReleasedBlocks()
            for block in blocks { payloads.clean(block) }
        }
        return blocks.filter { payloadBlock($0.number) != nil }
    }
}
