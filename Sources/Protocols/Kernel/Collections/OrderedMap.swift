/// A unit type. An `OrderedMap` with `Nothing` as its value is a set.
public struct Nothing: Hashable, Sendable {
    @inlinable public init() {}
}

/// A composite key, ordered lexicographically, for range queries by `first` in an `OrderedMap`.
public struct Pair<First: Comparable & Sendable, Second: Comparable & Sendable>: Comparable,
    Sendable
{
    public let first: First
    public let second: Second

    public init(_ first: First, _ second: Second) {
        self.first = first
        self.second = second
    }

    @inline(__always)
    public static func < (a: Pair, b: Pair) -> Bool {
        a.first == b.first ? a.second < b.second : a.first < b.first
    }
}

extension OrderedMap {
    /// The second components of all keys that begin with `first`. `lowest` must be a lower bound
    /// for them.
    public func secondKeys<First, Second>(of first: First, from lowest: Second) -> [Second]
    where Key == Pair<First, Second> {
        var found: [Second] = []
        for (pair, _) in elements(from: Pair(first, lowest)) {
            guard pair.first == first else { break }
            found.append(pair.second)
        }
        return found
    }
}

/// An ordered map stored in sorted blocks. It uses no hashing and stays fast at a million keys.
///
/// ## Overview
/// A block holds at most 256 pairs, or 32 if the values are large. An array of separators locates
/// the block. Lookup is O(log n); insertion and removal move the pairs of at most one block.
///
/// Copies share their blocks, so the first write after a copy duplicates only the list of blocks
/// and the block that it modifies. Large maps use longer blocks, which keeps both costs near the
/// square root of the number of pairs. For a few dozen keys, `SortedMap` is faster.
public struct OrderedMap<Key: Comparable, Value> {
    public typealias Element = (key: Key, value: Value)

    /// A struct rather than a tuple, because Swift copies an array of structs several times as
    /// fast.
    @usableFromInline
    struct Block {
        @usableFromInline var keys: [Key]
        @usableFromInline var values: [Value]

        @inlinable
        init(keys: [Key], values: [Value]) {
            self.keys = keys
            self.values = values
        }

        @inlinable @inline(__always)
        mutating func insert(_ key: Key, _ value: consuming Value, at offset: Int) {
            keys.append(key)
            values.append(value)
            guard offset < keys.count - 1 else { return }
            keys.moveLast(to: offset)
            values.moveLast(to: offset)
        }

        @inlinable @inline(__always)
        mutating func remove(at offset: Int) -> Value {
            keys.remove(at: offset)
            return MemoryLayout<Value>.size == 0 ? values.removeLast() : values.remove(at: offset)
        }
    }

    /// All keys of block `i` are less than `separators[i]`, and no key of block `i + 1` is. No
    /// block is empty, except that an empty map may keep one small block for reuse.
    @usableFromInline var separators: [Key] = []
    @usableFromInline var blocks: [Block] = []
    @usableFromInline var total: UInt32 = 0
    /// Set by `shrinkBlocks`, and otherwise 0. It shares a word with `total`.
    @usableFromInline var shrunkLength: UInt32 = 0

    @inlinable public var count: Int { Int(total) }

    /// The maximum number of pairs in a block.
    @inlinable var blockLimit: Int {
        Swift.max(
            shrunkBlockLength ?? (MemoryLayout<Value>.stride > 64 ? 32 : 256), blocks.count / 16)
    }
    @inlinable var mergeBelow: Int { Swift.max(2, blockLimit / 4) }
    @inlinable var mergedLimit: Int { Swift.max(2, blockLimit / 4 * 3) }

    @inlinable public init() {}

    @inlinable public var isEmpty: Bool { total == 0 }

    /// The pair with the smallest key.
    @inlinable public var first: Element? {
        guard !isEmpty, let block = blocks.first else { return nil }
        return (block.keys[0], block.values[0])
    }

    /// The pair with the largest key.
    @inlinable public var last: Element? {
        guard !isEmpty, let block = blocks.last else { return nil }
        return (block.keys[block.keys.count - 1], block.values[block.values.count - 1])
    }

    /// The largest key, without a copy of its value.
    @inlinable public var lastKey: Key? { isEmpty ? nil : blocks[blocks.count - 1].keys.last }

