import Protocols

extension StepState {
    /// Evictable values, which all have one prefix.
    static var prefixes: [StepState] {
        [
            StepState("cache-prefix", 100_000) { node, size in
                func key(_ number: Int) -> String { "page/\(number * 997 % size)" }
                func put(_ key: String, _ value: [UInt8], _ options: CacheOptions) -> ServiceMessage
                {
                    .cache(key, .put(value, ifVersion: nil, life: TimedNode.life, options: options))
                }
                node.fill(size) { put("page/\($0)", [49], .evictable) }
                let large = [UInt8](repeating: 0xFF, count: min(size, Cache.maxValueBytes))
                node.ask(put("large", large, .binary))
                let count = min(size, Cache.maxKeysPerRead)
                return [
                    .ask("put with options") {
                        put(key($0), [49], [.evictable, .keepsLifetime, .mustExist])
                    },
                    .ask("put bytes") { put(key($0), large, [.evictable, .binary]) },
                    .ask("fill with options") {
                        .cache("new\($0)", .fill([49], missVersion: 0, life: nil, options: .stored))
                    },
                    .ask("increment if it exists") {
                        .cache(key($0), .increment(by: 1, life: nil, mustExist: true))
                    },
                    .ask("touch") { .cache(key($0), .touch(life: Cache.maxLifetime)) },
                    .ask("get many") { _ in .cached(keys: (0..<count).map(key)) },
                    .ask("get many large values") { _ in
                        .cached(keys: Array(repeating: "large", count: count))
                    },
                    .ask("list the prefix") { _ in
                        ServiceMessage(Cache.self, "page/", query: .list(KeyListing()))
                    },
                    .ask("remove the prefix", frees: true) {
                        .cache($0 == 0 ? "page/" : key($0), .removePrefix)
                    },
                    .submit("evict", .cache("", .evict(keeping: 0))),
                    .expiry,
                ]
            }
        ]
    }
}
