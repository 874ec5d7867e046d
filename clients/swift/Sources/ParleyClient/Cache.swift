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

        /// Adds to an integer and returns the sum. `ttl` applies unless the value has one.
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
        /// key meanwhile, its value is kept and returned. If the key was deleted meanwhile, or the
        /// result cannot be stored, the result is only returned.
        public func load<Value: Codable>(
            _ key: String, ttl: Double? = nil, loader: () async throws -> Value
        ) async throws -> Value {
            let call = await LoadCall(key, of: cluster)
            defer { spawn { call.end() } }
            if let value = try await get(key, as: Value.self) { return value }
            do {
                if let entry = try await call.wait() { return try Stored<Value>.value(in: entry) }
                // An earlier load may have ended since the first read.
                let beforeRead = await call.overlapping
                let found = try await read(key, isLoad: true)
                guard found.status == 404 else {
                    await call.share(found.bytes, with: beforeRead)
                    return try Stored<Value>.value(in: found.bytes)
                }
                let beforeLoader = await call.overlapping
                let value = try await loader()
                let own = try JSON.encode(["data": value])
                let beforeWrite = await call.overlapping
                let cached = try await store(own, as: key, after: found, ttl: ttl)
                await call.share(cached ?? own, with: cached == nil ? beforeLoader : beforeWrite)
                guard let cached, cached != own else { return value }
                return try Stored<Value>.value(in: cached)
            } catch  where !Task.isCancelled {
                await call.fail(with: error)
                throw error
            }
        }

        private func read(_ key: String, isLoad: Bool? = nil) async throws -> Answer {
            let request = try Request("cache.get", key, ["load": isLoad])
            return try await cluster.perform(request).checked(allowing: 404)
        }

        /// Stores an entry if it can. Returns it, or the one that the key has got since the miss, if
        /// either is cached.
        private func store(
            _ entry: Data, as key: String, after miss: Answer, ttl: Double?
        ) async throws -> Data? {
            // Without it, the cluster is too old to tell whether the key has changed.
            guard let version = miss.json["miss_version"].int else { return nil }
            var request = try Request("cache.set", key, ["ttl": ttl, "miss_version": version])
            // A job must not wait for room for this.
            request.job = nil
            do {
                try request.setBody(entry)
                let answer = try await cluster.perform(request).checked(allowing: 412)
                guard answer.status == 412 else { return entry }
                let other = try await read(key)
                return other.status == 404 ? nil : other.bytes
            } catch let error as ParleyError {
                cluster.log("The loaded value of \(key) may not be stored. \(error)")
                return nil
            }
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