    /// Assigning nil removes the key.
    @inlinable
    public subscript(key: Key) -> Value? {
        get {
            guard let position = find(key) else { return nil }
            return blocks[position.block].values[position.offset]
        }
        set {
            if let value = consume newValue { set(key, value) } else { removeValue(forKey: key) }
        }
    }

    /// Inserts or replaces a value, without copying it.
    @inlinable
    package mutating func set(_ key: Key, _ value: consuming Value) {
        let position = lowerBound(of: key)
        if hasKey(key, at: position) {
            blocks[position.block].values[position.offset] = value
        } else {
            insert(key, value, at: position)
        }
    }

    @inlinable public func contains(_ key: Key) -> Bool { find(key) != nil }

    /// The number of keys in a range. The cost is proportional to its blocks.
    @inlinable
    package func count(in range: Range<Key>) -> Int {
        let low = lowerBound(of: range.lowerBound)
        let high = lowerBound(of: range.upperBound)
        return blocks[low.block..<high.block].reduce(high.offset - low.offset) {
            $0 + $1.keys.count
        }
    }

    /// The largest key that is less than or equal to `key`.
    @inlinable
    public func keyAtMost(_ key: Key) -> Key? {
        find(atMost: key).map { blocks[$0.block].keys[$0.offset] }
    }

    /// Like `read`, for the largest key that is less than or equal to `key`.
    @inlinable
    public func read<Result>(atMost key: Key, _ body: (borrowing Value) -> Result) -> Result? {
        guard let position = find(atMost: key) else { return nil }
        return body(blocks[position.block].values[position.offset])
    }

    /// Modifies the value of the largest key that is less than or equal to `key`, if there is one.
    @inlinable
    public mutating func update(atMost key: Key, _ body: (Key, inout Value) -> Void) {
        guard let position = find(atMost: key) else { return }
        let found = blocks[position.block].keys[position.offset]
        body(found, &blocks[position.block].values[position.offset])
    }

    /// Calls `body` with the value of `key` without copying it. Returns nil if the key is absent.
    @inlinable
    public func read<Result>(_ key: Key, _ body: (borrowing Value) -> Result) -> Result? {
        guard let position = find(key) else { return nil }
        return body(blocks[position.block].values[position.offset])
    }

    /// Calls `body` with the value of the smallest key without copying it. Returns nil if the map
    /// is empty.
    @inlinable
    public func readFirst<Result>(_ body: (borrowing Value) -> Result) -> Result? {
        isEmpty ? nil : body(blocks[0].values[0])
    }

    /// Modifies the value of `key` in place. Returns nil and does nothing if the key is absent.
    @inlinable @discardableResult
    public mutating func update<Result>(_ key: Key, _ body: (inout Value) -> Result) -> Result? {
        guard let position = find(key) else { return nil }
        return body(&blocks[position.block].values[position.offset])
    }

    /// Modifies the value of `key` in place, first inserting `initial` if the key is absent.
    @inlinable @discardableResult
    public mutating func update<Result>(
        _ key: Key, default initial: @autoclosure () -> Value, _ body: (inout Value) -> Result
    ) -> Result {
        var position = lowerBound(of: key)
        if !hasKey(key, at: position) { position = insert(key, initial(), at: position) }
        return body(&blocks[position.block].values[position.offset])
    }

    @inlinable @discardableResult
    public mutating func removeValue(forKey key: Key) -> Value? {
        guard let position = find(key) else { return nil }
        return remove(at: position)
    }

    /// Removes and returns the pair with the smallest key.
    @inlinable @discardableResult
    public mutating func popFirst() -> Element? {
        isEmpty ? nil : (blocks[0].keys[0], remove(at: (block: 0, offset: 0)))
    }

    @inlinable
    public mutating func removeAll() {
        separators.removeAll()
        blocks.removeAll()
        total = 0
    }

    // MARK: - Simulation

    @inlinable package var shrunkBlockLength: Int? { shrunkLength == 0 ? nil : Int(shrunkLength) }

    /// Limits blocks to `length` pairs, at least 2, so that even a small map splits and merges them.
    /// A longer block is split by the next insertion into it.
    @inlinable
    package mutating func shrinkBlocks(to length: Int) { shrunkLength = UInt32(length) }

