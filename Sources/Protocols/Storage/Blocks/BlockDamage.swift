/// The blocks of its state that a node cannot read from its packs.
///
/// ```
/// reported ──► located in the state ──► members are asked ──► written ──► index saved
///    │                                   │   ▲
///    ▼ only a snapshot uses it           ▼   │ periodically
/// a new snapshot                     unrecoverable ──► given up by an operator
/// ```
struct BlockDamage: Equatable, Sendable {
    struct Location: Equatable, Sendable {
        let reference: BlockReference
        /// The largest `RepairReply.Lack.end` among the members' answers.
        var end: UInt64 = 0
    }

    /// At most one round is in progress. This node is its last source: it may have the block in
    /// memory, or its disk may work again.
    var repairs = Repairs<BlockName, Location>()
    private var locator = BlockLocator()
    private var needsSnapshot = false
    /// The earliest time for that snapshot.
    private var snapshotAt = Instant.zero
    /// The blocks that have been written again since the index of the packs was last saved for them.
    var unsaved: [BlockName] = []
    /// The blocks that the state has stopped using while they were damaged. The packs may still list
    /// those copies, and giving up the same messages twice makes a block with the same name.
    /// Each has the index at which that was noticed.
    private var abandoned = OrderedMap<BlockName, LogIndex>()
    /// The earliest time to save it again.
    private var saveAt = Instant.zero

    /// Further damage is recorded only if a reader waits for it. The scan reports it again.
    static let maxCount = 1 << 16

    var count: Int { repairs.count + locator.count }
    var isLocating: Bool { locator.count > 0 }
    var hasWork: Bool { count > 0 || needsSnapshot || !unsaved.isEmpty }

    func contains(_ name: BlockName) -> Bool { repairs.contains(name) || locator.contains(name) }

    /// For a block whose place in the state is not known yet.
    mutating func add(_ name: BlockName) { locator.add(name) }

    mutating func add(_ reference: BlockReference) {
        locator.remove(reference.name)
        repairs.add(reference.name, at: Location(reference: reference))
    }

    /// Looks for the blocks in one slice of the state.
    mutating func locate(in state: some StoredState) {
        let (found, hasUnused) = locator.advance(in: state)
        for reference in found { add(reference) }
        if hasUnused { needsSnapshot = true }
    }

    /// Forgets a block that the state no longer uses. Repairing it could bring back erased text, so
    /// a new snapshot makes it unnecessary instead.
    mutating func referenceInUse(_ name: BlockName, _ state: some StoredState) -> BlockReference? {
        guard let reference = repairs[name]?.reference else { return nil }
        guard state.storedBlock(at: reference) != reference else { return reference }
        repairs.remove(name)
        needsSnapshot = true
        if abandoned.count == Self.maxCount { _ = abandoned.popFirst() }
        abandoned[name] = state.summary.applied.index
        return nil
    }

    /// The packs free the blocks that no snapshot from this index on uses.
    mutating func forgetAbandoned(through index: LogIndex) {
        for (name, noticedAt) in abandoned where noticedAt <= index { abandoned[name] = nil }
    }

    /// True if the packs may have a damaged copy under this name, which the caller then replaces.
    mutating func takeAbandoned(_ name: BlockName) -> Bool {
        abandoned.removeValue(forKey: name) != nil
    }

    /// Forgets the blocks that were given up. An operator does that in the order of their names, so
    /// they are the first ones. A lap finds any others.
    mutating func forgetGivenUp(among holders: CopyHolders, _ state: some StoredState) {
        for _ in 0..<RepairRequest.maxCount {
            guard let name = repairs.failures.unrecoverable(among: holders, limit: 1).first,
                referenceInUse(name, state) == nil
            else { return }
        }
    }

    mutating func requireSnapshot() { needsSnapshot = true }

    /// True at most once per `pause`, if the snapshot must be replaced.
    mutating func takeSnapshotRequest(at now: Instant, pause: Interval) -> Bool {
        guard needsSnapshot, snapshotAt <= now else { return false }
        needsSnapshot = false
        snapshotAt = now + pause
        return true
    }

    /// The list only serves to report repairs. The index has all new copies in any case.
    mutating func addUnsaved(_ name: BlockName) {
        if unsaved.count < Self.maxCount { unsaved.append(name) }
    }

    /// True if the index may be saved now. That writes all of it, so the next save waits for a second,
    /// and for one more per 2 GiB of blocks.
    mutating func takeSaveRequest(at now: Instant, storedBytes: Int) -> Bool {
        guard saveAt <= now else { return false }
        saveAt = now + .seconds(1 + Int64(storedBytes >> 31))
        return true
    }

    func checkInvariants(_ check: inout Invariants) {
        repairs.checkInvariants(&check)
        for name in repairs.names() {
            check("a damaged block is found by its name", repairs[name]?.reference.name == name)
            check("a located block is not counted twice", !locator.contains(name))
        }
    }
}

/// Finds the rooms to which blocks belong, by walking over all histories in slices.
struct BlockLocator: Equatable, Sendable {
    /// What the current walk looks for, and what the next one will.
    private var current = OrderedMap<BlockName, Nothing>()
    private var next = OrderedMap<BlockName, Nothing>()
    private var position = BlockSweep()

    var count: Int { current.count + next.count }

    func contains(_ name: BlockName) -> Bool { current.contains(name) || next.contains(name) }

    mutating func add(_ name: BlockName) { next[name] = Nothing() }

    mutating func remove(_ name: BlockName) {
        current[name] = nil
        next[name] = nil
    }

    /// Walks one slice. `hasUnused` is true if a walk has ended without finding all of its blocks.
    mutating func advance(in state: some StoredState) -> (found: [BlockReference], hasUnused: Bool)
    {
        if current.isEmpty {
            current = next
            next = OrderedMap()
            position = BlockSweep()
        }
        let (blocks, isLast) = state.historyBlocks(from: &position)
        let found = blocks.filter { current.removeValue(forKey: $0.name) != nil }
        return (found, isLast && !exchange(&current, with: OrderedMap()).isEmpty)
    }
}
