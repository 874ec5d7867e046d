/// A leader proposes the expiry of leases, waits, values and sessions as soon as it is due.
///
/// Faults may delay the entry for a long time, so this checks the leader itself: it has either
/// proposed the entry or will wake up in time to do so. `ModelChecker` verifies the due time.
package struct ExpiryChecker: Checker {
    package static let name = "expiry"
    /// How many steps of a leader were checked.
    package private(set) var exercised = 0

    private var steps = 0

    package init() {}

    /// Call this after a leader has handled a tick or applied entries. `localTime` is the time on
    /// its clock.
    package mutating func stepped(
        _ id: NodeID, _ node: Node, localTime: Instant
    ) throws(Violation) {
        steps += 1
        if steps % 7 == 0 { try check(id, node, localTime) }
    }

    private mutating func check(
        _ id: NodeID, _ node: Node, _ now: Instant
    ) throws(Violation) {
        guard node.base.session != nil, let deadline = node.deadline,
            let expiry = node.state.nextExpiry, let time = node.raft.clusterTime(at: now)
        else { return }
        let delay = deadline - (now + max(.zero, expiry - time))
        exercised += 1
        try Self.require(
            delay <= .zero
                || node.base.requests.commands.contains {
                    if case .expireSessions = $0.value.operation { true } else { false }
                },
            "\(id) leads and would propose the expiry at \(expiry) of cluster time \(delay) late")
    }
}
