import Foundation

extension Parley {
    /// The replicated cache, which every node keeps in memory.
    public var cache: Cache { Cache(cluster: cluster) }

    /// Reads and writes the cache. Without `as:` a value is read as `JSON`.
    public struct Cache: Sendable {
        /// A value with its version.
        public struct Entry<Value: Decodable>: Decodable {
            public let data: Value
            /// Pass it to `set` or `delete` to make them fail if the value has changed since.
            public let version: Int
        }

        let cluster: Cluster

        /// Returns nil if the key is absent.
        public func get<Value: Decodable>(
            _ key: String, as type: Value.Type = JSON.self
        ) async throws -> Value? {
            try await entry(key, as: type).map(\.data)
        }

        /// Returns the value and its version, or nil if the key is absent.
        public func entry<Value: Decodable>(
            _ key: String, as type: Value.Type = JSON.self
        ) async throws -> Entry<Value>? {
            let answer = try await cluster.perform(Request("cache.get", key)).checked(allowing: 404)
            return answer.status == 404 ? nil : try answer.decode(Entry<Value>.self)
        }

        /// Returns the values of the keys that exist. They are not read at one point in time.
        public func getMany<Value: Decodable>(
            _ keys: some Sequence<String>, as type: Value.Type = JSON.self
        ) async throws -> [String: Value] {
            let keys = Array(keys)
            let requests = try keys.map { try Request("cache.get", $0) }
            let results = await cluster.perform(all: requests) { try $0.checked(allowing: 404) }
            var values: [String: Value] = [:]
            for (key, result) in zip(keys, results) {
                guard let answer = try result?.get(), answer.status != 404 else { continue }
                values[key] = try answer.decode(Entry<Value>.self).data
            }
            return values
        }

        /// Writes a value, and returns its new version.
        ///
        /// - Parameters:
        ///   - ttl: the value expires after this time; by default, never.
        ///   - version: throw `conflict` unless the value has this version; 0 means absent.
        @discardableResult
        public func set(
            _ key: String, _ value: some Encodable, ttl: Double? = nil, version: Int? = nil
        ) async throws -> Int {
            var request = try Request("cache.set", key, ["ttl": ttl])
            try request.setBody(["data": value])
            try request.expect(version: version)
            let answer = try await cluster.perform(request).checked()
            return try answer.required(answer.json["version"].int)
        }

        /// Deletes a value if it exists. Throws `conflict` if `version` does not match.
        public func delete(_ key: String, version: Int? = nil) async throws {
            var request = try Request("cache.delete", key)
            try request.expect(version: version)
            try await cluster.perform(request).checked(allowing: 404)
        }

        /// Adds to an integer and returns the sum. `ttl` applies only if the key was absent.
        @discardableResult
        public func increment(_ key: String, by: Int = 1, ttl: Double? = nil) async throws -> Int {
            let request = try Request("cache.increment", key, ["by": by, "ttl": ttl])
            let answer = try await cluster.perform(request).checked()
            return try answer.required(answer.json["data"].int)
        }

        /// Returns the value. On a miss, calls `loader` and stores its result for `ttl`.
        ///
        /// Calls of this client that overlap share one run of a loader, and its value or error. If
        /// the call that runs it is canceled, another runs its own. If another client has set the
        /// key meanwhile, its value is kept and returned.
        public func load<Value: Codable>(
            _ key: String, ttl: Double? = nil, loader: () async throws -> Value
        ) async throws -> Value {
            let call = await LoadCall(key, of: cluster)
            defer { spawn { call.end() } }
            if let value = try await get(key, as: Value.self) { return value }
            do {
                var entry = try await call.wait()
                // An earlier load may have ended since the first read.
                if entry == nil { entry = try await call.share { try await encodedEntry(key) } }
                if let entry { return try Stored<Value>.value(in: entry) }
                let value = try await loader()
                let own = try JSON.encode(["data": value])
                let kept = try await call.share { try await add(own, as: key, ttl: ttl) } ?? own
                return kept == own ? value : try Stored<Value>.value(in: kept)
            } catch  where !Task.isCancelled {
                await call.fail(with: error)
                throw error
            }
        }

        private func encodedEntry(_ key: String) async throws -> Data? {
            let answer = try await cluster.perform(Request("cache.get", key)).checked(allowing: 404)
            return answer.status == 404 ? nil : answer.bytes
        }

        /// Stores an entry unless the key has one, and returns the entry that it then has.
        private func add(_ entry: Data, as key: String, ttl: Double?) async throws -> Data {
            var request = try Request("cache.set", key, ["ttl": ttl, "If-None-Match": "*"])
            try request.setBody(entry)
            let answer = try await cluster.perform(request).checked(allowing: 412)
            return answer.status == 412 ? try await encodedEntry(key) ?? entry : entry
        }
    }
}

/// The part of an entry that a write and a read have in common.
private struct Stored<Value: Decodable>: Decodable {
    let data: Value

    static func value(in entry: Data) throws -> Value {
        try JSONDecoder().decode(Self.self, from: entry).data
    }
}

extension Parley.Cache.Entry: Sendable where Value: Sendable {}
