/// A read-heavy workload, as is typical for a cache.
struct CacheWorkload: ServiceWorkload {
    private let keys: [String]
    /// The prefix of its values.
    private let tag: String
    private let options: WorkloadOptions
    /// The versions last seen, by position in `keys`.
    private var versions: [UInt64]
    /// The client has written a value since faults stopped.
    private var hasWritten = false
    /// It has also read a value since then.
    private var hasRead = false

    init(_ options: WorkloadOptions, _ id: ClientID) {
        keys = options.keys
        tag = options.tag ?? "c\(id.rawValue)"
        versions = Array(repeating: 0, count: options.keys.count)
        self.options = options
    }

    var isSatisfied: Bool { hasWritten && hasRead }

    mutating func next(_ operation: Int, isQuiescing: Bool, _ prng: inout Prng) -> ServiceMessage {
        let index = prng.int(in: 0..<keys.count)
        let value = options.value("\(tag).\(operation)")
        if isQuiescing, !hasWritten {
            return .cache(keys[index], .put(value, ifVersion: nil, life: nil))
        }
        let expected = prng.chance(1, in: 2) ? versions[index] : nil
        switch isQuiescing ? 0 : prng.int(in: 0..<10) {
        case 5 where operation % 4 == 0:
            return ServiceMessage(Cache.self, index == 0 ? "" : keys[index], query: CacheQuery.list)
        case 0..<6: return .cached(keys[index])
        case 6: return .cache(keys[index], .remove(ifVersion: expected))
        default:
            let ttl =
                prng.chance(1, in: 5)
                ? options.randomDuration(100..<3_000, &prng) : nil
            return .cache(keys[index], .put(value, ifVersion: expected, life: ttl))
        }
    }

    mutating func accept(
        _ answer: ServiceMessage, to request: ServiceMessage, isQuiescing: Bool
    ) -> Bool {
        let version: UInt64
        switch (answer.answer(of: Cache.self), request.command(to: Cache.self)) {
        case (.value(let value)?, nil):
            version = value.version
            if isQuiescing { hasRead = true }
        case (.list?, nil): return true
        case (.absent?, nil):
            version = 0
            if isQuiescing { hasRead = true }
        case (.absent?, .remove?), (.removed?, .remove?): version = 0
        case (.written(let written)?, .put?):
            version = written
            if isQuiescing { hasWritten = true }
        case (.changed(let current)?, .some(let command)):
            switch command {
            case .put(_, let expected?, _), .remove(let expected?):
                guard expected != current else { return false }
            case .put, .remove: return false
            }
            version = current
        default: return false
        }
        if let index = keys.firstIndex(of: request.key) { versions[index] = version }
        return true
    }
}
