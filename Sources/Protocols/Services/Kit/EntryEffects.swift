/// What applying an entry reports to the node. Its buffers are reused, so that a command needs no
/// allocation for its answer or its events.
public struct EntryEffects: Equatable, Sendable {
    /// One report. Its answer or event is in the buffers.
    public enum Effect: Equatable, Sendable {
        /// A duplicate gets the outcome of its first execution.
        case outcome(Ticket, PackedOutcome)
        case nodeSessionOpened(node: NodeID, boot: Boot, SessionID)
        /// The session expired or was superseded by a later boot. Its room memberships ended too.
        case nodeSessionEnded(node: NodeID, SessionID)
        case event(index: Int)
    }

    /// The effects, in order. The buffers may also hold what was rolled back.
    public var list: [Effect] = []
    public var answers = ByteWriter(capacity: 0)
    /// Chat's array of events.
    package var events = AnyBox()

    public init() {}

    /// Nodes are compared between entries, when there are no events.
    public static func == (a: EntryEffects, b: EntryEffects) -> Bool { a.list == b.list }
}

/// An `Outcome` whose answer may be in a buffer that it shares with others.
public enum PackedOutcome: Equatable, Sendable {
    case answer(in: Range<Int>)
    case plain(Outcome)

    public func unpacked(from buffer: [UInt8]) -> Outcome {
        switch self {
        case .answer(let range): .answered(buffer.copy(range))
        case .plain(let outcome): outcome
        }
    }

    /// Writes what `Outcome.write` would.
    @inlinable @inline(__always)
    public func write(from buffer: [UInt8], to writer: inout ByteWriter) {
        switch self {
        case .answer(let range):
            writer.bytes.append(atMost: 1 + ByteCursor.varintLimit + range.count) { cursor in
                cursor.put(byte: 2)
                buffer.withSpan(in: range) { cursor.put(prefixed: $0) }
            }
        case .plain(let outcome): outcome.write(to: &writer)
        }
    }
}
