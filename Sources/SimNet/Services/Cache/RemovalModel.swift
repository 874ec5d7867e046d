/// The reference model of the removals that keep a loaded value from being stored. It forgets none.
struct RemovalModel: Sendable {
    /// The version of each key's last deletion, or of its last value if that expired or was evicted.
    var versions = SortedMap<TextKey, UInt64>()
    /// The version of each prefix's last deletion.
    var prefixes = SortedMap<TextKey, UInt64>()

    /// True if the key was removed after the miss, or more keys than the cache remembers.
    func outdates(_ key: TextKey, missedAt version: UInt64, limit: Int) -> Bool {
        versions[key] ?? 0 > version
            || prefixes.contains { $0.value > version && key.isUnder($0.key) }
            || (versions.values + prefixes.values).count { $0 > version } > limit
    }
}

extension TextKey {
    /// Independent of `begins(with:)`, which the nodes use.
    package func isUnder(_ prefix: TextKey) -> Bool { text.utf8.starts(with: prefix.text.utf8) }
}
