/// A node that cannot serve for a while refuses requests that it could answer only much later, and
/// lets no client wait for a lock or a message.
///
/// Requests that are already under way when a disk begins to hang may continue for a moment.
package struct Unready: Checker {
    package static let name = "unready"
    /// How often a node that could not serve was checked.
    package private(set) var exercised = 0
    private var since = PerNode<Instant?>(nil)

    package init() {}

    /// Longer than the interval at which a node checks itself.
    private static let patience = Interval.milliseconds(500)

    /// A node has handled an event; `reading` is the time on its own clock.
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

    /// A node crashed.
    package mutating func crashed(_ id: NodeID) { since[id] = nil }
}
