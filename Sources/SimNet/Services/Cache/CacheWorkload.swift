/// A read-heavy workload, as is typical for a cache.
package struct CacheWorkload: ServiceWorkload {
    private let keys: [String]
    /// The prefix of its values.
    private let tag: String
    private let options: WorkloadOptions
    /// The versions last seen, by position in `keys`.
    private var versions: [UInt64]
    /// The request for the next page of the last list.
    private var nextPage: ServiceMessage?
    private let directory: DirectoryClient
    private var loader = LoadingClient()
    /// The client has written a value since faults stopped.
    private var hasWritten = false
    /// It has also read a value since then.
    private var hasRead = false

    package init(_ options: WorkloadOptions, _ id: ClientID) {
        keys = options.keys
        tag = options.tag ?? "c\(id.rawValue)"
        versions = Array(repeating: 0, count: options.keys.count)
        self.options = options
        directory = DirectoryClient(options)
    }

    package var isSatisfied: Bool { hasWritten && hasRead }

    package mutating func next(_ operation: Int, isQuiescing: Bool, _ prng: inout Prng)
        -> ServiceMessage
    {
        let index = prng.int(in: 0..<keys.count)
        let value = options.value("\(tag).\(operation)")
        if isQuiescing, !hasWritten {
            return .cache(keys[index], .put(value, ifVersion: nil, life: nil))
        }
        if !isQuiescing, let page = nextPage.take() { return page }
        if !isQuiescing, !options.mayMeetOldNodes {
            if let request = loader.store(value, options, &prng) { return request }
            if prng.chance(1, in: 4) { return loader.next(value, options, &prng) }
            if prng.chance(2, in: 5) { return directory.next(value, &prng) }
        }
        if !isQuiescing, options.isIrregular, prng.chance(1, in: 3) {
            return unusualRequest(keys[index], value, &prng)
        }
        if !isQuiescing, prng.chance(1, in: 6) { return counterRequest(keys[index], &prng) }
        let expected = prng.chance(1, in: 2) ? versions[index] : nil
        switch isQuiescing ? 0 : prng.int(in: 0..<10) {
        case 5 where operation % 4 == 0 && !options.mayMeetOldNodes:
            return .cachedKeys(after: index == 0 ? "" : keys[index])
        case 0..<6: return .cached(keys[index])
        case 6: return .cache(keys[index], .remove(ifVersion: expected))
        default:
            let ttl =
                prng.chance(1, in: 5)
                ? options.randomDuration(100..<3_000, &prng) : nil
            return .cache(keys[index], .put(value, ifVersion: expected, life: ttl))
        }
    }

    /// Adds to a counter that only grows, to one that expires, or to an ordinary value.
    private func counterRequest(_ key: String, _ prng: inout Prng) -> ServiceMessage {
        let window = keys[0] + ".window"
        let life = prng.chance(3, in: 4) ? options.randomDuration(100..<3_000, &prng) : nil
        switch prng.below(10) {
        case 0..<4:
            return .cache(
                keys[0] + CounterChecker.suffix, .increment(by: prng.int(in: 1..<4), life: nil))
        case 4: return .cache(key, .increment(by: 1, life: life))
        case 5: return .cached(window)
        case 6:
            let number = prng.pick(["7", "-0", "1.0", "1e2", "\(Int.min)", "9223372036854775808"])
            // A reset often has no lifetime, and gets one from the next increment.
            let isReset = prng.chance(1, in: 2)
            let bytes = Array((isReset ? "0" : number).utf8)
            return .cache(
                window, .put(bytes, ifVersion: nil, life: isReset ? nil : life ?? .seconds(2)))
        default:
            return .cache(window, .increment(by: prng.pick([1, 1, 0, -1, .max, .min]), life: life))
        }
    }

    /// Valid JSON in all its forms.
    private static let unusualJSON = [
        "0", "-0", "-1.50e+10", "2E-3", "90e9", "true", "false", "null", "[]", "{}",
        " [ 1 ,\t2 ]\r\n",
        "{ \"a\" : { } , \"b\":[null]}", "\"\\\"\\\\\\/\\b\\f\\n\\r\\t \u{E9}\"",
        "\"\\u09aF\\u00Af\"",
        String(repeating: "[", count: 29) + String(repeating: "]", count: 29),
    ]

    private func unusualRequest(
        _ key: String, _ value: [UInt8], _ prng: inout Prng
    ) -> ServiceMessage {
        if options.sendsInvalidRequests, prng.chance(1, in: 4) {
            return invalidRequest(key, value, &prng)
        }
        let other = options.unusualKey(&prng)
        let lifetimes = RequestRules.cacheLifetimes
        let expected = prng.pick([0, 1, UInt64.max])
        switch prng.below(10) {
        case 0: return .cached(other)
        case 1: return .cache(other, .remove(ifVersion: prng.chance(1, in: 2) ? expected : nil))
        case 2: return .cache(key, .put(value, ifVersion: expected, life: nil))
        case 3:
            let life = prng.pick([lifetimes.lowerBound, lifetimes.upperBound])
            return .cache(key, .put(value, ifVersion: nil, life: life))
        case 4: return .cachedKeys(after: prng.pick(["", other]))
        // Simulated HTTP clients cannot express these two.
        case 5 where !options.speaksHTTP:
            return ServiceMessage(Cache.self, key, query: CacheQuery.invalidation)
        case 6 where !options.speaksHTTP:
            let json = Array("[\(prng.pick(Self.unusualJSON)),".utf8) + value + "]".utf8
            return .cache(key, .put(json, ifVersion: nil, life: nil))
        default:
            let life = prng.chance(1, in: 2) ? options.randomDuration(100..<3_000, &prng) : nil
            return .cache(other, .put(value, ifVersion: nil, life: life))
        }
    }

    /// A request that is invalid, or whose key is only valid for reading and removing.
    private func invalidRequest(
        _ key: String, _ value: [UInt8], _ prng: inout Prng
    ) -> ServiceMessage {
        switch prng.below(8) {
        case 0:
            let life = RequestRules.cacheLifetimes.outlier(&prng)
            let commands: [CacheCommand] = [
                .put(value, ifVersion: nil, life: life), .increment(by: 1, life: life),
                .touch(life: life),
            ]
            return .cache(key, prng.pick(commands))
        case 1: return .cache(options.invalidKey(&prng), .put(value, ifVersion: nil, life: nil))
        case 2: return .cache(options.invalidKey(&prng), .remove(ifVersion: nil))
        case 3: return .cached(options.invalidKey(&prng))
        case 4: return prng.pick([.cache(key, .evict(keeping: 0)), .cache("", .removePrefix)])
        default:
            let json = prng.pick(RequestRules.malformedJSON)
            return .cache(key, .put(json, ifVersion: nil, life: nil))
        }
    }

    package mutating func accept(
        _ answer: ServiceMessage, to request: ServiceMessage, isQuiescing: Bool
    ) -> Bool {
        let version: UInt64
        switch (answer.answer(of: Cache.self), request.command(to: Cache.self)) {
        case (.value(let value, _)?, nil):
            version = value.version
            if isQuiescing { hasRead = true }
        case (.list(_, let next, _)?, nil):
            nextPage = next.map { .cachedKeys(request.key, after: $0) }
            return true
        case (.values?, nil), (.prefixRemoved?, .removePrefix?): return true
        case (.touched(let current)?, .touch?): version = current
        case (.changed(version: 0)?, let command?) where command.options.contains(.mustExist):
            version = 0
        case (.current?, nil), (.notInteger?, .increment?), (.overflow?, .increment?): return true
        case (.incremented(_, let written, _)?, .increment?): version = written
        case (.absent?, nil):
            version = 0
            if isQuiescing { hasRead = true }
        case (.missed(let miss)?, nil):
            loader.missed(request.key, at: miss)
            version = 0
        case (.absent?, .remove?), (.absent?, .touch?), (.removed?, .remove?), (.outdated?, .fill?):
            version = 0
        case (.written(let written)?, .put?), (.written(let written)?, .fill?):
            version = written
            if isQuiescing { hasWritten = true }
        case (.changed(let current)?, .some(let command)):
            switch command {
            case .put(_, let expected?, _, _), .remove(let expected?):
                guard expected != current else { return false }
            case .fill: guard current > 0 else { return false }
            default: return false
            }
            version = current
        default: return false
        }
        if let index = keys.firstIndex(of: request.key) { versions[index] = version }
        return true
    }
}
