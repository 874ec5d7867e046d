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

    public static func < (a: Pair, b: Pair) -> Bool { (a.first, a.second) < (b.first, b.second) }
}

extension OrderedMap {
    /// The second components of all keys that begin with `first`. `lowest` must be a lower bound
    /// for them.
    public func partners<First, Second>(of first: First, from least: Second) -> [Second]
    where Key == Pair<First, Second> {
        var found: [Second] = []
        for (pair, _) in elements(from: Pair(first, least)) {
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
    }

    /// All keys of block `i` are less than `separators[i]`, and no key of block `i + 1` is. No
    /// block is empty, except that an empty map may keep one small block for reuse.
    @usableFromInline var separators: [Key] = []
    @usableFromInline var blocks: [Block] = []
    @usableFromInline var total = 0

    @inlinable public var count: Int { total }

    /// The maximum number of pairs in a block.
    @inlinable var blockLimit: Int {
        Swift.max(MemoryLayout<Value>.stride > 64 ? 32 : 256, blocks.count / 16)
    }
    @inlinable var mergeBelow: Int { blockLimit / 4 }
    @inlinable var mergedLimit: Int { blockLimit / 4 * 3 }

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

    /// Assigning nil removes the key.
    @inlinable
    public subscript(key: Key) -> Value? {
        get {
            guard let place = find(key) else { return nil }
            return blocks[place.block].values[place.offset]
        }
        set {
            guard let newValue else {
                removeValue(forKey: key)
                return
            }
            let place = lowerBound(of: key)
            if holds(key, at: place) {
                blocks[place.block].values[place.offset] = newValue
            } else {
                insert(key, newValue, at: place)
            }
        }
    }

    @inlinable public func contains(_ key: Key) -> Bool { find(key) != nil }

    /// The largest key that is less than or equal to `key`.
    @inlinable
    public func keyAtMost(_ key: Key) -> Key? {
        let place = lowerBound(of: key)
        if holds(key, at: place) { return key }
        if place.offset > 0 { return blocks[place.block].keys[place.offset - 1] }
        return place.block > 0 ? blocks[place.block - 1].keys.last : nil
    }

    /// Calls `body` with the value of `key` without copying it. Returns nil if the key is absent.
    @inlinable
    public func read<Result>(_ key: Key, _ body: (borrowing Value) -> Result) -> Result? {
        guard let place = find(key) else { return nil }
        return body(blocks[place.block].values[place.offset])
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
        guard let place = find(key) else { return nil }
        return body(&blocks[place.block].values[place.offset])
    }

    /// Modifies the value of `key` in place, first inserting `initial` if the key is absent.
    @inlinable @discardableResult
    public mutating func update<Result>(
        _ key: Key, default initial: @autoclosure () -> Value, _ body: (inout Value) -> Result
    ) -> Result {
        var place = lowerBound(of: key)
        if !holds(key, at: place) { place = insert(key, initial(), at: place) }
        return body(&blocks[place.block].values[place.offset])
    }

    @inlinable @discardableResult
    public mutating func removeValue(forKey key: Key) -> Value? {
        guard let place = find(key) else { return nil }
        return remove(at: place).value
    }

    /// Removes and returns the pair with the smallest key.
    @inlinable @discardableResult
    public mutating func popFirst() -> Element? {
        isEmpty ? nil : remove(at: (block: 0, offset: 0))
    }

    @inlinable
    public mutating func removeAll() {
        separators.removeAll()
        blocks.removeAll()
        total = 0
    }

    // MARK: - Positions

    @usableFromInline typealias Place = (block: Int, offset: Int)

    /// Counts the keys of a sorted array that satisfy `isBefore`. The binary search is branchless,
    /// because the processor would mispredict half of its branches.
    @inlinable @inline(__always)
    static func count(in keys: [Key], _ isBefore: (Key) -> Bool) -> Int {
        keys.withUnsafeBufferPointer { keys in
            var (low, rest) = (0, keys.count)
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
    func lowerBound(of key: Key) -> Place {
        guard !blocks.isEmpty else { return (block: 0, offset: 0) }
        let block = Self.count(in: separators) { !(key < $0) }
        return (block: block, offset: Self.count(in: blocks[block].keys) { $0 < key })
    }

    @inlinable
    func holds(_ key: Key, at place: Place) -> Bool {
        place.block < blocks.count && place.offset < blocks[place.block].keys.count
            && blocks[place.block].keys[place.offset] == key
    }

    @inlinable
    func find(_ key: Key) -> Place? {
        let place = lowerBound(of: key)
        return holds(key, at: place) ? place : nil
    }

    /// Inserts a key that is absent and returns its position.
    @inlinable @discardableResult
    mutating func insert(_ key: Key, _ value: Value, at wanted: Place) -> Place {
        var place = wanted
        total += 1
        let size = blocks.isEmpty ? 0 : blocks[place.block].keys.count
        if blocks.isEmpty || size >= blockLimit {
            // Start a new block for ascending keys. Splitting would leave every block half full.
            if place.block >= blocks.count - 1, place.offset == size {
                var block = Block(keys: [], values: [])
                if !blocks.isEmpty {
                    separators.append(key)
                    block.keys.reserveCapacity(size)
                    block.values.reserveCapacity(size)
                }
                block.keys.append(key)
                block.values.append(value)
                blocks.append(block)
                return (block: blocks.count - 1, offset: 0)
            }
            split(place.block)
            let half = blocks[place.block].keys.count
            if place.offset > half {
                place = (block: place.block + 1, offset: place.offset - half)
            }
        }
        if place.offset == blocks[place.block].keys.count {
            // `append` costs a quarter of an `insert` at the end.
            blocks[place.block].keys.append(key)
            blocks[place.block].values.append(value)
        } else {
            blocks[place.block].keys.insert(key, at: place.offset)
            blocks[place.block].values.insert(value, at: place.offset)
        }
        return place
    }

    @inlinable
    mutating func split(_ number: Int) {
        let half = blocks[number].keys.count / 2
        let upper = Block(
            keys: Array(blocks[number].keys[half...]), values: Array(blocks[number].values[half...])
        )
        blocks[number].keys.removeSubrange(half...)
        blocks[number].values.removeSubrange(half...)
        separators.insert(upper.keys[0], at: number)
        blocks.insert(upper, at: number + 1)
    }

    @inlinable
    mutating func remove(at place: Place) -> Element {
        total -= 1
        let key = blocks[place.block].keys.remove(at: place.offset)
        let value = blocks[place.block].values.remove(at: place.offset)
        let size = blocks[place.block].keys.count
        if isEmpty, blocks[0].keys.capacity <= 16 { return (key, value) }
        if size == 0 {
            blocks.remove(at: place.block)
            if !separators.isEmpty { separators.remove(at: Swift.max(0, place.block - 1)) }
        } else if size < mergeBelow {
            if place.block + 1 < blocks.count {
                merge(place.block)
            } else if place.block > 0 {
                merge(place.block - 1)
            }
        }
        return (key, value)
    }

    /// Merges a block with the next one if the result is small enough.
    @inlinable
    mutating func merge(_ number: Int) {
        let size = blocks[number].keys.count + blocks[number + 1].keys.count
        guard size <= mergedLimit else { return }
        let next = blocks.remove(at: number + 1)
        separators.remove(at: number)
        blocks[number].keys.append(contentsOf: next.keys)
        blocks[number].values.append(contentsOf: next.values)
    }
}

extension OrderedMap: Sequence {
    /// Iterates in ascending key order over the map as it was when the iterator was created.
    public struct Iterator: IteratorProtocol, Sequence {
        @usableFromInline let blocks: [Block]
        @usableFromInline var place: Place

        @inlinable init(blocks: [Block], place: Place) {
            self.blocks = blocks
            self.place = place
        }

        @inlinable
        public mutating func next() -> Element? {
            while place.block < blocks.count {
                if place.offset < blocks[place.block].keys.count {
                    defer { place.offset += 1 }
                    return (
                        blocks[place.block].keys[place.offset],
                        blocks[place.block].values[place.offset]
                    )
                }
                place = (block: place.block + 1, offset: 0)
            }
            return nil
        }
    }

    @inlinable
    public func makeIterator() -> Iterator {
        Iterator(blocks: blocks, place: (block: 0, offset: 0))
    }

    /// The pairs whose key is greater than or equal to `key`, in ascending order.
    @inlinable
    public func elements(from key: Key) -> Iterator {
        Iterator(blocks: blocks, place: lowerBound(of: key))
    }

    @inlinable public var underestimatedCount: Int { count }
}

extension OrderedMap.Block: Sendable where Key: Sendable, Value: Sendable {}
extension OrderedMap.Iterator: Sendable where Key: Sendable, Value: Sendable {}
extension OrderedMap: Sendable where Key: Sendable, Value: Sendable {}

extension OrderedMap: Equatable where Value: Equatable {
    /// Compares the pairs, regardless of how they are divided into blocks.
    @inlinable
    public static func == (a: OrderedMap, b: OrderedMap) -> Bool {
        guard a.count == b.count else { return false }
        let isCopy = a.blocks.withUnsafeBufferPointer { own in
            b.blocks.withUnsafeBufferPointer { $0.baseAddress == own.baseAddress }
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
