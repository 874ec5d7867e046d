/// Key-value pairs that every node can read locally, and that are never stale.
///
/// ```
/// ann writes page, at node 1              ──► written, version 17
/// bob reads page, at node 2               ──► version 17; node 2 asks no other node
/// ann writes page if it has version 12    ──► not done: it has version 17
/// ```
///
/// Each node holds all values in memory. To answer without contacting the leader, a node needs a
/// read lease, which the leader grants for 200 ms at a time; see `Leases`.
public struct Cache: Service {
    private var table = CacheTable()
    private var removals = RecentRemovals()
    /// The version of the last write; 0 under `OldRule.fenceAsCacheVersion`.
    private var lastVersion: UInt64 = 0
    /// The maximum number of keys in a list.
    private var listLimit = StateLimits().cacheKeysPerPage

    public static let number: UInt8 = 5
    public static let name = "cache"
    /// A deletion that finds no value must still be recorded. Other failures change nothing.
    public static let rollsBackSingleCommand = false
    /// The recent removals.
    public static let keepsRecords = true
    /// Nodes answer queries from their local copy.
    public static let allowsLocalReads = true
    public static let countsDowntime = true
    public static let maxValueBytes = 1 << 20
    public static let minLifetime = Interval.milliseconds(100)
    /// Applies only to values that expire.
    public static let maxLifetime = Interval.seconds(366 * 24 * 3_600)

    public init() {}

    public mutating func configure(_ limits: StateLimits) { listLimit = limits.cacheKeysPerPage }

    package mutating func shrinkBlocks(to length: Int) {
        table.shrinkBlocks(to: length)
    }

    package func checkInvariants(_ check: inout Invariants) {
        table.checkInvariants(&check, lastVersion: lastVersion > 0 ? lastVersion : .max)
        removals.checkInvariants(&check, lastVersion: lastVersion)
    }

    public var count: Int { table.count }
    public var byteCount: Int { table.byteCount }
    public var nominalByteCount: Int { table.nominalByteCount }
    /// Removals do not count against the state's limit, or deleting could fill a cluster.
    public var snapshotExcess: Int { removals.snapshotBytes }
    public var nextExpiry: ClusterTime? { table.nextExpiry }

    public subscript(key: String) -> CachedValue? { table[TextKey(key)] }

    /// Checks the bounds of the value's size and lifetime.
    public static func validate(_ command: CacheCommand, for key: String) throws(FieldError) {
        if let life = command.life { try ensure("ttl", positive: life, atMost: maxLifetime) }
        guard let bytes = command.bytes else { return }
        try ensure("data", bytes: bytes.count, atMost: maxValueBytes)
    }

    /// A value must be JSON, and live long enough to be read.
    public static func checkAdmission(_ command: CacheCommand, for key: String) throws(FieldError) {
        if let life = command.life { try ensure("ttl", life, in: minLifetime...maxLifetime) }
        guard let bytes = command.bytes else { return }
        try ensure(JSONSyntax.isValue(bytes), "data must be JSON")
    }

    /// True if the value was written or removed.
    public static func isSuccess(_ answer: CacheAnswer) -> Bool {
        switch answer {
        case .written, .removed, .incremented: true
        case .value, .absent, .changed, .current, .list, .notInteger, .overflow, .missed, .outdated:
            false
        }
    }

    /// An unconditional `put` always succeeds; everything else depends on the current value.
    public func cannotFail(_ command: CacheCommand, of key: String, isFirst: Bool) -> Bool {
        if case .put(_, nil, _) = command { return true }
        if case .increment(let amount, _) = command {
            guard let value = table[TextKey(key)] else { return isFirst }
            return isFirst && value.integer?.addingReportingOverflow(amount).overflow == false
        }
        // The removal of another key in the same batch may leave it in doubt.
        if case .fill = command { return false }
        let version = table.version(of: TextKey(key))
        if case .remove = command, version == 0 { return false }
        return isFirst && command.expected ?? version == version
    }

    /// Removals are accepted even when the state is full.
    public static func traits(of command: CacheCommand) -> CommandTraits {
        switch command {
        case .put, .increment: CommandTraits()
        case .remove: CommandTraits(growsState: false)
        case .fill: CommandTraits(since: ClusterFeature.recentRemovals.version)
        }
    }

    public static func entrySharing(of command: CacheCommand) -> EntrySharing { .always }

