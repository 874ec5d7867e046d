/// The set of voters. Every majority calculation goes through this type.
public struct Quorum: Equatable, Sendable {
    /// Sorted by ID. Empty until the cluster is bootstrapped.
    public let voters: [NodeID]

    public init(_ voters: [NodeID]) {
        self.voters = voters.sorted()
    }

    public var majority: Int { voters.count / 2 + 1 }

    public func contains(_ id: NodeID) -> Bool { voters.contains(id) }

    /// True when a majority of the voters satisfies `condition`.
    public func isMet(by condition: (NodeID) -> Bool) -> Bool {
        var count = 0
        for voter in voters where condition(voter) { count += 1 }
        return !voters.isEmpty && count >= majority
    }

    /// The highest value that a majority of the voters has reached; nil if there are no voters.
    ///
    /// It is quadratic in the number of voters, which is small, and does not allocate.
    public func reached<Value: Comparable>(_ value: (NodeID) -> Value) -> Value? {
        var best: Value?
        for candidate in voters {
            let reached = value(candidate)
            if let best, reached <= best { continue }
            if isMet(by: { value($0) >= reached }) { best = reached }
        }
        return best
    }
}
