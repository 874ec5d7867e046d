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
    /// The version of the last write; 0 under `OldRule.fenceAsCacheVersion`.
    private var lastVersion: UInt64 = 0
    /// The maximum number of keys in a list.
    private var listLimit = StateLimits().cacheKeysPerPage

    public static let number: UInt8 = 5
    public static let name = "cache"
    /// A command that fails changes nothing.
    public static let rollsBackSingleCommand = false
    /// Nodes answer queries from their local copy.
    public static let allowsLocalReads = true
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
    }

    public var count: Int { table.count }
    public var byteCount: Int { table.byteCount }
    public var nominalByteCount: Int { table.nominalByteCount }
    public var nextExpiry: ClusterTime? { table.nextExpiry }

    public subscript(key: String) -> CachedValue? { table[TextKey(key)] }

    /// Checks the bounds of the value's size and lifetime.
    public static func validate(_ command: CacheCommand, for key: String) throws(FieldError) {
        if let life = command.life { try ensure("ttl", positive: life, atMost: maxLifetime) }
        guard case .put(let bytes, _, _) = command else { return }
        try ensure("data", bytes: bytes.count, atMost: maxValueBytes)
    }

    /// A value must be JSON, and live long enough to be read.
    public static func checkAdmission(_ command: CacheCommand, for key: String) throws(FieldError) {
        if let life = command.life { try ensure("ttl", life, in: minLifetime...maxLifetime) }
        guard case .put(let bytes, _, _) = command else { return }
        try ensure(JSONSyntax.isValue(bytes), "data must be JSON")
    }

    /// True if the value was written or removed.
    public static func isSuccess(_ answer: CacheAnswer) -> Bool {
        switch answer {
        case .written, .removed, .incremented: true
        case .value, .absent, .changed, .current, .list, .notInteger, .overflow: false
        }
    }

    /// An unconditional `put` always succeeds; everything else depends on the current value.
    public func cannotFail(_ command: CacheCommand, of key: String, isFirst: Bool) -> Bool {
        if case .put(_, nil, _) = command { return true }
        if case .increment(let amount, _) = command {
            guard let value = table[TextKey(key)] else { return isFirst }
            return isFirst && value.integer?.addingReportingOverflow(amount).overflow == false
        }
        let version = table.version(of: TextKey(key))
        if case .remove = command, version == 0 { return false }
        return isFirst && command.expected ?? version == version
    }

    /// Removals are accepted even when the state is full.
    public static func traits(of command: CacheCommand) -> CommandTraits {
        switch command {
        case .put, .increment: CommandTraits()
        case .remove: CommandTraits(growsState: false)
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
        case .put(let bytes, _, let lifetime):
            let version = nextVersion(entry)
            let stamp = entry.stamp
            table.set(key, CachedValue(bytes, version: version, end: lifetime.map { stamp + $0 }))
            return .done(.written(version: version))
        case .remove:
            guard table.version(of: key) > 0 else { return .done(.absent) }
            table.remove(key)
            return .done(.removed(version: nextVersion(entry)))
        case .increment(let amount, let lifetime):
            return .done(increment(key, by: amount, lifetime: lifetime, &entry))
        }
    }

    private mutating func increment(
        _ key: TextKey, by amount: Int, lifetime: Interval?, _ entry: inout AppliedEntry
    ) -> CacheAnswer {
        let stamp = entry.stamp
        var sum = amount
        var end = lifetime.map { stamp + $0 }
        // An expired value that is not removed yet must not swallow a count of the next window.
        if let value = table[key], value.end.map({ $0 > stamp }) ?? true {
            guard let result = value.integer?.addingReportingOverflow(amount) else {
                return .notInteger
            }
            guard !result.overflow else { return .overflow }
            sum = result.partialValue
            end = value.end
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
        while budget > 0, let end = nextExpiry, end <= entry.stamp, let key = table.nextExpiringKey
        {
            budget -= 1
            entry.work += Work.item
            table.remove(key)
            entry.changed.append(ServiceKey(Self.number, key))
        }
    }

    // MARK: - Queries

    public static func isList(_ query: CacheQuery) -> Bool { query == .list }

    public func answer(_ query: CacheQuery, of key: String, at time: ClusterTime) -> CacheAnswer {
        switch query {
        case .value: return self[key].map { .value($0) } ?? .absent
        case .invalidation: return .current
        case .list:
            var keys: [CachedKey] = []
            for (key, value) in table.elements(from: TextKey(key)) {
                guard keys.count < listLimit else { return .list(keys, next: key.text, at: time) }
                keys.append(CachedKey(key.text, value))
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
    }

    /// Writes the last version if there is one, then one value per part, in key order.
    public struct Parts: SnapshotParts {
        fileprivate var lastVersion: UInt64?
        fileprivate var values: MergedIterator<TextKey, CachedValue>

        public mutating func writeNext(to writer: inout SnapshotWriter) -> Bool {
            if let version = lastVersion.take() {
                writer.item { $0.write(kind: PartKind.lastVersion.rawValue, version) }
                return true
            }
            guard let (key, value) = values.next() else { return false }
            writer.item { $0.write(kind: PartKind.value.rawValue, key.text, value) }
            return true
        }
    }

    public func makeParts() -> Parts {
        Parts(
            lastVersion: lastVersion > 0 ? lastVersion : nil, values: table.elements(from: .lowest))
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
        guard kind == PartKind.value.rawValue else { throw .malformed }
        let key = TextKey(try reader.stream.read())
        guard table.isAfterLast(key) else { throw .malformed }
        let value: CachedValue = try reader.stream.read()
        table.set(key, value)
    }
}
