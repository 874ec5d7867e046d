// Answers the queries of the cache. Only reads.
extension Cache {
    public static func isList(_ query: CacheQuery) -> Bool {
        if case .list = query { true } else { false }
    }

    /// Looks at the first byte, so that a large value is not decoded for this.
    public static func reach(of request: ServiceMessage) -> KeyReach {
        switch (request.isQuery, request.body.first) {
        case (false, CacheCommand.removePrefixKind?), (true, CacheQuery.listKind?): return .prefix
        case (true, CacheQuery.valuesKind?):
            guard case .values(let keys)? = try? CacheQuery(decoding: request.body) else {
                return .key
            }
            return .keys(keys)
        default: return .key
        }
    }

    public static func index(of answer: [UInt8]) -> UInt64? {
        (try? CacheAnswer(decoding: answer))?.index
    }

    public static func asksForRetry(_ answer: [UInt8]) -> Bool {
        answer.first == CacheAnswer.sweepingKind
    }

    /// A cluster that records no removals cannot promise anything about a miss.
    public static func downgrade(_ query: ServiceMessage, to version: UInt32) -> ServiceMessage {
        let isLoad = (try? CacheQuery(decoding: query.body)) == .load
        return isLoad && !version.supports(.recentRemovals) ? .cached(query.key) : query
    }

    public func answer(_ query: CacheQuery, of key: String, at time: ClusterTime) -> CacheAnswer {
        switch query {
        case .value: self[key].map { .value($0, at: time) } ?? .absent
        case .load: self[key].map { .value($0, at: time) } ?? .missed(version: lastVersion)
        case .invalidation: .current
        case .list(let listing): list(listing, prefix: key, at: time).answer
        case .values(let keys): .values(values(of: keys), at: time)
        }
    }

    /// Saves the copy of a value that `answer(_:of:at:)` would make.
    public func answer(encoded query: ServiceMessage, at time: ClusterTime, work: inout Int)
        -> [UInt8]?
    {
        guard let decoded = try? CacheQuery(decoding: query.body) else { return nil }
        if case .value = decoded { return table.encodedAnswer(for: TextKey(query.key), at: time) }
        guard case .list(let listing) = decoded else {
            return answer(decoded, of: query.key, at: time).encoded()
        }
        let (answer, unlisted) = list(listing, prefix: query.key, at: time)
        work += unlisted
        return answer.encoded()
    }

    /// `unlisted` is the number of values that it has visited, but does not return.
    private func list(_ listing: KeyListing, prefix: String, at time: ClusterTime) -> (
        answer: CacheAnswer, unlisted: Int
    ) {
        var keys: [CachedKey] = []
        // Hidden values count toward the limit, since there may be millions.
        var hidden = 0
        let limit = listing.limit(prefix: prefix, pageLimits)
        for (key, value) in table.elements(from: listing.start(prefix: prefix)) {
            guard key.begins(with: prefix) else { break }
            let isHidden = table.hides(key, version: value.version, end: value.end)
            guard keys.count + hidden < limit else {
                guard listing.isWatched else {
                    return (.list(keys, next: key.text, at: time), hidden)
                }
                return (hidden > 0 || isHidden ? .sweeping : .tooManyKeys, limit)
            }
            if isHidden { hidden += 1 } else { keys.append(CachedKey(key.text, value)) }
        }
        return (.list(keys, next: nil, at: time), hidden)
    }

    private func values(of keys: [String]) -> [CachedValue?] {
        var values: [CachedValue?] = []
        values.reserveCapacity(keys.count)
        var bytes = 0
        for key in keys where bytes < pageLimits.valueBytes {
            let value = self[key]
            bytes += value?.bytes.count ?? 0
            values.append(value)
        }
        return values
    }

    /// Only an increment answers with the value.
    public func quotesErasedData(_ answer: ServiceMessage) -> Bool {
        guard case .incremented(_, let version, _)? = answer.answer(of: Cache.self) else {
            return false
        }
        return self[answer.key]?.version != version
    }
}
