/// A run of records in one array of bytes, ascending by key.
///
/// ```
/// record = key length 1, key, value
/// ```
///
/// Only this type touches the bytes. Copies share them, and shared bytes never change: the first
/// write after a snapshot copies one block. The arrays have no gaps and little spare capacity.
@usableFromInline
struct PackedBlock: Equatable, Sendable {
    private struct Slot: Equatable {
        /// Where the record begins in `bytes`.
        var offset: UInt16
        /// A hash of the key. It finds a record without the cache misses of a binary search.
        let fingerprint: UInt16
    }

    private var bytes: [UInt8] = []
    private var slots: [Slot] = []
    /// When each record expires. Empty if none does.
    private var expiries: [ClusterTime] = []
    @usableFromInline private(set) var nextExpiry: ClusterTime?

    /// These bound the work of a write, which moves the bytes and offsets behind its record.
    @usableFromInline
    struct Limits {
        let count: Int
        /// 8 KiB by default. A single record may exceed a smaller limit.
        var bytes: Int { count * 128 }

        @usableFromInline init(count: Int?) { self.count = count ?? 64 }
    }

    private static var never: ClusterTime { ClusterTime(nanoseconds: .max) }

    @usableFromInline init() {}

    /// An empty block with room for as much as another one holds.
    @usableFromInline
    init(sizedLike other: PackedBlock) {
        bytes.reserveCapacity(other.bytes.count)
        slots.reserveCapacity(other.count)
    }

    @usableFromInline var count: Int { slots.count }

    @usableFromInline
    func hasRoom(for record: [UInt8], _ limits: Limits) -> Bool {
        count == 0 || bytes.count + record.count <= limits.bytes && count < limits.count
    }

    /// True if the block should be split.
    @usableFromInline
    func isOversized(_ limits: Limits) -> Bool {
        bytes.count > limits.bytes && count > 1 || count > limits.count
    }

    /// True if the block should be joined with a neighbor.
    @usableFromInline
    func isSparse(_ limits: Limits) -> Bool {
        bytes.count < limits.bytes / 4 && count < max(2, limits.count / 4)
    }

    /// The capacity of the arrays, and 48 bytes each for their header and that of `malloc`.
    var allocatedBytes: Int { bytes.capacity + 4 * slots.capacity + 8 * expiries.capacity + 144 }

    // MARK: - Reading

    @usableFromInline
    func index(of key: Span<UInt8>) -> Int? {
        let fingerprint = Self.fingerprint(of: key)
        return slots.indices.first {
            slots[$0].fingerprint == fingerprint && compare(key, toKeyAt: $0) == 0
        }
    }

    /// The index of the first record whose key is greater than or equal to `key`.
    @usableFromInline
    func lowerBound(of key: Span<UInt8>) -> Int {
        (0..<count).partitioningIndex { compare(key, toKeyAt: $0) <= 0 }
    }

    @usableFromInline
    func withKey(at index: Int, _ body: (Span<UInt8>) -> Void) {
        bytes.withSpan(in: keyRange(of: index), body)
    }

    @inlinable
    func key<Key: PackedKey>(at index: Int) -> Key {
        var key = Key.lowest
        withKey(at: index) { key = Key(packed: $0) }
        return key
    }

    @usableFromInline
    func value(at index: Int) -> PackedValue {
        let record = range(of: index)
        let start = record.lowerBound + 1 + Int(bytes[record.lowerBound])
        let expires = !expiries.isEmpty && expiries[index] != Self.never
        return PackedValue(
            reader: ByteReader(bytes, in: start..<record.upperBound),
            expiry: expires ? expiries[index] : nil)
    }

    /// The first of the records that expire next.
    @usableFromInline var indexOfNextExpiry: Int? { expiries.firstIndex { $0 == nextExpiry } }

    private func compare(_ key: Span<UInt8>, toKeyAt index: Int) -> Int {
        bytes.withSpan(in: keyRange(of: index)) { key.compare(to: $0) }
    }

    private func keyRange(of index: Int) -> Range<Int> {
        let start = Int(slots[index].offset) + 1
        return start..<start + Int(bytes[start - 1])
    }

    private func start(of index: Int) -> Int {
        index < count ? Int(slots[index].offset) : bytes.count
    }

    private func range(of index: Int) -> Range<Int> { start(of: index)..<start(of: index + 1) }

    private static func fingerprint(of key: Span<UInt8>) -> UInt16 {
        let multiplier: UInt64 = 0x9E37_79B9_7F4A_7C15
        var hash = UInt64(key.count)
        var offset = 0
        while offset + 8 <= key.count {
            hash = (hash ^ key.load64(at: offset)) &* multiplier
            hash ^= hash >> 32
            offset += 8
        }
        var tail: UInt64 = 0
        for index in offset..<key.count { tail = tail << 8 | UInt64(key[index]) }
        return UInt16(((hash ^ tail) &* multiplier) >> 48)
    }

