// What a closed host shares with a peer: the public rooms that its token may read.
//
// A call is judged by its own token. The leader's pushes are judged by the `PeerGrant`.
extension Federation {
    /// True if the token's user is one peer, and the call claims to come from another cluster.
    func isImpersonating(_ caller: ClusterName, _ connection: ConnectionID, _ node: AgentContext)
        -> Bool
    {
        guard node.configuration.access == .closed,
            let owner = node.clients.access(of: connection)?.user.map({ ClusterName($0) })
        else { return false }
        return owner != caller && peerStatuses.contains(owner)
    }

    /// Why the caller's token does not allow a join or a message, if at all. To a cluster that may
    /// not read it, a room does not exist.
    func refusal(
        ofRoomIn call: FederationCall, from connection: ConnectionID, _ node: AgentContext
    ) -> FederationAnswer? {
        guard node.configuration.access == .closed, let id = call.usedRoom else { return nil }
        guard let name = node.state.rooms.table.read(id, { $0.name }),
            readableRooms(of: connection, node).includes(name),
            let access = node.clients.access(of: connection)
        else { return .refused(.roomNotFound) }
        guard case .forwardMessage = call else { return nil }
        let mayWrite = [ChatRequest.scope, Permission.moderate].contains {
            access.allows(Permission($0, name, isWrite: true))
        }
        return mayWrite && !access.forbidsSending
            ? nil : .refused(.invalidRequest, FederationRefusal.readOnlyText)
    }

    /// True if that depends on the name of a room which this node may not have applied yet.
    func mustCatchUp(for call: FederationCall, _ node: AgentContext) -> Bool {
        node.configuration.access == .closed
            && call.usedRoom.map(node.state.rooms.table.contains) == false
    }

    func readableRooms(of connection: ConnectionID, _ node: AgentContext) -> RoomVisibility {
        RoomAuthorizer(of: connection, node).visibility(as: nil)
    }

    // MARK: Grants

    /// True if guests need a grant, and have qualified names.
    static func usesGrants(_ node: AgentContext) -> Bool {
        node.configuration.access == .closed && node.state.effectiveVersion.supports(.peerGrants)
    }

    /// Logs the token of a peer's call, unless it is the known one.
    mutating func recordGrant(
        of peer: ClusterName, from connection: ConnectionID, _ node: inout AgentContext
    ) {
        guard peerStatuses.contains(peer) else { return }
        var grant: PeerGrant?
        if Self.usesGrants(node), let access = node.clients.access(of: connection) {
            grant = PeerGrant(
                issuer: access.issuer, user: access.subject, issued: access.issued,
                expires: access.expires, rooms: readableRooms(of: connection, node))
        }
        if grant != node.state.clusters.table[peer]?.grant { submit(grant, of: peer, &node) }
    }

    mutating func submit(_ grant: PeerGrant?, of peer: ClusterName, _ node: inout AgentContext) {
        for (_, pending) in operations {
            if case .grant(peer, grant, _) = pending.operation { return }
        }
        submit(.grant(peer, grant, at: node.wallTime), &node)
    }

    /// True if the leader may tell a peer about the room with this name. Nil stands for a deleted
    /// room.
    func isShared(_ name: String?, with peer: ClusterName, _ node: AgentContext) -> Bool {
        guard let grant = node.state.clusters.table[peer]?.grant else {
            return !Self.usesGrants(node)
        }
        let token = Access(
            issuer: grant.issuer, user: grant.user, issued: grant.issued, expires: grant.expires)
        return name.map { grant.rooms.includes($0) } == true
            && !token.isExpired(at: node.wallTime) && !node.state.isRevoked(token)
    }

    func isShared(room: UniqueID, with peer: ClusterName, _ node: AgentContext) -> Bool {
        isShared(node.state.rooms.table.read(room) { $0.name }, with: peer, node)
    }
}

extension FederationCall {
    /// The room that a guest joins or writes to.
    fileprivate var usedRoom: UniqueID? {
        switch self {
        case .joinRoom(let room, _, _), .forwardMessage(let room, _, _, _): room
        case .heartbeat, .hostedRooms, .leaveRoom, .memberDisconnected, .messageBroadcast,
            .memberEventBroadcast, .prepareDeletion, .commitDeletion, .rollbackDeletion:
            nil
        }
    }
}
