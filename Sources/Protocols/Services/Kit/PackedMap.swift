/// An ordered map from keys to short byte strings that may expire, without a heap object per value.
///
/// ## Overview
/// Keys and values are packed into blocks of up to 8 KiB. A block that falls below a quarter of its
/// limits is joined with a neighbor, so no pattern of removals leaves memory behind. Copies share
/// their blocks, as with `OrderedMap`.
///
/// Only the first expiry of each block is indexed. Blocks are in the order of their keys, so values
/// still expire in the order of time and then of key.
///
/// A heap object with its index entries costs 150 to 240 bytes for each item, and a packed item 50
/// to 70. An append-only arena would need a larger index, and a collector for overwritten values.
/// The layout of the blocks differs between nodes, so no answer, snapshot or digest may depend on
/// it.
public struct PackedMap<Key: PackedKey>: Sendable {
    /// By a lower bound of their keys, which is `Key.lowest` for the first. Only the last block may
    /// be sparse, and only a sole one empty.
    @usableFromInline var blocks = OrderedMap<Key, PackedBlock>()
    /// The first expiry of each block that has one, with the block's bound.
    @usableFromInline var expiries = OrderedMap<Pair<ClusterTime, Key>, Nothing>()
    @usableFromInline var total = 0

    @inlinable public init() {}

    @inlinable public var count: Int { total }
    @inlinable public var isEmpty: Bool { total == 0 }
    @inlinable public var nextExpiry: ClusterTime? { expiries.first?.key.first }

    /// The smallest of the keys that expire next.
    @inlinable public var nextExpiringKey: Key? {
        guard let bound = expiries.first?.key.second, let block = blocks[bound] else { return nil }
        return block.indexOfNextExpiry.map { block.key(at: $0) }
    }

    @inlinable public var lastKey: Key? {
        guard !isEmpty, let block = blocks.last?.value else { return nil }
        return block.key(at: block.count - 1) as Key
    }

    /// The memory of the blocks. It depends on the history of the map, so no decision may use it.
    package var allocatedBytes: Int { blocks.reduce(0) { $0 + $1.value.allocatedBytes } }

    @inlinable
    public subscript(key: Key) -> PackedValue? {
        blocks.read(atMost: key) { block in
            guard let index = key.withPackedBytes({ block.index(of: $0) }) else { return nil }
            return block.value(at: index)
        } ?? nil
    }

    /// Inserts or replaces a value, and returns the result of `old` for the value that it replaces.
    ///
    /// The key must have at most 255 bytes, and both together less than 2 KiB. `expiry` must be
    /// before the greatest time. `capacity` is the expected size of what `write` writes.
    @inlinable @discardableResult
    public mutating func set<Old>(
        _ key: Key, expiry: ClusterTime?, capacity: Int, write: (inout ByteWriter) -> Void,
        old: (PackedValue) -> Old
    ) -> Old? {
        var writer = key.withPackedBytes { bytes in
            var writer = ByteWriter(capacity: 1 + bytes.count + capacity)
            writer.write(byte: UInt8(bytes.count))
            writer.bytes.append(bytes: bytes)
            return writer
        }
        write(&writer)
        let record = writer.bytes
        precondition(record.count < 2 << 10, "a record is too large to be packed")
        if blocks.isEmpty { blocks[.lowest] = PackedBlock() }
        var result: Old?
        let limits = limits
        var successor: PackedBlock?
        changeBlock(of: key) { block, isLast in
            if let index = key.withPackedBytes({ block.index(of: $0) }) {
                result = old(block.value(at: index))
                return block.replace(at: index, with: record, expiry: expiry)
            }
            let index = key.withPackedBytes { block.lowerBound(of: $0) }
            guard isLast, index == block.count, !block.hasRoom(for: record, limits) else {
                return block.insert(record, expiry: expiry, at: index)
            }
            // Start a new block for ascending keys. Splitting and regrowing would fragment the heap.
            successor = PackedBlock(sizedLike: block)
            successor?.insert(record, expiry: expiry, at: 0)
        }
        if let successor { put(successor, at: key) }
        if result == nil { total += 1 }
        return result
    }

