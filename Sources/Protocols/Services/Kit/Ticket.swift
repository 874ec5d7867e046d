/// Identifies a command by session and sequence number, so that it can be answered later.
public struct Ticket: Hashable, Comparable {
    public var session: SessionID
    public var sequence: UInt64

    package init(session: SessionID, sequence: UInt64) {
        self.session = session
        self.sequence = sequence
    }

    /// Matches no command, so it is never canceled.
    package static let noCommand = Ticket(session: SessionID(0), sequence: 0)

    public static func < (a: Ticket, b: Ticket) -> Bool {
        (a.session, a.sequence) < (b.session, b.sequence)
    }
}

extension Ticket: Wire {
    public func write(to writer: inout ByteWriter) {
        session.write(to: &writer)
        writer.write(sequence)
    }
    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(session: try reader.read(), sequence: try reader.number())
    }
}
