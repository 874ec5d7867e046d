/// A term has at most one leader (Raft section 5.2).
///
/// A restarted node counts as a different leader: it must not lead a term again that it led before
/// the crash.
package struct ElectionSafety: Checker {
    package static let name = "election-safety"
    /// How often a leader was compared with the known leader of its term.
    package private(set) var exercised = 0

    private struct Reign: Equatable, Sendable {
        var leader: NodeID
        var boot: Boot
    }

    private var reigns: [Term: Reign] = [:]

    package init() {}

    package mutating func changed(_ id: NodeID, to now: Glance) throws(Violation) {
        guard now.role == .leader else { return }
        exercised += 1
        let reign = Reign(leader: id, boot: now.boot)
        let known = reigns[now.term] ?? reign
        reigns[now.term] = known
        try Self.require(
            known == reign,
            "\(id) (boot \(now.boot.rawValue)) leads term \(now.term.rawValue), which "
                + "\(known.leader) (boot \(known.boot.rawValue)) led already")
    }
}
