/// How soon the queued bytes of a stream must be sent.
package enum FlushPriority {
    /// They include part of a large fan-out, and may wait in the `FlushQueue`.
    case low
    case normal
    /// They include a reply, so a fan-out does not lower the priority.
    case high
}

/// The streams of a large fan-out, which are flushed in slices so that the loop keeps serving others.
///
/// 256 KB for each of 2,000 clients keep the kernel busy for longer than an election timeout.
package struct FlushQueue {
    private var streams: ArraySlice<Stream> = []

    /// What one slice sends; this takes a few milliseconds.
    private static let sliceBytes = 4 << 20
    /// A system call costs about as much as sending this many bytes.
    private static let callBytes = 8 << 10
    /// A stream with more to send, or more memory of its own, does not wait. That slows down the
    /// senders before a client seems too slow.
    private static let maxBacklog = 3_500 << 10
    private static let maxHeldBytes = 256 << 10

    /// Smaller fan-outs must not wait behind large ones.
    package static func isLarge(_ bytes: Int, to receivers: Int) -> Bool {
        receivers * (bytes + callBytes) > sliceBytes / 2
    }

    var isEmpty: Bool { streams.isEmpty }

    /// Returns false if the stream must be flushed now.
    mutating func take(_ stream: Stream) -> Bool {
        guard stream.flushPriority == .low, stream.backlog < Self.maxBacklog,
            stream.heldBytes < Self.maxHeldBytes
        else { return false }
        if !exchange(&stream.isQueued, with: true) { streams.append(stream) }
        stream.isDirty = false
        return true
    }

    mutating func nextSlice() -> [Stream] {
        var (slice, bytes) = ([Stream](), 0)
        while bytes < Self.sliceBytes, let stream = streams.popFirst() {
            stream.isQueued = false
            bytes += stream.backlog + Self.callBytes
            slice.append(stream)
        }
        if streams.isEmpty { streams = [] }
        return slice
    }
}
