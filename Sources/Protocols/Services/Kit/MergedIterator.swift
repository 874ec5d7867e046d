/// A value that can be decoded from a `PackedMap`.
public protocol Unpackable: Sendable {
    init(_ packed: PackedValue)
}

/// Iterates in ascending key order over a table that has some of its values in a `PackedMap`, and
/// the others in an `OrderedMap`.
public struct MergedIterator<Key: PackedKey, Value: Unpackable>: IteratorProtocol, Sequence,
    Sendable
{
    @usableFromInline var packed: PackedMap<Key>.Iterator
    @usableFromInline var loose: OrderedMap<Key, Value>.Iterator
    @usableFromInline var nextPacked: (key: Key, value: PackedValue)?
    @usableFromInline var nextLoose: (key: Key, value: Value)?

    @inlinable
    public init(_ packed: PackedMap<Key>.Iterator, _ loose: OrderedMap<Key, Value>.Iterator) {
        self.packed = packed
        self.loose = loose
        nextPacked = self.packed.next()
        nextLoose = self.loose.next()
    }

    @inlinable
    public mutating func next() -> (key: Key, value: Value)? {
        guard isPackedNext else { return exchange(&nextLoose, with: loose.next()) }
        return exchange(&nextPacked, with: packed.next()).map { ($0.key, Value($0.value)) }
    }

    /// Like `next`, without decoding the value.
    @inlinable
    public mutating func nextKey() -> Key? {
        guard isPackedNext else { return exchange(&nextLoose, with: loose.next())?.key }
        return exchange(&nextPacked, with: packed.next())?.key
    }

    @inlinable
    var isPackedNext: Bool {
        guard let key = nextPacked?.key else { return false }
        guard let other = nextLoose?.key else { return true }
        return key < other
    }
}
