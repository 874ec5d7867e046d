import Foundation

/// The calls that concern many keys, and the watches.
extension Parley.Cache {
    private static let maxKeysPerRead = 1_000

    /// Returns the values of the keys that exist. Up to 1,000 keys and 2 MiB are read at one
    /// instant.
    public func getMany<Value: Decodable>(
        _ keys: some Sequence<String>, as type: Value.Type = JSON.self
    ) async throws -> [String: Value] {
        try await entries(Array(keys), as: type) { try await cluster.perform($0).checked() }
            .mapValues(\.data)
    }

    /// Writes the values in as few requests as possible. After an error, some may be written.
    public func setMany(
        _ values: [String: some Encodable], ttl: Double? = nil, evictable: Bool = false
    ) async throws {
        let requests = try values.map {
            try Request(writing: $1, to: $0, ["ttl": ttl, "evictable": evictable ? true : nil])
        }
        // Each large value would end a bulk.
        let sorted = requests.filter(\.isShareable) + requests.filter { !$0.isShareable }
        for result in await cluster.perform(all: sorted, { _ = try $0.checked() }) {
            try result?.get()
        }
    }

    /// Returns how many of the keys had a value. After an error, some may be deleted.
    @discardableResult
    public func deleteMany(_ keys: some Sequence<String>) async throws -> Int {
        let requests = try keys.map { try Request("cache.delete", $0) }
        return try await cluster.perform(all: requests) { try $0.isFound() }
            .count { try $0?.get() == true }
    }

    /// The keys that begin with `prefix`, in order.
    public func keys(_ prefix: String = "") -> Parley.Listing<String> {
        Parley.Listing { [cluster] after in
            let request = try Request("cache.list", nil, ["prefix": prefix, "after": after])
            let page = try await cluster.perform(request).checked().decode(KeyPage.self)
            return (page.values.map(\.key), page.next)
        }
    }

    /// Deletes all values whose keys begin with `prefix`, atomically. It must not be empty.
    public func deletePrefix(_ prefix: String) async throws {
        try await cluster.perform(Request("cache.delete_prefix", nil, ["prefix": prefix])).checked()
    }

    /// The entry of a key, or nil while it is absent.
    public func watch<Value: Decodable & Sendable>(
        _ key: String, as type: Value.Type = JSON.self
    ) -> Parley.Watch<Entry<Value>?> {
        Parley.Watch(cluster: cluster, isSame: { $0?.version == $1?.version }) { reader, _ in
            let entry = try await Entry<Value>(in: reader.poll("cache.get", key))
            return (entry?.version ?? 0, entry)
        }
    }

    /// All entries whose keys begin with `prefix`. Only those that have changed are fetched, so
    /// they may be read at different times. Throws `conflict` if there are more than 10,000.
    /// Keys that `String` takes for equal, such as two encodings of é, share one entry.
    public func watchPrefix<Value: Decodable & Sendable>(
        _ prefix: String, as type: Value.Type = JSON.self
    ) -> Parley.Watch<[String: Entry<Value>]> {
        Parley.Watch(
            cluster: cluster, isSame: { $0.mapValues(\.version) == $1.mapValues(\.version) }
        ) { reader, last in
            let answer = try await reader.poll("cache.list", prefix: prefix)
            let page = try answer.decode(KeyPage.self)
            let changed = page.values.filter { last?[$0.key]?.version != $0.version }
            // A key that has changed again since the list ends the next poll at once.
            var state = try await entries(changed.map(\.key), as: Value.self) { request in
                try await reader.perform { _ in request }
            }
            for item in page.values where last?[item.key]?.version == item.version {
                state[item.key] = last?[item.key]
            }
            return (try answer.required(page.index), state)
        }
    }

    private func entries<Value>(
        _ keys: [String], as type: Value.Type, perform: (Request) async throws -> Parley.Answer
    ) async throws -> [String: Entry<Value>] {
        var entries: [String: Entry<Value>] = [:]
        var rest = keys[...]
        while !rest.isEmpty {
            let asked = Array(rest.prefix(Self.maxKeysPerRead))
            var request = try Request("cache.get_many")
            try request.setBody(["keys": asked])
            let answer = try await perform(request)
            let page = try answer.decode(ValuePage<Value>.self)
            for item in page.values { entries[item.key] = item.entry }
            let count = asked.count - page.unread.count
            rest = rest.dropFirst(try answer.required(count > 0 ? count : nil))
        }
        return entries
    }
}

private struct KeyPage: Decodable {
    struct Item: Decodable {
        let key: String
        let version: Int
    }

    let values: [Item]
    let next: String?
    let index: Int?
}

private struct ValuePage<Value: Decodable>: Decodable {
    let values: [Keyed<Parley.Cache.Entry<Value>>]
    /// The last keys of the request.
    let unread: [String]
}
