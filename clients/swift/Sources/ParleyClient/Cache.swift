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
            let answer = try await cluster.performOnce(request).checked()
            return try answer.required(answer.json["data"].int)
        }

        /// Returns the value. On a miss, calls `loader` and stores its result for `ttl`.
        ///
        /// Only one loader runs per key at a time; other callers of this client wait for it. If
        /// another client has set the key meanwhile, its value is kept and returned.
        public func load<Value: Codable>(
            _ key: String, ttl: Double? = nil, loader: () async throws -> Value
        ) async throws -> Value {
            if let value = try await get(key, as: Value.self) { return value }
            let queue = try await LoadQueue.acquire(key, of: cluster)
            defer { spawn { queue.release() } }
            // Another loader may have finished while we were queued.
            do {
                if let value = try await get(key, as: Value.self) { return value }
            } catch let error as ParleyError where error.kind == .unavailable {
                await queue.failWaiters(with: error)
                throw error
            }
            let value = try await loader()
            // No Idempotency-Key is needed: if a retry is refused, the read finds the first write.
            var request = try Request("cache.set", key, ["ttl": ttl, "If-None-Match": "*"])
            try request.setBody(["data": value])
            let answer = try await cluster.perform(request).checked(allowing: 412)
            return answer.status == 412 ? try await get(key, as: Value.self) ?? value : value
        }
    }
}

extension Parley.Cache.Entry: Sendable where Value: Sendable {}
