extension Parley {
    /// Versioned strings that never expire.
    public var registers: Registers { Registers(cluster: cluster) }

    /// Reads and writes registers.
    public struct Registers: Sendable {
        /// A register's value with its version.
        public struct Entry: Decodable, Sendable, Equatable {
            public let value: String
            /// Grows with each write, also across a deletion.
            public let version: Int
        }

        let cluster: Cluster

        /// Returns nil if the register does not exist.
        public func get(_ key: String) async throws -> Entry? {
            try await Self.entry(in: cluster.perform(Request("register.get", key)))
        }

        /// Writes a string, and returns its new version. Throws `conflict` if `version` does not
        /// match; 0 means absent.
        @discardableResult
        public func set(_ key: String, _ text: String, version: Int? = nil) async throws -> Int {
            var request = try Request("register.set", key)
            try request.setBody(["value": text])
            try request.expect(version: version)
            let answer = try await cluster.perform(request).checked()
            return try answer.required(answer.json["version"].int)
        }

        /// False if there was no such register. Throws `conflict` if `version` does not match.
        @discardableResult
        public func delete(_ key: String, version: Int? = nil) async throws -> Bool {
            var request = try Request("register.delete", key)
            try request.expect(version: version)
            return try await cluster.perform(request).isFound()
        }

        /// The registers whose keys begin with `prefix`, in order.
        public func items(_ prefix: String = "") -> Listing<(key: String, entry: Entry)> {
            Listing { [cluster] after in
                let request = try Request("register.list", nil, ["prefix": prefix, "after": after])
                let page = try await cluster.perform(request).checked().decode(Page.self)
                return (page.items, page.next)
            }
        }

        /// A register, or nil while it does not exist.
        public func watch(_ key: String) -> Watch<Entry?> {
            Watch(cluster: cluster, isSame: { $0 == $1 }) { reader, _ in
                let entry = try await Self.entry(in: reader.poll("register.get", key))
                return (entry?.version ?? 0, entry)
            }
        }

        /// All registers whose keys begin with `prefix`, as they were at one instant. Throws
        /// `conflict` if there are more than 10,000, or 2 MiB.
        public func watchPrefix(_ prefix: String) -> Watch<[String: Entry]> {
            Watch(cluster: cluster, isSame: { $0 == $1 }) { reader, _ in
                let answer = try await reader.poll("register.list", prefix: prefix)
                let page = try answer.decode(Page.self)
                let pairs = page.items.map { ($0.key, $0.entry) }
                return (try answer.required(page.index), Dictionary(pairs) { $1 })
            }
        }

        private static func entry(in answer: Answer) throws -> Entry? {
            try answer.isFound() ? answer.decode(Entry.self) : nil
        }
    }
}

private struct Page: Decodable {
    let registers: [Keyed<Parley.Registers.Entry>]
    let next: String?
    let index: Int?

    var items: [(key: String, entry: Parley.Registers.Entry)] {
        registers.map { ($0.key, $0.entry) }
    }
}
