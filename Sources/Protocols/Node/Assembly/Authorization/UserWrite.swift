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
    mutating func checkUserWrites(of candidate: inout Candidate, by access: Access) -> Rejection? {
        if access.forbidsCreating, candidate.info.createsOrDeletesRoom {
            return .explained(.forbidden, .noCreate)
        }
        guard access.forbidsSending || access.mayActForOthers else { return nil }
        let isLimited = base.configuration.limits.userRate > 0
        guard access.forbidsSending || isLimited || base.state.revocations.count > 0 else {
            return nil
        }
        let writes = candidate.info.userWrites
        if isLimited, base.configuration.access == .closed {
            candidate.users = writes.compactMap { access.otherUser($0.user) }
                .map { access.callerKey(of: $0) }
        }
        return refusal(ofWrites: writes, by: access)
    }

    func refusal(ofWrites writes: [UserWrite], by access: Access) -> Rejection? {
        if access.forbidsSending, writes.contains(where: \.isMessage) {
            return .explained(.forbidden, .noSend)
        }
        for write in writes {
            guard let user = access.otherUser(write.user) else { continue }
            if base.state.revocations.isWhollyRevoked(user, for: access) {
                return .error(.userRevoked)
            }
        }
        return nil
    }
}

extension RequestInfo {
    var createsOrDeletesRoom: Bool {
        if case .createRoom? = chat { return true }
        if case .deleteRoom? = chat { return true }
        return messages.contains {
            switch $0.roomCommand?.action {
            case .create?, .deleteRoom?: true
            default: false
            }
        }
    }

    /// `ImagePermissions` judges the bytes of an upload, whose user only the state knows.
    var userWrites: [UserWrite] {
        switch chat {
        case nil: messages.compactMap(\.userWrite)
        case .joinRoom(_, let user, _, _)?: [UserWrite(user: user)]
        case .signal(let signal, _)?: [UserWrite(user: signal.user)]
        // `change` would format the room's ID.
        case .send(let message)?: [UserWrite(user: message.user, isMessage: true)]
        case let action?: action.change?.command.userWrite.map { [$0] } ?? []
        }
    }
}

extension ServiceMessage {
    /// Those of this message, or of each command of this batch.
    var userWrites: [UserWrite] { (batch?.commands ?? [self]).compactMap(\.userWrite) }

    fileprivate var userWrite: UserWrite? {
        if case .signal(let signal)? = chatQuery?.subject { return UserWrite(user: signal.user) }
        return roomCommand?.userWrite
            ?? command(to: Images.self)?.newImage.map { UserWrite(user: $0.user) }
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