    /// Removes a value, and returns the result of `old` for it; nil if the key is absent.
    @inlinable @discardableResult
    public mutating func remove<Old>(_ key: Key, old: (PackedValue) -> Old) -> Old? {
        var result: Old?
        changeBlock(of: key) { block, _ in
            guard let index = key.withPackedBytes({ block.index(of: $0) }) else { return }
            result = old(block.value(at: index))
            block.remove(at: index)
        }
        if result != nil { total -= 1 }
        return result
    }

    // MARK: - Blocks

    @inlinable var limits: PackedBlock.Limits { .init(count: blocks.shrunkBlockLength) }

    /// Limits blocks to `length` records, and their bytes in proportion.
    @inlinable
    package mutating func shrinkBlocks(to length: Int) {
        blocks.shrinkBlocks(to: length)
        expiries.shrinkBlocks(to: length)
    }

    /// Changes the block that a key belongs to, then updates the index and splits or joins it.
    @inlinable
    mutating func changeBlock(
        of key: Key, _ change: (inout PackedBlock, _ isLast: Bool) -> Void
    ) {
        let hasNeighbor = blocks.count > 1
        let lastBound = blocks.lastKey
        let limits = limits
        var unbalanced: Key?
        blocks.update(atMost: key) { bound, block in
            let expiry = block.nextExpiry
            let isLast = bound == lastBound
            change(&block, isLast)
            if block.nextExpiry != expiry {
                if let expiry { expiries[Pair(expiry, bound)] = nil }
                if let next = block.nextExpiry { expiries[Pair(next, bound)] = Nothing() }
            }
            let shouldJoin = isLast ? hasNeighbor && block.count == 0 : block.isSparse(limits)
            if shouldJoin || block.isOversized(limits) { unbalanced = bound }
        }
        if let unbalanced { rebalance(unbalanced) }
    }

    @inlinable
    mutating func rebalance(_ bound: Key) {
        var block = take(bound)
        if block.isOversized(limits) { return put(block, at: bound) }
        if let previous = blocks.keyAtMost(bound) {
            var joined = take(previous)
            joined.append(block)
            put(joined, at: previous)
        } else if let next = blocks.first?.key {
            block.append(take(next))
            put(block, at: bound)
        }
    }

    @inlinable
    mutating func take(_ bound: Key) -> PackedBlock {
        guard let block = blocks.removeValue(forKey: bound) else {
            preconditionFailure("no block has this bound")
        }
        if let expiry = block.nextExpiry { expiries[Pair(expiry, bound)] = nil }
        return block
    }

    /// Adds a block, in several parts if it is oversized.
    @inlinable
    mutating func put(_ block: PackedBlock, at bound: Key) {
        guard block.isOversized(limits) else {
            blocks[bound] = block
            if let expiry = block.nextExpiry { expiries[Pair(expiry, bound)] = Nothing() }
            return
        }
        let (lower, upper) = block.halves(limits)
        put(lower, at: bound)
        put(upper, at: upper.key(at: 0))
    }
}

extension PackedMap: Sequence {
    /// Iterates in ascending key order over the map as it was when the iterator was created.
    public struct Iterator: IteratorProtocol, Sequence, Sendable {
        @usableFromInline var rest: OrderedMap<Key, PackedBlock>.Iterator
        @usableFromInline var block: PackedBlock
        @usableFromInline var index: Int

        @inlinable
        init(_ blocks: OrderedMap<Key, PackedBlock>, from key: Key) {
            rest = blocks.elements(from: blocks.keyAtMost(key) ?? key)
            let first = rest.next()?.value ?? PackedBlock()
            block = first
            index = key.withPackedBytes { first.lowerBound(of: $0) }
        }

        @inlinable
        public mutating func next() -> (key: Key, value: PackedValue)? {
            while index == block.count {
                guard let next = rest.next() else { return nil }
                block = next.value
                index = 0
            }
            defer { index += 1 }
            return (block.key(at: index), block.value(at: index))
        }
    }

    @inlinable public func makeIterator() -> Iterator { elements(from: .lowest) }

    /// The pairs whose key is greater than or equal to `key`, in ascending order.
    @inlinable public func elements(from key: Key) -> Iterator { Iterator(blocks, from: key) }
}

extension PackedMap: Equatable {
    /// Compares the pairs, regardless of how they are divided into blocks.
    @inlinable
    public static func == (a: PackedMap, b: PackedMap) -> Bool {
        guard a.count == b.count else { return false }
        return a.blocks == b.blocks || a.elementsEqual(b) { $0 == $1 }
    }
}
