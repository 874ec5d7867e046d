/// A node that is unable to serve for some time refuses requests that it could only answer much
/// later, and keeps no client waiting for a lock or a message.
///
/// Requests that are already in flight when a disk stalls get a short grace period.
package struct Unready: Checker {
    package static let name = "unready"
    /// How often a node that could not serve was checked.
    package private(set) var exercised = 0
    private var since = PerNode<Instant?>(nil)

    package init() {}

    /// Longer than the interval at which a node checks its own readiness.
    private static let patience = Interval.milliseconds(500)

    /// `localTime` is the time on the node's clock.
    package mutating func stepped(
        _ id: NodeID, _ node: UnsafePointer<Node>, _ event: NodeEvent, reading: Instant
    ) throws(Violation) {
        switch event {
        case .tick, .request: break
        default: return
        }
        guard let why = node.look({ $0.notReady }), why.lasts else {
            since[id] = nil
            return
        }
        exercised += 1
        guard let first = since[id] else {
            since[id] = reading
            return
        }
        guard reading - first > Unready.patience, node.look({ $0.servedCount }) > 0 else { return }
        throw Violation(
            Unready.name,
            "\(id) cannot serve since \((reading - first).milliseconds) ms (\(why)), and "
                + "\(node.look { $0.servedCount }) requests of clients wait there")
    }

    package mutating func crashed(_ id: NodeID) { since[id] = nil }
}
