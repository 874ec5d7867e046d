import Protocols

extension NodeNet {
    /// Sends a service message over a connection, and returns the answer or the error.
    mutating func ask(
        _ id: UInt32, _ client: ConnectionID, _ message: ServiceMessage
    ) -> Result<RoomAnswer, RequestError> {
        for received in send(id, client, .service(message, request: nil)) {
            if case .reply(.serviceFailed(_, _, let error)) = received { return .failure(error) }
            guard case .reply(.answered(let answer)) = received else { continue }
            if case .done(let answers)? = answer.batchAnswer, let last = answers.last?.roomAnswer {
                return .success(last)
            }
            if let answer = answer.roomAnswer { return .success(answer) }
        }
        return .failure(.outcomeUnknown)
    }

    @discardableResult
    mutating func run(
        _ action: RoomCommand.Action, in room: UniqueID, by user: String?, at id: UInt32 = 1,
        via client: ConnectionID? = nil
    ) -> Result<RoomAnswer, RequestError> {
        let client = client ?? connectClient(id)
        return ask(id, client, .room(room.description, RoomCommand(action, by: user)))
    }

    mutating func createRoom(
        _ name: String, users: [String]?, via client: ConnectionID? = nil
    ) throws -> UniqueID {
        let command = RoomCommand(.create(description: "", users: users), by: "ann")
        let client = client ?? connectClient(1)
        guard case .room(let room) = try ask(1, client, .room(name, command)).get() else {
            throw RequestError.nameTaken
        }
        return room.creation.id
    }

    /// What a client has received, in short form.
    func events(_ id: UInt32, _ client: ConnectionID) -> [String] {
        received(id, client).map { received in
            switch received {
            case .chat(.joined): "joined"
            case .chat(.watching): "watching"
            case .chat(.unwatched): "unwatched"
            case .chat(.watchEnded): "watch ended"
            case .chat(.watcherBanned): "watcher banned"
            case .chat(.restrictionChanged(_, _, let new)): new.map { "\($0)" } ?? "unrestricted"
            case .chat(.listening): "listening"
            case .chat(.memberJoined(_, let user, _, _)): "+\(user)"
            case .chat(.memberLeft(_, let user, _, let reason, _)): "-\(user) \(reason)"
            case .chat(.newMessage(_, let message)): message.content
            case .chat(.messageChanged(_, let message)): "r\(message.revision) \(message.content)"
            case .chat(.signal(let signal)): "signal \(signal.name)"
            case .chat(.markedRead(_, let position)): "read \(position.readSequence)"
            case .chat(.roomNotice(_, .changed(let description, _, let isClosed, _))):
                isClosed ? "closed" : "now \(description)"
            case .chat(.roomNotice(_, .users(let user, let role, _))):
                "\(user ?? "somebody") is \(role.map { "\($0)" } ?? "unlisted")"
            case .chat(.inboxChanged(let notice)):
                notice.needsReload
                    ? "reload"
                    : (notice.rooms.map {
                        "\($0.room.creation.name): \($0.lastMessage?.content ?? "")"
                    }
                        + notice.removed.map { _ in "removed" }).joined(separator: ", ")
            default: "\(received)"
            }
        }
    }
}
