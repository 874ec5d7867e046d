import Protocols

/// A simulated component that can try to reproduce a trace recorded elsewhere.
protocol Follower: Sendable {
    /// One event of the trace.
    associatedtype Sight: Sendable

    /// Whether the event is the node's own output, which the earlier events determine.
    static func isOwn(_ sight: Sight) -> Bool

    /// Advances by one event; returns false if the simulation diverges from the trace.
    mutating func follow(_ sight: Sight) -> Bool

    /// Changes all future random choices, keeping the current state.
    mutating func reseed(_ number: UInt64)
}

extension Follower {
    /// Searches for a simulated run that reproduces the trace. Returns the index of the first event
    /// that no run reproduces, or nil if one reproduces all.
    ///
    /// Each attempt uses a larger population of followers, because rare behavior takes more samples
    /// to find.
    static func firstUnshown(
        in trace: [Sight], seed: UInt64, make: (_ seed: UInt64) -> Self
    ) -> Int? {
        var furthest = 0
        for (attempt, count) in [200, 1_000, 4_000].enumerated() {
            var prng = Prng(seed: seed &+ UInt64(attempt) << 32)
            var followers = (0..<count).map { _ in make(prng.next()) }
            guard let position = firstUnshown(in: trace, by: &followers, &prng) else { return nil }
            furthest = max(furthest, position)
        }
        return furthest
    }

    /// Works like a particle filter: followers that diverge are replaced by reseeded copies of the
    /// others. While one survives, the trace so far is reproducible.
    private static func firstUnshown(
        in trace: [Sight], by followers: inout [Self], _ prng: inout Prng
    ) -> Int? {
        for (position, sight) in trace.enumerated() where !isOwn(sight) {
            var left: [Self] = []
            for number in followers.indices where followers[number].follow(sight) {
                left.append(followers[number])
            }
            guard !left.isEmpty else { return position }
            for number in followers.indices {
                followers[number] = left[number % left.count]
                followers[number].reseed(prng.next())
            }
        }
        return nil
    }
}
