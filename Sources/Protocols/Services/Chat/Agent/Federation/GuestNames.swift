/// Translates user names at a closed host, so that each cluster sees only its own users under plain
/// names.
///
/// | The user Ann of | in the host `east` | to the peer `west` |
/// |---|---|---|
/// | `east` | `ann` | `ann@east` |
/// | `west` | `ann@west` | `ann` |
/// | `north` | `ann@north` | `ann@north` |
struct GuestNames {
    private let host: ClusterName
    /// The peers, also former ones, whose users' messages remain.
    private let clusters: [ClusterName]

    /// Nil if names cross unchanged.
    init?(_ node: AgentContext) {
        guard Federation.usesGrants(node) else { return nil }
        host = node.configuration.federation.name
        clusters = node.configuration.federation.peers + node.state.clusters.table.keys
    }

    /// The cluster whose guests have names like this one. No local user may have it.
    func cluster(of name: String) -> ClusterName? { clusters.first { $0.user(named: name) != nil } }

    /// The call with its user's qualified name. Nil for a join under a name that is invalid, or that
    /// the caller would take for that of another cluster's user.
    func imported(_ call: FederationCall) -> FederationCall? {
        switch call {
        case .joinRoom(let room, let user, let from):
            guard TextRules.isName(user), cluster(of: user) == nil, host.user(named: user) == nil
            else { return nil }
            return .joinRoom(room: room, user: from.qualified(user), from: from)
        case .leaveRoom(let room, let user, let from):
            return .leaveRoom(room: room, user: from.qualified(user), from: from)
        case .forwardMessage(let room, let user, let content, let from):
            return .forwardMessage(
                room: room, user: from.qualified(user), content: content, from: from)
        case .memberDisconnected(let room, let user, let from, let reason):
            return .memberDisconnected(
                room: room, user: from.qualified(user), from: from, reason: reason)
        case .heartbeat, .hostedRooms, .messageBroadcast, .memberEventBroadcast, .prepareDeletion,
            .commitDeletion, .rollbackDeletion:
            return call
        }
    }

    /// A local name is shortened if the qualified one would be too long.
    func exported(_ name: String, to peer: ClusterName?) -> String {
        if let own = peer?.user(named: name), !own.isEmpty { return own }
        guard cluster(of: name) == nil else { return name }
        var name = name
        while host.qualified(name).utf8.count > TextRules.maximumName, !name.isEmpty {
            name.unicodeScalars.removeLast()
        }
        return host.qualified(name)
    }

    func exported(_ message: ChatMessage, to peer: ClusterName) -> ChatMessage {
        var message = message
        message.user = exported(message.user, to: peer)
        message.changedBy = message.changedBy.map { exported($0, to: peer) }
        return message
    }

    func exported(_ call: FederationCall, to peer: ClusterName) -> FederationCall {
        switch call {
        case .messageBroadcast(let room, let message):
            return .messageBroadcast(room: room, exported(message, to: peer))
        case .memberEventBroadcast(let room, var event):
            event.user = exported(event.user, to: peer)
            return .memberEventBroadcast(room: room, event)
        case .heartbeat, .hostedRooms, .joinRoom, .leaveRoom, .forwardMessage, .memberDisconnected,
            .prepareDeletion, .commitDeletion, .rollbackDeletion:
            return call
        }
    }

    /// The answer to a join.
    func exported(_ answer: FederationAnswer, to peer: ClusterName) -> FederationAnswer {
        guard case .joined(var room, let members, let messages) = answer else { return answer }
        let changed = room.changes?.messages ?? []
        room.changes?.messages = changed.map { exported($0, to: peer) }
        return .joined(
            room, members: members.map { exported($0, to: peer) },
            messages: messages.map { exported($0, to: peer) })
    }
}

extension ChatAgent {
    /// Refuses a local request that acts under the name of a guest, whose messages it could change.
    func refusal(
        ofGuestName named: String?, from connection: ConnectionID, _ node: AgentContext
    ) -> Rejection? {
        guard federation.isActive || !node.state.clusters.table.isEmpty,
            let user = RoomAuthorizer(of: connection, node).actingUser(named),
            let cluster = GuestNames(node)?.cluster(of: user)
        else { return nil }
        return Rejection(
            .invalidRequest, because: "A name that ends in @\(cluster) belongs to a guest")
    }
}
