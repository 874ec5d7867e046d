/// The content of a block that no member can read, in terms that are the same on all of them.
public enum BlockLoss: Wire {
    /// The first messages of a block of history.
    case messages(room: UniqueID, Range<UInt64>)
    /// A block of the `PayloadStore`.
    case payloads(block: UInt64)

    /// The number after the last message; 0 for jobs.
    var end: UInt64 { if case .messages(_, let range) = self { range.upperBound } else { 0 } }

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .messages(let room, let range):
            writer.write(kind: 1, room, range.lowerBound, range.upperBound)
        case .payloads(let block): writer.write(kind: 2, block)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 1:
            let room = try reader.uniqueID()
            let first = try reader.number()
            let end = try reader.number()
            guard first < end else { throw .malformed }
            self = .messages(room: room, first..<end)
        case 2: self = .payloads(block: try reader.read())
        default: throw .malformed
        }
    }
}

/// A block that a node cannot read from its packs, for the operator.
package struct DamagedBlock: Equatable, Sendable {
    package let name: BlockName
    /// What giving it up would cost.
    package let loss: BlockLoss
    /// The members that may still have a copy. Without any, the block is unrecoverable.
    package let possibleHolders: [NodeID]
}

// Reports damage to the operator, and gives up what no member has.
extension NodeStorage {
    public var damagedBlockCount: Int { damage.count }

    /// The damaged blocks that have a new copy, which a restart would not find yet.
    package var unsavedRepairCount: Int {
        writes.reduce(damage.unsaved.count) { $0 + $1.repaired.count }
    }

    /// The committed entry that waits for a block which the connected members could not supply.
    package func stalledEntry(_ state: some StoredState) -> LogIndex? {
        let index = summary.applied.index.next
        return loads.blocks(awaitedBy: .entry(index)).contains { hasRepairFailed($0, state) }
            ? index : nil
    }

    /// The unrecoverable ones come first.
    package func damagedBlocks(limit: Int, _ state: some StoredState) -> [DamagedBlock] {
        guard damage.repairs.count > 0 else { return [] }
        let first = damage.repairs.failures.unrecoverable(among: copyHolders, limit: limit) {
            isOnlyInPacks($0, state)
        }
        let others = damage.repairs.names(limit: limit).filter { !first.contains($0) }
        return (first + others).prefix(limit).compactMap { damagedBlock($0, state) }
    }

    package func damagedBlock(_ name: BlockName, _ state: some StoredState) -> DamagedBlock? {
        guard let location = damage.repairs[name],
            let loss = state.loss(of: location.reference, extendedTo: location.end)
        else { return nil }
        let holders =
            isOnlyInPacks(name, state)
            ? damage.repairs.possibleHolders(of: name, among: copyHolders) : [configuration.id]
        return DamagedBlock(name: name, loss: loss, possibleHolders: holders)
    }

    /// Proposes to give up those of the blocks that are unrecoverable.
    mutating func giveUpBlocks(_ names: [BlockName], _ state: some StoredState) {
        guard log.isCaughtUp else { return }
        for block in names.compactMap({ damagedBlock($0, state) })
        where block.possibleHolders.isEmpty {
            emit(.giveUp(block.loss))
        }
    }

    /// A block that is in memory again, or no longer used, does not count. Only the first ones are
    /// checked for that, because there may be 65,536.
    package func unrecoverableBlockCount(_ state: some StoredState) -> Int {
        let failures = damage.repairs.failures
        guard failures.count > 0 else { return 0 }
        let first = failures.unrecoverable(among: copyHolders, limit: RepairRequest.maxCount)
        return failures.unrecoverableCount(among: copyHolders)
            - first.count { !isOnlyInPacks($0, state) }
    }

    /// See `RepairFailures.dependents`.
    package func blocks(dependingOn absent: NodeID, limit: Int, _ state: some StoredState)
        -> [BlockName]
    {
        damage.repairs.failures.dependents(of: absent, among: copyHolders, limit: limit) {
            isOnlyInPacks($0, state)
        }
    }

    /// How many damaged blocks the member may be able to supply. Repairs that a restart would undo
    /// count as one.
    package func blockCount(awaitedFrom member: NodeID) -> Int {
        let failures = damage.repairs.failures
        let open =
            damage.count - failures.count + failures.count(awaitedFrom: member, among: copyHolders)
        return max(open, hasUnsavedRepairs ? 1 : 0)
    }
}
