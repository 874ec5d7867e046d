/// A client's request to the chat service.
public enum ChatRequest: Wire {
    /// The rooms that this node administers.
    case listRooms
    /// All rooms of the cluster.
    case discoverRooms
    case createRoom(name: String, creator: String, description: String)
    /// Joins a room. The history follows: all of it, or the messages after `since`, whose epoch may
    /// be `History.currentEpoch`. `limit` keeps only the newest of these.
    case joinRoom(room: UniqueID, user: String, since: UInt64?, limit: UInt64? = nil)
    case leaveRoom(room: UniqueID, user: String)
    /// Only the room's creator may delete it.
    case deleteRoom(room: UniqueID, user: String)
    case sendMessage(room: UniqueID, user: String, content: String, clientMessageID: String?)
    /// A call from another cluster.
    indirect case call(FederationCall, CallContext)
    /// A room by name, or a page of a list.
    indirect case findRooms(RoomQuery)

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .listRooms: writer.write(kind: 1)
        case .discoverRooms: writer.write(kind: 2)
        case .createRoom(let name, let creator, let description):
            writer.write(kind: 3, name, creator, description)
        case .joinRoom(let room, let user, let since, let limit):
            writer.write(kind: 4, room, user, since, limit)
        case .leaveRoom(let room, let user): writer.write(kind: 5, room, user)
        case .deleteRoom(let room, let user): writer.write(kind: 6, room, user)
        case .sendMessage(let room, let user, let content, let clientMessageID):
            writer.write(kind: 7, room, user, content, clientMessageID)
        case .call(let call, let context): writer.write(kind: 8, call, context)
        case .findRooms(let query): writer.write(kind: 9, query)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 1: self = .listRooms
        case 2: self = .discoverRooms
        case 3: self = try reader.read(Self.createRoom)
        case 4: self = try reader.read(Self.joinRoom)
        case 5: self = try reader.read(Self.leaveRoom)
        case 6: self = try reader.read(Self.deleteRoom)
        case 7: self = try reader.read(Self.sendMessage)
        case 8: self = try reader.read(Self.call)
        case 9: self = try reader.read(Self.findRooms)
        default: throw .malformed
        }
    }
}

extension ChatRequest {
    /// The name for rooms in tokens.
    package static let scope = "room"

    /// The reply that reports this error.
    func failure(_ error: RequestError) -> ServerMessage {
        switch self {
        case .createRoom: .chat(.createFailed(error))
        case .joinRoom(let room, _, _, _): .chat(.joinFailed(room: room, error))
        case .leaveRoom(let room, _): .chat(.leaveFailed(room: room, error))
        case .deleteRoom(let room, _):
            .chat(.deletionFailed(room: room, transaction: nil, error, reason: nil))
        case .sendMessage(let room, _, _, let name):
            .chat(.messageFailed(room: room, clientMessageID: name, error))
        case .listRooms, .discoverRooms, .findRooms, .call: .failed(error)
        }
    }
}

extension ChatRequest {
    /// The query of a request for rooms; nil for other requests.
    public var roomQuery: RoomQuery? {
        switch self {
        case .listRooms: RoomQuery(isGlobal: false)
        case .discoverRooms: RoomQuery()
        case .findRooms(let query): query
        case .createRoom, .joinRoom, .leaveRoom, .deleteRoom, .sendMessage, .call: nil
        }
    }
}
