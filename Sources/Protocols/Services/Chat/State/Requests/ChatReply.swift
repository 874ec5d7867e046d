/// A reply or notification from the chat service to a client.
public enum ChatReply: Writable {
    /// The rooms this node administers.
    case roomsList([RoomSummary])
    /// A page of that list when more rooms follow. `next` is the `after` of the next page.
    case roomsPage([RoomSummary], next: String)
    /// All rooms of the cluster and of those it is federated with.
    case globalRoomsList([RoomSummary], Reach = Reach())
    indirect case roomCreated(RoomSummary, createdAt: WallTime, members: [String])
    /// `room` is the room that already has the name, if that is the reason.
    case createFailed(RequestError, room: UniqueID? = nil)
    /// The client is a member; the history follows as `newMessage`s.
    indirect case joined(JoinReply)
    /// `away` names the unreachable cluster, if that is the reason.
    case joinFailed(room: UniqueID, RequestError, away: ClusterName? = nil)
    case left(room: UniqueID, user: String)
    case leaveFailed(room: UniqueID, RequestError)
    /// The message is durable on a majority.
    case messageSent(
        room: UniqueID, id: UniqueID, sequence: UInt64, at: WallTime, clientMessageID: String?)
    /// The message was not sent, or the outcome is unknown. `away` is as in `joinFailed`.
    case messageFailed(
        room: UniqueID, clientMessageID: String?, RequestError, away: ClusterName? = nil)
    /// A member sent a message.
    case newMessage(room: UniqueID, ChatMessage)
    case memberJoined(room: UniqueID, user: String, memberCount: Int, at: WallTime)
    case memberLeft(
        room: UniqueID, user: String, memberCount: Int, reason: LeaveReason, at: WallTime)
    /// The deletion has started. The requester gets the transaction, the room's users the
    /// initiator.
    case deletionBegun(room: UniqueID, transaction: UniqueID?, initiator: String?)
    /// To the requester: the room is deleted.
    case deletionDone(room: UniqueID, transaction: UniqueID)
    /// To the requester: the room was not deleted.
    case deletionFailed(
        room: UniqueID, transaction: UniqueID?, RequestError, reason: String?)
    /// To the room's users: the room is deleted.
    case roomDeleted(room: UniqueID, name: String)
    /// The answer to another cluster.
    indirect case answer(FederationAnswer)

    // A client receives the following only if it has asked for them.

