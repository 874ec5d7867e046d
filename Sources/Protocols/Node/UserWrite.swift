/// Something that a request of any protocol adds or changes in a user's name.
///
/// Reading, deleting, leaving and unsubscribing are no such writes, so that a revoked user can still
/// be exported and erased.
struct UserWrite {
    /// Nil for the token's own user.
    let user: String?
    /// It sends or edits a message.
    var isMessage = false
}

extension Node {
    /// Applies `no_send`, `no_create` and the revocations of users, and notes whose rate the request
    /// counts toward.
    mutating func checkUserWrites(of candidate: inout Candidate, by access: Access) -> RequestError?
    {
        if access.forbidsCreating, candidate.request.createsOrDeletesRoom { return .forbidden }
        guard access.forbidsSending || access.mayActForOthers else { return nil }
        let isLimited = core.configuration.limits.userRate > 0
        guard access.forbidsSending || isLimited || core.state.revocations.count > 0 else {
            return nil
        }
        let writes = candidate.request.userWrites
        if isLimited, core.configuration.access == .closed {
            candidate.users = writes.compactMap { access.otherUser($0.user) }
                .map { access.callerKey(of: $0) }
        }
        return refusal(ofWrites: writes, by: access)
    }

    /// `mutating` only because a call would otherwise copy the node.
    mutating func refusal(ofWrites writes: [UserWrite], by access: Access) -> RequestError? {
        if access.forbidsSending, writes.contains(where: \.isMessage) { return .forbidden }
        for write in writes {
            guard let user = access.otherUser(write.user) else { continue }
            if core.state.revocations.isWhollyRevoked(user, of: access.issuer) {
                return .userRevoked
            }
        }
        return nil
    }
}

extension ClientRequest {
    var createsOrDeletesRoom: Bool {
        let commands: [RoomCommand?] =
            switch self {
            case .service(let message, _): (message.batch?.commands ?? [message]).map(\.roomCommand)
            case .chat(let request) where request.message == nil: [request.change?.command]
            case .chat, .openSession, .watch, .images: []
            }
        return commands.contains {
            switch $0?.action {
            case .create?, .deleteRoom?: true
            default: false
            }
        }
    }

    /// `ImagePermissions` judges the bytes of an upload, whose user only the state knows.
    var userWrites: [UserWrite] {
        switch self {
        case .service(let message, _): return message.userWrites
        case .chat(.joinRoom(_, let user, _, _)), .chat(.joinWithUpdates(_, let user, _)):
            return [UserWrite(user: user)]
        case .chat(.signal(let signal)), .chat(.postSignal(let signal)):
            return [UserWrite(user: signal.user)]
        case .chat(let request):
            // `change` would format the room's ID.
            if let sent = request.message { return [UserWrite(user: sent.user, isMessage: true)] }
            return request.change?.command.userWrite.map { [$0] } ?? []
        case .openSession, .watch, .images: return []
        }
    }
}

extension ServiceMessage {
    var userWrites: [UserWrite] {
        (batch?.commands ?? [self]).compactMap { message -> UserWrite? in
            if case .signal(let signal)? = message.chatQuery?.subject {
                return UserWrite(user: signal.user)
            }
            return message.roomCommand?.userWrite
                ?? message.command(to: Images.self)?.newImage.map { UserWrite(user: $0.user) }
        }
    }
}

extension RoomCommand {
    fileprivate var userWrite: UserWrite? {
        switch action {
        case .publish, .edit: UserWrite(user: requester.user, isMessage: true)
        case .subscribe(let user): UserWrite(user: user)
        case .create, .markRead, .addUser, .setRole, .setClosed, .update, .restrict:
            UserWrite(user: requester.user)
        case .deleteRoom, .deleteMessage, .removeUser, .unsubscribe: nil
        }
    }
}
