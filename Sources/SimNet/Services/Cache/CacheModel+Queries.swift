// Answers the queries of the cache. Only reads.
extension CacheModel.Contents {
    /// - Parameter version: The cluster version.
    package func answer(
        _ query: CacheQuery, of key: TextKey, at now: ClusterTime, _ limits: StateLimits,
        version: UInt32
    ) -> CacheAnswer {
        switch query {
        case .invalidation: return .current
        case .value, .load:
            if let value = values[key] { return .value(value, at: now) }
            let hasVersion = query == .load && version.supports(.recentRemovals)
            return hasVersion ? .missed(version: lastVersion) : .absent
        case .list(let listing): return list(listing, prefix: key, at: now, limits)
        case .values(let keys):
            var found: [CachedValue?] = []
            var bytes = 0
            for key in keys {
                found.append(values[TextKey(key)])
                bytes += values[TextKey(key)]?.bytes.count ?? 0
                if bytes >= limits.valueBytesPerAnswer { break }
            }
            return .values(found, at: now)
        }
    }

    /// A page is shorter by the values that are hidden.
    private func list(
        _ listing: KeyListing, prefix: TextKey, at now: ClusterTime, _ limits: StateLimits
    ) -> CacheAnswer {
        let isShort = prefix.text.isEmpty && !listing.isWatched || listing.isStale
        let limit = isShort ? limits.cacheKeysPerPage : limits.keysPerPrefixPage
        let keys = storedKeys(under: prefix, from: TextKey(listing.after))
        if listing.isWatched, keys.count > limit {
            return keys.prefix(limit + 1).allSatisfy(values.contains) ? .tooManyKeys : .sweeping
        }
        let page = keys.prefix(limit).compactMap { key in
            values[key].map { CachedKey(key.text, $0) }
        }
        return .list(page, next: keys.dropFirst(limit).first?.text, at: now)
    }
}

extension ServiceMessage {
    /// Nil unless it is a well-formed query to the cache.
    package var cacheQuery: CacheQuery? {
        service == Cache.number && isQuery ? try? CacheQuery(decoding: body) : nil
    }

    /// A query for a page of the keys with this prefix.
    package static func cachedKeys(_ prefix: String = "", after: String = "") -> ServiceMessage {
        ServiceMessage(Cache.self, prefix, query: .list(KeyListing(after: after)))
    }
}
