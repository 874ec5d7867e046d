/// A node that is unable to serve for some time refuses requests that it could only answer much
/// later, and keeps no client waiting for a lock or a message.
///
/// Requests that are already in flight when a disk stalls get a short grace period.
package struct ReadinessChecker: Checker {
    package static let name = "unready"
    /// How often a node that could not serve was checked.
    package private(set) var exercised = 0
    private var unreadySince = PerNode<Instant?>(nil)
    /// A node can release its clients only in a tick. After a pause, requests may come first.
    private var lastTick = PerNode(Instant.zero)

    package init() {}

    /// Longer than the interval at which a node checks its own readiness.
    private static let gracePeriod = Interval.milliseconds(500)

    /// `localTime` is the time on the node's clock.
    package mutating func stepped(
        _ id: NodeID, _ node: Node, _ event: NodeEvent, localTime: Instant
    ) throws(Violation) {
        switch event {
        case .tick: lastTick[id] = localTime
        case .request: break
        default: return
        }
        guard let reason = node.notReady, reason.lasts else {
            unreadySince[id] = nil
            return
        }
        exercised += 1
        guard let first = unreadySince[id] else {
            unreadySince[id] = localTime
            return
        }
        guard lastTick[id] - first > ReadinessChecker.gracePeriod,
            node.servedCount > 0
        else { return }
        throw Violation(
            ReadinessChecker.name,
            "\(id) has been unable to serve for \(localTime - first) (\(reason)), and "
                + "\(node.servedCount) client requests are waiting")
    }

    package mutating func crashed(_ id: NodeID) {
        unreadySince[id] = nil
        lastTick[id] = .zero
    }
}