    /// Writes or removes a value, unless its version differs from the expected one.
    public mutating func apply(
        _ command: CacheCommand, to key: String, _ entry: inout AppliedEntry
    ) throws(Refusal) -> Reply<CacheAnswer> {
        guard Cache.isValid(command, for: key) else { throw .malformed }
        let key = TextKey(key)
        if let expected = command.expected {
            let version = table.version(of: key)
            guard version == expected else { return .done(.changed(version: version)) }
        }
        switch command {
        case .fill(_, let missVersion, _) where isOutdated(key, missedAt: missVersion):
            return .done(.outdated)
        case .put(let bytes, _, let lifetime), .fill(let bytes, _, let lifetime):
            let version = nextVersion(entry)
            let stamp = entry.calendarTime
            table.set(key, CachedValue(bytes, version: version, end: lifetime.map { stamp + $0 }))
            return .done(.written(version: version))
        case .remove: return .done(remove(key, &entry))
        case .increment(let amount, let lifetime):
            return .done(increment(key, by: amount, lifetime: lifetime, &entry))
        }
    }

    /// This cache cannot tell what followed a version that it has not issued, as after a restore.
    private func isOutdated(_ key: TextKey, missedAt version: UInt64) -> Bool {
        // A value that has ended is not among the removals until it is swept.
        if table.storedVersion(of: key) > version { return true }
        return version > lastVersion || removals.mayContain(key, after: version)
    }

    private mutating func remove(_ key: TextKey, _ entry: inout AppliedEntry) -> CacheAnswer {
        let isPresent = table.version(of: key) > 0
        // A client may be computing the missing value right now.
        guard isPresent || entry.version.supports(.recentRemovals) else { return .absent }
        // The removal of an ended value fails, yet its watchers can no longer learn from `expire`.
        if !isPresent, hides(key.text) { entry.recordChange(of: ServiceKey(Self.number, key)) }
        let version = nextVersion(entry)
        discard(key, at: version, entry)
        return isPresent ? .removed(version: version) : .absent
    }

    /// Removes a value, and outdates the misses before `version`. Every value must go this way.
    private mutating func discard(
        _ key: TextKey, at version: UInt64, _ entry: borrowing AppliedEntry
    ) {
        table.remove(key)
        guard entry.version.supports(.recentRemovals) else { return }
        // A value from `OldRule.fenceAsCacheVersion` may be ahead of the counter.
        removals.record(key, at: min(version, lastVersion), limit: entry.limits.cacheRemovals)
    }

    private mutating func increment(
        _ key: TextKey, by amount: Int, lifetime: Interval?, _ entry: inout AppliedEntry
    ) -> CacheAnswer {
        let stamp = entry.calendarTime
        var sum = amount
        var end = lifetime.map { stamp + $0 }
        // An expired value that is not removed yet must not swallow a count of the next window.
        if let value = table[key], value.end.map({ $0 > stamp }) ?? true {
            guard let result = value.integer?.addingReportingOverflow(amount) else {
                return .notInteger
            }
            guard !result.overflow else { return .overflow }
            sum = result.partialValue
            if value.end != nil || !entry.version.supports(.lifetimeByIncrement) { end = value.end }
        }
        let version = nextVersion(entry)
        table.set(key, CachedValue(Array(String(sum).utf8), version: version, end: end))
        return .incremented(sum, version: version, life: end.map { $0 - stamp })
    }

    /// At least the entry's fence, so that it exceeds the versions from before the counter, and
    /// those that a cluster issued after the backup from which this one was restored.
    private mutating func nextVersion(_ entry: borrowing AppliedEntry) -> UInt64 {
        if entry.replays(.fenceAsCacheVersion) { return entry.fence }
        lastVersion = max(lastVersion &+ 1, entry.fence)
        return lastVersion
    }

    /// Removes the values that are due, in the order of their expiry and then of their keys.
    public mutating func expire(_ entry: inout AppliedEntry) {
        var budget = entry.limits.expiriesPerEntry
        while budget > 0, let end = nextExpiry, end <= entry.calendarTime,
            let key = table.nextExpiringKey
        {
            budget -= 1
            entry.work += Work.item
            // Only a miss from before the write is outdated, so old values push out no deletion.
            discard(key, at: table.storedVersion(of: key), entry)
            entry.changed.append(ServiceKey(Self.number, key))
        }
    }

    public mutating func hide(endedBy time: ClusterTime) { table.hide(endedBy: time) }

    /// True if the key's value has ended, but is not removed yet.
    package func hides(_ key: String) -> Bool {
        table.version(of: TextKey(key)) != table.storedVersion(of: TextKey(key))
    }

    // MARK: - Queries

