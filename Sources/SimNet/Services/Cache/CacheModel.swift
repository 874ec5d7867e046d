/// A simple reference model of the cache. Only committed entries change it.
package struct CacheModel: Sendable {
    /// What queries can read. `ModelChecker` keeps a copy for each recent entry.
    package struct Contents: Sendable {
        package fileprivate(set) var values = SortedMap<TextKey, CachedValue>()
        /// The values that have ended or whose prefix was removed, but that are still stored. They
        /// count as absent.
        fileprivate var hiddenValues = SortedMap<TextKey, CachedValue>()
        fileprivate(set) var lastVersion: UInt64 = 0
    }

    /// A removed prefix whose keys are being visited.
    private struct Sweep: Sendable {
        let version: UInt64
        let since: ClusterTime
        var next: TextKey
    }

    package private(set) var contents = Contents()
    private var removals = RemovalModel()
    private var sweeps = SortedMap<TextKey, Sweep>()

    package init() {}

    // MARK: Commands

    /// Each write gets a version that is higher than all earlier ones in the whole cache.
    ///
    /// - Parameter version: The cluster version.
    package mutating func apply(
        _ command: CacheCommand, to key: TextKey, _ entry: ModelEntry, version: UInt32
    ) -> ExpectedOutcome<CacheAnswer> {
        let old = contents.values[key]
        let current = old?.version ?? 0
        switch command {
        case .put(_, let expected?, _, _) where expected != current,
            .remove(let expected?) where expected != current:
            return .refused(.changed(version: current))
        case .fill where current > 0: return .refused(.changed(version: current))
        case _ where current == 0 && command.options.contains(.mustExist):
            return .refused(.changed(version: 0))
        case .fill(_, let miss, _, _) where isOutdated(key, missedAt: miss, entry):
            return .refused(.outdated)
        case .put(let bytes, _, let life, let options), .fill(let bytes, _, let life, let options):
            var end = life.map { entry.calendarTime + $0 }
            if options.contains(.keepsLifetime), let kept = old?.end { end = kept }
            let stored = options.subtracting([.keepsLifetime, .mustExist])
            return .done(.written(version: write(bytes, to: key, end: end, stored, entry)))
        case .remove: return remove(key, entry, version)
        case .increment(let amount, let life, _):
            return increment(key, by: amount, life: life, entry, version)
        case .touch(let life):
            guard var value = old else { return .refused(.absent) }
            value.end = life.map { entry.calendarTime + $0 }
            contents.values[key] = value
            return .done(.touched(version: current))
        case .removePrefix:
            remove(prefix: key, entry)
            return .done(.prefixRemoved)
        case .evict(let bytes): return .done(.evicted(count: evict(keeping: bytes, entry)))
        }
    }

    private func isOutdated(_ key: TextKey, missedAt miss: UInt64, _ entry: ModelEntry) -> Bool {
        miss > contents.lastVersion || contents.hiddenValues[key]?.version ?? 0 > miss
            || removals.outdates(key, missedAt: miss, limit: entry.limits.cacheRemovals)
    }

    private mutating func write(
        _ bytes: [UInt8], to key: TextKey, end: ClusterTime?, _ options: CacheOptions,
        _ entry: ModelEntry
    ) -> UInt64 {
        let version = nextVersion(entry)
        contents.values[key] = CachedValue(bytes, version: version, end: end, options: options)
        contents.hiddenValues[key] = nil
        return version
    }

    private mutating func remove(
        _ key: TextKey, _ entry: ModelEntry, _ clusterVersion: UInt32
    ) -> ExpectedOutcome<CacheAnswer> {
        let isPresent = contents.values.contains(key)
        let isRecorded = clusterVersion.supports(.recentRemovals)
        guard isPresent || isRecorded else { return .refused(.absent) }
        contents.values[key] = nil
        contents.hiddenValues[key] = nil
        let version = nextVersion(entry)
        if isRecorded { removals.versions[key] = version }
        return isPresent ? .done(.removed(version: version)) : .refused(.absent)
    }

    private mutating func increment(
        _ key: TextKey, by amount: Int, life: Interval?, _ entry: ModelEntry,
        _ clusterVersion: UInt32
    ) -> ExpectedOutcome<CacheAnswer> {
        // A value whose time is up counts as missing, even if no entry has removed it yet.
        let value = contents.values[key].flatMap {
            $0.end ?? .init(nanoseconds: .max) > entry.calendarTime ? $0 : nil
        }
        guard value?.options.contains(.binary) != true,
            let old = value.map({ Int(String(decoding: $0.bytes, as: UTF8.self)) }) ?? 0
        else { return .refused(.notInteger) }
        let (sum, isOverflow) = old.addingReportingOverflow(amount)
        guard !isOverflow else { return .refused(.overflow) }
        let takesLifetime = value == nil || clusterVersion.supports(.lifetimeByIncrement)
        let end = value?.end ?? (takesLifetime ? life.map { entry.calendarTime + $0 } : nil)
        let version = write(Array("\(sum)".utf8), to: key, end: end, value?.options ?? [], entry)
        return .done(.incremented(sum, version: version, life: end.map { $0 - entry.calendarTime }))
    }

    private mutating func remove(prefix: TextKey, _ entry: ModelEntry) {
        let version = nextVersion(entry)
        removals.prefixes[prefix] = version
        _ = hide { key, _ in key.isUnder(prefix) }
        guard !contents.storedKeys(under: prefix, from: prefix).isEmpty else { return }
        sweeps[prefix] = Sweep(version: version, since: entry.calendarTime, next: prefix)
    }

    /// Drops the evictable values that were written first, hidden or not. Returns how many.
    private mutating func evict(keeping limit: Int, _ entry: ModelEntry) -> Int {
        let candidates = contents.evictableValues.sorted { $0.version < $1.version }
        var bytes = candidates.reduce(0) { $0 + $1.bytes }
        var count = 0
        for candidate in candidates.prefix(entry.limits.expiriesPerEntry) where bytes > limit {
            expire(candidate.key, version: entry.version)
            bytes -= candidate.bytes
            count += 1
        }
        return count
    }

    private mutating func nextVersion(_ entry: ModelEntry) -> UInt64 {
        contents.lastVersion = max(contents.lastVersion + 1, entry.fence)
        return contents.lastVersion
    }

    // MARK: Expiry

    /// Returns true if any value has ended.
    package mutating func hideEndedValues(at now: ClusterTime) -> Bool {
        hide { _, value in value.end.map { $0 <= now } == true }
    }

    private mutating func hide(where isHidden: (TextKey, CachedValue) -> Bool) -> Bool {
        let count = contents.values.count
        for (key, value) in contents.values where isHidden(key, value) {
            contents.hiddenValues[key] = value
            contents.values[key] = nil
        }
        return contents.values.count < count
    }

    /// The calendar times at which values are to be removed.
    package var ends: [(ClusterTime?, TextKey)] {
        (Array(contents.values) + Array(contents.hiddenValues)).map { ($0.value.end, $0.key) }
    }

    /// The calendar time since which each step of a sweep is due, in the order of the steps. Sweeps
    /// run in the order of their prefixes, so none is due before the one that precedes it.
    package var sweepSteps: [(ClusterTime?, TextKey)] {
        var due = ClusterTime.zero
        return sweeps.flatMap { prefix, sweep in
            due = max(due, sweep.since)
            return (contents.storedKeys(under: prefix, from: sweep.next) + [prefix])
                .map { (ClusterTime?.some(due), $0) }
        }
    }

    package mutating func expire(_ key: TextKey, version: UInt32) {
        if version.supports(.recentRemovals) {
            removals.versions[key] = (contents.values[key] ?? contents.hiddenValues[key])?.version
        }
        contents.values[key] = nil
        contents.hiddenValues[key] = nil
    }

    /// Frees hidden values. Each stored key under a removed prefix is one step, and so is the end
    /// of a sweep, which is also taken right after the last step.
    package mutating func sweep(steps: Int) {
        var steps = steps
        for (prefix, sweep) in sweeps where steps > 0 {
            let keys = contents.storedKeys(under: prefix, from: sweep.next)
            for key in keys.prefix(steps)
            where contents.hiddenValues[key]?.version ?? .max < sweep.version {
                contents.hiddenValues[key] = nil
            }
            sweeps[prefix] = keys.dropFirst(steps).first.map {
                Sweep(version: sweep.version, since: sweep.since, next: $0)
            }
            steps -= keys.count + 1
        }
    }
}

extension CacheModel.Contents {
    /// What an evictable value counts as, in addition to its key and its bytes.
    private static let evictableOverhead = 160

    /// Includes the hidden ones.
    fileprivate var evictableValues: [(key: TextKey, version: UInt64, bytes: Int)] {
        [values, hiddenValues].joined().filter { $0.value.options.contains(.evictable) }.map {
            let bytes = Self.evictableOverhead + $0.key.text.utf8.count + $0.value.bytes.count
            return ($0.key, $0.value.version, bytes)
        }
    }

    /// The size of all stored values, hidden or not.
    package var size: (count: Int, evictableBytes: Int, maxDurableBytes: Int) {
        let durable = [values, hiddenValues].joined().reduce(0) { sum, item in
            let content = item.key.text.utf8.count + item.value.bytes.count
            return item.value.options.contains(.evictable) ? sum : sum + content + 280
        }
        let evictable = evictableValues.reduce(0) { $0 + $1.bytes }
        return (values.count + hiddenValues.count, evictable, durable)
    }

    /// In order, hidden or not.
    func storedKeys(under prefix: TextKey, from start: TextKey) -> [TextKey] {
        (values.keys + hiddenValues.keys).filter { $0 >= start && $0.isUnder(prefix) }.sorted()
    }
}
