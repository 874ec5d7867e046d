/// The keys that were recently deleted or have expired, so that a value which was computed before
/// that is not stored.
///
/// ```
/// ann misses price                   ──► missed at version 17; she reads the database
/// bob changes the database, and deletes price, which has no value   ──► recorded at version 18
/// ann stores price, missed at 17     ──► outdated
/// ```
///
/// It keeps a digest of each key, so its size does not depend on the keys, and a deletion leaves no
/// name behind. Two keys with one digest only cause a value not to be stored.
struct RecentRemovals: Equatable, Sendable {
    /// A version and the digest of a key.
    typealias Record = Pair<UInt64, UInt64>

    /// The version of each key's last removal, by digest.
    private var versions = OrderedMap<UInt64, UInt64>()
    /// The same, oldest first.
    private(set) var records = OrderedMap<Record, Nothing>()
    /// The highest version that is forgotten. Any key may have been removed up to then.
    private(set) var floor: UInt64 = 0

    /// An upper bound on its size in a snapshot.
    var snapshotBytes: Int { 24 * records.count }

    /// True unless the key has certainly not been removed after this version.
    func mayContain(_ key: TextKey, after version: UInt64) -> Bool {
        max(floor, versions[Self.digest(of: key)] ?? 0) > version
    }

    /// Records a removal, and forgets the oldest if there are more than `limit`.
    mutating func record(_ key: TextKey, at version: UInt64, limit: Int) {
        guard version > floor else { return }
        let digest = Self.digest(of: key)
        if let earlier = versions[digest] {
            guard version > earlier else { return }
            records.removeValue(forKey: Pair(earlier, digest))
        }
        versions[digest] = version
        records[Pair(version, digest)] = Nothing()
        guard records.count > limit, let oldest = records.popFirst()?.key else { return }
        versions.removeValue(forKey: oldest.second)
        floor = oldest.first
    }

    private static func digest(of key: TextKey) -> UInt64 {
        var digest = Digest()
        digest.combine(key.text)
        return digest.value
    }

    // MARK: - Snapshots

    /// The floor comes before the records.
    mutating func restore(floor: UInt64) throws(DecodeError) {
        guard floor > 0, self == RecentRemovals() else { throw .malformed }
        self.floor = floor
    }

    /// Records must arrive in ascending order.
    mutating func restore(_ record: Record) throws(DecodeError) {
        guard record.first >= max(floor, 1), !versions.contains(record.second),
            records.lastKey.map({ $0 < record }) ?? true
        else { throw .malformed }
        versions[record.second] = record.first
        records[record] = Nothing()
    }
}

extension RecentRemovals {
    func checkInvariants(_ check: inout Invariants, lastVersion: UInt64) {
        check("a key has one removal", versions.count == records.count)
        check("a new miss follows all removals", records.lastKey?.first ?? floor <= lastVersion)
        for (record, _) in records {
            check("a removal is found by its key", versions[record.second] == record.first)
        }
    }
}
