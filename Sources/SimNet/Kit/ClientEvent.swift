/// Numbers the simulated clients of a world, from 0.
public struct ClientID: Hashable, Comparable, Sendable {
    /// The number.
    public let rawValue: Int
    /// Makes an id.
    public init(_ rawValue: Int) { self.rawValue = rawValue }
    /// Orders by number.
    public static func < (a: ClientID, b: ClientID) -> Bool { a.rawValue < b.rawValue }
}

/// An event of a simulated client.
public enum ClientEvent: Equatable, Sendable {
    /// The time has come at which it wanted to be woken.
    case wake
    /// Its connection to this node is open.
    case connected(NodeID)
    /// Its connection was refused, closed or lost. The code is nil if the node gave none.
    case disconnected(code: UInt16?)
    /// The node sent a message.
    case message(ServerMessage)
    /// The faults have stopped: from now on, requests must succeed within bounded time.
    case quiesce
    /// A scripted client has an order. Other clients ignore it.
    case order(ClientOrder)
}

/// What a simulated client does.
public enum ClientEffect: Equatable, Sendable {
    /// Opens a connection; at most one is open or opening at a time.
    case connect(NodeID)
    /// Closes the connection.
    case disconnect
    /// Sends a request on the open connection.
    case request(ClientRequest)
    /// Stops or starts taking what the node sends (a slow reader).
    case pauseReading(Bool)
    /// Adds to the history that the checkers read.
    case record(Observation)
}

/// What a client saw, for the checkers; a history is these in order of time.
public enum Observation: Equatable, Sendable {
    /// A client sent a request to a service. The number identifies the operation in the client's
    /// history, from 0.
    case invoked(operation: Int, ServiceMessage)
    /// The operation was answered; nil if it was surely not done.
    case returned(operation: Int, ServiceMessage?)
    /// The operation will never be answered. It may have been done, or may still be done.
    case abandoned(operation: Int)
    /// A message was submitted under this id of the client's own.
    case submitted(room: UniqueID, clientMessageID: String)
    /// The first attempt to send a message was refused, so it is in no history.
    case refused(room: UniqueID, clientMessageID: String)
    /// A message was acknowledged.
    case acknowledged(room: UniqueID, clientMessageID: String, id: UniqueID, sequence: UInt64)
    /// The client is a member, and was promised all messages from this sequence number on.
    case joined(room: UniqueID, historyFrom: UInt64, historyComplete: Bool, since: UInt64?)
    /// A message arrived.
    case received(room: UniqueID, ChatMessage)
    /// The client lost its place in all rooms (connection closed or lost).
    case detached
}

extension RequestError {
    /// True if the client should repeat the request, because this error can end by itself.
    package var isTransient: Bool {
        switch self {
        case .unavailable, .outcomeUnknown, .overloaded, .stateFull, .rateLimited, .roomLimit,
            .roomFull, .majorityAtRisk, .unauthenticated:
            true
        case .invalidRequest, .invalidContent, .roomNotFound, .nameTaken, .notMember,
            .sessionExpired, .alreadyAcknowledged, .unauthorized, .forbidden, .invalidState,
            .deletionFailed:
            false
        }
    }
}
