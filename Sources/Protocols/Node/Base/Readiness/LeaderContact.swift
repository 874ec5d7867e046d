/// Tells an election, which a wait survives, from a node that is cut off.
///
/// With the default timeouts, a follower gives up on its leader after at most 0.8 s, and is cut off
/// 1.2 s later. If its leader is in the same minority, that one leads for another 0.8 s first. So it
/// takes at most 2.8 s.
enum LeaderContact: Equatable, Sendable {
    case present
    case missing(cutOffAt: Instant)
    case cutOff
}

extension NodeBase {
    /// The node has had no leader for longer than an election takes, even with one split vote.
    package var isCutOff: Bool { raft.leader == nil && maintenance.leaderContact == .cutOff }

    /// Call it at each tick. Returns true when the node becomes cut off.
    package mutating func updateLeaderContact() -> Bool {
        guard raft.leader == nil else {
            maintenance.leaderContact = .present
            return false
        }
        switch maintenance.leaderContact {
        case .present:
            let delay = configuration.raft.electionUpper * 3 / 2
            maintenance.leaderContact = .missing(cutOffAt: now + delay)
        case .missing(let cutOffAt) where cutOffAt <= now:
            maintenance.leaderContact = .cutOff
            return true
        case .missing, .cutOff: break
        }
        return false
    }
}

extension LeaderContact {
    /// The process did not run for this long, and so could not elect anybody.
    mutating func exclude(_ pause: Interval) {
        if case .missing(let cutOffAt) = self { self = .missing(cutOffAt: cutOffAt + pause) }
    }
}
