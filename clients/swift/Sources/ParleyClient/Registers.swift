extension Parley {
    /// Versioned strings that are never removed.
    public var registers: Registers { Registers(cluster: cluster) }

    /// Reads and writes registers.
    public struct Registers: Sendable {
        /// A register's value with its version.
        public struct Entry: Decodable, Sendable, Equatable {
            public let value: String
            /// Counts the writes.
            public let version: Int
        }

        let cluster: Cluster

        /// Returns nil if the register was never written.
        public func get(_ key: String) async throws -> Entry? {
            let answer = try await cluster.perform(Request("register.get", key))
            return answer.status == 404 ? nil : try answer.checked().decode(Entry.self)
        }

        /// Writes a string, and returns its new version. Throws `conflict` if `version` does not
        /// match; 0 means never written.
        @discardableResult
        public func set(_ key: String, _ text: String, version: Int? = nil) async throws -> Int {
            var request = try Request("register.set", key)
            try request.setBody(["value": text])
            try request.expect(version: version)
            let answer = try await cluster.perform(request).checked()
            return try answer.required(answer.json["version"].int)
        }
    }
}
