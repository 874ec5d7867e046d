/// The reference model of the removals that keep a loaded value from being stored. It forgets none.
struct RemovalModel: Sendable {
    /// The version of each key's last deletion, or of its last value if that has expired.
    var versions = SortedMap<TextKey, UInt64>()

    /// True if the key was removed after the miss, or more keys than the cache remembers.
    func outdates(_ key: TextKey, missedAt version: UInt64, limit: Int) -> Bool {
        versions[key] ?? 0 > version || versions.values.count { $0 > version } > limit
    }
}
