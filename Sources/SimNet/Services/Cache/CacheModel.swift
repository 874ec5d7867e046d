/// A simple reference model of the cache. Only committed entries change it.
package struct CacheModel: Sendable {
    /// What queries can read. `ModelChecker` keeps a copy for each recent entry.
    package struct Contents: Sendable {
        package fileprivate(set) var values = SortedMap<TextKey, CachedValue>()
        /// The values that have ended, but are not removed yet. They count as absent.
        fileprivate var endedValues = SortedMap<TextKey, CachedValue>()
        fileprivate var lastVersion: UInt64 = 0
    }

    package private(set) var contents = Contents()
    private var removals = RemovalModel()

    package init() {}

    // MARK: Commands

    /// - Parameter version: The cluster version.
    package mutating func apply(
        _ command: CacheCommand, to key: TextKey, _ entry: ModelEntry, version: UInt32
    ) -> ExpectedOutcome<CacheAnswer> {
        defer { if contents.values.contains(key) { contents.endedValues[key] = nil } }
        return execute(command, on: key, entry, version)
    }

    /// Each write gets a version that is higher than all earlier ones in the whole cache.
    private mutating func execute(
        _ command: CacheCommand, on key: TextKey, _ entry: ModelEntry, _ clusterVersion: UInt32
    ) -> ExpectedOutcome<CacheAnswer> {
        let current = contents.values[key]?.version ?? 0
        switch command {
        case .put(let value, let expected, let lifetime):
            guard expected ?? current == current else {
                return .refused(.changed(version: current))
            }
            let version = nextVersion(entry)
            contents.values[key] = CachedValue(
                value, version: version, end: lifetime.map { entry.calendarTime + $0 })
            return .done(.written(version: version))
        case .remove(let expected):
            guard expected ?? current == current else {
                return .refused(.changed(version: current))
            }
            let isRecorded = clusterVersion.supports(.recentRemovals)
            guard current > 0 || isRecorded else { return .refused(.absent) }
            contents.values[key] = nil
            contents.endedValues[key] = nil
            let version = nextVersion(entry)
            if isRecorded { removals.versions[key] = version }
            return current > 0 ? .done(.removed(version: version)) : .refused(.absent)
        case .fill(let value, let miss, let lifetime):
            let isOutdated =
                miss > contents.lastVersion || contents.endedValues[key]?.version ?? 0 > miss
                || removals.outdates(key, missedAt: miss, limit: entry.limits.cacheRemovals)
            guard current > 0 || !isOutdated else { return .refused(.outdated) }
            return execute(
                .put(value, ifVersion: 0, life: lifetime), on: key, entry, clusterVersion)
        case .increment(let amount, let lifetime):
            // A value whose time is up counts as missing, even if no entry has removed it yet.
            let value = contents.values[key].flatMap {
                $0.end ?? .init(nanoseconds: .max) > entry.calendarTime ? $0 : nil
            }
            guard let old = value.map({ Int(String(decoding: $0.bytes, as: UTF8.self)) }) ?? 0
            else {
                return .refused(.notInteger)
            }
            let (sum, isOverflow) = old.addingReportingOverflow(amount)
            guard !isOverflow else { return .refused(.overflow) }
            let takesLifetime = value == nil || clusterVersion.supports(.lifetimeByIncrement)
            let end = value?.end ?? (takesLifetime ? lifetime.map { entry.calendarTime + $0 } : nil)
            let version = nextVersion(entry)
            contents.values[key] = CachedValue(Array("\(sum)".utf8), version: version, end: end)
            return .done(
                .incremented(sum, version: version, life: end.map { $0 - entry.calendarTime }))
        }
    }

    private mutating func nextVersion(_ entry: ModelEntry) -> UInt64 {
        contents.lastVersion = max(contents.lastVersion + 1, entry.fence)
        return contents.lastVersion
    }

    // MARK: Expiry

    /// Returns true if any value has ended.
    package mutating func hideEndedValues(at now: ClusterTime) -> Bool {
        var hasEnded = false
        for (key, value) in contents.values where value.end.map({ $0 <= now }) == true {
            contents.endedValues[key] = value
            contents.values[key] = nil
            hasEnded = true
        }
        return hasEnded
    }

    /// The calendar times at which values are to be removed.
    package var ends: [(ClusterTime?, TextKey)] {
        (Array(contents.values) + Array(contents.endedValues)).map { ($0.value.end, $0.key) }
    }

    package mutating func expire(_ key: TextKey, version: UInt32) {
        if version.supports(.recentRemovals) {
            removals.versions[key] = (contents.values[key] ?? contents.endedValues[key])?.version
        }
        contents.values[key] = nil
        contents.endedValues[key] = nil
    }
}

extension CacheModel.Contents {
    /// The page of keys that begins at `start`. It is shorter by the values that have ended.
    package func list(from start: TextKey, limit: Int, at now: ClusterTime) -> CacheAnswer {
        let keys = (values.keys + endedValues.keys).filter { $0 >= start }.sorted()
        let page = keys.prefix(limit).compactMap { key in
            values[key].map { CachedKey(key.text, $0) }
        }
        return .list(page, next: keys.dropFirst(limit).first?.text, at: now)
    }

    /// - Parameter hasVersion: A miss tells the cache's last version.
    package func value(of key: TextKey, hasVersion: Bool) -> CacheAnswer {
        let miss: CacheAnswer = hasVersion ? .missed(version: lastVersion) : .absent
        return values[key].map { CacheAnswer.value($0) } ?? miss
    }
}