    /// Modifies all values in place.
    @inlinable
    package mutating func updateAll(_ body: (inout Value) -> Void) {
        for block in blocks.indices {
            for offset in blocks[block].values.indices { body(&blocks[block].values[offset]) }
        }
    }

    // MARK: - Positions

    @usableFromInline typealias Position = (block: Int, offset: Int)

    /// Counts the keys of a sorted array that satisfy `isBefore`. The binary search is branchless,
    /// because the processor would mispredict half of its branches.
    @inlinable @inline(__always)
    static func count(in keys: [Key], _ isBefore: (Key) -> Bool) -> Int {
        keys.withUnsafeBufferPointer { keys in
            var low = 0
            var rest = keys.count
            // Fast path: sequence numbers and times mostly arrive in ascending order.
            guard rest > 0, !isBefore(keys[rest &- 1]) else { return rest }
            while rest > 1 {
                let half = rest >> 1
                low &+= isBefore(keys[low &+ half &- 1]) ? half : 0
                rest &-= half
            }
            return low
        }
    }

    /// The position at which `key` is or would be inserted. The offset may be one past the end of
    /// its block.
    @inlinable
    func lowerBound(of key: Key) -> Position {
        guard !blocks.isEmpty else { return (block: 0, offset: 0) }
        let block = Self.count(in: separators) { !(key < $0) }
        return (block: block, offset: Self.count(in: blocks[block].keys) { $0 < key })
    }

    @inlinable
    func hasKey(_ key: Key, at position: Position) -> Bool {
        position.block < blocks.count && position.offset < blocks[position.block].keys.count
            && blocks[position.block].keys[position.offset] == key
    }

    @inlinable
    func find(_ key: Key) -> Position? {
        let position = lowerBound(of: key)
        return hasKey(key, at: position) ? position : nil
    }

    @inlinable
    func find(atMost key: Key) -> Position? {
        guard !isEmpty else { return nil }
        let block = Self.count(in: separators) { !(key < $0) }
        let end = Self.count(in: blocks[block].keys) { !(key < $0) }
        if end > 0 { return (block: block, offset: end - 1) }
        return block > 0 ? (block: block - 1, offset: blocks[block - 1].keys.count - 1) : nil
    }

    /// Inserts a key that is absent and returns its position.
    @inlinable @discardableResult
    mutating func insert(_ key: Key, _ value: consuming Value, at target: Position) -> Position {
        var position = target
        total += 1
        if blocks.isEmpty {
            blocks.append(Block(keys: [], values: []))
        } else if blocks[position.block].keys.count >= blockLimit {
            position = makeRoom(for: key, at: position)
        }
        blocks[position.block].insert(key, value, at: position.offset)
        return position
    }

    @inlinable
    mutating func remove(at position: Position) -> Value {
        total -= 1
        let value = blocks[position.block].remove(at: position.offset)
        let size = blocks[position.block].keys.count
        if blocks.count == 1, size > 0 || blocks[0].keys.capacity <= 16 { return value }
        if size == 0 {
            blocks.remove(at: position.block)
            if !separators.isEmpty { separators.remove(at: Swift.max(0, position.block - 1)) }
        } else if size < mergeBelow {
            // Try both neighbors, or removals in ascending order could leave one pair per block.
            if position.block + 1 < blocks.count { merge(position.block) }
            if position.block > 0 { merge(position.block - 1) }
        }
        return value
    }

    /// Merges a block with the next one if the result is small enough.
    @inlinable
    mutating func merge(_ blockIndex: Int) {
        let size = blocks[blockIndex].keys.count + blocks[blockIndex + 1].keys.count
        if size <= mergedLimit { join(blockIndex) }
    }

    // MARK: - Changing the list of blocks

    // These run about once per block, and are not specialized. Otherwise the compiler would optimize
    // them, and the array methods that they call, again for each of nearly 200 kinds of map.

