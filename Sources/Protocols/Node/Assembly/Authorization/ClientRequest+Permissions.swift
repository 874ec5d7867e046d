// Determines which permissions a request needs. `NodeBase.refusal(of:by:)` checks a token against them.
extension ClientRequest {
    /// The permissions that a request requires, and whether this node has the data to determine
    /// them.
    struct Requirements: Equatable, Sendable {
        var permissions: [Permission] = []
        /// The room or image is unknown here, possibly because the node is behind; or the decision
        /// depends on the current users of an image's room.
        var hasUnknownRoom = false
        /// The error even for a caller that has all the permissions.
        var refusal: Rejection?
    }

    /// The permissions that this caller needs, using a narrower image or room permission where
    /// the caller has one that suffices. `isCaughtUp` means that everything committed before the request is
    /// applied.
    func requirements(
        _ info: RequestInfo, _ state: ReplicatedState, for access: Access?, isCaughtUp: Bool
    ) -> Requirements {
        let authorizer = RoomAuthorizer(access, mode: .closed, isCaughtUp: isCaughtUp)
        if let action = info.chat { return action.requirements(state.rooms, authorizer) }
        var requirements = imageRequirements(info, state, for: access, isCaughtUp: isCaughtUp)
        if case .service = self { requirements.narrow(toRoomsOf: info, state.rooms, authorizer) }
        return requirements
    }

    private func imageRequirements(
        _ info: RequestInfo, _ state: ReplicatedState, for access: Access?, isCaughtUp: Bool
    ) -> Requirements {
        var requirements = requirements(info, state)
        guard let access, requirements.permissions.contains(where: { $0.kind == Images.scope })
        else {
            return requirements
        }
        var permissions = ImagePermissions(access, state, isCaughtUp: isCaughtUp)
        if case .images(.append(let id, _, _, _, _)) = self {
            return Requirements(permissions: [permissions.permission(toAppendTo: id)])
        }
        for (index, message) in info.messages.enumerated() where message.service == Images.number {
            requirements.permissions[index] = permissions.permission(
                for: message, general: requirements.permissions[index])
            if let user = message.command(to: Images.self)?.newImage?.user {
                requirements.permissions.append(Permission(Permission.user, user, isWrite: true))
            }
        }
        if permissions.isUserRefused { requirements.refusal = .error(.forbidden) }
        requirements.hasUnknownRoom = permissions.hasUnknownRoom
        return requirements
    }

    /// The permissions that suffice for any caller, except for a chat request. The list starts with one for each of
    /// `info.messages`.
    func requirements(_ info: RequestInfo, _ state: ReplicatedState) -> Requirements {
        switch self {
        case .openSession:
            return Requirements(permissions: [ClientRequest.session(of: Registers.number)])
        case .service(let message, .some):
            return Requirements(
                permissions: info.permissions + [ClientRequest.session(of: message.service)])
        case .service, .watch: return Requirements(permissions: info.permissions)
        case .images(.append(let id, _, _, _, _)):
            return Requirements(permissions: [Permission(Images.scope, id, isWrite: true)])
        case .images: return Requirements()
        case .chat: preconditionFailure("the permissions of a chat request depend on its caller")
        }
    }
}

extension ClientRequest {
    /// Session IDs are guessable, and sessions that were opened without a token have no owner. They are
    /// meant for registers, so using one requires access to all registers. Other services support
    /// them only for tests.
    private static func session(of service: UInt8) -> Permission {
        service == Registers.number
            ? Permission(Registers.scope, nil, isWrite: true)
            : Permission(Permission.everything, nil, isWrite: true)
    }

    /// The request continues an upload or download that was already authorized.
    var isContinuation: Bool {
        switch self {
        case .images(.append): false
        case .images: true
        case .openSession, .service, .chat, .watch: false
        }
    }
}

extension RequestInfo {
    /// One permission for each service message, then those for further keys and for the rooms of
    /// sources.
    var permissions: [Permission] {
        var further: [Permission] = []
        let first = messages.map { message in
            var permission = Permission(
                Services.scope(of: message.service), message.key,
                isWrite: !message.isQuery || requiresWriteAccess)
            switch Services.reach(of: message) {
            case .key: if isList { permission.name = nil }
            case .prefix: permission.isPrefix = true
            case .keys(let keys):
                further += keys.map { Permission(permission.kind, $0, isWrite: permission.isWrite) }
            }
            return permission
        }
        return first + further + messages.flatMap(\.sourcePermissions)
    }
}

extension ServiceMessage {
    /// The required permissions, as they would be written in a token.
    public var rights: String {
        let info = RequestInfo(self)
        return zip(info.messages, info.permissions).map { message, permission in
            message.service == Chat.number
                ? "`room` or `moderate` for the room's name, and `user` for another user"
                : message.command(to: Images.self)?.newImage?.room != nil
                    ? "`write own-image*:` and permission to post in the room" : "`\(permission)`"
        }.joined(separator: " and ")
            + (Services.reach(of: self) == .key || !isQuery
                ? info.permissions.dropFirst(info.messages.count).map { " and `\($0)`" }.joined()
                : info.permissions.count > 1 ? ", and the same for each further key" : "")
    }
}
