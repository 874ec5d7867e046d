/// The result of a command, identical on every replica.
public enum Outcome: Equatable, Sendable {
    /// Succeeded, with no result.
    case done
    case sessionOpened(SessionID)
    /// A service's encoded answer.
    case answered([UInt8])
    /// The service will answer later, in another outcome.
    case waiting
    /// The command was not executed.
    case refused(Refusal)
}

extension Outcome: Wire {
    public func write(to writer: inout ByteWriter) {
        switch self {
        case .done: writer.write(kind: 0)
        case .sessionOpened(let session): writer.write(kind: 1, session)
        case .answered(let answer): writer.write(kind: 2, answer)
        case .waiting: writer.write(kind: 3)
        case .refused(let refusal): writer.write(kind: 4, refusal)
        }
    }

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
    case roomNotFound = 0
    case nameTaken = 1
    /// The user has not joined the room through this connection.
    case notMember = 2
    /// The session is unknown or has expired, so it is unknown whether the request ran before.
    case sessionExpired = 3
    /// The sequence number is below the session's acknowledgement watermark.
    case alreadyAcknowledged = 4
    /// The node's incarnation differs from the one in the membership.
    case foreignIncarnation = 5
    /// This version does not know the command's kind or format.
    case malformed = 6
    /// Only the creator of a room may delete it.
    case unauthorized = 7
    /// The room is being deleted, or another cluster hosts it.
    case invalidState = 8
    /// The cluster that hosts the room is unreachable.
    case hostUnavailable = 9
    /// A later call from the same cluster has already been applied.
    case superseded = 10
    /// A moderator has muted the user in the room.
    case muted = 11
    /// A moderator has banned the user from the room.
    case banned = 12
}
