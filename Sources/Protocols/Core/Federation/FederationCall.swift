/// A call from one cluster to another: a method of the federation's XML-RPC interface, with its
/// parameters.
///
/// `from` and `coordinator` name the calling cluster. The receiver must tolerate duplicate calls,
/// because an answer may be lost.
public enum FederationCall: Equatable, Sendable {
    case heartbeat
    /// Lists the rooms that the receiver hosts.
    case hostedRooms
    /// A user of the calling cluster joins a room.
    case joinRoom(room: UniqueID, user: String, from: ClusterName)
    /// A user of the calling cluster leaves a room.
    case leaveRoom(room: UniqueID, user: String, from: ClusterName)
    /// A user of the calling cluster sends a message.
    case forwardMessage(room: UniqueID, user: String, content: String, from: ClusterName)
    /// The host of a room relays a message.
    case messageBroadcast(room: UniqueID, ChatMessage)
    /// The host of a room reports that a member joined or left.
    case memberEventBroadcast(room: UniqueID, MemberEvent)
    /// A user of the calling cluster has disconnected.
    case memberDisconnected(
        room: UniqueID, user: String, from: ClusterName, reason: LeaveReason)
    /// Requests a vote on deleting the room.
    case prepareDeletion(room: UniqueID, transaction: UniqueID, coordinator: ClusterName)
    case commitDeletion(room: UniqueID, transaction: UniqueID, name: String?)
    case rollbackDeletion(room: UniqueID, transaction: UniqueID)

    /// The method and its parameters in order. Both the binary and the XML-RPC encoding derive from
    /// this.
    package var parts: (method: FederationMethod, parameters: [any CallParameter]) {
        switch self {
        case .heartbeat: (.heartbeat, [])
        case .hostedRooms: (.hostedRooms, [])
        case .joinRoom(let room, let user, let from): (.joinRoom, [room, user, from])
        case .leaveRoom(let room, let user, let from): (.leaveRoom, [room, user, from])
        case .forwardMessage(let room, let user, let content, let from):
            (.forwardMessage, [room, user, content, from])
        case .messageBroadcast(let room, let message): (.messageBroadcast, [room, message])
        case .memberEventBroadcast(let room, let event): (.memberEventBroadcast, [room, event])
        case .memberDisconnected(let room, let user, let from, let reason):
            (.memberDisconnected, [room, user, from, reason])
        case .prepareDeletion(let room, let transaction, let coordinator):
            (.prepareDeletion, [room, transaction, coordinator])
        case .commitDeletion(let room, let transaction, let name):
            (.commitDeletion, [room, transaction, name])
        case .rollbackDeletion(let room, let transaction): (.rollbackDeletion, [room, transaction])
        }
    }

    /// Reads the parameters of a method in the order of `parts`.
    init<Source: CallSource>(
        _ method: FederationMethod, from source: inout Source
    ) throws(Source.Failure) {
        switch method {
        case .heartbeat: self = .heartbeat
        case .hostedRooms: self = .hostedRooms
        case .joinRoom: self = try source.make(Self.joinRoom)
        case .leaveRoom: self = try source.make(Self.leaveRoom)
        case .forwardMessage: self = try source.make(Self.forwardMessage)
        case .messageBroadcast: self = try source.make(Self.messageBroadcast)
        case .memberEventBroadcast: self = try source.make(Self.memberEventBroadcast)
        case .memberDisconnected: self = try source.make(Self.memberDisconnected)
        case .prepareDeletion: self = try source.make(Self.prepareDeletion)
        case .commitDeletion: self = try source.make(Self.commitDeletion)
        case .rollbackDeletion: self = try source.make(Self.rollbackDeletion)
        }
    }
}

/// A source of call parameters: bytes or XML-RPC values.
protocol CallSource {
    associatedtype Failure: Error
    mutating func next<Parameter: CallParameter>() throws(Failure) -> Parameter
}

extension CallSource {
    fileprivate mutating func make<each Parameter: CallParameter>(
        _ make: (repeat each Parameter) -> FederationCall
    ) throws(Failure) -> FederationCall {
        make(repeat try next() as each Parameter)
    }
}

extension FederationCall: Wire {
    public func write(to writer: inout ByteWriter) {
        let (method, parameters) = parts
        method.write(to: &writer)
        for parameter in parameters { parameter.write(to: &writer) }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        let method: FederationMethod = try reader.read()
        try self.init(method, from: &reader)
    }
}

extension ByteReader: CallSource {
    mutating func next<Parameter: CallParameter>() throws(DecodeError) -> Parameter {
        try read()
    }
}

/// Parley's extension to a call: one struct after the documented parameters.
///
/// It is only sent to a peer whose heartbeat advertises support for it. All fields are optional.
public struct CallContext: Wire {
    /// The calling cluster.
    public var caller: ClusterName?
    /// Identifies the caller's outbox stream. A cluster that has lost its data starts a new stream.
    public var stream: UInt64?
    /// The call's sequence number in that stream, from 1. A number below the last accepted one is a
    /// duplicate and changes nothing. The last one may be repeated and is then executed again.
    public var number: UInt64?
    /// For a join: the last message of the room that the caller has.
    public var since: UInt64?
    /// For a forwarded message: its client's ID for it, which makes retries idempotent.
    public var clientMessageID: String?

    package init(
        caller: ClusterName? = nil, stream: UInt64? = nil, number: UInt64? = nil,
        since: UInt64? = nil, clientMessageID: String? = nil
    ) {
        self.caller = caller
        self.stream = stream
        self.number = number
        self.since = since
        self.clientMessageID = clientMessageID
    }

    public var isEmpty: Bool { self == CallContext() }
}

extension CallContext {
    public func write(to writer: inout ByteWriter) {
        writer.write(fields: caller, stream, number, since, clientMessageID)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init(caller:stream:number:since:clientMessageID:))
    }
}

extension FederationConfiguration {
    package func timeout(of call: FederationCall) -> Interval {
        switch call {
        case .heartbeat: heartbeatTimeout
        case .hostedRooms: listTimeout
        case .prepareDeletion: voteTimeout
        case .joinRoom, .leaveRoom, .forwardMessage, .messageBroadcast, .memberEventBroadcast,
            .memberDisconnected, .commitDeletion, .rollbackDeletion:
            callTimeout
        }
    }
}