    public static func isList(_ query: CacheQuery) -> Bool { query == .list }

    /// A cluster that records no removals cannot promise anything about a miss.
    public static func downgrade(_ query: ServiceMessage, to version: UInt32) -> ServiceMessage {
        let isLoad = (try? CacheQuery(decoding: query.body)) == .load
        return isLoad && !version.supports(.recentRemovals) ? .cached(query.key) : query
    }

    public func answer(_ query: CacheQuery, of key: String, at time: ClusterTime) -> CacheAnswer {
        switch query {
        case .value: return self[key].map { .value($0) } ?? .absent
        case .load: return self[key].map { .value($0) } ?? .missed(version: lastVersion)
        case .invalidation: return .current
        case .list:
            var keys: [CachedKey] = []
            // Hidden values count toward the limit, since there may be millions.
            for (count, (key, value)) in table.elements(from: TextKey(key)).enumerated() {
                guard count < listLimit else { return .list(keys, next: key.text, at: time) }
                if !table.hides(value.end) { keys.append(CachedKey(key.text, value)) }
            }
            return .list(keys, next: nil, at: time)
        }
    }

    /// Only an increment answers with the value.
    public func quotesErasedData(_ answer: ServiceMessage) -> Bool {
        guard case .incremented(_, let version, _)? = answer.answer(of: Cache.self) else {
            return false
        }
        return self[answer.key]?.version != version
    }

    /// Saves the copy of a value that `answer(_:of:at:)` would make.
    public func answer(encoded query: ServiceMessage, at time: ClusterTime) -> [UInt8]? {
        guard let decoded = try? CacheQuery(decoding: query.body) else { return nil }
        if decoded == .value { return table.encodedAnswer(for: TextKey(query.key)) }
        return answer(decoded, of: query.key, at: time).encoded()
    }

    // MARK: - Snapshots

    /// The first byte of a part.
    private enum PartKind: UInt8 {
        case value = 1
        case lastVersion
        case removalFloor
        case removal
    }

    /// Writes the last version and the removals if there are any, then the values in key order.
    public struct Parts: SnapshotParts {
        fileprivate var lastVersion: UInt64?
        fileprivate var removalFloor: UInt64?
        fileprivate var removals: OrderedMap<RecentRemovals.Record, Nothing>.Iterator
        fileprivate var values: MergedIterator<TextKey, CachedValue>

        public mutating func writeNext(to writer: inout SnapshotWriter) -> Bool {
            if let version = lastVersion.take() {
                writer.item { $0.write(kind: PartKind.lastVersion.rawValue, version) }
                return true
            }
            if let floor = removalFloor.take() {
                writer.item { $0.write(kind: PartKind.removalFloor.rawValue, floor) }
                return true
            }
            if let record = removals.next()?.key {
                writer.item {
                    $0.write(kind: PartKind.removal.rawValue, record.first, record.second)
                }
                return true
            }
            guard let (key, value) = values.next() else { return false }
            writer.item { $0.write(kind: PartKind.value.rawValue, key.text, value) }
            return true
        }
    }

    public func makeParts() -> Parts {
        Parts(
            lastVersion: lastVersion > 0 ? lastVersion : nil,
            removalFloor: removals.floor > 0 ? removals.floor : nil,
            removals: removals.records.makeIterator(), values: table.elements(from: .lowest))
    }

    /// Restores the next part. Keys must arrive in ascending order.
    public mutating func restore(
        _ kind: UInt8, from reader: inout SnapshotReader, at stamp: ClusterTime
    ) throws(DecodeError) {
        if kind == PartKind.lastVersion.rawValue, lastVersion == 0, count == 0 {
            lastVersion = try reader.stream.read()
            guard lastVersion > 0 else { throw .malformed }
            return
        }
        guard kind == PartKind.value.rawValue else { return try restoreRemoval(kind, &reader) }
        let key = TextKey(try reader.stream.read())
        guard table.isAfterLast(key) else { throw .malformed }
        let value: CachedValue = try reader.stream.read()
        table.set(key, value)
    }

    private mutating func restoreRemoval(
        _ kind: UInt8, _ reader: inout SnapshotReader
    ) throws(DecodeError) {
        let version: UInt64 = try reader.stream.read()
        guard version <= lastVersion, count == 0 else { throw .malformed }
        switch PartKind(rawValue: kind) {
        case .removalFloor?: try removals.restore(floor: version)
        case .removal?: try removals.restore(Pair(version, try reader.stream.read() as UInt64))
        default: throw .malformed
        }
    }
}
