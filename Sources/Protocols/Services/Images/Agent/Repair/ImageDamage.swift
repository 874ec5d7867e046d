/// The images whose files a node has found damaged or missing, until it has them again.
struct ImageDamage: Equatable, Sendable {
    private var damaged = OrderedMap<TextKey, Nothing>()
    /// The other images that the node lacked when it last verified its files.
    private var unfetched = OrderedMap<TextKey, Nothing>()
    /// Where the damage begins in the images of which the log has not learned that yet.
    private var unreported = OrderedMap<TextKey, UInt64>()
    /// For each image whose repair is under way, the pieces after its first missing one. With them,
    /// the repair of a large image shows progress.
    private var laterPieces = OrderedMap<TextKey, Int>()
    private(set) var laterPieceCount = 0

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

    mutating func setLaterPieces(_ count: Int, of key: TextKey) {
        laterPieceCount -= laterPieces.removeValue(forKey: key) ?? 0
        guard count > 0, lacks(key) else { return }
        laterPieces[key] = count
        laterPieceCount += count
    }

    /// Returns true if the image was damaged.
    mutating func remove(_ key: TextKey) -> Bool {
        guard lackingCount > 0 else { return false }
        unfetched[key] = nil
        unreported[key] = nil
        setLaterPieces(0, of: key)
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
        check("only a lacking image has later pieces", laterPieces.allSatisfy { lacks($0.key) })
        check("the later pieces add up", laterPieceCount == laterPieces.reduce(0) { $0 + $1.value })
    }
}