    // MARK: - Writing

    @usableFromInline
    mutating func insert(_ record: [UInt8], expiry: ClusterTime?, at index: Int) {
        let fingerprint = record.withSpan(in: 1..<1 + Int(record[0])) { Self.fingerprint(of: $0) }
        slots.reserveTightly(count + 1)
        slots.insert(Slot(offset: UInt16(start(of: index)), fingerprint: fingerprint), at: index)
        if !expiries.isEmpty {
            expiries.reserveTightly(count)
            expiries.insert(Self.never, at: index)
        }
        replace(at: index, with: record, expiry: expiry)
    }

    @usableFromInline
    mutating func remove(at index: Int) {
        replace(at: index, with: [], expiry: nil)
        slots.remove(at: index)
        slots.releaseSpareCapacity()
        guard !expiries.isEmpty else { return }
        expiries.remove(at: index)
        expiries.releaseSpareCapacity()
    }

    @usableFromInline
    mutating func replace(at index: Int, with record: [UInt8], expiry: ClusterTime?) {
        let old = range(of: index)
        let growth = record.count - old.count
        if growth > 0 { bytes.reserveTightly(bytes.count + growth) }
        bytes.replaceSubrange(old, with: record)
        if growth < 0 { bytes.releaseSpareCapacity() }
        if growth != 0 {
            let shift = UInt16(truncatingIfNeeded: growth)
            for later in index + 1..<slots.count { slots[later].offset &+= shift }
        }
        setExpiry(expiry, at: index)
    }

    private mutating func setExpiry(_ expiry: ClusterTime?, at index: Int) {
        if expiries.isEmpty {
            guard expiry != nil else { return }
            expiries.reserveCapacity(slots.capacity)
            expiries.append(contentsOf: repeatElement(Self.never, count: count))
        }
        let old = exchange(&expiries[index], with: expiry ?? Self.never)
        if old == nextExpiry {
            updateNextExpiry()
        } else {
            nextExpiry = earliest(nextExpiry, expiry)
        }
    }

    private mutating func updateNextExpiry() {
        let first = expiries.reduce(Self.never) { min($0, $1) }
        nextExpiry = first == Self.never ? nil : first
        if nextExpiry == nil { expiries = [] }
    }

    // MARK: - Splitting and joining

    /// The halves of an oversized block. With the default limits, neither is sparse.
    @usableFromInline
    func halves(_ limits: Limits) -> (lower: PackedBlock, upper: PackedBlock) {
        let middle =
            count > limits.count
            ? count / 2 : slots.dropLast().count { Int($0.offset) < bytes.count / 2 }
        return (slice(0..<middle), slice(middle..<count))
    }

    private func slice(_ records: Range<Int>) -> PackedBlock {
        let first = slots[records.lowerBound].offset
        var block = PackedBlock()
        block.bytes = Array(bytes[Int(first)..<start(of: records.upperBound)])
        block.slots = slots[records].map {
            Slot(offset: $0.offset - first, fingerprint: $0.fingerprint)
        }
        if !expiries.isEmpty { block.expiries = Array(expiries[records]) }
        block.updateNextExpiry()
        return block
    }

    /// Appends a block with greater keys.
    @usableFromInline
    mutating func append(_ other: PackedBlock) {
        if !expiries.isEmpty || !other.expiries.isEmpty {
            expiries = allExpiries + other.allExpiries
            expiries.releaseSpareCapacity()
            updateNextExpiry()
        }
        slots.reserveCapacity(count + other.count)
        for var slot in other.slots {
            slot.offset += UInt16(bytes.count)
            slots.append(slot)
        }
        bytes.reserveCapacity(bytes.count + other.bytes.count)
        bytes.append(contentsOf: other.bytes)
    }

    private var allExpiries: [ClusterTime] {
        expiries.isEmpty ? Array(repeating: Self.never, count: count) : expiries
    }
}

extension Array {
    /// Grows by an eighth. On its own, an array would double its capacity.
    fileprivate mutating func reserveTightly(_ needed: Int) {
        guard needed > capacity else { return }
        reserveCapacity(needed + Swift.max(needed / 8, 32 / MemoryLayout<Element>.stride))
    }

    /// Shrinks once more than a fifth of the capacity is unused.
    fileprivate mutating func releaseSpareCapacity() {
        guard capacity > count + count / 4 + 64 / MemoryLayout<Element>.stride else { return }
        shrinkToFit()
    }
}
