/// A set of message numbers that is searched by the fingerprints of their keys.
///
/// Fingerprints are random, so a tree of 100,000 would miss the processor's cache at most of its
/// levels. Here their highest bits select a small bucket. Buckets are sorted, so a search stays
/// logarithmic if a client forges fingerprints that share one.
struct FingerprintIndex: Sequence, Sendable {
    struct Item: Comparable, Sendable {
        let fingerprint: UInt64
        let sequence: UInt64

        @inline(__always)
        static func < (a: Item, b: Item) -> Bool {
            a.fingerprint == b.fingerprint ? a.sequence < b.sequence : a.fingerprint < b.fingerprint
        }
    }

    /// There are 2^`bits` of them.
    private var buckets: [[Item]] = [[]]
    private var bits = 0
    private(set) var count = 0
    /// The maximum average length of a bucket. The minimum is a sixth of it.
    var maxLoad = 24

    /// Iterates in ascending order, whatever the number of buckets.
    func makeIterator() -> FlattenSequence<[[Item]]>.Iterator { buckets.joined().makeIterator() }

    /// The items with this fingerprint, oldest first.
    func items(with fingerprint: UInt64) -> ArraySlice<Item> {
        let (bucket, start) = position(of: Item(fingerprint: fingerprint, sequence: 0))
        return buckets[bucket][start...].prefix { $0.fingerprint == fingerprint }
    }

    /// The item must not be in the set.
    mutating func insert(_ item: Item) {
        let (bucket, offset) = position(of: item)
        buckets[bucket].insert(item, at: offset)
        count += 1
        if count > buckets.count * maxLoad { splitBuckets() }
    }

    mutating func remove(_ item: Item) {
        let (bucket, offset) = position(of: item)
        guard offset < buckets[bucket].count, buckets[bucket][offset] == item else { return }
        buckets[bucket].remove(at: offset)
        count -= 1
        if bits > 0, 6 * count < buckets.count * maxLoad { mergeBuckets() }
    }

    /// Where the item is or would be inserted.
    private func position(of item: Item) -> (bucket: Int, offset: Int) {
        let bucket = Int(item.fingerprint >> (64 - bits))
        let items = buckets[bucket]
        guard items.count <= 2 * maxLoad else {
            return (bucket, items.indices.partitioningIndex { items[$0] >= item })
        }
        // The next bits predict the offset, so the search rarely leaves one cache line.
        var offset = Int((item.fingerprint &<< bits) >> 48) * items.count / 65_536
        while offset > 0, items[offset - 1] >= item { offset -= 1 }
        while offset < items.count, items[offset] < item { offset += 1 }
        return (bucket, offset)
    }

    /// Each bucket keeps its memory for its lower half. All nodes do this at the same entry, so the
    /// whole cluster waits for it.
    private mutating func splitBuckets() {
        bits += 1
        var old = exchange(&buckets, with: [])
        buckets.reserveCapacity(2 * old.count)
        for index in old.indices {
            var lower = exchange(&old[index], with: [])
            let kept = lower.prefix { ($0.fingerprint >> (64 - bits)) & 1 == 0 }.count
            let upper = Array(lower[kept...])
            lower.removeLast(upper.count)
            buckets.append(lower)
            buckets.append(upper)
        }
    }

    private mutating func mergeBuckets() {
        bits -= 1
        buckets = stride(from: 0, to: buckets.count, by: 2).map { buckets[$0] + buckets[$0 + 1] }
    }
}
