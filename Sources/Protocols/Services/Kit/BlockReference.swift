/// A block of the state that has a copy in a pack.
package struct BlockReference: Equatable, Sendable {
    package enum Owner: Equatable, Sendable {
        case history(room: UniqueID)
        /// The `PayloadStore`.
        case payloads
    }

    package let owner: Owner
    /// The number of its first message, or its number in the store.
    package let number: UInt64
    package let name: BlockName

    package init(_ owner: Owner, number: UInt64, name: BlockName) {
        self.owner = owner
        self.number = number
        self.name = name
    }
}

extension BlockReference: Wire {
    package func write(to writer: inout ByteWriter) {
        let room: UniqueID? = if case .history(let room) = owner { room } else { nil }
        writer.write(fields: room, number, name)
    }

    package init(from reader: inout ByteReader) throws(DecodeError) {
        let room: UniqueID? = try reader.read()
        self.init(
            room.map(Owner.history) ?? .payloads, number: try reader.read(), name: try reader.read()
        )
    }
}

/// A walk over all blocks, in slices, that finds those to evict. The rooms come first.
package struct BlockSweep: Equatable, Sendable {
    /// What a slice has found.
    package struct Found {
        /// Blocks without a copy. They can be evicted once it is durable.
        package var written: [(reference: BlockReference, block: DataBlock)] = []
        package var evictable: [BlockReference] = []
        /// Blocks that have grown since they were evicted, and must be loaded to be written again.
        package var split: [BlockReference] = []
        /// The size of the tails that are not `long`.
        package var shortTailBytes = 0
        /// The next slice begins with the first room.
        package var isLast = true

        package init() {}
    }

    /// Which blocks are written again because they have a *tail*: messages that their copy lacks.
    package enum Tails: Comparable, Sendable {
        case never
        /// Closed blocks, and those of which the tail is an eighth. So each byte of a slow room is
        /// written about nine times at most.
        case long
        case all
    }

    package var tails = Tails.long
    package var room = UniqueID(high: 0, low: 0)
    package var sequence: UInt64 = 0
    /// The next block of the `PayloadStore`, once the rooms are done.
    package var payloadBlock: UInt64?

    package init() {}
}

/// Where the content of blocks is, in bytes.
public struct BlockSizes: Equatable, Sendable {
    /// In memory.
    @usableFromInline package var resident: Int
    /// The memory that eviction saves.
    @usableFromInline package var evicted: Int
    /// In packs, whether evicted or not.
    @usableFromInline package var stored: Int

    @inlinable
    package init(resident: Int = 0, evicted: Int = 0, stored: Int = 0) {
        self.resident = resident
        self.evicted = evicted
        self.stored = stored
    }

    @inlinable
    package mutating func replace(
        _ old: BlockSizes = BlockSizes(), with new: BlockSizes = BlockSizes()
    ) {
        resident += new.resident - old.resident
        evicted += new.evicted - old.evicted
        stored += new.stored - old.stored
    }
}
