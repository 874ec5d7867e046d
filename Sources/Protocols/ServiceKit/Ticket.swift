/// Names one command, so that it can be answered later.
public struct Ticket: Hashable, Comparable {
    /// Whose command it is.
    public var session: SessionID
    /// Its number in the session.
    public var sequence: UInt64

    package init(session: SessionID, sequence: UInt64) {
        self.session = session
        self.sequence = sequence
    }

    /// Stands for no command, so that it is never cancelled.
    package static let noCommand = Ticket(session: SessionID(0), sequence: 0)

    /// Orders by session, then by number.
    public static func < (a: Ticket, b: Ticket) -> Bool {
        (a.session, a.sequence) < (b.session, b.sequence)
    }
}

extension Ticket: Wire {
    /// Writes session and number.
    public func write(to writer: inout ByteWriter) {
        session.write(to: &writer)
        writer.write(sequence)
    }
    /// Reads a ticket.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(session: try reader.read(), sequence: try reader.number())
    }
}
