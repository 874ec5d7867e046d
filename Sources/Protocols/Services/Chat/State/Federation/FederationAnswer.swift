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
    /// To `prepareDeletion`: nil for READY, otherwise the reason to abort.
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
    /// `ADMIN_NODE_UNAVAILABLE`: the cluster currently has no leader, and nothing was done.
    case unavailable = 5
    /// `INTERNAL_ERROR` or an unrecognized code: the outcome is unknown.
    case unknown = 6
    /// `OUT_OF_ORDER`, to a join: a later call from the same caller was already accepted, and
    /// nothing was done. The caller may resend the join as its newest call.
    case outOfOrder = 7

    /// The protocol has no codes for these, so guests recognize the texts of an `invalidRequest`.
    package static let bannedText = "The user is banned from the room"
    package static let mutedText = "The user is muted in the room"
    package static let readOnlyText = "The cluster's token may not write to the room"
}

/// The answer to a heartbeat.
public struct HeartbeatAnswer: Equatable, Sendable {
    /// The answering cluster.
    public var name: ClusterName
    /// Its wall clock, for display.
    public var at: WallTime
    /// The cluster supports `CallContext`.
    public var understandsContext: Bool
    /// The number of the caller's current visit, if the cluster knows the caller. A new number
    /// means that it has removed all of the caller's users.
    public var visit: UInt64?

    package init(name: ClusterName, at: WallTime, understandsContext: Bool, visit: UInt64? = nil) {
        self.name = name
        self.at = at
        self.understandsContext = understandsContext
        self.visit = visit
    }
}

/// A room as its host describes it to other clusters.
public struct HostedRoom: Equatable, Sendable {
    public var id: UniqueID
    public var name: String
    public var description: String
    /// The user who created it; empty if the host does not report one.
    public var creator = ""
    public var memberCount: Int
    /// The cluster that hosts it.
    public var host: ClusterName
    /// The host's XML-RPC address, as reported by the host.
    public var address: String?
    /// The sequence number of the newest message, which may already have been dropped from the
    /// history. Set only in the answer to a join with `since`.
    public var lastSequence: UInt64?
    /// Set only in the answer to a join with `revision`.
    public var changes: RoomChanges?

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

/// The result of a call to another cluster.
public enum CallResult: Equatable, Sendable {
    /// The peer answered.
    case answered(FederationAnswer)
    /// The peer answered with an XML-RPC fault.
    case fault(code: Int32, String)
    /// There was no answer, or it could not be parsed. If `wasSent`, the call may have taken
    /// effect.
    case failed(wasSent: Bool)

    /// The result to assume if the call was sent twice: one copy may have been refused while the
    /// other took effect.
    public var ifSentTwice: CallResult {
        if case .answered(.refused) = self { .failed(wasSent: true) } else { self }
    }
}

extension FederationAnswer {
    /// The maximum size of an answer in the log, which keeps the entry small enough to replicate.
    private static let maximumBytes = 4 << 20

    /// The answer without its oldest messages, if it is too large for one entry. Legacy systems
    /// send their entire history. Changes stay only if they are valid, and the log can hold them.
    package func truncated(keepsChanges: Bool) -> FederationAnswer {
        if case .refused(let refusal, let reason) = self, reason.utf8.count > 1_000 {
            return .refused(refusal, "")
        }
        guard case .joined(var room, let members, let messages) = self else { return self }
        if !keepsChanges || room.changes?.isValid == false { room.changes = nil }
        let texts = [room.name, room.description, room.creator, room.address ?? ""]
        var bytes = texts.reduce(0) { $0 + $1.utf8.count }
        bytes += members.reduce(0) { $0 + $1.utf8.count + 8 }
        bytes += room.changes?.encoded().count ?? 0
        guard bytes <= FederationAnswer.maximumBytes else {
            return .refused(.invalidRequest, "The room has too many members")
        }
        let newest = messages.reversed().prefix { message in
            bytes += message.textBytes + 64
            return bytes <= FederationAnswer.maximumBytes
        }
        return .joined(room, members: members, messages: newest.reversed())
    }
}

// MARK: - Encoding, for recordings and log entries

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
        case .received(let isAccepted): writer.write(kind: 6, isAccepted)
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
        writer.write(fields: id, name, description, creator, memberCount, host, address)
        writer.write(addedFederationField: changes)
        writer.write(fields: lastSequence)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(
            id: try reader.read(), name: try reader.read(), description: try reader.read(),
            creator: try reader.read(), memberCount: try reader.read(), host: try reader.read(),
            address: try reader.read())
        changes = try reader.addedFederationField()
        lastSequence = try reader.read()
    }
}