    /// The client watches the room; the history follows as `newMessage`s.
    indirect case watching(JoinReply)
    case unwatched(room: UniqueID)
    /// The watcher's user was removed from the private room.
    case watchEnded(room: UniqueID)
    indirect case history(room: UniqueID, HistoryPage)
    /// To the requester: the message is edited, or deleted if the receipt has no time.
    indirect case changeDone(room: UniqueID, ChangeReceipt)
    /// To the clients that receive updates: a message was edited or deleted.
    indirect case messageChanged(room: UniqueID, ChatMessage)
    case readPosition(room: UniqueID, ReadPosition)
    indirect case signal(Signal)
    case listening(user: String)
    case stoppedListening(user: String)
    case requestFailed(FailedRequest, RequestError)
    /// To the clients that listen for them: a user's read position has moved.
    case markedRead(room: UniqueID, ReadPosition)
    /// To the clients that receive updates: the room itself has changed.
    indirect case roomNotice(room: UniqueID, RoomNotice)
    indirect case inboxChanged(InboxNotice)
    /// Like `watchEnded`, for a ban from a public room.
    case watcherBanned(room: UniqueID)
    /// To the clients that receive updates as this user. Nil if the restriction was lifted.
    case restrictionChanged(room: UniqueID, user: String, Restriction?)

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .roomsList(let rooms): writer.write(kind: 1, rooms)
        case .globalRoomsList(let rooms, let reach):
            writer.write(kind: 2, rooms, reach.available, reach.unavailable)
        case .roomCreated(let room, let createdAt, let members):
            writer.write(kind: 3, room, createdAt, members)
        case .createFailed(let error, let room): writer.write(kind: 4, error, room)
        case .joined(let reply): writer.write(kind: 5, reply)
        case .joinFailed(let room, let error, let away): writer.write(kind: 6, room, error, away)
        case .left(let room, let user): writer.write(kind: 7, room, user)
        case .leaveFailed(let room, let error): writer.write(kind: 8, room, error)
        case .messageSent(let room, let id, let sequence, let at, let name):
            writer.write(kind: 9, room, id, sequence, at, name)
        case .messageFailed(let room, let name, let error, let away):
            writer.write(kind: 10, room, name, error, away)
        case .newMessage(let room, let message): writer.write(kind: 11, room, message)
        case .memberJoined(let room, let user, let count, let at):
            writer.write(kind: 12, room, user, count, at)
        case .memberLeft(let room, let user, let count, let reason, let at):
            writer.write(kind: 13, room, user, count, reason, at)
        case .deletionBegun(let room, let transaction, let initiator):
            writer.write(kind: 14, room, transaction, initiator)
        case .deletionDone(let room, let transaction): writer.write(kind: 15, room, transaction)
        case .deletionFailed(let room, let transaction, let error, let reason):
            writer.write(kind: 16, room, transaction, error, reason)
        case .roomDeleted(let room, let name): writer.write(kind: 17, room, name)
        case .answer(let answer): writer.write(kind: 18, answer)
        case .roomsPage(let rooms, let next): writer.write(kind: 19, rooms, next)
        case .watching(let reply): writer.write(kind: 20, reply)
        case .unwatched(let room): writer.write(kind: 21, room)
        case .watchEnded(let room): writer.write(kind: 22, room)
        case .history(let room, let page): writer.write(kind: 23, room, page)
        case .changeDone(let room, let receipt): writer.write(kind: 24, room, receipt)
        case .messageChanged(let room, let message): writer.write(kind: 25, room, message)
        case .readPosition(let room, let position): writer.write(kind: 26, room, position)
        case .signal(let signal): writer.write(kind: 27, signal)
        case .listening(let user): writer.write(kind: 28, user)
        case .stoppedListening(let user): writer.write(kind: 29, user)
        case .requestFailed(let request, let error): writer.write(kind: 30, request, error)
        case .markedRead(let room, let position): writer.write(kind: 31, room, position)
        case .roomNotice(let room, let notice): writer.write(kind: 32, room, notice)
        case .inboxChanged(let notice): writer.write(kind: 33, notice)
        case .watcherBanned(let room): writer.write(kind: 34, room)
        case .restrictionChanged(let room, let user, let restriction):
            writer.write(kind: 35, room, user, restriction)
        }
    }
}

/// What has changed among the private rooms that list a user, and the user's subscriptions.
public struct InboxNotice: Writable {
    public var user: String
    /// Each replaces the client's copy.
    public var rooms: [InboxEntry] = []
    /// The rooms that have left the inbox, or are deleted.
    public var removed: [UniqueID] = []
    /// The client must read the whole inbox. The notice then has no rooms.
    public var needsReload: Bool

    public init(user: String, needsReload: Bool = false) {
        self.user = user
        self.needsReload = needsReload
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: user, rooms, removed, needsReload)
    }
}

/// Identifies the request that `ChatReply.requestFailed` is about.
public enum FailedRequest: Writable {
    /// `watchRoom` or `unwatchRoom`.
    case watch(room: UniqueID)
    case history(room: UniqueID)
    case edit(room: UniqueID, sequence: UInt64)
    case delete(room: UniqueID, sequence: UInt64)
    case markRead(room: UniqueID)
    case signal(Signal.Target)
    /// `listen` or `unlisten`.
    case listen(user: String)

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .watch(let room): writer.write(kind: 1, room)
        case .history(let room): writer.write(kind: 2, room)
        case .edit(let room, let sequence): writer.write(kind: 3, room, sequence)
        case .delete(let room, let sequence): writer.write(kind: 4, room, sequence)
        case .markRead(let room): writer.write(kind: 5, room)
        case .signal(.room(let room)): writer.write(kind: 6, room)
        case .signal(.user(let user)): writer.write(kind: 7, user)
        case .listen(let user): writer.write(kind: 8, user)
        }
    }
}

extension ChatReply {
    /// The approximate size on the wire, in bytes.
    public var estimatedSize: Int {
        switch self {
        case .newMessage(_, let message), .messageChanged(_, let message):
            160 + message.payloadBytes
        case .history(_, let page): page.messages.reduce(200) { $0 + 200 + $1.payloadBytes }
        case .signal(let signal): 140 + (signal.data?.count ?? 0)
        case .roomNotice(_, .changed(let description, let data, _, _)):
            140 + description.utf8.count + (data?.count ?? 0)
        case .inboxChanged(let notice):
            notice.rooms.reduce(100 + 40 * notice.removed.count) { $0 + $1.byteCount / 2 }
        case .roomsList(let rooms), .roomsPage(let rooms, _), .globalRoomsList(let rooms, _):
            rooms.reduce(60) { $0 + 160 + ($1.details?.data?.count ?? 0) }
        case .joined(let reply), .watching(let reply): 200 + reply.members.count * 12
        default: 140
        }
    }

