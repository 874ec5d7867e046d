/// The part of a client that computes missing values as `cache.load` does, and that invalidates them.
///
/// Its loader runs for as long as the client thinks, or makes other requests.
struct LoadingClient: Equatable, Sendable {
    private struct Miss: Equatable, Sendable {
        let key: String
        let version: UInt64
    }

    /// What follows the client's first key in the keys whose prefixes are removed.
    static let directory = ".dir/"

    /// The load whose loader is running.
    private var miss: Miss?

    /// Sometimes ends the running loader, and returns the request that stores its value.
    mutating func store(
        _ value: [UInt8], _ options: WorkloadOptions, _ prng: inout Prng
    ) -> ServiceMessage? {
        guard miss != nil, prng.chance(1, in: 2), let miss = miss.take() else { return nil }
        let life = prng.chance(2, in: 3) ? options.randomDuration(100..<600, &prng) : nil
        let isMadeUp = options.isIrregular && prng.chance(1, in: 12)
        let version = isMadeUp ? prng.pick([0, miss.version + 1, .max]) : miss.version
        let flags = prng.chance(1, in: 4) ? CacheOptions.draw(&prng) : []
        return .cache(miss.key, .fill(value, missVersion: version, life: life, options: flags))
    }

    /// Begins a load, or changes a key that somebody may be loading.
    func next(_ value: [UInt8], _ options: WorkloadOptions, _ prng: inout Prng) -> ServiceMessage {
        let loaded = Self.directory + "loaded"
        let key = options.keys[0] + prng.pick([loaded, loaded, loaded, ".other", ""])
        switch prng.below(8) {
        case 0..<5 where miss == nil: return ServiceMessage(Cache.self, key, query: CacheQuery.load)
        // It is gone again before most loaders end.
        case 4, 5:
            let life = RequestRules.cacheLifetimes.lowerBound
            return .cache(key, .put(value, ifVersion: nil, life: life))
        case 6 where prng.chance(1, in: 2):
            let prefix = prng.pick([Self.directory, Self.directory + "l", loaded])
            return .cache(options.keys[0] + prefix, .removePrefix)
        default: return .cache(key, .remove(ifVersion: nil))
        }
    }

    mutating func missed(_ key: String, at version: UInt64) {
        miss = Miss(key: key, version: version)
    }
}
