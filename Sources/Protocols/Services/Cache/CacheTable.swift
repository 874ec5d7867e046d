/// The values of the cache. Small ones are packed into blocks, and large ones keep their array.
struct CacheTable: Equatable, Sendable {
    /// Each value is its version, followed by its bytes.
    private var small = PackedMap<TextKey>()
    private var large = OrderedMap<TextKey, CachedValue>()
    private var largeExpiries = TimerHeap<ClusterTime, TextKey>()
    /// Estimated memory use.
    private(set) var byteCount = 0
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

        init(_ key: TextKey, _ value: CachedValue) {
            keyBytes = key.text.utf8.count
            valueBytes = value.bytes.count
            end = value.end
        }

        init(_ key: TextKey, _ value: PackedValue) {
            keyBytes = key.text.utf8.count
            end = value.expiry
            valueBytes = value.afterVersion.reader.remaining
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

    /// True for the end of a value that counts as absent, although `expire` has not removed it yet.
    @inline(__always)
    func hides(_ end: ClusterTime?) -> Bool { end.map { $0 <= horizon.time } ?? false }

    /// Like `version(of:)`, but also for a hidden value.
    func storedVersion(of key: TextKey) -> UInt64 {
        small[key]?.afterVersion.version ?? large.read(key) { $0.version } ?? 0
    }

    subscript(key: TextKey) -> CachedValue? {
        let value = small[key].map(CachedValue.init) ?? large[key]
        return hides(value?.end) ? nil : value
    }

    /// 0 if the key is absent.
    func version(of key: TextKey) -> UInt64 {
        if let value = small[key] { return hides(value.expiry) ? 0 : value.afterVersion.version }
        return large.read(key) { hides($0.end) ? 0 : $0.version } ?? 0
    }

    /// The encoded answer to `CacheQuery.value`. A small value is copied straight from its block.
    @inline(__always)
    func encodedAnswer(for key: TextKey) -> [UInt8] {
        guard let value = small[key], !hides(value.expiry) else {
            guard let value = large[key], !hides(value.end) else {
                return CacheAnswer.absent.encoded()
            }
            return CacheAnswer.value(value).encoded()
        }
        let (version, reader) = value.afterVersion
        var writer = ByteWriter(capacity: reader.remaining + 24)
        writer.write(kind: CacheAnswer.valueKind, version, value.expiry)
        writer.write(count: reader.remaining)
        writer.bytes.append(bytes: reader.bytes, in: reader.offset..<reader.end)
        return writer.bytes
    }

    // MARK: - Changes

    mutating func shrinkBlocks(to length: Int) {
        small.shrinkBlocks(to: length)
        large.shrinkBlocks(to: length)
        largeExpiries.shrinkBlocks(to: length)
    }

    mutating func hide(endedBy time: ClusterTime) { horizon.time = time }

    /// Inserts or replaces a value.
    mutating func set(_ key: TextKey, _ value: CachedValue) {
        let shape = Shape(key, value)
        account(shape, sign: 1)
        guard shape.isSmall else {
            remove(key)
            large[key] = value
            if let end = value.end { largeExpiries.schedule(key, at: end) }
            return
        }
        let old = small.set(key, expiry: value.end, capacity: 10 + value.bytes.count) {
            $0.write(value.version)
            $0.bytes.append(bytes: value.bytes)
        } old: {
            Shape(key, $0)
        }
        if let old = old ?? removeLarge(key) { account(old, sign: -1) }
    }

    mutating func remove(_ key: TextKey) {
        let old = removeLarge(key) ?? small.remove(key) { Shape(key, $0) }
        if let old { account(old, sign: -1) }
    }

    private mutating func removeLarge(_ key: TextKey) -> Shape? {
        guard let value = large.removeValue(forKey: key) else { return nil }
        if value.end != nil { largeExpiries.cancel(key) }
        return Shape(key, value)
    }

    private mutating func account(_ shape: Shape, sign: Int) {
        byteCount += sign * shape.byteCount
        nominalByteCount += sign * (CachedValue.nominalOverhead + shape.keyBytes + shape.valueBytes)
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
        func add(_ shape: Shape, version: UInt64) {
            check("versions are not reused", version > 0 && version <= lastVersion)
            sums.account(shape, sign: 1)
            firstEnd = earliest(firstEnd, shape.end)
            items += 1
        }
        for (key, value) in small { add(Shape(key, value), version: value.afterVersion.version) }
        for (key, value) in large {
            add(Shape(key, value), version: value.version)
            check("a key has one value", small[key] == nil)
            check("a large value expires on time", largeExpiries.time(of: key) == value.end)
            if value.end != nil { timers += 1 }
        }
        check("a removed value leaves no timer", largeExpiries.count == timers)
        check("the cache knows its next expiry", nextExpiry == firstEnd)
        small.checkInvariants(&check)
        check(
            "the sizes of the cached values add up",
            count == items && byteCount == sums.byteCount
                && nominalByteCount == sums.nominalByteCount)
    }
}

extension CachedValue: Unpackable {
    public init(_ packed: PackedValue) {
        let (version, reader) = packed.afterVersion
        self.init(
            Array(reader.bytes[reader.offset..<reader.end]), version: version, end: packed.expiry)
    }
}

extension PackedValue {
    /// The version of a cached value, and a reader of its bytes.
    fileprivate var afterVersion: (version: UInt64, reader: ByteReader) {
        decode { (try $0.number(), $0) }
    }
}
