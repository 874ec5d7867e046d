/// How a conversation stands after a step.
public struct ConnectionStatus: Equatable, Sendable {
    /// WebSocket messages may be sent.
    public var isOpen = false
    /// They may be sent compressed.
    public var allowsCompression = false
    /// The machine can be dropped.
    public var isOver = false
    /// The last response or close frame was written, and input is dropped.
    public var isLingering = false
    /// False while the client should not be read from, since it sends more than is answered.
    public var wantsBytes = true
    /// The machine wants to hear after the next flush how much is unread, also if it is nothing.
    public var awaitsReading = false
    /// A list of rooms is being made for another cluster, or that has not read it yet.
    public var isListing = false
    /// The bytes of unfinished requests and messages.
    public var heldBytes = 0
    /// The bytes of responses that are not written yet, and of uploads that the node has not taken yet.
    public var pendingBytes = 0
    /// When the connection wants a tick.
    public var deadline: Instant?

    package init() {}
}
