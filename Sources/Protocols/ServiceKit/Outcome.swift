/// What became of a command; the same on every replica.
public enum Outcome: Equatable, Sendable {
    /// Done, with nothing to tell.
    case done
    /// The session is open under this id.
    case sessionOpened(SessionID)
    /// What a service answered, in binary form.
    case answered([UInt8])
    /// A service will answer later, with another outcome.
    case waiting
    /// Nothing was done.
    case refused(Refusal)
}

extension Outcome: Wire {
    /// Writes the kind, then the fields.
    public func write(to writer: inout ByteWriter) {
        switch self {
        case .done: writer.write(kind: 0)
        case .sessionOpened(let session): writer.write(kind: 1, session)
        case .answered(let answer): writer.write(kind: 2, answer)
        case .waiting: writer.write(kind: 3)
        case .refused(let refusal): writer.write(kind: 4, refusal)
        }
    }

    /// Reads an outcome.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 0: self = .done
        case 1: self = .sessionOpened(try reader.read())
        case 2: self = .answered(try reader.read())
        case 3: self = .waiting
        case 4: self = .refused(try reader.read())
        default: throw .malformed
        }
    }
}

/// Why a command was refused by the replicated state.
public enum Refusal: UInt8, Error, WireCase {
    /// No room has this id.
    case roomNotFound = 0
    /// A room has this name already.
    case nameTaken = 1
    /// The user has not joined the room through this connection.
    case notMember = 2
    /// The session is unknown or over; whether the request was done before is unknown.
    case sessionExpired = 3
    /// The request's number is below what its session has acknowledged.
    case alreadyAcknowledged = 4
    /// The node's directory is not the one the membership names.
    case foreignIncarnation = 5
    /// The command is of a kind or form that this version does not know.
    case malformed = 6
    /// Only the creator of a room may delete it.
    case unauthorized = 7
    /// The room is being deleted, or another cluster hosts it.
    case invalidState = 8
    /// The cluster that hosts the room is away.
    case hostUnavailable = 9
    /// The call was overtaken by a later one of the same cluster.
    case superseded = 10
}