    /// Returns the new position of a key that belongs into a full block.
    @usableFromInline @_semantics("optimize.sil.specialize.generic.never")
    mutating func makeRoom(for key: Key, at position: Position) -> Position {
        let size = blocks[position.block].keys.count
        // Start a new block for ascending keys. Splitting would leave every block half full.
        if position.block == blocks.count - 1, position.offset == size {
            var block = Block(keys: [], values: [])
            block.keys.reserveCapacity(size)
            block.values.reserveCapacity(size)
            separators.append(key)
            blocks.append(block)
            return (block: blocks.count - 1, offset: 0)
        }
        let full = blocks[position.block]
        let half = size / 2
        let upper = Block(keys: Array(full.keys[half...]), values: Array(full.values[half...]))
        // Copy the lower half too. It may never grow again, and would keep twice the capacity.
        blocks[position.block] = Block(
            keys: Array(full.keys[..<half]), values: Array(full.values[..<half]))
        separators.insert(upper.keys[0], at: position.block)
        blocks.insert(upper, at: position.block + 1)
        if position.offset > half {
            return (block: position.block + 1, offset: position.offset - half)
        }
        return position
    }

    /// Moves the pairs of the next block into this one.
    @usableFromInline @_semantics("optimize.sil.specialize.generic.never")
    mutating func join(_ blockIndex: Int) {
        let next = blocks.remove(at: blockIndex + 1)
        separators.remove(at: blockIndex)
        blocks[blockIndex].keys.append(contentsOf: next.keys)
        blocks[blockIndex].values.append(contentsOf: next.values)
    }
}

extension OrderedMap: Sequence {
    /// Iterates in ascending key order over the map as it was when the iterator was created.
    ///
    /// It lets go of the blocks behind it. A snapshot therefore keeps the old version of a block that
    /// is written to only until it has passed that block.
    public struct Iterator: IteratorProtocol, Sequence {
        @usableFromInline var blocks: [Block]
        @usableFromInline var position: Position
        /// How many of `blocks` the iterator has finished.
        @usableFromInline var visited = 0

        @inlinable init(blocks: [Block], position: Position) {
            self.blocks = blocks
            self.position = position
        }

        @inlinable
        public mutating func next() -> Element? {
            while position.block < blocks.count {
                if position.offset < blocks[position.block].keys.count {
                    defer { position.offset += 1 }
                    return (
                        blocks[position.block].keys[position.offset],
                        blocks[position.block].values[position.offset]
                    )
                }
                position = (block: position.block + 1, offset: 0)
                visited += 1
                // Waiting for a share of the blocks amortizes the copy.
                if visited > 2 + blocks.count / 32 { releaseVisited() }
            }
            return nil
        }

        @usableFromInline @_semantics("optimize.sil.specialize.generic.never")
        mutating func releaseVisited() {
            blocks = Array(blocks[position.block...])
            position.block = 0
            visited = 0
        }
    }

    @inlinable
    public func makeIterator() -> Iterator {
        Iterator(blocks: blocks, position: (block: 0, offset: 0))
    }

    /// The pairs whose key is greater than or equal to `key`, in ascending order.
    @inlinable
    public func elements(from key: Key) -> Iterator {
        Iterator(blocks: blocks, position: lowerBound(of: key))
    }

    @inlinable public var underestimatedCount: Int { count }
}

extension OrderedMap.Block: Sendable where Key: Sendable, Value: Sendable {}
extension OrderedMap.Iterator: Sendable where Key: Sendable, Value: Sendable {}
extension OrderedMap: Sendable where Key: Sendable, Value: Sendable {}

extension OrderedMap: Equatable where Value: Equatable {
    /// Compares the pairs, regardless of how they are divided into blocks.
    ///
    /// Not specialized: nearly every kind of map is part of an `Equatable` state, but only tests and
    /// invariants compare them.
    @_semantics("optimize.sil.specialize.generic.never")
    public static func == (a: OrderedMap, b: OrderedMap) -> Bool {
        guard a.count == b.count else { return false }
        let isCopy = a.blocks.withUnsafeBufferPointer { buffer in
            b.blocks.withUnsafeBufferPointer { $0.baseAddress == buffer.baseAddress }
        }
        if isCopy { return true }
        var others = b.makeIterator()
        for (key, value) in a {
            guard let other = others.next(), other.key == key, other.value == value else {
                return false
            }
        }
        return true
    }
}

extension Array {
    /// With `append`, this replaces `insert`, which copies its element.
    @inlinable
    mutating func moveLast(to index: Int) {
        precondition(indices.contains(index))
        withUnsafeMutableBufferPointer {
            let slot = $0.baseAddress! + index
            let distance = $0.count - 1 - index
            let last = (slot + distance).move()
            (slot + 1).moveInitialize(from: slot, count: distance)
            slot.initialize(to: last)
        }
    }
}
