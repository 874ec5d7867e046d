/// Tells a caller whether anybody else needs the node.
package struct Demand: Equatable, Sendable {
    private var latest = TextKey("")
    private var latestUntil = Instant.zero
    private var othersUntil = Instant.zero

    /// How long a caller counts as active after a request.
    private static let life = Interval.seconds(1)

    package init() {}

    package mutating func record(_ caller: TextKey, at now: Instant) {
        if caller != latest {
            latest = caller
            othersUntil = max(othersUntil, latestUntil)
        }
        latestUntil = now + Self.life
    }

    /// For those who send no requests: Raft, and the receivers of messages.
    mutating func recordOthers(at time: Instant) {
        othersUntil = max(othersUntil, time + Self.life)
    }

    package func exists(besides caller: TextKey, at now: Instant) -> Bool {
        othersUntil > now || latestUntil > now && caller != latest
    }
}
