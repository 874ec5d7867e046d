/// An ordered map stored in sorted arrays. It uses no hashing and is best for up to a few dozen
/// keys.
///
/// Lookup is O(log n); insertion and removal are O(n). Keys and values are in separate arrays, so a
/// search touches no values. Use `OrderedMap` for large maps.
public struct SortedMap<Key: Comparable, Value> {
    public typealias Element = (key: Key, value: Value)

    @usableFromInline var sortedKeys: [Key] = []
    /// Parallel to `sortedKeys`.
    @usableFromInline var keyedValues: [Value] = []

    @inlinable public init() {}

    @inlinable public var count: Int { sortedKeys.count }
    @inlinable public var isEmpty: Bool { sortedKeys.isEmpty }
    /// The keys in ascending order.
    @inlinable public var keys: [Key] { sortedKeys }
    /// The values in ascending order of their keys.
    @inlinable public var values: [Value] { keyedValues }

    /// Assigning nil removes the key.
    @inlinable
    public subscript(key: Key) -> Value? {
        get { position(of: key).map { keyedValues[$0] } }
        set {
            let position = lowerBound(of: key)
            let found = position < sortedKeys.count && sortedKeys[position] == key
            switch (newValue, found) {
            case (.some(let value), true): keyedValues[position] = value
            case (.some(let value), false):
                sortedKeys.insert(key, at: position)
                keyedValues.insert(value, at: position)
            case (.none, true):
                sortedKeys.remove(at: position)
                keyedValues.remove(at: position)
            case (.none, false): break
            }
        }
    }

    @inlinable public func contains(_ key: Key) -> Bool { position(of: key) != nil }

    /// Calls `body` with the value of `key` without copying it. Returns nil if the key is absent.
    @inlinable
    public func read<Result>(_ key: Key, _ body: (borrowing Value) -> Result) -> Result? {
        guard let position = position(of: key) else { return nil }
        return body(keyedValues[position])
    }

    /// Replaces the value of `key` and returns the old one, which can then be modified without a
    /// copy. Returns nil and does nothing if the key is absent.
    @inlinable @discardableResult
    public mutating func exchange(_ key: Key, with value: consuming Value) -> Value? {
        guard let position = position(of: key) else { return nil }
        swap(&keyedValues[position], &value)
        return value
    }

    /// Modifies the value of `key` in place. Returns nil and does nothing if the key is absent.
    @inlinable @discardableResult
    public mutating func update<Result>(_ key: Key, _ body: (inout Value) -> Result) -> Result? {
        guard let position = position(of: key) else { return nil }
        return body(&keyedValues[position])
    }

    @inlinable
    public mutating func removeAll() {
        sortedKeys.removeAll()
        keyedValues.removeAll()
    }

    @inlinable
    func position(of key: Key) -> Int? {
        let position = lowerBound(of: key)
        return position < sortedKeys.count && sortedKeys[position] == key ? position : nil
    }

    @inlinable
    func lowerBound(of key: Key) -> Int {
        OrderedMap<Key, Value>.count(in: sortedKeys) { $0 < key }
    }
}

extension SortedMap: Sendable where Key: Sendable, Value: Sendable {}

extension SortedMap: Equatable where Value: Equatable {
    public static func == (a: SortedMap, b: SortedMap) -> Bool {
        a.sortedKeys == b.sortedKeys && a.keyedValues == b.keyedValues
    }
}

extension SortedMap: Sequence {
    /// Iterates in ascending key order over the map as it was when the iterator was created.
    public struct Iterator: IteratorProtocol {
        @usableFromInline let map: SortedMap
        @usableFromInline var position = 0

        @inlinable init(_ map: SortedMap) { self.map = map }

        @inlinable
        public mutating func next() -> Element? {
            guard position < map.sortedKeys.count else { return nil }
            defer { position += 1 }
            return (map.sortedKeys[position], map.keyedValues[position])
        }
    }

    @inlinable
    public func makeIterator() -> Iterator { Iterator(self) }
}

extension SortedMap.Iterator: Sendable where Key: Sendable, Value: Sendable {}

extension SortedMap: ExpressibleByDictionaryLiteral {
    /// If a key is repeated, its last value wins.
    public init(dictionaryLiteral pairs: (Key, Value)...) {
        for (key, value) in pairs { self[key] = value }
    }
}
