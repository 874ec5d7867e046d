/// Values that are written in one batch become visible together, on every node.
struct BatchAtomicityChecker: ServiceChecker {
    static let name = "all-or-nothing"
    /// How often the pair was checked.
    private(set) var exercised = 0

    mutating func stepped(_ id: NodeID, _ node: Node) throws(Violation) {
        guard let cache = node.state.services.state(of: Cache.self) else { return }
        let values = BatchKeys.pair.map { cache[$0] }
        guard values[0] != nil || values[1] != nil else { return }
        exercised += 1
        try Self.require(
            values[0]?.bytes == values[1]?.bytes && values[0]?.end == values[1]?.end,
            "\(id) has version \(values[0]?.version ?? 0) of one half and "
                + "\(values[1]?.version ?? 0) of the other")
    }
}
