/// Replaces the nodes of a world: it makes no decisions, and records the events that they would
/// receive.
///
/// This lets a test drive the same simulated disks and links that the nodes of a run use.
struct Probe: Sendable {
    /// An input that a node would have received.
    enum Input: Equatable, Sendable {
        /// A host's process started with this state on its disk.
        case started(Int, Boot, DurableState)
        /// An event for the node of a host.
        case event(Int, NodeEvent)
    }

    /// The inputs that the test has not consumed yet, oldest first.
    var inputs: [Input] = []
}
