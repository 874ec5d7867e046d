/// The index of a key in a flat table, or of the empty slot where it belongs (open addressing,
/// linear probing). The table's size is a power of two, and 0 marks an empty slot.
@inline(__always)
private func slot(of key: UInt64, in keys: ContiguousArray<UInt64>) -> Int {
    let mask = keys.count - 1
    var slot = Int(truncatingIfNeeded: key) & mask
    while keys[slot] != key, keys[slot] != 0 { slot = (slot + 1) & mask }
    return slot
}

/// A set of 64-bit fingerprints in one flat array.
///
/// A slot takes eight bytes, and the load factor is at most 70%.
struct FlatSet: Sendable {
    private var keys = ContiguousArray<UInt64>(repeating: 0, count: 1 << 12)
    private(set) var count = 0

    var bytes: Int { keys.count * 8 }

    /// Adds a fingerprint; false if it was already present. 0 is treated as 1.
    @inline(__always)
    mutating func insert(_ fingerprint: UInt64) -> Bool {
        if count * 10 >= keys.count * 7 { grow() }
        let key = max(fingerprint, 1)
        let slot = slot(of: key, in: keys)
        guard keys[slot] == 0 else { return false }
        keys[slot] = key
        count += 1
        return true
    }

    private mutating func grow() {
        var larger = ContiguousArray<UInt64>(repeating: 0, count: keys.count * 2)
        for key in keys where key != 0 { larger[slot(of: key, in: larger)] = key }
        keys = larger
    }
}

/// A map from 64-bit keys to numbers in two flat arrays. Keys are stored in hashed form.
struct FlatMap: Sendable {
    private var keys = ContiguousArray<UInt64>(repeating: 0, count: 1 << 12)
    private var values = ContiguousArray<UInt32>(repeating: 0, count: 1 << 12)
    private var count = 0

    var bytes: Int { keys.count * 12 }

    @inline(__always)
    func find(_ key: UInt64) -> UInt32? {
        let slot = slot(of: FlatMap.hash(key), in: keys)
        return keys[slot] == 0 ? nil : values[slot]
    }

    /// Adds a key that is not present. It must not be `UInt64.max`.
    mutating func insert(_ key: UInt64, _ value: UInt32) {
        if count * 10 >= keys.count * 7 { grow() }
        count += 1
        put(FlatMap.hash(key), value)
    }

    private mutating func put(_ hash: UInt64, _ value: UInt32) {
        precondition(hash != 0, "the key hashes to the empty slot")
        let slot = slot(of: hash, in: keys)
        keys[slot] = hash
        values[slot] = value
    }

    private mutating func grow() {
        let oldKeys = keys
        let oldValues = values
        keys = ContiguousArray(repeating: 0, count: oldKeys.count * 2)
        values = ContiguousArray(repeating: 0, count: oldKeys.count * 2)
        for (key, value) in zip(oldKeys, oldValues) where key != 0 { put(key, value) }
    }

    /// A bijective hash. Only `UInt64.max` maps to 0.
    @inline(__always)
    private static func hash(_ key: UInt64) -> UInt64 {
        let product = (key &+ 1) &* 0x9E37_79B9_7F4A_7C15
        return product ^ (product >> 29)
    }
}
