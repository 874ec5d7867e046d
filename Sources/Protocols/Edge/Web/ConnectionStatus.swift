/// The status of a client connection after a step.
public struct ConnectionStatus: Equatable, Sendable {
    /// WebSocket messages may be sent.
    public var isOpen = false
    /// WebSocket messages may be sent compressed.
    public var allowsCompression = false
    /// The machine can be discarded.
    public var isFinished = false
    /// The last response or close frame was written, and input is discarded.
    public var isLingering = false
    /// False while the driver should stop reading, because the client sends faster than it is
    /// served.
    public var wantsBytes = true
    /// After the next flush, the driver must report the number of unread bytes, even if it is 0.
    public var wantsFlushReport = false
    /// A room list is being built for a remote cluster, or that cluster has not read it yet.
    public var isListingRooms = false
    /// The buffered bytes of incomplete requests and messages.
    public var heldBytes = 0
    /// The bytes of responses not yet written, and of uploads not yet consumed by the node.
    public var pendingBytes = 0
    /// When the connection next needs a tick.
    public var deadline: Instant?

    package init() {}
}
