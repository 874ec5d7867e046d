// Keeps a pause of this node from counting against its disk or its peers. Changes
// `electionDeadline`, `quorumCheckAt`, and the times in `durability.writes` and `progress`.

extension Raft {
    /// Extends the timeouts that judge the disk and the peers by a time in which this node did not
    /// listen to them. Leases are not extended: their safety depends on real time.
    package mutating func extendTimeouts(by pause: Interval, at now: Instant) {
        for position in durability.writes.indices {
            durability.writes[position].issuedAt = min(
                durability.writes[position].issuedAt + pause, now)
        }
        for peer in progress.keys {
            progress.update(peer) { $0.lastContact = min($0.lastContact + pause, now) }
        }
        let latest = now + configuration.electionUpper
        if electionDeadline < latest { electionDeadline = min(electionDeadline + pause, latest) }
        if quorumCheckAt < latest { quorumCheckAt = min(quorumCheckAt + pause, latest) }
    }
}
