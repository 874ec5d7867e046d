/// A read-heavy workload, as is typical for a cache.
struct CacheUse: ServiceUse {
    private let keys: [String]
    /// The prefix of its values.
    private let tag: String
    private let habits: ServiceHabits
    /// The versions last seen, by position in `keys`.
    private var versions: [UInt64]
    /// The client has written a value since faults stopped.
    private var hasWritten = false
    /// It has also read a value since then.
    private var hasRead = false

    init(_ habits: ServiceHabits, _ id: ClientID) {
        keys = habits.keys
        tag = habits.tag ?? "c\(id.rawValue)"
        versions = Array(repeating: 0, count: habits.keys.count)
        self.habits = habits
    }

    var isSatisfied: Bool { hasWritten && hasRead }

    mutating func next(_ operation: Int, isLast: Bool, _ prng: inout Prng) -> ServiceMessage {
        let place = prng.int(in: 0..<keys.count)
        let value = habits.value("\(tag).\(operation)")
        if isLast, !hasWritten {
            return .cache(keys[place], .put(value, ifVersion: nil, life: nil))
        }
        let expected = prng.chance(1, in: 2) ? versions[place] : nil
        switch isLast ? 0 : prng.int(in: 0..<10) {
        case 5 where operation % 4 == 0:
            return ServiceMessage(Cache.self, place == 0 ? "" : keys[place], query: CacheQuery.list)
        case 0..<6: return .cached(keys[place])
        case 6: return .cache(keys[place], .remove(ifVersion: expected))
        default:
            let life =
                prng.chance(1, in: 5)
                ? habits.time(100..<3_000, &prng) : nil
            return .cache(keys[place], .put(value, ifVersion: expected, life: life))
        }
    }

    mutating func take(
        _ answer: ServiceMessage, to request: ServiceMessage, isLast: Bool
    ) -> Bool {
        let version: UInt64
        switch (answer.answer(of: Cache.self), request.command(to: Cache.self)) {
        case (.value(let value)?, nil):
            version = value.version
            if isLast { hasRead = true }
        case (.list?, nil): return true
        case (.absent?, nil):
            version = 0
            if isLast { hasRead = true }
        case (.absent?, .remove?), (.removed?, .remove?): version = 0
        case (.written(let written)?, .put?):
            version = written
            if isLast { hasWritten = true }
        case (.changed(let present)?, .some(let command)):
            switch command {
            case .put(_, let expected?, _), .remove(let expected?):
                guard expected != present else { return false }
            case .put, .remove: return false
            }
            version = present
        default: return false
        }
        if let place = keys.firstIndex(of: request.key) { versions[place] = version }
        return true
    }
}
