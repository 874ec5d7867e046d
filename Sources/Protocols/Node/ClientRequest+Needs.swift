extension ClientRequest {
    /// The permissions that a request requires, and whether this node has the data to determine
    /// them.
    struct Needs: Equatable, Sendable {
        var rights: [Need] = []
        /// The room or image is unknown here, possibly because the node is behind.
        var hasUnknownRoom = false
    }

    /// The permissions that this caller needs, using a narrower image permission where the caller
    /// has one that suffices. `isCaughtUp` means that everything committed before the request is
    /// applied.
    func needs(
        _ facts: RequestFacts, _ state: ReplicatedState, for access: Access?, isKnown: Bool
    ) -> Needs {
        var needs = needs(facts, state)
        guard let access, needs.rights.contains(where: { $0.kind == Images.scope }) else {
            return needs
        }
        var rights = ImageRights(access, state.images, isCurrent: isKnown)
        if case .images(.append(let id, _, _)) = self {
            return Needs(rights: [rights.need(toAppendTo: id)])
        }
        for (index, message) in facts.messages.enumerated() where message.service == Images.number {
            needs.rights[index] = rights.need(for: message, general: needs.rights[index])
        }
        needs.hasUnknownRoom = rights.hasUnknownImage
        return needs
    }

    /// The permissions that suffice for any caller. The list starts with one for each of
    /// `info.messages`.
    func needs(_ facts: RequestFacts, _ state: ReplicatedState) -> Needs {
        switch self {
        case .openSession: return Needs(rights: [ClientRequest.session(of: Registers.number)])
        case .service(let message, .some):
            return Needs(rights: facts.rights + [ClientRequest.session(of: message.service)])
        case .service, .watch: return Needs(rights: facts.rights)
        case .images(.append(let id, _, _)):
            return Needs(rights: [Need(Images.scope, id, isWrite: true)])
        case .images: return Needs()
        case .chat(let request): return request.needs(state)
        }
    }
}

extension ClientRequest {
    /// Session IDs are guessable and sessions have no owner, so a client could read another's
    /// answers and use up its sequence numbers. Sessions are meant for registers, so using one
    /// requires access to all registers. Other services support them only for tests.
    private static func session(of service: UInt8) -> Need {
        service == Registers.number
            ? Need(Registers.scope, nil, isWrite: true)
            : Need(Need.everything, nil, isWrite: true)
    }

    /// The request continues an upload or download that was already authorized.
    var isContinued: Bool {
        switch self {
        case .images(.append): false
        case .images: true
        case .openSession, .service, .chat, .watch: false
        }
    }
}

extension RequestFacts {
    /// One permission for each service message.
    var rights: [Need] {
        messages.map {
            Need(Services.scope(of: $0.service), isList ? nil : $0.key, isWrite: !$0.isQuery)
        }
    }
}

extension ServiceMessage {
    /// The required permissions, as they would be written in a token.
    public var rights: String {
        RequestFacts(self).rights.map { "`\($0)`" }.joined(separator: " and ")
    }
}

extension ChatRequest {
    fileprivate func needs(_ state: ReplicatedState) -> ClientRequest.Needs {
        switch self {
        // The answer only includes the rooms that the caller may read.
        case .listRooms, .discoverRooms, .findRooms: return ClientRequest.Needs()
        case .createRoom(let name, let creator, _):
            return ClientRequest.Needs(
                rights: [Need(Self.scope, name, isWrite: true), .speak(as: creator)])
        case .joinRoom(let room, let user, _, _): return needs(room, isWrite: false, user, state)
        case .leaveRoom(_, let user): return ClientRequest.Needs(rights: [.speak(as: user)])
        case .deleteRoom(let room, let user), .sendMessage(let room, let user, _, _):
            return needs(room, isWrite: true, user, state)
        case .call(let call, let context):
            let names = Set([context.caller, call.sender].compactMap { $0?.text }).sorted()
            let callers: [String?] = names.isEmpty ? [nil] : names
            return ClientRequest.Needs(rights: callers.map { Need(Need.peer, $0, isWrite: true) })
        }
    }

    private func needs(
        _ id: UniqueID, isWrite: Bool, _ user: String, _ state: ReplicatedState
    ) -> ClientRequest.Needs {
        let room = state.room(id)
        return ClientRequest.Needs(
            rights: [Need(Self.scope, room?.name, isWrite: isWrite), .speak(as: user)],
            hasUnknownRoom: room == nil)
    }
}

extension FederationCall {
    /// The cluster that the call claims to come from, if it names one.
    fileprivate var sender: ClusterName? {
        switch self {
        case .joinRoom(_, _, let from), .leaveRoom(_, _, let from),
            .forwardMessage(_, _, _, let from), .memberDisconnected(_, _, let from, _):
            from
        case .prepareDeletion(_, _, let coordinator): coordinator
        case .heartbeat, .hostedRooms, .messageBroadcast, .memberEventBroadcast, .commitDeletion,
            .rollbackDeletion:
            nil
        }
    }
}

extension Need {
    fileprivate static func speak(as user: String) -> Need { Need(Need.user, user, isWrite: true) }
}
