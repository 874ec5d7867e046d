/// A term has at most one leader (Raft section 5.2).
///
/// A restarted node counts as a different leader: it must not lead a term again that it led before
/// the crash.
package struct ElectionSafetyChecker: Checker {
    package static let name = "election-safety"
    /// How often a leader was compared with the known leader of its term.
    package private(set) var exercised = 0

    private struct Leadership: Equatable, Sendable {
        var leader: NodeID
        var boot: Boot
    }

    private var leaders: [Term: Leadership] = [:]

    package init() {}

    package mutating func changed(_ id: NodeID, to now: ReplicaSummary) throws(Violation) {
        guard now.role == .leader else { return }
        exercised += 1
        let leadership = Leadership(leader: id, boot: now.boot)
        let known = leaders[now.term] ?? leadership
        leaders[now.term] = known
        try Self.require(
            known == leadership,
            "\(id) (boot \(now.boot.rawValue)) leads term \(now.term.rawValue), which "
                + "\(known.leader) (boot \(known.boot.rawValue)) has already led")
    }
}
