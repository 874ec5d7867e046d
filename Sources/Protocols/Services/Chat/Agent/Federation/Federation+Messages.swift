// Forwards messages from local clients to rooms that other clusters host.
extension Federation {
    /// The other cluster that hosts the room; `nil` for a room of this cluster.
    func host(of room: UniqueID, _ node: AgentContext) -> ClusterName? {
        guard isActive else { return nil }
        return node.state.rooms.table.read(room) { $0.host } ?? nil
    }

    /// The other cluster that hosts the room, if it is away.
    func awayHost(of room: UniqueID, _ node: AgentContext) -> ClusterName? {
        guard let host = host(of: room, node) ?? hosts[room],
            node.state.clusters.table[host]?.isAway == true
        else { return nil }
        return host
    }

    /// Sends a client's message to the host of the room, and answers the client.
    mutating func forward(
        _ message: MemberMessage, to host: ClusterName, for connection: ConnectionID,
        _ node: inout AgentContext
    ) {
        func refuse(_ error: RequestError) {
            node.reply(connection, message.reference.failure(error, away: host))
        }
        guard isFromMember(message, connection, node) else { return refuse(.notMember) }
        guard node.state.clusters.table[host]?.isAway == false else { return refuse(.unavailable) }
        // Messages are sent one at a time, so limit each client's share of the common queue.
        let waiting = forwards.count { $0.connection == connection }
        guard waiting < Federation.maxForwards else {
            return refuse(node.reject(.limit(.connectionRequests), connection))
        }
        let key = message.draft.clientMessageID ?? UniqueID(drawing: &node.prng).description
        forwards.append(
            Forward(
                connection: connection, message: message, key: key, host: host,
                deadline: node.now + node.configuration.limits.requestTimeout, retryAt: node.now))
        forwardNext(&node)
    }

    private func isFromMember(
        _ message: MemberMessage, _ connection: ConnectionID, _ node: AgentContext
    ) -> Bool {
        guard let session = node.session else { return false }
        let member = MemberConnection(session: session, connection: connection)
        return node.state.rooms.isMember(message.user, of: message.room, via: member)
    }

    /// Sends the first queued message of each connection that has none in flight.
    mutating func forwardNext(_ node: inout AgentContext) {
        guard !forwards.isEmpty else { return }
        var busy: Set<ConnectionID> = []
        var index = 0
        while index < forwards.count {
            let forward = forwards[index]
            index += 1
            guard busy.insert(forward.connection).inserted else { continue }
            guard !forward.isInFlight else { continue }
            guard forward.deadline > node.now else {
                index -= 1
                busy.remove(forward.connection)
                forwards.remove(at: index)
                fail(forward, .unavailable, &node)
                continue
            }
            // Wait for a heartbeat to show whether the host supports contexts, which it needs to
            // deduplicate retries.
            guard peerStatuses[forward.host]?.hasResponded == true else {
                wake(forward.deadline)
                continue
            }
            guard forward.retryAt <= node.now else {
                wake(min(forward.retryAt, forward.deadline))
                continue
            }
            forwards[index - 1].isInFlight = true
            let name = node.configuration.federation.name
            let new = forward.message
            call(
                forward.host,
                .forwardMessage(
                    room: new.room, user: new.user, content: new.draft.content, from: name),
                CallContext(caller: name, clientMessageID: forward.key),
                for: .forward(forward.connection), within: forward.deadline - node.now, &node)
        }
    }

    mutating func onForwarded(
        _ result: CallResult, _ connection: ConnectionID, _ node: inout AgentContext
    ) {
        let index = forwards.firstIndex { $0.connection == connection && $0.isInFlight }
        guard let index else { return }
        let forward = forwards[index]
        let canRepeat = peerStatuses[forward.host]?.understandsContext ?? false
        switch result {
        case .answered(.forwarded(let id, let sequence, let at)):
            forwards.remove(at: index)
            guard node.touch(connection) else { break }
            node.reply(
                connection, forward.message.reference.success(id: id, sequence: sequence, at: at))
        case .answered(.refused(.unavailable, _)), .failed(wasSent: false):
            retry(index, &node)
        case .failed(wasSent: true) where canRepeat:
            forwards[index].mayHaveHappened = true
            retry(index, &node)
        case .answered(.refused(.notMember, _))
        where isFromMember(forward.message, connection, node):
            // The host has removed this cluster's users, perhaps because they were idle. Rejoin
            // them, then resend the message.
            node.mark(.federationRejoined)
            retry(index, &node)
            submit(.rejoin(room: forward.message.room), &node)
        case .answered(.refused(let refusal, let text)):
            forwards.remove(at: index)
            if refusal == .roomNotFound {
                // Rejoin, so that the host's answer removes the mirror.
                submit(.rejoin(room: forward.message.room), &node)
            }
            fail(forward, RequestError(refusal, text: text), &node)
        case .answered, .fault, .failed:
            forwards.remove(at: index)
            fail(forward, .outcomeUnknown, &node)
        }
    }

    private mutating func retry(_ index: Int, _ node: inout AgentContext) {
        node.mark(.federationRetried)
        forwards[index].isInFlight = false
        forwards[index].retryAt = node.now + node.configuration.federation.retryPause
    }

    private func fail(_ forward: Forward, _ error: RequestError, _ node: inout AgentContext) {
        guard node.clients.isOpen(forward.connection) else { return }
        // The first attempt may have succeeded even if a later one is refused.
        let error = forward.mayHaveHappened ? .outcomeUnknown : error
        let away = awayHost(of: forward.message.room, node)
        node.reply(forward.connection, forward.message.reference.failure(error, away: away))
    }
}
