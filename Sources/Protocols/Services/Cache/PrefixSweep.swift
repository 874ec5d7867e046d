/// A removed prefix whose values are still stored.
///
/// One entry cannot free 100,000 values without holding up every other caller. So the removal only
/// hides them, all at once, and later entries free them in slices.
///
/// A deletion that the client repeats until the prefix is empty would not be atomic.
struct PrefixSweep: Wire {
    /// Values with a lower version are hidden.
    let version: UInt64
    /// When the prefix was removed, as a calendar time.
    let since: ClusterTime
    /// The keys before this one are done.
    var next: String

    /// An upper bound on its size in a snapshot, with its prefix.
    static let snapshotBytes = 2 * TextRules.maximumName + 32

    func write(to writer: inout ByteWriter) { writer.write(fields: version, since, next) }
}

extension PrefixSweep {
    init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(version: try reader.read(), since: try reader.read(), next: try reader.read())
    }
}

// Changes `sweeps`, and removes the values that they hide.
extension CacheTable {
    mutating func beginSweep(of prefix: TextKey, below version: UInt64, at time: ClusterTime) {
        var keys = elements(from: prefix)
        guard keys.nextKey()?.begins(with: prefix.text) == true else { return }
        sweeps[prefix] = PrefixSweep(version: version, since: time, next: prefix.text)
    }

    /// Takes up to `expiriesPerEntry` steps, in the order of the prefixes and then of their keys. A
    /// step visits a stored key, or ends a sweep.
    mutating func sweep(_ entry: inout AppliedEntry) {
        var budget = entry.limits.expiriesPerEntry
        while budget > 0, case (let prefix, var sweep)? = sweeps.popFirst() {
            var keys = keys(from: TextKey(sweep.next), prefix: prefix, limit: budget + 1)
            if keys.count > budget {
                sweep.next = keys.removeLast().text
                sweeps[prefix] = sweep
            }
            budget -= keys.count + 1
            entry.work += (keys.count + 1) * Work.item
            for key in keys where storedVersion(of: key) < sweep.version {
                remove(key)
                entry.changed.append(ServiceKey(Cache.number, key))
            }
        }
    }

    /// An array, because removing values during an iteration would copy their blocks.
    private func keys(from start: TextKey, prefix: TextKey, limit: Int) -> [TextKey] {
        var stored = elements(from: start)
        var keys: [TextKey] = []
        while keys.count < limit, let key = stored.nextKey(), key.begins(with: prefix.text) {
            keys.append(key)
        }
        return keys
    }
}