    /// The error that this reply reports, if any.
    public var reportedError: RequestError? {
        switch self {
        case .createFailed(let error, _), .joinFailed(_, let error, _), .leaveFailed(_, let error),
            .messageFailed(_, _, let error, _), .deletionFailed(_, _, let error, _),
            .requestFailed(_, let error):
            error
        default: nil
        }
    }

    /// The notification that a user joined or left.
    package init(_ event: MemberEvent, in room: UniqueID) {
        self =
            switch event.kind {
            case .joined:
                .memberJoined(
                    room: room, user: event.user, memberCount: event.memberCount, at: event.at)
            case .left:
                .memberLeft(
                    room: room, user: event.user, memberCount: event.memberCount,
                    reason: event.reason, at: event.at)
            }
    }
}

/// The administrator of a room.
public enum RoomAdmin: Equatable, Sendable, CustomStringConvertible {
    /// A node of this cluster.
    case node(NodeID)
    /// The other cluster that hosts the room.
    case cluster(ClusterName)

    public var description: String {
        switch self {
        case .node(let node): node.description
        case .cluster(let name): name.text
        }
    }
}

/// Which federated clusters a room list covers, and how complete and current it is.
public struct Reach: Equatable, Sendable {
    /// Those that answered, ascending.
    public var available: [ClusterName]
    /// Those that did not, ascending.
    public var unavailable: [ClusterName]
    /// The total number of rooms, if the list is truncated.
    public var total: Int?
    /// The list may be stale, because the node has no leader.
    public var isOld = false
    /// The list lacks the room with the requested name, because the user is banned from it.
    public var isBanned = false
    /// Of that ban.
    public var ban: RestrictionDetails?
    /// The `after` of the next page, if more rooms follow.
    public var next: String?

    /// The defaults describe a cluster without federation.
    public init(available: [ClusterName] = [], unavailable: [ClusterName] = []) {
        self.available = available
        self.unavailable = unavailable
    }
}

/// A room as shown in lists.
public struct RoomSummary: Writable {
    public var id: UniqueID
    public var name: String
    public var description: String
    /// The user who created the room and may delete it; empty if the host does not report it.
    public var creator: String
    public var memberCount: Int
    public var admin: RoomAdmin
    /// The host's XML-RPC address, for a room of another cluster.
    public var address: String?
    /// Nil in the list of another cluster's rooms.
    public var details: RoomDetails?

    public init(
        id: UniqueID, name: String, description: String, creator: String = "", memberCount: Int,
        admin: RoomAdmin, address: String? = nil
    ) {
        self.id = id
        self.name = name
        self.description = description
        self.creator = creator
        self.memberCount = memberCount
        self.admin = admin
        self.address = address
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(
            fields: id, name, description, creator, memberCount, admin.description, address)
        details?.write(to: &writer)
    }
}

extension RoomSummary {
    public init(_ room: RoomInfo) {
        self.init(
            id: room.creation.id, name: room.creation.name, description: room.creation.description,
            creator: room.creation.creator, memberCount: room.memberCount,
            admin: .node(room.creation.admin))
        details = room.details
    }

    /// The summary as it is sent over WebSocket. A legacy client may refuse fields that it does not
    /// know, so a public room has its details only in a list for an acting user.
    public var withoutUnrequestedDetails: RoomSummary {
        var summary = self
        if details?.isPrivate == false, details?.readSequence == nil { summary.details = nil }
        return summary
    }
}

/// The answer to a join or a watch.
public struct JoinReply: Writable {
    public var room: RoomSummary
    /// The users in the room, sorted by name.
    public var members: [String]
    /// The sequence number of the first history message, or of the next message if there is none.
    public var historyFrom: UInt64
    /// False if the history no longer has all the requested messages.
    public var historyComplete: Bool
    /// The client receives the changes after this revision; nil if it has not asked for updates.
    public var revision: UInt64?

    public init(room: RoomSummary, members: [String], historyFrom: UInt64, historyComplete: Bool) {
        self.room = room
        self.members = members
        self.historyFrom = historyFrom
        self.historyComplete = historyComplete
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: room, members, historyFrom, historyComplete)
        revision?.write(to: &writer)
    }
}
