extension ClientRequest {
    /// The rights that a request needs, and whether this node knows all that they depend on.
    struct Needs: Equatable, Sendable {
        var rights: [Need] = []
        /// The room or image is not known here. The node may only be behind.
        var hasUnknownRoom = false
    }

    /// What a caller must be allowed for this request. If a narrower right for images suffices and the caller
    /// has it, that one is named. `isKnown`: all is applied that was committed when the request came.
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

    /// The rights that allow this request to any caller. They begin with one for each of `facts.messages`.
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
    /// Sessions have small numbers and no owner: with that of another client one could read its answers and use up its
    /// requests. They are made for registers, so a caller that uses one must be allowed all registers. Other services
    /// have them only for tests.
    private static func session(of service: UInt8) -> Need {
        service == Registers.number
            ? Need(Registers.scope, nil, isWrite: true)
            : Need(Need.everything, nil, isWrite: true)
    }

    /// It goes on with a request that was judged: bytes of an upload or a download.
    var isContinued: Bool {
        switch self {
        case .images(.append): false
        case .images: true
        case .openSession, .service, .chat, .watch: false
        }
    }
}

extension RequestFacts {
    /// What a caller must be allowed for what is asked of services.
    var rights: [Need] {
        messages.map {
            Need(Services.scope(of: $0.service), isList ? nil : $0.key, isWrite: !$0.isQuery)
        }
    }
}

extension ServiceMessage {
    /// The rights that it needs, as they would stand in a token.
    public var rights: String {
        RequestFacts(self).rights.map { "`\($0)`" }.joined(separator: " and ")
    }
}

extension ChatRequest {
    fileprivate func needs(_ state: ReplicatedState) -> ClientRequest.Needs {
        switch self {
        // The answer has only the rooms that the caller may read.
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
    /// The cluster that the call says it is from, if it does.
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
