/// The answer to a `FederationCall`.
public enum FederationAnswer: Equatable, Sendable {
    /// To `heartbeat`.
    case heartbeat(HeartbeatAnswer)
    /// To `hostedRooms`.
    case hostedRooms([HostedRoom])
    /// To `joinRoom`: the user is a member. The messages are in ascending order.
    case joined(HostedRoom, members: [String], messages: [ChatMessage])
    /// To `leaveRoom` and `memberDisconnected`: the user is not a member.
    case left
    /// To `forwardMessage`: the message is in the room's history.
    case forwarded(id: UniqueID, sequence: UInt64, at: WallTime)
    /// To `messageBroadcast` and `memberEventBroadcast`: false if the cluster has no such room.
    case received(Bool)
    /// To `prepareDeletion`: `nil` for READY, else the reason against it.
    case vote(abort: String?)
    /// To `commitDeletion` and `rollbackDeletion`.
    case finished
    /// To any call that can fail.
    case refused(FederationRefusal, String)
}

/// Why a call was refused: the documented error codes.
public enum FederationRefusal: UInt8, WireCase, CaseIterable {
    /// `INVALID_REQUEST`.
    case invalidRequest = 0
    /// `INVALID_CONTENT`.
    case invalidContent = 1
    /// `ROOM_NOT_FOUND`.
    case roomNotFound = 2
    /// `NOT_IN_ROOM`, to a leave.
    case notInRoom = 3
    /// `NOT_MEMBER`, to a forwarded message.
    case notMember = 4
    /// `ADMIN_NODE_UNAVAILABLE`: the cluster has no leader just now, and did nothing.
    case unavailable = 5
    /// `INTERNAL_ERROR` and any unknown code: the outcome is not known.
    case unknown = 6
    /// `OUT_OF_ORDER`, to a join: a later call of the caller was taken before, and nothing was done. The caller may
    /// send the join again as its newest call.
    case outOfOrder = 7
}

/// The answer to a heartbeat.
public struct HeartbeatAnswer: Equatable, Sendable {
    /// The answering cluster.
    public var name: ClusterName
    /// Its wall clock, for display.
    public var at: WallTime
    /// It understands `CallContext`.
    public var understandsContext: Bool
    /// The number of the present visit of the caller's users, if the cluster knows the caller. A new number
    /// means that it has removed all of them since.
    public var visit: UInt64?

    package init(name: ClusterName, at: WallTime, understandsContext: Bool, visit: UInt64? = nil) {
        self.name = name
        self.at = at
        self.understandsContext = understandsContext
        self.visit = visit
    }
}

/// A room as its host shows it to other clusters.
public struct HostedRoom: Equatable, Sendable {
    /// The room's id.
    public var id: UniqueID
    /// Its name.
    public var name: String
    /// Its description.
    public var description: String
    /// The user who made it; empty if the host does not say.
    public var creator = ""
    /// How many users are members.
    public var memberCount: Int
    /// The cluster that hosts it.
    public var host: ClusterName
    /// The host's XML-RPC address, as the host gives it.
    public var address: String?
    /// The number of the newest message, which the history may no longer have. Only in the answer to a join that says
    /// which messages it has.
    public var lastSequence: UInt64?

    package init(
        id: UniqueID, name: String, description: String, creator: String = "", memberCount: Int,
        host: ClusterName, address: String? = nil, lastSequence: UInt64? = nil
    ) {
        self.id = id
        self.name = name
        self.description = description
        self.creator = creator
        self.memberCount = memberCount
        self.host = host
        self.address = address
        self.lastSequence = lastSequence
    }
}

/// What came of a call.
public enum CallResult: Equatable, Sendable {
    /// The peer answered.
    case answered(FederationAnswer)
    /// The peer answered with a fault of XML-RPC.
    case fault(code: Int32, String)
    /// There was no answer, or none that can be understood. If `wasSent`, the call may have been done.
    case failed(wasSent: Bool)

    /// The result if the call was sent twice: a refusal may be the answer to one copy while the other was done.
    public var ofTwoCopies: CallResult {
        if case .answered(.refused) = self { .failed(wasSent: true) } else { self }
    }
}

extension FederationAnswer {
    /// The most bytes of an answer in the log, so that members can send each other the entry.
    private static let maximumBytes = 4 << 20

    /// The answer without the oldest messages if it is too long for one entry. Other systems send all they have.
    package var fitting: FederationAnswer {
        if case .refused(let refusal, let why) = self, why.utf8.count > 1_000 {
            return .refused(refusal, "")
        }
        guard case .joined(let room, let members, let messages) = self else { return self }
        let texts = [room.name, room.description, room.creator, room.address ?? ""]
        var bytes = texts.reduce(0) { $0 + $1.utf8.count }
        bytes += members.reduce(0) { $0 + $1.utf8.count + 8 }
        guard bytes <= FederationAnswer.maximumBytes else {
            return .refused(.invalidRequest, "The room has too many members")
        }
        let newest = messages.reversed().prefix { message in
            bytes += message.user.utf8.count + message.content.utf8.count + 64
            return bytes <= FederationAnswer.maximumBytes
        }
        return .joined(room, members: members, messages: newest.reversed())
    }
}

// MARK: - Binary form, for recordings and log entries

extension CallResult: Wire {
    public func write(to writer: inout ByteWriter) {
        switch self {
        case .answered(let answer): writer.write(kind: 1, answer)
        case .fault(let code, let text): writer.write(kind: 2, Int(code), text)
        case .failed(let wasSent): writer.write(kind: 3, wasSent)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 1: self = try reader.read(Self.answered)
        case 2:
            guard let code = Int32(exactly: try reader.signed()) else { throw .malformed }
            self = .fault(code: code, try reader.read())
        case 3: self = try reader.read(Self.failed)
        default: throw .malformed
        }
    }
}

extension FederationAnswer: Wire {
    public func write(to writer: inout ByteWriter) {
        switch self {
        case .heartbeat(let heartbeat): writer.write(kind: 1, heartbeat)
        case .hostedRooms(let rooms): writer.write(kind: 2, rooms)
        case .joined(let room, let members, let messages):
            writer.write(kind: 3, room, members, messages)
        case .left: writer.write(kind: 4)
        case .forwarded(let id, let sequence, let at): writer.write(kind: 5, id, sequence, at)
        case .received(let isTaken): writer.write(kind: 6, isTaken)
        case .vote(let abort): writer.write(kind: 7, abort)
        case .finished: writer.write(kind: 8)
        case .refused(let refusal, let text): writer.write(kind: 9, refusal, text)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 1: self = try reader.read(Self.heartbeat)
        case 2: self = try reader.read(Self.hostedRooms)
        case 3: self = try reader.read(Self.joined)
        case 4: self = .left
        case 5: self = try reader.read(Self.forwarded)
        case 6: self = try reader.read(Self.received)
        case 7: self = try reader.read(Self.vote)
        case 8: self = .finished
        case 9: self = try reader.read(Self.refused)
        default: throw .malformed
        }
    }
}

extension HeartbeatAnswer: Wire {
    public func write(to writer: inout ByteWriter) {
        writer.write(fields: name, at, understandsContext, visit)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init)
    }
}

extension HostedRoom: Wire {
    public func write(to writer: inout ByteWriter) {
        writer.write(
            fields: id, name, description, creator, memberCount, host, address, lastSequence)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init)
    }
}
