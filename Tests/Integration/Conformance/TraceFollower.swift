import Protocols

/// A simulated component that can try to reproduce a trace recorded elsewhere.
protocol TraceFollower: Sendable {
    /// One event of the trace.
    associatedtype TraceEvent: Sendable

    /// Whether the event is the node's own output, which the earlier events determine.
    static func isNodeOutput(_ traceEvent: TraceEvent) -> Bool

    /// Advances by one event; returns false if the simulation diverges from the trace.
    mutating func follow(_ traceEvent: TraceEvent) -> Bool

    /// Changes all future random choices, keeping the current state.
    mutating func reseed(_ number: UInt64)
}

extension TraceFollower {
    /// Searches for a simulated run that reproduces the trace. Returns the index of the first event
    /// that no run reproduces, or nil if one reproduces all.
    ///
    /// Each attempt uses a larger population of followers, because rare behavior takes more samples
    /// to find.
    static func firstDivergence(
        in trace: [TraceEvent], seed: UInt64, make: (_ seed: UInt64) -> Self
    ) -> Int? {
        var furthest = 0
        for (attempt, count) in [200, 1_000, 4_000].enumerated() {
            var prng = Prng(seed: seed &+ UInt64(attempt) << 32)
            var followers = (0..<count).map { _ in make(prng.next()) }
            guard let index = firstDivergence(in: trace, by: &followers, &prng) else { return nil }
            furthest = max(furthest, index)
        }
        return furthest
    }

    /// Works like a particle filter: followers that diverge are replaced by reseeded copies of the
    /// others. While one survives, the trace so far is reproducible.
    private static func firstDivergence(
        in trace: [TraceEvent], by followers: inout [Self], _ prng: inout Prng
    ) -> Int? {
        for (index, traceEvent) in trace.enumerated() where !isNodeOutput(traceEvent) {
            var survivors: [Self] = []
            for number in followers.indices where followers[number].follow(traceEvent) {
                survivors.append(followers[number])
            }
            guard !survivors.isEmpty else { return index }
            for number in followers.indices {
                followers[number] = survivors[number % survivors.count]
                followers[number].reseed(prng.next())
            }
        }
        return nil
    }
}
