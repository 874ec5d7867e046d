/// The values of the cache. Small ones are packed into blocks, and large ones keep their array.
struct CacheTable: Equatable, Sendable {
    /// Each value is its version and its options, followed by its bytes.
    private var small = PackedMap<TextKey>()
    private var large = OrderedMap<TextKey, CachedValue>()
    private var largeExpiries = TimerHeap<ClusterTime, TextKey>()
    /// The keys of the evictable values, by version.
    private var evictable = OrderedMap<UInt64, TextKey>()
    /// The removed prefixes that still hide values.
    var sweeps = OrderedMap<TextKey, PrefixSweep>()
    /// Estimated memory use of the values that are not evictable.
    private(set) var byteCount = 0
    /// That of the others. Entries depend on it, so it is their nominal size.
    private(set) var evictableBytes = 0
    /// See `Service.nominalByteCount`.
    private(set) var nominalByteCount = 0

    private var horizon = Horizon()

    /// Values that have ended by this time are hidden. It follows from the time of the whole state,
    /// and is set only while it hides something, so it does not distinguish two tables.
    private struct Horizon: Equatable, Sendable {
        var time = ClusterTime(nanoseconds: .min)

        static func == (a: Horizon, b: Horizon) -> Bool { true }
    }

    /// What the size of a value in memory depends on.
    private struct Shape {
        let keyBytes: Int
        let valueBytes: Int
        let end: ClusterTime?
        /// The version of an evictable value; nil for others.
        let age: UInt64?

        init(_ key: TextKey, _ value: CachedValue) {
            keyBytes = key.text.utf8.count
            valueBytes = value.bytes.count
            end = value.end
            age = value.options.contains(.evictable) ? value.version : nil
        }

        init(_ key: TextKey, _ value: PackedValue) {
            keyBytes = key.text.utf8.count
            end = value.expiry
            let (version, options, reader) = value.fields
            valueBytes = reader.remaining
            age = options.contains(.evictable) ? version : nil
        }

        var isSmall: Bool {
            keyBytes + valueBytes <= PackedValue.maxContentBytes && keyBytes <= Int(UInt8.max)
                && end?.nanoseconds != .max
        }

        var byteCount: Int {
            let content = keyBytes + valueBytes
            guard isSmall else { return content + (end == nil ? 160 : 280) }
            // The eighth stands for the headers and the spare capacity of blocks.
            return content + content / 8 + (end == nil ? 20 : 32)
        }
    }

    var count: Int { small.count + large.count }
    var nextExpiry: ClusterTime? { earliest(small.nextExpiry, largeExpiries.next) }

    /// True if the key is greater than all keys of the table.
    func isAfterLast(_ key: TextKey) -> Bool {
        small.lastKey.map { $0 < key } ?? true && large.lastKey.map { $0 < key } ?? true
    }

    /// The smallest of the keys that expire next.
    var nextExpiringKey: TextKey? {
        guard let time = small.nextExpiry, let key = small.nextExpiringKey else {
            return largeExpiries.first?.id
        }
        guard let other = largeExpiries.first, (other.time, other.id) < (time, key) else {
            return key
        }
        return other.id
    }

    /// The key of the evictable value that was written first.
    var oldestEvictableKey: TextKey? { evictable.first?.value }

    /// True for a value that counts as absent, although `expire` has not removed it yet.
    @inline(__always)
    func hides(_ key: TextKey, version: UInt64, end: ClusterTime?) -> Bool {
        if let end, end <= horizon.time { return true }
        return !sweeps.isEmpty && isSwept(key, version: version)
    }

    @inline(never)
    private func isSwept(_ key: TextKey, version: UInt64) -> Bool {
        key.prefixes(in: sweeps).contains { version < sweeps[$0]?.version ?? 0 }
    }

    /// Like `version(of:)`, but also for a hidden value.
    func storedVersion(of key: TextKey) -> UInt64 {
        small[key]?.fields.version ?? large.read(key) { $0.version } ?? 0
    }

    subscript(key: TextKey) -> CachedValue? {
        guard let value = small[key].map(CachedValue.init) ?? large[key] else { return nil }
        return hides(key, version: value.version, end: value.end) ? nil : value
    }

    /// 0 if the key is absent.
    func version(of key: TextKey) -> UInt64 {
        let stored =
            small[key].map { ($0.fields.version, $0.expiry) }
            ?? large.read(key) { ($0.version, $0.end) }
        guard let (version, end) = stored, !hides(key, version: version, end: end) else { return 0 }
        return version
    }

