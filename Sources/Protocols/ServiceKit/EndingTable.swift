/// A value that may end by itself.
public protocol EndingValue: Wire {
    /// When it ends, by cluster time; nil for one that does not.
    var end: ClusterTime? { get }
    /// About how many bytes of memory it takes.
    var weight: Int { get }
}

/// A service that consists of one such table. Only what it does is left to write.
public protocol TableService: Service where Parts == EndingTable<Value>.Parts {
    /// What the table has.
    associatedtype Value: EndingValue
    /// The whole state.
    var table: EndingTable<Value> { get set }
}

extension TableService {
    /// How many values there are.
    public var count: Int { table.count }
    /// An estimate of the memory in use.
    public var byteCount: Int { table.byteCount }
    /// When the next value ends.
    public var nextExpiry: ClusterTime? { table.nextEnd }
    /// Removes what is over.
    public mutating func expire(_ entry: inout Applied) {
        for (key, _) in table.expire(through: entry.stamp) {
            entry.changed.append(ServiceKey(Self.number, key))
        }
    }
    /// One value after the other.
    public func makeParts() -> EndingTable<Value>.Parts { table.parts }
    /// Adds a value behind all others.
    public mutating func restore(
        _ kind: UInt8, from reader: inout SnapshotReader, at stamp: ClusterTime
    ) throws(DecodeError) { try table.restore(kind, from: &reader) }
}

/// Values by key, each of which may end by itself.
public struct EndingTable<Value: EndingValue>: Sendable {
    /// The values in order of their keys.
    public private(set) var values = OrderedMap<TextKey, Value>()
    private var ends = TimerHeap<ClusterTime, TextKey>()
    /// An estimate of the memory in use.
    public private(set) var byteCount = 0

    /// How many values end in one entry at the most.
    private static var stepLimit: Int { 1_000 }

    /// Makes an empty table.
    public init() {}

    /// How many values there are.
    public var count: Int { values.count }
    /// When the next value ends.
    public var nextEnd: ClusterTime? { ends.next }

    /// May be over already: an entry of the log removes it soon after. Compare `end` with the stamp if
    /// that matters.
    public subscript(key: TextKey) -> Value? { values[key] }

    /// Puts a value in, in place of what is there, or removes that.
    public mutating func set(_ key: TextKey, _ value: Value?) {
        func weight(_ value: Value) -> Int { value.weight + key.text.utf8.count }
        byteCount -= values.read(key, weight) ?? 0
        if let value { byteCount += weight(value) }
        values[key] = value
        if let end = value?.end { ends.schedule(key, at: end) } else { ends.cancel(key) }
    }

    /// Changes a value in its place, for a copy may be large; nil if there is none.
    public mutating func update<Result>(_ key: TextKey, _ change: (inout Value) -> Result)
        -> Result?
    {
        let changed = values.update(key) { value in
            let before = value.weight
            let result = change(&value)
            return (result, growth: value.weight - before, end: value.end)
        }
        guard let (result, growth, end) = changed else { return nil }
        byteCount += growth
        if let end { ends.schedule(key, at: end) } else { ends.cancel(key) }
        return result
    }

    /// Removes what is over, and returns it.
    public mutating func expire(through stamp: ClusterTime) -> [(key: TextKey, value: Value)] {
        var ended: [(key: TextKey, value: Value)] = []
        while ended.count < EndingTable.stepLimit, let (key, _) = ends.popFirst(through: stamp) {
            if let value = values[key] { ended.append((key, value)) }
            set(key, nil)
        }
        return ended
    }

    /// One value after the other, in order of the keys.
    public struct Parts: SnapshotParts {
        fileprivate var values: OrderedMap<TextKey, Value>.Iterator

        /// Writes the next value.
        public mutating func writeNext(to writer: inout SnapshotWriter) -> Bool {
            guard let (key, value) = values.next() else { return false }
            writer.item { $0.write(kind: 1, key.text, value) }
            return true
        }
    }

    /// All values.
    var parts: Parts { Parts(values: values.makeIterator()) }

    /// Adds the next value of a snapshot behind all others.
    public mutating func restore(
        _ kind: UInt8, from reader: inout SnapshotReader
    ) throws(DecodeError) {
        guard kind == 1 else { throw .malformed }
        let key = TextKey(try reader.stream.read())
        if let last = values.last { guard last.key < key else { throw .malformed } }
        let value: Value = try reader.stream.read()
        set(key, value)
    }
}

extension EndingTable: Equatable {
    /// All else follows from the values.
    public static func == (a: EndingTable, b: EndingTable) -> Bool { a.values == b.values }
}
