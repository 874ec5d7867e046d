/// Finds the cause of an error whose code has several.
///
/// Outcomes are replicated and part of the digest, so they have only the code. A driver asks for the
/// cause right after the step that has replied. A cause reveals nothing that the caller may not read.
extension Node {
    /// Nil if the error's general explanation is all there is to say.
    package func cause(
        of error: RequestError, for request: ClientRequest?, from connection: ConnectionID
    ) -> FailureCause? {
        let access = core.clients.access(of: connection)
        if error == .unauthenticated { return cause(ofEnded: access) }
        guard let request else { return nil }
        if error == .forbidden, let access,
            let cause = ImagePermissions(access, core.state, isCaughtUp: true).obstacle(to: request)
        {
            return cause
        }
        if error == .muted || error == .banned {
            guard
                let details = RoomUse(request)?.restriction(in: core.state, tokenUser: access?.user)
            else { return nil }
            var cause = FailureCause("\(error.explanation)", name: error.cause)
            cause.restriction = details
            return cause
        }
        return text(of: error, for: request, access).map { FailureCause($0) }
    }

    /// Why a token that the driver has accepted is no longer valid.
    package func cause(ofEnded access: Access?) -> FailureCause? {
        guard let access else { return nil }
        if core.state.isRevoked(access) { return FailureCause(revoked: access) }
        // Between steps, the node's wall clock is too old to confirm this.
        return FailureCause("The token has expired; get a new one.")
    }

    private func text(of error: RequestError, for request: ClientRequest, _ access: Access?)
        -> String?
    {
        switch error {
        case .forbidden: return access.flatMap { missingPermission(for: request, of: $0) }
        case .invalidRequest, .invalidContent:
            if case .service(let message, _) = request,
                (message.batch?.commands.first ?? message).service == Members.number
            {
                return
                    "The node to remove or replace is unknown; \(HTTPAdvice.listMembers.rawValue)"
            }
            if let use = RoomUse(request) { return use.fault(tokenUser: access?.user) }
            guard case .service(let message, _) = request else { return nil }
            if let fault = message.fault(at: core.wallTime) { return fault }
            guard message.imageRequest?.command(to: Images.self)?.newImage?.user != nil else {
                return nil
            }
            return "parley-user is too long, together with the token's issuer"
        case .unauthorized, .invalidState, .messageNotFound:
            return RoomUse(request).flatMap { cause(of: error, in: $0, tokenUser: access?.user) }
        default: return nil
        }
    }

    private func missingPermission(for request: ClientRequest, of access: Access) -> String? {
        if access.forbidsSending, request.userWrites.contains(where: \.isMessage) {
            return "The token has `no_send`, so it cannot send or edit messages; nothing was done."
        }
        if access.forbidsCreating, request.createsOrDeletesRoom {
            return
                "The token has `no_create`, so it cannot create or delete rooms; nothing was done."
        }
        let info =
            switch request {
            case .service(let message, _), .watch(let message, _, _): RequestInfo(message)
            case .openSession, .chat, .images: RequestInfo()
            }
        let needed = request.requirements(info, core.state, for: access, isCaughtUp: true)
        guard var missing = needed.permissions.first(where: { !access.allows($0) }) else {
            guard needed.refusal != nil else { return nil }
            return "An upload for a user needs `write room` for a public room; nothing was done."
        }
        if access.isReadOnly, missing.isWrite,
            missing.kind != Permission.user || missing.name == nil
        {
            return "The token is read-only; nothing was done."
        }
        // Permission to post would be enough for an attachment, as the edge's own text says.
        let isUpload = info.messages.contains { $0.command(to: Images.self)?.newImage != nil }
        if isUpload, missing.kind == ChatRequest.moderationScope { return nil }
        var legend = ""
        if [ChatRequest.scope, ChatRequest.moderationScope].contains(missing.kind),
            let name = missing.name, !missing.isPrefix, RoomUse(request)?.key != name
        {
            let rooms = core.state.rooms
            let isPublic = rooms.room(named: name).map(rooms.isPrivate) == false
            if !isPublic || !access.allows(Permission(ChatRequest.scope, name, isWrite: false)) {
                (missing.name, legend) = ("NAME", ", where NAME is the room's name")
            }
        }
        return "This needs a token with `\(missing)`\(legend); nothing was done."
    }

