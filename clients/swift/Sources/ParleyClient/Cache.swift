import Foundation

extension Parley {
    /// The replicated cache, which every node keeps in memory.
    public var cache: Cache { Cache(cluster: cluster) }

    /// Reads and writes the cache. Without `as:` a value is read as `JSON`, in which bytes are a
    /// string in Base64. Read them as `Data`.
    public struct Cache: Sendable {
        /// A value with its version.
        public struct Entry<Value: Decodable>: Decodable {
            public let data: Value
            /// Pass it to `set` or `delete` to make them fail if the value has changed since.
            public let version: Int
            /// The seconds that were left when it was read; nil if it does not expire.
            public let ttl: Double?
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
            try await Entry(in: read(key))
        }

        /// Writes a value, and returns its new version. `Data` is stored as bytes.
        ///
        /// - Parameters:
        ///   - ttl: the value expires after this time; by default, never.
        ///   - version: throw `conflict` unless the value has this version; 0 means absent.
        ///   - evictable: the value is only a copy, which the cluster drops when it needs the room.
        ///   - keepTTL: a value that has a lifetime keeps it. Otherwise `ttl` applies.
        ///   - ifExists: throw `conflict` if there is no value.
        @discardableResult
        public func set(
            _ key: String, _ value: some Encodable, ttl: Double? = nil, version: Int? = nil,
            evictable: Bool = false, keepTTL: Bool = false, ifExists: Bool = false
        ) async throws -> Int {
            let parameters: [String: Any?] = [
                "ttl": ttl, "evictable": evictable ? true : nil, "keep_ttl": keepTTL ? true : nil,
                "if_exists": ifExists ? true : nil,
            ]
            var request = try Request(writing: value, to: key, parameters)
            try request.expect(version: version)
            let answer = try await cluster.perform(request).checked()
            return try answer.required(answer.json["version"].int)
        }

        /// Sets the lifetime of a value, or removes it if `ttl` is nil. False if there is no value.
        @discardableResult
        public func touch(_ key: String, ttl: Double?) async throws -> Bool {
            try await cluster.perform(Request("cache.touch", key, ["ttl": ttl])).isFound()
        }

        /// Deletes a value if it exists. Throws `conflict` if `version` does not match.
        public func delete(_ key: String, version: Int? = nil) async throws {
            let _: Bool = try await delete(key, version: version)
        }

        /// Where a `Bool` is expected, as in `if try await cache.delete(key)`, it also tells
        /// whether there was a value.
        @_disfavoredOverload
        public func delete(_ key: String, version: Int? = nil) async throws -> Bool {
            var request = try Request("cache.delete", key)
            try request.expect(version: version)
            return try await cluster.perform(request).isFound()
        }

        /// Adds to an integer and returns the sum. `ttl` applies unless the value has one. A missing
        /// value counts as 0, or with `ifExists` throws `conflict`.
        @discardableResult
        public func increment(
            _ key: String, by: Int = 1, ttl: Double? = nil, ifExists: Bool = false
        ) async throws -> Int {
            let request = try Request(
                "cache.increment", key, ["by": by, "ttl": ttl, "if_exists": ifExists ? true : nil])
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
            _ key: String, ttl: Double? = nil, evictable: Bool = false,
            loader: () async throws -> Value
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
                    let entry = try found.entryAsJSON()
                    await call.share(entry, with: beforeRead)
                    return try Stored<Value>.value(in: entry)
                }
                let beforeLoader = await call.overlapping
                let value = try await loader()
                let own = try JSON.encode(["data": value])
                let beforeWrite = await call.overlapping
                let cached = try await store(
                    value, encoded: own, as: key, after: found, ttl: ttl, evictable: evictable)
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
            _ value: some Encodable, encoded entry: Data, as key: String, after miss: Answer,
            ttl: Double?, evictable: Bool
        ) async throws -> Data? {
            // Without it, the cluster is too old to tell whether the key has changed.
            guard let version = miss.json["miss_version"].int else { return nil }
            var request = try Request(
                writing: value, to: key,
                ["ttl": ttl, "miss_version": version, "evictable": evictable ? true : nil])
            // A job must not wait for room for this.
            request.job = nil
            do {
                let answer = try await cluster.perform(request).checked(allowing: 412)
                guard answer.status == 412 else { return entry }
                let other = try await read(key)
                return other.status == 404 ? nil : try other.entryAsJSON()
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

extension Parley.Cache.Entry {
    /// From a response to `cache.get`; nil if there is no value.
    init?(in answer: Parley.Answer) throws {
        guard try answer.isFound() else { return nil }
        guard let version = answer.versionOfBytes else {
            self = try answer.decode(Self.self)
            return
        }
        let bytes = Value.self == Data.self ? answer.bytes as? Value : nil
        self.init(
            data: try bytes ?? Stored<Value>.value(in: answer.entryAsJSON()), version: version,
            ttl: answer.headers["parley-ttl"].flatMap { Double($0) })
    }
}

extension Parley.Answer {
    /// An object whose `data` is the value that `cache.get` has read.
    fileprivate func entryAsJSON() throws -> Data {
        versionOfBytes == nil ? bytes : try JSON.encode(["data": bytes])
    }
}

extension Request {
    /// A write to the cache.
    init(writing value: some Encodable, to key: String, _ parameters: [String: Any?]) throws {
        if let bytes = value as? Data {
            try self.init("cache.set_bytes", key, parameters)
            try setBody(bytes)
        } else {
            try self.init("cache.set", key, parameters)
            try setBody(["data": value])
        }
    }
}
