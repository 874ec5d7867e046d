/// The keys that were recently removed, each with a version. The cache asks whether a key may have
/// been removed since a miss, and a register continues above its former version.
///
/// ```
/// ann misses price                   ──► missed at version 17; she reads the database
/// bob changes the database, and deletes price, which has no value   ──► recorded at version 18
/// ann stores price, missed at 17     ──► outdated
/// ```
///
/// It keeps a digest of each key, so its size does not depend on the keys, and a deletion leaves no
/// name behind. Two keys with one digest only get a version that is higher than necessary.
///
/// An expiry or an eviction is recorded with the version of its value, because only a miss from
/// before that write is outdated. The records do not count against `STATE_LIMIT`, so that deleting
/// always frees memory.
///
/// A lease for each miss, as in memcached, would cost a log entry, and fail in a full cluster. With
/// a fixed table of versions by hash, keys that share a slot with a busy one would never be cached.
/// Records that expire by time would grow with the rate of deletions.
///
/// Once more than 10,000 keys are removed while a loader runs, its result is not stored. Once that
/// many registers have been deleted, any new one may begin above version 1.
package struct RecentRemovals: Equatable, Sendable {
    /// A version and the digest of a key.
    private typealias Record = Pair<UInt64, UInt64>

    /// The version of each key's last removal, by digest.
    private var versions = OrderedMap<UInt64, UInt64>()
    /// The same, lowest version first.
    private var records = OrderedMap<Record, Nothing>()
    /// The highest version that is forgotten. Any key may have been removed up to then.
    private var floor: UInt64 = 0

    package init() {}

    /// An upper bound on its size in a snapshot.
    package var snapshotBytes: Int { 24 * records.count }

    /// The highest version of any removal; 0 if there was none.
    package var lastVersion: UInt64 { records.lastKey?.first ?? floor }

    /// An upper bound on the version of the key's last removal.
    package func version(of key: TextKey) -> UInt64 {
        records.isEmpty ? floor : max(floor, versions[Self.digest(of: key)] ?? 0)
    }

    /// True if a recorded removal of one of the key's prefixes has a higher version.
    package func containsPrefix(of key: TextKey, after version: UInt64) -> Bool {
        guard lastVersion > version else { return false }
        var digest = Digest()
        return key.text.utf8.contains { byte in
            digest.combine(UInt64(byte))
            return versions[digest.value] ?? 0 > version
        }
    }

    /// Records a removal, and forgets the lowest version if there are more than `limit`.
    package mutating func record(_ key: TextKey, at version: UInt64, limit: Int) {
        guard version > floor else { return }
        record(digest: Self.digest(of: key), at: version, limit: limit)
    }

    /// The same for all keys with a prefix. Its digest is computed byte by byte, so that one pass
    /// over a key finds those of all its prefixes.
    package mutating func record(prefix: TextKey, at version: UInt64, limit: Int) {
        var digest = Digest()
        for byte in prefix.text.utf8 { digest.combine(UInt64(byte)) }
        record(digest: digest.value, at: version, limit: limit)
    }

    private mutating func record(digest: UInt64, at version: UInt64, limit: Int) {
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

    /// The first bytes of the parts, which a service must not use for its own.
    package static let floorKind: UInt8 = 3
    package static let recordKind: UInt8 = 4

    /// Writes the floor if there is one, then the records in order.
    package struct Parts: SnapshotParts {
        fileprivate var floor: UInt64?
        fileprivate var records: OrderedMap<Pair<UInt64, UInt64>, Nothing>.Iterator

        package mutating func writeNext(to writer: inout SnapshotWriter) -> Bool {
            if let floor = floor.take() {
                writer.item { $0.write(kind: floorKind, floor) }
                return true
            }
            guard let record = records.next()?.key else { return false }
            writer.item { $0.write(kind: recordKind, record.first, record.second) }
            return true
        }
    }

    package func makeParts() -> Parts {
        Parts(floor: floor > 0 ? floor : nil, records: records.makeIterator())
    }

    /// Restores the next part, whose version must not exceed `highest`.
    package mutating func restore(
        _ kind: UInt8, from reader: inout SnapshotReader, highest: UInt64
    ) throws(DecodeError) {
        let version: UInt64 = try reader.stream.read()
        guard version > 0, version <= highest else { throw .malformed }
        if kind == Self.floorKind, self == RecentRemovals() { return floor = version }
        guard kind == Self.recordKind else { throw .malformed }
        let record = Pair(version, try reader.stream.read() as UInt64)
        guard version >= floor, !versions.contains(record.second),
            records.lastKey.map({ $0 < record }) ?? true
        else { throw .malformed }
        versions[record.second] = version
        records[record] = Nothing()
    }
}

extension RecentRemovals {
    package func checkInvariants(_ check: inout Invariants) {
        check("a key has one removal", versions.count == records.count)
        for (record, _) in records {
            check("a removal is found by its key", versions[record.second] == record.first)
        }
    }
}
