/// How soon the unsent bytes of one stream must be sent.
public struct FlushState: Sendable {
    fileprivate var hasLargeFanOut = false
    fileprivate var hasReply = false
    /// Its latest position in the `FlushQueue`, counting all streams that were ever queued.
    fileprivate var position = 0

    public init() {}

    /// The bytes may wait, unless they include a reply.
    public mutating func addLargeFanOut() { hasLargeFanOut = true }
    /// The client is waiting for the bytes, or for the end of the stream.
    public mutating func addReply() { hasReply = true }
    public mutating func didFlush(backlog: Int) {
        if backlog == 0 {
            hasLargeFanOut = false
            hasReply = false
        }
    }
}

/// The streams of a large fan-out, which are flushed in slices so that the loop keeps serving others.
///
/// 256 KB for each of 2,000 clients keep the kernel busy for longer than an election timeout. The
/// driver flushes one slice in each iteration, and must not sleep until the queue is empty.
///
/// The node could instead let clients catch up from the history. But each message would then be
/// encoded once for each client, and the history might drop it first.
public struct FlushQueue<Stream> {
    private var streams: ArraySlice<Stream> = []
    private var dequeuedCount = 0

    /// What one slice sends; this takes a few milliseconds.
    private static var sliceBytes: Int { 4 << 20 }
    /// A system call costs about as much as sending this many bytes.
    private static var callBytes: Int { 8 << 10 }
    /// A stream with more to send, or more memory of its own, does not wait. That slows down the
    /// senders before a client seems too slow.
    private static var maxBacklog: Int { 3_500 << 10 }
    private static var maxHeldBytes: Int { 256 << 10 }

    public init() {}

    /// Smaller fan-outs must not wait behind large ones.
    public static func isLarge(_ bytes: Int, to receivers: Int) -> Bool {
        receivers * (bytes + callBytes) > sliceBytes / 2
    }

    public var isEmpty: Bool { streams.isEmpty }

    /// Returns false if the stream must be flushed now.
    public mutating func take(
        _ stream: Stream, _ state: inout FlushState, backlog: Int, heldBytes: Int
    ) -> Bool {
        guard state.hasLargeFanOut, !state.hasReply, backlog < Self.maxBacklog,
            heldBytes < Self.maxHeldBytes
        else { return false }
        if state.position <= dequeuedCount {
            streams.append(stream)
            state.position = dequeuedCount + streams.count
        }
        return true
    }

    /// It may include streams that were flushed or closed while they waited.
    public mutating func nextSlice(backlog: (Stream) -> Int) -> [Stream] {
        var slice = [Stream]()
        var bytes = 0
        while bytes < Self.sliceBytes, let stream = streams.popFirst() {
            bytes += backlog(stream) + Self.callBytes
            slice.append(stream)
        }
        dequeuedCount += slice.count
        if streams.isEmpty { streams = [] }
        return slice
    }
}
