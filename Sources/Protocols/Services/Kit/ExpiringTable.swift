/// A value that may expire.
public protocol ExpiringValue: Wire {
    /// When it expires; nil if it never does.
    var end: ClusterTime? { get }
    /// The estimated size in memory, in bytes.
    var weight: Int { get }
}

/// A service whose state is a single `ExpiringTable`. Expiry and snapshots are implemented for it.
public protocol TableService: Service where Parts == ExpiringTable<Value>.Parts {
    associatedtype Value: ExpiringValue
    var table: ExpiringTable<Value> { get set }
}

extension TableService {
    public var count: Int { table.count }
    public var byteCount: Int { table.byteCount }
    public var nextExpiry: ClusterTime? { table.nextExpiry }
    public mutating func expire(_ entry: inout AppliedEntry) {
        for (key, _) in table.expire(through: entry.stamp, limit: entry.limits.expiriesPerEntry) {
            entry.work += Work.item
            entry.changed.append(ServiceKey(Self.number, key))
        }
    }
    public func makeParts() -> ExpiringTable<Value>.Parts { table.parts }
    public mutating func restore(
        _ kind: UInt8, from reader: inout SnapshotReader, at stamp: ClusterTime
    ) throws(DecodeError) { try table.restore(kind, from: &reader) }
}

/// A map from keys to values that may expire.
public struct ExpiringTable<Value: ExpiringValue>: Sendable {
    public private(set) var values = OrderedMap<TextKey, Value>()
    /// A `TimerHeap` would also index the times by key, which `values` already does.
    private var expiries = OrderedMap<Pair<ClusterTime, TextKey>, Nothing>()
    /// An estimate of the memory in use.
    public private(set) var byteCount = 0

    public init() {}

    public var count: Int { values.count }
    public var nextExpiry: ClusterTime? { expiries.first?.key.first }

    /// An expired value stays until a log entry removes it, shortly afterwards. Where that matters,
    /// compare `end` with the entry's stamp.
    public subscript(key: TextKey) -> Value? { values[key] }

    /// Inserts or replaces a value; nil removes it.
    public mutating func set(_ key: TextKey, _ value: Value?) {
        func weight(_ value: Value) -> Int { value.weight + key.text.utf8.count }
        let old: Value?
        if let value {
            let count = values.count
            let replaced = values.update(key, default: value) { exchange(&$0, with: value) }
            old = values.count == count ? replaced : nil
        } else {
            old = values.removeValue(forKey: key)
        }
        byteCount += (value.map(weight) ?? 0) - (old.map(weight) ?? 0)
        reschedule(key, from: old?.end, to: value?.end)
    }

    private mutating func reschedule(_ key: TextKey, from old: ClusterTime?, to new: ClusterTime?) {
        guard old != new else { return }
        if let old { expiries.removeValue(forKey: Pair(old, key)) }
        if let new { expiries[Pair(new, key)] = Nothing() }
    }

    /// Modifies a value in place, since it may be expensive to copy. Returns nil if there is none.
    public mutating func update<Result>(_ key: TextKey, _ change: (inout Value) -> Result)
        -> Result?
    {
        let changed = values.update(key) { value in
            let weight = value.weight
            let oldEnd = value.end
            let result = change(&value)
            return (result, growth: value.weight - weight, oldEnd: oldEnd, end: value.end)
        }
        guard let (result, growth, oldEnd, end) = changed else { return nil }
        byteCount += growth
        reschedule(key, from: oldEnd, to: end)
        return result
    }

    /// Removes and returns expired values, at most `limit`.
    public mutating func expire(
        through stamp: ClusterTime, limit: Int = StateLimits().expiriesPerEntry
    ) -> [(key: TextKey, value: Value)] {
        var expired: [(key: TextKey, value: Value)] = []
        while expired.count < limit, let next = expiries.first?.key, next.first <= stamp {
            let key = next.second
            if let value = values[key] { expired.append((key, value)) }
            set(key, nil)
        }
        return expired
    }

    /// Writes one value per part, in key order.
    public struct Parts: SnapshotParts {
        fileprivate var values: OrderedMap<TextKey, Value>.Iterator

        public mutating func writeNext(to writer: inout SnapshotWriter) -> Bool {
            guard let (key, value) = values.next() else { return false }
            writer.item { $0.write(kind: 1, key.text, value) }
            return true
        }
    }

    package var parts: Parts { Parts(values: values.makeIterator()) }

    /// Restores the next value of a snapshot. Keys must arrive in ascending order.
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

extension ExpiringTable: Equatable {
    /// The other fields are derived from the values.
    public static func == (a: ExpiringTable, b: ExpiringTable) -> Bool { a.values == b.values }
}

extension ExpiringTable {
    package func checkInvariants(_ check: inout Invariants) {
        var timers = 0
        var bytes = 0
        for (key, value) in values {
            bytes += value.weight + key.text.utf8.count
            guard let end = value.end else { continue }
            check("a value expires on time", expiries.contains(Pair(end, key)))
            timers += 1
        }
        check("a removed value leaves no expiry", expiries.count == timers)
        check("the sizes of the values add up", byteCount == bytes)
    }
}