    private func cause(of error: RequestError, in use: RoomUse, tokenUser: String?) -> String? {
        guard let room = UniqueID(use.key).flatMap(core.state.room) else { return nil }
        switch (error, use.action) {
        case (.unauthorized, _) where room.isPrivate && !room.lists(use.user ?? tokenUser):
            return error.explanation(of: nil)
        case (.unauthorized, .publish?), (.unauthorized, .edit?), (.unauthorized, .deleteMessage?),
            (.unauthorized, .deleteRoom?):
            let role = room.role(of: use.user ?? tokenUser)
            return role == .editor ? nil : "The user's role in this room is \(role)"
        case (.invalidState, _) where room.host != nil: return "Another cluster hosts the room"
        case (.invalidState, .deleteRoom?) where room.deletion != nil || !room.isClosed:
            return "The room is already being deleted"
        case (.invalidState, .publish?), (.invalidState, .edit?), (.invalidState, .deleteMessage?),
            (.invalidState, .deleteRoom?):
            return "The room is closed"
        case (.invalidState, _) where use.signal != nil: return "The room is closed"
        case (.invalidState, .subscribe?), (.invalidState, .unsubscribe?),
            (.invalidState, .restrict?):
            return "The room is private; change its list of users or their roles instead"
        case (.invalidState, _) where !room.isPrivate:
            return "The room is public, so it has no list of users"
        case (.messageNotFound, .edit(let number, _)?),
            (.messageNotFound, .deleteMessage(let number)?):
            let sequence = room.history.resolving(number)
            return room.history.isDeleted(sequence) ? "The message was deleted" : nil
        default: return nil
        }
    }
}

/// What a request of any protocol does with one room.
private struct RoomUse {
    /// The room's ID, or the name of a new room.
    var key = ""
    var user: String?
    /// Nil if the request changes nothing in the room.
    var command: RoomCommand?
    var signal: Signal?

    var action: RoomCommand.Action? { command?.action }

    init?(_ request: ClientRequest) {
        switch request {
        case .service(let message, _):
            let commands = message.batch?.commands ?? [message]
            guard commands.count == 1, commands[0].service == Chat.number else { return nil }
            (key, command) = (commands[0].key, commands[0].roomCommand)
            user = (command?.requester ?? message.chatQuery?.requester)?.user
        case .chat(.joinRoom(let room, let name, _, _)),
            .chat(.joinWithUpdates(let room, let name, _)), .chat(.leaveRoom(let room, let name)):
            (key, user) = ("\(room)", name)
        case .chat(.watchRoom(let room, let name, _)), .chat(.getHistory(let room, let name, _)):
            (key, user) = ("\(room)", name)
        case .chat(.listen(let name)), .chat(.listenWithPositions(let name)),
            .chat(.listenWithInbox(let name, _)),
            .chat(.unlisten(let name)):
            user = name
        case .chat(.signal(let sent)), .chat(.postSignal(let sent)):
            (signal, user) = (sent, sent.user)
            if case .room(let room) = sent.target { key = "\(room)" }
        case .chat(let other):
            guard let (room, change) = other.change else { return nil }
            (key, user, command) = (room, change.requester.user, change)
        case .openSession, .watch, .images: return nil
        }
    }

    func restriction(in state: ReplicatedState, tokenUser: String?) -> RestrictionDetails? {
        var name = user ?? tokenUser
        if case .subscribe(let subscriber)? = action { name = subscriber }
        return UniqueID(key).flatMap { state.rooms.restrictionDetails(of: name, in: $0) }
    }

    func fault(tokenUser: String?) -> String? {
        if let fault = signal?.fault ?? command?.fault(for: key) { return fault }
        guard user == nil, signal != nil || command?.needsUser == true else {
            return TextRules.fault(ofName: user, in: "username")
        }
        return tokenUser == nil
            ? "The request names no user"
            : TextRules.fault(ofName: tokenUser, in: "The token's user")
    }
}
