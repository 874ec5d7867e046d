/// The images whose files a node has found damaged or missing, until it has them again.
struct ImageDamage: Equatable, Sendable {
    private var damaged = OrderedMap<TextKey, Nothing>()
    /// The other images that the node lacked when it last verified its files.
    private var unfetched = OrderedMap<TextKey, Nothing>()
    /// Where the damage begins in the images of which the log has not learned that yet.
    private var unreported = OrderedMap<TextKey, UInt64>()

    var count: Int { damaged.count }
    /// Includes the unfetched images.
    var lackingCount: Int { damaged.count + unfetched.count }
    var hasUnreported: Bool { !unreported.isEmpty }

    func contains(_ key: TextKey) -> Bool { damaged.contains(key) }
    func lacks(_ key: TextKey) -> Bool { damaged.contains(key) || unfetched.contains(key) }

    /// Returns true if the image was not known to be damaged.
    ///
    /// - Parameter offset: Nil if the log does not list the lost bytes for this node.
    mutating func add(_ key: TextKey, from offset: UInt64?) -> Bool {
        if let offset { unreported[key] = min(unreported[key] ?? offset, offset) }
        unfetched[key] = nil
        defer { damaged[key] = Nothing() }
        return !damaged.contains(key)
    }

    mutating func addUnfetched(_ key: TextKey) {
        if !damaged.contains(key) { unfetched[key] = Nothing() }
    }

    /// Returns true if the image was damaged.
    mutating func remove(_ key: TextKey) -> Bool {
        guard lackingCount > 0 else { return false }
        unfetched[key] = nil
        unreported[key] = nil
        return damaged.removeValue(forKey: key) != nil
    }

    /// A snapshot may have removed images without a notice for each.
    mutating func removeAll(where isGone: (TextKey) -> Bool) {
        for key in damaged.map(\.key) + unfetched.map(\.key) where isGone(key) { _ = remove(key) }
    }

    mutating func takeUnreported() -> (key: TextKey, value: UInt64)? { unreported.popFirst() }

    func checkInvariants(_ check: inout Invariants) {
        check("an image is not counted twice", unfetched.allSatisfy { !damaged.contains($0.key) })
        check("only damage is reported", unreported.allSatisfy { damaged.contains($0.key) })
    }
}