    /// The encoded answer to `CacheQuery.value`. A small value is copied straight from its block.
    @inline(__always)
    func encodedAnswer(for key: TextKey, at time: ClusterTime) -> [UInt8] {
        guard let value = small[key] else {
            guard let value = large[key], !hides(key, version: value.version, end: value.end) else {
                return CacheAnswer.absent.encoded()
            }
            var writer = ByteWriter(capacity: value.bytes.count + 40)
            CacheAnswer.value(value, at: time).write(to: &writer)
            return writer.bytes
        }
        let (version, options, reader) = value.fields
        if hides(key, version: version, end: value.expiry) { return CacheAnswer.absent.encoded() }
        var writer = ByteWriter(capacity: reader.remaining + 40)
        writer.write(kind: CacheAnswer.valueKind, version, value.expiry)
        writer.write(count: reader.remaining)
        writer.bytes.append(bytes: reader.bytes, in: reader.offset..<reader.end)
        writer.write(fields: options, time)
        return writer.bytes
    }

    // MARK: - Changes

    mutating func shrinkBlocks(to length: Int) {
        small.shrinkBlocks(to: length)
        large.shrinkBlocks(to: length)
        largeExpiries.shrinkBlocks(to: length)
        evictable.shrinkBlocks(to: length)
    }

    mutating func hide(endedBy time: ClusterTime) { horizon.time = time }

    /// Inserts or replaces a value.
    mutating func set(_ key: TextKey, _ value: CachedValue) {
        let shape = Shape(key, value)
        // Last, because a new lifetime keeps the version under which the old value is indexed.
        defer { account(shape, of: key, sign: 1) }
        guard shape.isSmall else {
            remove(key)
            large[key] = value
            if let end = value.end { largeExpiries.schedule(key, at: end) }
            return
        }
        let old = small.set(key, expiry: value.end, capacity: 11 + value.bytes.count) {
            $0.write(fields: value.version, value.options)
            $0.bytes.append(bytes: value.bytes)
        } old: {
            Shape(key, $0)
        }
        if let old = old ?? removeLarge(key) { account(old, of: key, sign: -1) }
    }

    mutating func remove(_ key: TextKey) {
        let old = removeLarge(key) ?? small.remove(key) { Shape(key, $0) }
        if let old { account(old, of: key, sign: -1) }
    }

    private mutating func removeLarge(_ key: TextKey) -> Shape? {
        guard let value = large.removeValue(forKey: key) else { return nil }
        if value.end != nil { largeExpiries.cancel(key) }
        return Shape(key, value)
    }

    private mutating func account(_ shape: Shape, of key: TextKey, sign: Int) {
        let nominal = sign * (CachedValue.nominalOverhead + shape.keyBytes + shape.valueBytes)
        nominalByteCount += nominal
        guard let age = shape.age else { return byteCount += sign * shape.byteCount }
        evictableBytes += nominal
        evictable[age] = sign > 0 ? key : nil
    }

    // MARK: - Iteration

    /// The values whose key is greater than or equal to `key`, in ascending order, hidden or not.
    func elements(from key: TextKey) -> MergedIterator<TextKey, CachedValue> {
        MergedIterator(small.elements(from: key), large.elements(from: key))
    }
}

extension CacheTable {
    func checkInvariants(_ check: inout Invariants, lastVersion: UInt64) {
        var sums = CacheTable()
        var items = 0
        var timers = 0
        var firstEnd: ClusterTime?
        func add(_ shape: Shape, of key: TextKey, version: UInt64) {
            check("versions are not reused", version > 0 && version <= lastVersion)
            sums.account(shape, of: key, sign: 1)
            firstEnd = earliest(firstEnd, shape.end)
            items += 1
        }
        for (key, value) in small { add(Shape(key, value), of: key, version: value.fields.version) }
        for (key, value) in large {
            add(Shape(key, value), of: key, version: value.version)
            check("a key has one value", small[key] == nil)
            check("a large value expires on time", largeExpiries.time(of: key) == value.end)
            if value.end != nil { timers += 1 }
        }
        check("a removed value leaves no timer", largeExpiries.count == timers)
        check("the cache knows its next expiry", nextExpiry == firstEnd)
        small.checkInvariants(&check)
        check("every evictable value can be evicted, and no other", evictable == sums.evictable)
        check(
            "the sizes of the cached values add up",
            count == items && byteCount == sums.byteCount
                && evictableBytes == sums.evictableBytes
                && nominalByteCount == sums.nominalByteCount)
    }
}

extension CachedValue: Unpackable {
    public init(_ packed: PackedValue) {
        let (version, options, reader) = packed.fields
        self.init(
            Array(reader.bytes[reader.offset..<reader.end]), version: version, end: packed.expiry,
            options: options)
    }
}

extension PackedValue {
    /// The version and the options of a cached value, and a reader of its bytes.
    fileprivate var fields: (version: UInt64, options: CacheOptions, reader: ByteReader) {
        decode { (try $0.number(), CacheOptions(rawValue: try $0.byte()), $0) }
    }
}
