/// Stands in a world in the place of its nodes: it decides nothing and keeps what they would hear.
///
/// So a script can drive the very disks and links that the nodes of a run have.
struct Probe: Sendable {
    /// Something that a node would have heard.
    enum Sight: Equatable, Sendable {
        /// The process of a host began with what its disk held.
        case started(Int, Boot, DurableState)
        /// An event for the node of a host.
        case told(Int, NodeEvent)
    }

    /// What was heard and not taken yet, oldest first.
    var sights: [Sight] = []
}
