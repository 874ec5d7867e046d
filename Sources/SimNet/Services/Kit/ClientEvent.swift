// What a simulated client gets from the world, what it asks of it, and what it tells the checkers.

/// Identifies a simulated client within a world, counting from 0.
public struct ClientID: Hashable, Comparable, Sendable {
    public let rawValue: Int
    public init(_ rawValue: Int) { self.rawValue = rawValue }
    public static func < (a: ClientID, b: ClientID) -> Bool { a.rawValue < b.rawValue }
}

/// An input of a simulated client.
public enum ClientEvent: Equatable, Sendable {
    /// The client's deadline has arrived.
    case wake
    /// The connection to this node is open.
    case connected(NodeID)
    /// The connection was refused, closed or lost. `code` is nil if the node sent none.
    case disconnected(code: UInt16?)
    case message(ServerMessage)
    /// Fault injection has stopped. From now on, requests must succeed within a bounded time.
    case quiesce
    /// An order for a scripted client. Other clients ignore it.
    case order(ClientOrder)
}

/// An output of a simulated client.
public enum ClientEffect: Equatable, Sendable {
    /// A client has at most one connection that is open or opening.
    case connect(NodeID)
    case disconnect
    case request(ClientRequest)
    /// Stops or resumes reading from the connection, to simulate a slow reader.
    case pauseReading(Bool)
    /// Appends to the history that the checkers read.
    case record(Observation)
}

/// Something that a client did or saw. A history is a sequence of observations in time order.
public enum Observation: Equatable, Sendable {
    /// The client sent a request to a service. Each client numbers its operations from 0.
    case invoked(operation: Int, ServiceMessage)
    /// The operation completed. The answer is nil if it definitely had no effect.
    case returned(operation: Int, ServiceMessage?)
    /// The operation will never be answered. It may have taken effect, or may still do so.
    case abandoned(operation: Int)
    /// The client submitted a chat message under an ID that it chose.
    case submitted(room: UniqueID, clientMessageID: String)
    /// The first attempt to send a message was refused, so it must not appear in any history.
    case refused(room: UniqueID, clientMessageID: String)
    case acknowledged(room: UniqueID, clientMessageID: String, id: UniqueID, sequence: UInt64)
    /// The client joined a room and was promised all messages starting at `historyFrom`.
    case joined(room: UniqueID, historyFrom: UInt64, historyComplete: Bool, since: UInt64?)
    case received(room: UniqueID, ChatMessage)
    /// The connection was closed or lost, which ends the client's membership in all rooms.
    case detached
    /// Only clients that ask for edits and deletions record this.
    case followed(room: UniqueID, RoomUpdate)
}

/// What a client learns about the edits and deletions in a room.
public enum RoomUpdate: Equatable, Sendable {
    /// The client joined or watches, and was promised the changes after `revision`.
    case resumed(requested: UInt64?, revision: UInt64)
    case changed(ChatMessage)
    case page(HistoryPage)
}

extension RequestError {
    /// True if the error may clear by itself, so the client should retry.
    package var isTransient: Bool {
        switch self {
        case .unavailable, .outcomeUnknown, .overloaded, .stateFull, .rateLimited, .roomLimit,
            .roomFull, .majorityAtRisk, .unauthenticated, .userRevoked:
            true
        case .invalidRequest, .invalidContent, .roomNotFound, .nameTaken, .notMember,
            .sessionExpired, .alreadyAcknowledged, .unauthorized, .forbidden, .invalidState,
            .deletionFailed, .messageNotFound, .banned, .muted:
            false
        }
    }
}

extension NodeLimits {
    /// True if correct clients may exceed a rate or a budget. They never reach production's.
    package var throttlesClients: Bool {
        (1..<Self.production.rateLimit).contains(rateLimit)
            || rateLimit > 0 && rateBurst < Self.production.rateBurst
            || (1..<Self.production.callerRate).contains(callerRate) || callerConnections > 0
            || callerWork > 0 && workUnit > Self.production.workUnit
    }
}

extension MarkSet {
    /// True if a node has put off a request, which it admits or refuses in a later step.
    package var delaysRequest: Bool { contains(.workDelayed) || contains(.rewriteDelayed) }
}
