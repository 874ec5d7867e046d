import Foundation

extension Parley {
    /// Values that every node has in memory.
    public var cache: Cache { Cache(cluster: cluster) }

    /// Reads and writes the cache. Without `as:` a value is read as `JSON`.
    public struct Cache: Sendable {
        /// A value with its version.
        public struct Entry<Value: Decodable>: Decodable {
            /// The value.
            public let data: Value
            /// Give it to `set` or `delete`, and they act only if nobody has written since.
            public let version: Int
        }

        let cluster: Cluster

        /// The value; nil if there is none.
        public func get<Value: Decodable>(
            _ key: String, as type: Value.Type = JSON.self
        ) async throws -> Value? {
            try await entry(key, as: type).map(\.data)
        }

        /// The value and its version; nil if there is none.
        public func entry<Value: Decodable>(
            _ key: String, as type: Value.Type = JSON.self
        ) async throws -> Entry<Value>? {
            let answer = try await cluster.perform(Request("cache.get", key)).checked(allowing: 404)
            return answer.status == 404 ? nil : try answer.decode(Entry<Value>.self)
        }

        /// Writes a value, and returns its new version.
        ///
        /// - Parameters:
        ///   - ttl: the value ends after this time; without it, never.
        ///   - version: throw `conflict` unless the value has this version; 0 stands for no value.
        @discardableResult
        public func set(
            _ key: String, _ value: some Encodable, ttl: Double? = nil, version: Int? = nil
        ) async throws -> Int {
            var request = try Request("cache.set", key, ["ttl": ttl])
            try request.setBody(["data": value])
            request.expect(version: version)
            let answer = try await cluster.perform(request).checked()
            return try answer.required(answer.json["version"].int)
        }

        /// Removes a value if there is one. With `version`, throws `conflict` if it has another.
        public func delete(_ key: String, version: Int? = nil) async throws {
            var request = try Request("cache.delete", key)
            request.expect(version: version)
            try await cluster.perform(request).checked(allowing: 404)
        }

        /// The value. If there is none, `loader` makes it, and it is written for `ttl`.
        ///
        /// One loader runs for a key at a time; other callers of this client wait for it. If
        /// another client has written meanwhile, its value stays and is returned.
        public func load<Value: Codable>(
            _ key: String, ttl: Double? = nil, loader: () async throws -> Value
        ) async throws -> Value {
            if let value = try await get(key, as: Value.self) { return value }
            let queue = try await LoadQueue.acquire(key, of: cluster)
            defer { spawn { queue.release() } }
            // A loader may have finished between our read and our turn.
            do {
                if let value = try await get(key, as: Value.self) { return value }
            } catch let error as ParleyError where error.kind == .unavailable {
                await queue.failWaiters(with: error)
                throw error
            }
            let value = try await loader()
            // No Idempotency-Key: if a repeated write is refused, the read finds the first one.
            var request = try Request("cache.set", key, ["ttl": ttl, "If-None-Match": "*"])
            try request.setBody(["data": value])
            let answer = try await cluster.perform(request).checked(allowing: 412)
            return answer.status == 412 ? try await get(key, as: Value.self) ?? value : value
        }
    }
}

extension Parley.Cache.Entry: Sendable where Value: Sendable {}
