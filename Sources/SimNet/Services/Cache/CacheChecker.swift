/// No client reads a value that was replaced or removed before the read began.
///
/// Versions order all writes to the cache, so each answer is compared with the highest version that
/// any client had received when the request began.
package struct CacheChecker: RequestChecker {
    package static let name = "freshness"
    /// How many answers were compared.
    package private(set) var exercised = 0

    /// What clients have learned about a key.
    struct Knowledge: Sendable {
        /// The highest version that any client has received, for a write or a removal.
        var version: UInt64 = 0
        /// The number of the request that wrote it; 0 if only other requests have shown it.
        var writer = 0
        /// The values up to this version are gone, because a prefix of the key was removed.
        var removedThrough: UInt64 = 0
    }

    package struct PendingRequest: Sendable {
        /// Its position among all requests.
        var number: Int
        /// Nil for a read.
        var command: CacheCommand?
        /// Its own key, which may be a prefix.
        var key: String
        /// The keys that it is about, and what was known of them when it began.
        var known: [(key: String, Knowledge)]
    }

    fileprivate struct KeyState: Sendable {
        var known = Knowledge()
        /// The values that clients have received, by version.
        var values: [UInt64: [UInt8]] = [:]
        /// All values that may have been written.
        var contents: Set<[UInt8]> = []
        /// It may also hold a sum.
        var isCounter = false
        /// A sum may have replaced an evictable value, and so be evictable too.
        var mayBeEvictable = false
        /// How many unanswered requests remove the value or write one that may vanish. They may
        /// take effect at any time.
        var pendingRemovals = 0
        /// The highest version of a removal or of a value that may vanish.
        var lastRemoval: UInt64 = 0
    }

    /// The removals of one prefix. Their answers have no version.
    private struct PrefixState: Sendable {
        var pendingRemovals = 0
        /// How many requests had begun when the last one was confirmed.
        var lastEnd = 0
    }

    package var pendingRequests: [OperationID: PendingRequest] = [:]
    private var keys: [String: KeyState] = [:]
    /// The names in `keys`, in the order of their first request.
    private var keyOrder: [String] = []
    private var prefixes: [String: PrefixState] = [:]
    private var requestCount = 0

    package init() {}

    package mutating func onRequest(_ request: ServiceMessage, at now: Instant) -> PendingRequest? {
        // `ModelChecker` covers the keys that batches write.
        guard request.service == Cache.number, !BatchKeys.pair.contains(request.key) else {
            return nil
        }
        requestCount += 1
        let command = request.command(to: Cache.self)
        var names = [request.key]
        if case .values(let all)? = request.cacheQuery { names = all }
        for name in names where keys[name] == nil {
            keys[name] = KeyState()
            keyOrder.append(name)
        }
        if command == .removePrefix {
            names = keyOrder.filter { TextKey($0).isUnder(TextKey(request.key)) }
            prefixes[request.key, default: PrefixState()].pendingRemovals += 1
        } else if let command {
            keys[request.key, default: KeyState()].expect(command)
        }
        return PendingRequest(
            number: requestCount, command: command, key: request.key,
            known: names.map { ($0, keys[$0]?.known ?? Knowledge()) })
    }

    package mutating func onAnswer(
        _ answer: ServiceMessage?, to pending: PendingRequest, _ client: ClientID, at now: Instant
    ) throws(Violation) {
        if pending.command == .removePrefix {
            prefixes[pending.key]?.pendingRemovals -= 1
        } else if pending.command?.removesValue == true {
            keys[pending.key]?.pendingRemovals -= 1
        }
        switch answer?.answer(of: Cache.self) {
        case nil: break
        case .prefixRemoved?:
            prefixes[pending.key]?.lastEnd = requestCount
            for (key, known) in pending.known
            where known.version > keys[key]?.known.removedThrough ?? 0 {
                keys[key]?.known.removedThrough = known.version
            }
        case .values(let values, let time)?:
            for (value, (key, known)) in zip(values, pending.known) {
                let single = value.map { CacheAnswer.value($0, at: time) } ?? .absent
                try compare(single, of: key, with: known, pending, client)
            }
        case let answer?:
            guard let (key, known) = pending.known.first else { return }
            try compare(answer, of: key, with: known, pending, client)
        }
    }

    private mutating func compare(
        _ answer: CacheAnswer, of key: String, with known: Knowledge, _ pending: PendingRequest,
        _ client: ClientID
    ) throws(Violation) {
        exercised += 1
        var state = keys.removeValue(forKey: key) ?? KeyState()
        defer { keys[key] = state }
        func check(_ condition: Bool, _ what: @autoclosure () -> String) throws(Violation) {
            try Self.require(
                condition,
                "client \(client.rawValue), \(key): \(what()), and version \(known.version) was "
                    + "known before")
        }
        func found(_ version: UInt64) throws(Violation) {
            try check(version >= known.version, "found version \(version)")
            try check(version > known.removedThrough, "found \(version) under a removed prefix")
            guard version > state.known.version else { return }
            state.known.version = version
            state.known.writer = 0
        }
        func issued(_ version: UInt64, mayVanish: Bool) throws(Violation) {
            try check(version > known.version, "got the new version \(version)")
            if mayVanish { state.lastRemoval = max(state.lastRemoval, version) }
            guard version >= state.known.version else { return }
            state.known.version = version
            state.known.writer = pending.number
        }
        switch answer {
        case .value(let value, _):
            try found(value.version)
            let isSum = state.isCounter && Int(String(decoding: value.bytes, as: UTF8.self)) != nil
            try check(
                isSum || state.contents.contains(value.bytes), "read \(value), which nobody wrote")
            let earlier = state.values.updateValue(value.bytes, forKey: value.version)
            try check(
                earlier ?? value.bytes == value.bytes,
                "read \(value), but that version was \(earlier ?? [])")
        case .absent, .missed, .changed(version: 0):
            try check(
                known.version == 0 || state.pendingRemovals > 0
                    || state.lastRemoval >= known.version || mayHaveLostPrefix(key, known),
                "found nothing")
        case .changed(let version): try found(version)
        case .touched(let version):
            try found(version)
            if pending.command?.life != nil { state.lastRemoval = max(state.lastRemoval, version) }
        case .written(let version):
            try issued(version, mayVanish: pending.command?.removesValue == true)
            if case .put(_, let expected?, _, _)? = pending.command, expected > 0 {
                try check(known.version <= expected, "wrote over expected version \(expected)")
            }
            state.values[version] = pending.command?.bytes
        case .removed(let version): try issued(version, mayVanish: true)
        case .incremented(let sum, let version, let life):
            try issued(version, mayVanish: life != nil || state.mayBeEvictable)
            state.values[version] = Array("\(sum)".utf8)
        case .current, .list, .notInteger, .overflow, .outdated, .values, .tooManyKeys, .sweeping,
            .prefixRemoved, .evicted:
            break
        }
    }

    /// True if a prefix of the key may have been removed after the known version was written.
    private func mayHaveLostPrefix(_ key: String, _ known: Knowledge) -> Bool {
        prefixes.contains { prefix, state in
            TextKey(key).isUnder(TextKey(prefix))
                && (state.pendingRemovals > 0 || state.lastEnd >= max(known.writer, 1))
        }
    }
}

extension CacheChecker.KeyState {
    /// Notes what a command may do from now on.
    fileprivate mutating func expect(_ command: CacheCommand) {
        if let value = command.bytes { contents.insert(value) }
        if case .increment = command { isCounter = true }
        if command.options.contains(.evictable) { mayBeEvictable = true }
        if command.removesValue { pendingRemovals += 1 }
    }
}

extension CacheCommand {
    /// True if the command removes the value, immediately or through expiry or eviction.
    fileprivate var removesValue: Bool {
        switch self {
        case .put, .fill, .touch:
            life != nil || !options.isDisjoint(with: [.evictable, .keepsLifetime])
        // A sum expires when the value before it would have.
        case .remove, .increment, .removePrefix, .evict: true
        }
    }
}
