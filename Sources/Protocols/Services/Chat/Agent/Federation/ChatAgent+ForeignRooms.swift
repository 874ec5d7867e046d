// Listing and joining the rooms of other clusters. This file and Federation+Messages.swift are the
// interface between `ChatAgent` and `Federation`.
// Changes `federation` and `lists`, submits joins and leaves, and completes joins in `fanOut`. May
// drop clients.
extension ChatAgent {
    /// Runs due federation work, and answers the clients that waited for it. Called after every
    /// event.
    mutating func federate(_ node: inout AgentContext) {
        // Even without peers, deletions and the guests of former peers must be cleaned up.
        guard
            federation.isActive || !node.state.rooms.deleting.isEmpty
                || !node.state.clusters.table.isEmpty, !node.isHalted
        else { return }
        federation.expireCalls(&node)
        finishListings(&node)
        federation.act(&node)
        expireJoins(&node)
    }

    /// Handles the answer to a call, or its failure.
    package mutating func onCalled(_ id: CallID, _ result: CallResult, _ node: inout AgentContext) {
        federation.onCalled(id, result, &node)
        finishListings(&node)
    }

    // MARK: Lists

    mutating func list(for requester: Federation.Listing.Requester, _ node: inout AgentContext) {
        federation.list(for: requester, &node)
        finishListings(&node)
    }

    private mutating func finishListings(_ node: inout AgentContext) {
        while let listing = federation.takeListing() {
            switch listing.requester {
            case .discovery(let request):
                lists.foreign = listing.rooms
                lists.reach = listing.reach
                enqueue(request, &node)
            case .join(let pending, let room):
                if let host = listing.rooms.joined().first(where: { $0.id == room })?.host {
                    join(pending, at: host, &node)
                } else if let away = listing.reach.unavailable.first {
                    fail(pending, .unavailable, away: away, &node)
                } else {
                    fail(pending, .roomNotFound, &node)
                }
            }
        }
    }

    // MARK: Joins

    /// Looks up a room that is unknown locally in the other clusters.
    mutating func lookUp(_ room: UniqueID, for pending: PendingChange, _ node: inout AgentContext) {
        if let host = federation.hosts[room] {
            join(pending, at: host, &node)
        } else {
            list(for: .join(pending, room), &node)
        }
    }

    private mutating func join(
        _ pending: PendingChange, at host: ClusterName, _ node: inout AgentContext
    ) {
        guard case .join(let room, let user, let connection, let at) = pending.command else {
            return
        }
        let operation = FederationOperation.joinForeign(
            room: room, host: host, user: user, connection: connection, at: at)
        submit(.federation(operation), for: pending, &node)
    }

    /// Waits for the host's answer to a join, which arrives as `RoomEvent.foreignJoin`.
    mutating func awaitJoin(_ pending: PendingChange, _ node: inout AgentContext) {
        let deadline =
            node.now + node.configuration.federation.callTimeout
            + node.configuration.limits.requestTimeout
        federation.joins.append(Federation.WaitingJoin(pending: pending, deadline: deadline))
        federation.wake(deadline)
        // An installed snapshot may already contain the answer.
        answerJoinsInState(&node)
    }

    mutating func onForeignJoin(
        _ by: MemberConnection, _ room: UniqueID, _ user: String, _ refused: Refusal?,
        _ node: inout AgentContext
    ) {
        guard by.session == node.session else { return }
        func matches(_ waiting: Federation.WaitingJoin) -> Bool {
            guard case .join(room, let name, by.connection, _) = waiting.pending.command else {
                return false
            }
            return TextKey(name) == TextKey(user)
        }
        // A client that sent the join several times gets an answer to each.
        let waiting = federation.joins.filter(matches)
        federation.joins.removeAll(where: matches)
        if let refused {
            if refused == .roomNotFound { federation.forget(room) }
            // This node has validated the request, so `malformed` means that the host has no
            // capacity for the user.
            let error = refused == .malformed ? .unavailable : RequestError(refused)
            for join in waiting { fail(join.pending, error, &node) }
            // The client was in the room, but the host refused to readmit it. If the room was
            // deleted, the client is notified of that next instead.
            if refused != .roomNotFound,
                !node.state.rooms.hasMembership(by.connection, of: by.session, in: room),
                fanOut.receivers(in: room).contains(by.connection)
            {
                drop(by.connection, &node)
            }
        } else if !node.touch(by.connection) {
            endMemberships(of: by.connection, &node)
        } else if !waiting.isEmpty {
            for join in waiting { onJoined(room, join.pending, by.connection, &node) }
        } else {
            // The client was told `OUTCOME_UNKNOWN`, and must not stay a member without knowing it.
            submit(
                .leave(room: room, user: user, connection: by.connection, at: node.wallTime),
                &node)
        }
    }

    /// Answers the joins that were completed within an installed snapshot.
    mutating func answerJoinsInState(_ node: inout AgentContext) {
        guard let session = node.session else { return }
        for waiting in federation.joins {
            guard case .join(let room, let user, let connection, _) = waiting.pending.command else {
                continue
            }
            let by = MemberConnection(session: session, connection: connection)
            // Answering one join also answers all others by the same user and connection.
            guard node.state.rooms.isMember(user, of: room, via: by),
                federation.joins.contains(waiting)
            else { continue }
            onForeignJoin(by, room, user, nil, &node)
        }
    }

    private mutating func expireJoins(_ node: inout AgentContext) {
        for waiting in federation.joins {
            guard waiting.deadline <= node.now else {
                federation.wake(waiting.deadline)
                continue
            }
            federation.joins.removeAll { $0 == waiting }
            node.mark(.requestTimedOut)
            fail(waiting.pending, .outcomeUnknown, &node)
        }
    }
}

extension RoomSummary {
    /// A room of another cluster.
    init(_ room: HostedRoom) {
        self.init(
            id: room.id, name: room.name, description: room.description, creator: room.creator,
            memberCount: room.memberCount, admin: .cluster(room.host), address: room.address)
    }
}
