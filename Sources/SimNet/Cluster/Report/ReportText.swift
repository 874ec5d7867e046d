/// The descriptions in a report. They are short, and equal for equal values, so that they can be
/// interned.
enum ReportText {
    /// Describes a peer message, without its term.
    static func text(_ message: PeerMessage) -> String {
        switch message {
        case .hello, .images, .assignID, .removed, .signal, .deliveries, .storage, .clusterStatus,
            .retirementReport, .clock:
            Trace.readable(Trace.text(message))
        case .raft(let message): Trace.text(message.body)
        }
    }

    static func text(_ request: ClientRequest) -> String {
        switch request {
        case .chat(.listRooms): "list rooms"
        case .chat(.discoverRooms): "discover rooms"
        case .chat(.findRooms(let query)): query.name.map { "find room \($0)" } ?? "a page of rooms"
        case .chat(.createRoom(let new)) where new.users == nil:
            "create \(new.name) as \(new.creator)"
        case .chat(.joinRoom(let room, let user, let start, wantsUpdates: false)):
            "join \(text(room)) as \(user)\(start.since.map { " since \($0)" } ?? "")"
                + (start.limit.map { ", the newest \($0)" } ?? "")
        case .chat(.leaveRoom(let room, let user)): "leave \(text(room)) as \(user)"
        case .chat(.send(let message)):
            "send \(message.draft.clientMessageID ?? "unnamed") to \(text(message.room)): "
                + text(message.draft.content)
        case .chat(.deleteRoom(let room, let user)): "delete \(text(room)) as \(user)"
        case .chat(.call(let call, _)): Trace.readable("call \(call)")
        case .openSession: "open a session"
        case .service(let message, let request):
            Trace.readable("\(message)") + (request.map { " (#\($0.sequence))" } ?? "")
        case .watch(let message, _, _): Trace.readable("\(message), when it has changed")
        case .images(.piece(let bytes, _)): "a piece of an image, \(bytes.count) bytes"
        case .images(let request): Trace.readable("image: \(request)")
        case .chat(let request): Trace.readable("\(request)")
        }
    }

    static func text(_ message: ServerMessage) -> String {
        switch message {
        case .chat(.roomsList(let rooms)): "\(rooms.count) rooms here"
        case .chat(.roomsPage(let rooms, _)): "\(rooms.count) rooms here, and more"
        case .chat(.globalRoomsList(let rooms, _)): "\(rooms.count) rooms"
        case .chat(.deletionBegun(let room, _, _)): "\(text(room)) is being deleted"
        case .chat(.deletionDone(let room, _)): "deleted \(text(room))"
        case .chat(.deletionFailed(let room, _, let error, _)):
            "not deleted \(text(room)): \(error)"
        case .chat(.roomDeleted(let room, _)): "\(text(room)) is deleted"
        case .chat(.roomCreated(let room, _, _)): "created \(room.name), \(text(room.id))"
        case .chat(.createFailed(let error, _)): "not created: \(error)"
        case .chat(.joined(let reply)):
            "joined \(text(reply.room.id)), history from \(reply.historyFrom)"
                + (reply.historyComplete ? "" : ", incomplete")
        case .chat(.joinFailed(let room, let error, _)): "not joined \(text(room)): \(error)"
        case .chat(.left(let room, let user)): "\(user) left \(text(room))"
        case .chat(.leaveFailed(let room, let error)): "not left \(text(room)): \(error)"
        case .chat(.messageSent(let room, _, let sequence, _, let name)):
            "sent \(name ?? "unnamed") as #\(sequence) in \(text(room))"
        case .chat(.messageFailed(let room, let name, let error, _)):
            "not sent \(name ?? "unnamed") in \(text(room)): \(error)"
        case .chat(.newMessage(let room, let message)):
            "#\(message.sequence) in \(text(room)) of \(message.user): \(text(message.content))"
        case .chat(.memberJoined(let room, let user, _, _)): "\(user) joins \(text(room))"
        case .chat(.memberLeft(let room, let user, _, let reason, _)):
            "\(user) leaves \(text(room)), \(reason)"
        case .sessionOpened(let session): "session \(session.rawValue)"
        case .positionRequired(let position): "needs position \(position)"
        case .answered(let answer): Trace.readable("\(answer)")
        case .serviceFailed(_, let key, let error): "\(key) failed: \(error)"
        case .failed(let error): "failed: \(error)"
        case .chat(.answer(let answer)): Trace.readable("\(answer)")
        case .images(.bytes(let bytes)): "\(bytes.count) bytes of an image"
        case .images(let reply): Trace.readable("image: \(reply)")
        case .chat(let reply): Trace.readable("\(reply)")
        }
    }

    /// Abbreviates a room to the last digits of its ID.
    static func text(_ room: UniqueID) -> String { "room …\(room.description.suffix(4))" }

    private static func text(_ content: String) -> String {
        guard content.utf8.count > 60 else { return content }
        return "\(content.prefix(50))… (\(content.utf8.count) bytes)"
    }
}
