/// The blocks of its state that a node cannot read from its packs (decision 0040).
///
/// ```
/// reported ──► located in the state ──► members are asked ──► repaired
///    │                                   │   ▲
///    ▼ only a snapshot uses it           ▼   │ periodically
/// a new snapshot                     unrecoverable ──► given up by an operator
/// ```
struct BlockDamage: Equatable, Sendable {
    struct Record: Equatable, Sendable {
        let reference: BlockReference
        /// The members whose last answer was that their own copy is damaged too.
        var lackedBy: [NodeID] = []
        /// The largest `RepairReply.Lack.end` among their answers.
        var end: UInt64 = 0
        /// All connected members have been asked in vain.
        var hasRepairFailed = false
        var wasUnrecoverable = false
    }

    /// Some blocks for which one member after the other is asked.
    struct Round: Equatable, Sendable {
        var names: [BlockName]
        /// The first is being asked. The last is this node, which may have the block in memory, or
        /// whose disk may work again.
        var sources: [NodeID]
        var deadline = Instant.zero
    }

    var records = OrderedMap<BlockName, Record>()
    var locator = BlockLocator()
    /// At most one.
    var round: [Round] = []
    var lastRequest: UInt64 = 0
    /// The peer that has last sent a copy is asked first.
    var preferredSource: NodeID?
    /// The record at which the next round begins; nil between two laps over all records.
    var cursor: BlockName?
    /// When the next lap begins.
    var lapAt = Instant.zero
    var needsSnapshot = false
    /// The earliest time for that snapshot.
    var snapshotAt = Instant.zero

    /// Further damage is recorded only if a reader waits for it. The scan reports it again.
    static let maxCount = 1 << 16

    var count: Int { records.count + locator.count }
    @inline(__always) var hasWork: Bool { count > 0 || needsSnapshot || !round.isEmpty }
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

    mutating func remove(_ name: BlockName) { (current[name], next[name]) = (nil, nil) }

    /// Walks one slice. `hasUnused` is true if a walk has ended without finding all of its blocks.
    mutating func advance(in state: some StoredState) -> (found: [BlockReference], hasUnused: Bool)
    {
        if current.isEmpty { (current, next, position) = (next, OrderedMap(), BlockSweep()) }
        let (blocks, isLast) = state.historyBlocks(from: &position)
        let found = blocks.filter { current.removeValue(forKey: $0.name) != nil }
        return (found, isLast && !exchange(&current, with: OrderedMap()).isEmpty)
    }
}
