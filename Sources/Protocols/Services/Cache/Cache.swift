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
    var table = CacheTable()
    var removals = RecentRemovals()
    /// The version of the last write; 0 under `OldRule.fenceAsCacheVersion`.
    var lastVersion: UInt64 = 0
    private(set) var pageLimits = PageLimits(StateLimits())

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
    public static let maxLifetime = Interval.seconds(3_660 * 24 * 3_600)
    /// The same without `ClusterFeature.cacheOptions`.
    private static let earlierMaxLifetime = Interval.seconds(366 * 24 * 3_600)
    public static let maxKeysPerRead = 1_000

    public init() {}

    public mutating func configure(_ limits: StateLimits) { pageLimits = PageLimits(limits) }

    package mutating func shrinkBlocks(to length: Int) {
        table.shrinkBlocks(to: length)
    }

    package func checkInvariants(_ check: inout Invariants) {
        table.checkInvariants(&check, lastVersion: lastVersion > 0 ? lastVersion : .max)
        removals.checkInvariants(&check)
        check("a new miss follows all removals", removals.lastVersion <= lastVersion)
    }

    public var count: Int { table.count }
    public var byteCount: Int { table.byteCount }
    public var evictableBytes: Int { table.evictableBytes }
    public var nominalByteCount: Int { table.nominalByteCount }
    /// Removals do not count against the state's limit, or deleting could fill a cluster.
    public var snapshotExcess: Int {
        removals.snapshotBytes + table.sweeps.count * PrefixSweep.snapshotBytes
    }
    public var nextExpiry: ClusterTime? {
        earliest(table.nextExpiry, table.sweeps.first?.value.since)
    }

    public subscript(key: String) -> CachedValue? { table[TextKey(key)] }

    /// Checks the bounds of the value's size and lifetime.
    public static func validate(_ command: CacheCommand, for key: String) throws(FieldError) {
        if let life = command.life { try ensure("ttl", positive: life, atMost: maxLifetime) }
        guard let bytes = command.bytes else { return }
        try ensure("data", bytes: bytes.count, atMost: maxValueBytes)
    }

    /// A value must be JSON unless it is binary, and live long enough to be read.
    public static func checkAdmission(_ command: CacheCommand, for key: String) throws(FieldError) {
        if case .evict = command { try ensure(false, "only nodes evict") }
        if let life = command.life { try ensure("ttl", life, in: minLifetime...maxLifetime) }
        guard let bytes = command.bytes, !command.options.contains(.binary) else { return }
        try ensure(JSONSyntax.isValue(bytes), "data must be JSON")
    }

    /// True if the value was written or removed.
    public static func isSuccess(_ answer: CacheAnswer) -> Bool {
        switch answer {
        case .written, .removed, .incremented, .touched, .prefixRemoved, .evicted: true
        case .value, .absent, .changed, .current, .list, .notInteger, .overflow, .missed, .outdated,
            .values, .tooManyKeys, .sweeping:
            false
        }
    }

    /// An unconditional `put` always succeeds; everything else depends on the current value.
    public func cannotFail(_ command: CacheCommand, of key: String, isFirst: Bool) -> Bool {
        let mustExist = command.options.contains(.mustExist)
        switch command {
        case .put(_, nil, _, _) where !mustExist: return true
        case .increment(let amount, _, _):
            guard let value = table[TextKey(key)] else { return isFirst && !mustExist }
            return isFirst && value.integer?.addingReportingOverflow(amount).overflow == false
        // The removal of another key in the same batch may leave a fill in doubt. The last two
        // succeed, but they leave the commands for other keys in doubt.
        case .fill, .removePrefix, .evict: return false
        case .put, .remove, .touch:
            let version = table.version(of: TextKey(key))
            if version == 0, mustExist || command.bytes == nil { return false }
            return isFirst && command.expected ?? version == version
        }
    }

    /// Removals and new lifetimes are accepted even when the state is full.
    public static func traits(of command: CacheCommand) -> CommandTraits {
        var traits =
            switch command {
            case .put, .increment: CommandTraits()
            case .remove: CommandTraits(growsState: false)
            case .fill: CommandTraits(since: ClusterFeature.recentRemovals.version)
            case .touch, .removePrefix, .evict:
                CommandTraits(growsState: false, since: ClusterFeature.cacheOptions.version)
            }
        let options = command.options
        if !options.isEmpty || command.life ?? .zero > earlierMaxLifetime {
            traits.since = ClusterFeature.cacheOptions.version
        }
        traits.isEvictable = options.contains(.evictable)
        return traits
    }

    public static func entrySharing(of command: CacheCommand) -> EntrySharing { .always }

    /// Executes a command, unless the value's version differs from the expected one.
    public mutating func apply(
        _ command: CacheCommand, to key: String, _ entry: inout AppliedEntry
    ) throws(Refusal) -> Reply<CacheAnswer> {
        guard Cache.isValid(command, for: key) else { throw .malformed }
        let key = TextKey(key)
        if let expected = command.expected {
            let version = table.version(of: key)
            guard version == expected else { return .done(.changed(version: version)) }
        }
        if command.options.contains(.mustExist), table.version(of: key) == 0 {
            return .done(.changed(version: 0))
        }
        switch command {
        case .fill(_, let missVersion, _, _) where isOutdated(key, missedAt: missVersion):
            return .done(.outdated)
        case .put(let bytes, _, let lifetime, let options),
            .fill(let bytes, _, let lifetime, let options):
            return .done(put(bytes, to: key, lifetime: lifetime, options, &entry))
        case .remove: return .done(remove(key, &entry))
        case .increment(let amount, let lifetime, _):
            return .done(increment(key, by: amount, lifetime: lifetime, &entry))
        case .touch(let lifetime): return .done(touch(key, lifetime: lifetime, entry))
        case .removePrefix: return .done(remove(prefix: key, &entry))
        case .evict(let bytes): return .done(evict(keeping: bytes, &entry))
        }
    }

    private mutating func put(
        _ bytes: [UInt8], to key: TextKey, lifetime: Interval?, _ options: CacheOptions,
        _ entry: inout AppliedEntry
    ) -> CacheAnswer {
        let stamp = entry.calendarTime
        let kept = options.contains(.keepsLifetime) ? table[key]?.end : nil
        let value = CachedValue(
            bytes, version: nextVersion(entry), end: kept ?? lifetime.map { stamp + $0 },
            options: options.intersection(.stored))
        table.set(key, value)
        return .written(version: value.version)
    }

    private mutating func touch(
        _ key: TextKey, lifetime: Interval?, _ entry: borrowing AppliedEntry
    ) -> CacheAnswer {
        guard var value = table[key] else { return .absent }
        let stamp = entry.calendarTime
        value.end = lifetime.map { stamp + $0 }
        table.set(key, value)
        return .touched(version: value.version)
    }

    /// This cache cannot tell what followed a version that it has not issued, as after a restore.
    private func isOutdated(_ key: TextKey, missedAt version: UInt64) -> Bool {
        // A value that has ended is not among the removals until it is swept.
        if table.storedVersion(of: key) > version { return true }
        return version > lastVersion || removals.version(of: key) > version
            || removals.containsPrefix(of: key, after: version)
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

    /// Takes constant time: the values are only hidden, and `expire` sweeps them away.
    private mutating func remove(prefix: TextKey, _ entry: inout AppliedEntry) -> CacheAnswer {
        let version = nextVersion(entry)
        removals.record(prefix: prefix, at: version, limit: entry.limits.cacheRemovals)
        table.beginSweep(of: prefix, below: version, at: entry.calendarTime)
        entry.work += Work.ordinary
        return .prefixRemoved
    }

    private mutating func evict(keeping bytes: Int, _ entry: inout AppliedEntry) -> CacheAnswer {
        var count = 0
        while count < entry.limits.expiriesPerEntry, table.evictableBytes > bytes,
            let key = table.oldestEvictableKey
        {
            count += 1
            drop(key, &entry)
        }
        return .evicted(count: count)
    }

    /// Removes a value that no client has deleted.
    private mutating func drop(_ key: TextKey, _ entry: inout AppliedEntry) {
        entry.work += Work.item
        // Only a miss from before the write is outdated, so old values push out no deletion.
        discard(key, at: table.storedVersion(of: key), entry)
        entry.changed.append(ServiceKey(Self.number, key))
    }

    /// Removes a value, and outdates the misses before `version`. Every value must go this way,
    /// unless the removal of its prefix has been recorded.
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
        var options: CacheOptions = []
        // An expired value that is not removed yet must not swallow a count of the next window.
        if let value = table[key], value.end.map({ $0 > stamp }) ?? true {
            guard let result = value.integer?.addingReportingOverflow(amount) else {
                return .notInteger
            }
            guard !result.overflow else { return .overflow }
            sum = result.partialValue
            options = value.options
            if value.end != nil || !entry.version.supports(.lifetimeByIncrement) { end = value.end }
        }
        let version = nextVersion(entry)
        table.set(
            key, CachedValue(Array(String(sum).utf8), version: version, end: end, options: options))
        return .incremented(sum, version: version, life: end.map { $0 - stamp })
    }

    /// At least the entry's fence, so that it exceeds the versions from before the counter, and
    /// those that a cluster issued after the backup from which this one was restored.
    private mutating func nextVersion(_ entry: borrowing AppliedEntry) -> UInt64 {
        if entry.replays(.fenceAsCacheVersion) { return entry.fence }
        lastVersion = max(lastVersion &+ 1, entry.fence)
        return lastVersion
    }

    /// Removes the values that are due, in the order of their expiry and then of their keys. Then
    /// continues the sweeps of removed prefixes.
    public mutating func expire(_ entry: inout AppliedEntry) {
        var budget = entry.limits.expiriesPerEntry
        while budget > 0, let end = table.nextExpiry, end <= entry.calendarTime,
            let key = table.nextExpiringKey
        {
            budget -= 1
            drop(key, &entry)
        }
        table.sweep(&entry)
    }

    public mutating func hide(endedBy time: ClusterTime) { table.hide(endedBy: time) }

    /// True if the key's value has ended or its prefix was removed, but it is still stored.
    package func hides(_ key: String) -> Bool {
        table.version(of: TextKey(key)) != table.storedVersion(of: TextKey(key))
    }
}
