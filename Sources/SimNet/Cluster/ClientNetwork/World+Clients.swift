// Steps the clients, and hands what `ClientNetwork` delivers to them and to the nodes.
// Changes `clients`, `clientNetwork` and `digest`, steps nodes, and shows the checkers what clients
// observe. May fail the run.
extension World {
    // MARK: At the host

    /// Handles a client's event at a host.
    mutating func handleClient(_ event: Scheduled, _ host: Int, _ client: Int) {
        let isConnected = clientNetwork.ports[host].connected[client] == event.epoch
        let connection = ConnectionID(slot: UInt32(client), generation: event.epoch)
        if handleWebSocket(event, connection, host) || handleHTTP(event, connection, host) {
            return
        }
        switch event.kind {
        case .clientConnect:
            if clientNetwork.accept(event, in: &environment) {
                announceConnection(connection, host)
            }
        case .clientRequest:
            let request = clientNetwork.takeRequest(event)
            if isConnected {
                presentToken(for: request, on: connection, host)
                if options.load.pipelines > 0, case .service(let sender) = clients[client] {
                    step(host, .job(connection, sender.handledJob))
                }
                deliver(host, .request(connection, request))
                probeAccess(request, of: client, host)
            }
        case .clientBytes: _ = clientNetwork.takeBytes(event)
        case .clientGone:
            if clientNetwork.ports[host].noticeLoss(of: connection) {
                deliver(host, .disconnected(connection))
            }
        case .backlog where isConnected && clientNetwork.links[client].epoch == event.epoch:
            step(host, .backlog(connection, bytes: clientNetwork.takeBacklog(connection)))
        default: break
        }
    }

    /// Delivers an event to a node, preceded by the current wall-clock time.
    mutating func deliver(_ host: Int, _ event: NodeEvent) {
        sendWallClock(host)
        guard environment.hosts[host].status == .up else { return }
        // A library's request names the cluster version that it needs, which the node's routes check.
        // They let a call with a position through, and translate its answer, which the world cannot.
        if case .request(let client, .service(let message, _)) = event,
            !nodes[host].base.state.effectiveVersion.supports(.calls),
            message.operations.contains(where: { $0.call != nil })
        {
            let refusal = ServerMessage.serviceFailed(
                service: message.service, key: message.key, .unavailable)
            return deliver(client, refusal, host)
        }
        guard
            case .request(let client, .watch(let query, WorkloadOptions.currentIndex, let wait)) =
                event
        else { return stepCheckingQuota(host, event) }
        let index = nodes[host].base.state.fingerprint(of: query)
        step(host, .request(client, .watch(query, known: index, wait: wait)))
    }

    /// Sends one message to a client, if its connection is still open.
    mutating func deliver(_ connection: ConnectionID, _ message: ServerMessage, _ host: Int) {
        guard connection.generation > 0, !clientNetwork.isAbandoned else { return }
        if case .serviceFailed(Images.number, _, let error) = message {
            quotaChecker.refused(with: error)
        }
        let client = Int(connection.slot)
        guard client < clientNetwork.links.count else {
            fail("addressing", "\(simNodes[host].id) replies to connection \(client)")
            return
        }
        if clientNetwork.ports[host].http[connection] != nil {
            return post(.toConversation(connection, .answer(message)), host)
        }
        clientNetwork.sendAsValue(message, connection, host, in: &environment)
    }

    /// The node closes a connection. Messages that it sent before still arrive.
    mutating func close(_ connection: ConnectionID, _ reason: CloseReason, _ host: Int) {
        if clientNetwork.ports[host].http[connection] != nil {
            return post(.toConversation(connection, .close(reason)), host)
        }
        clientNetwork.close(connection, reason, host, in: &environment)
    }

    // MARK: At the client

    mutating func onClientEvent(_ event: Scheduled) {
        let client = Int(event.other)
        let isCurrent = clientNetwork.links[client].epoch == event.epoch
        switch event.kind {
        case .clientWake:
            if clientNetwork.takeWake(event) { stepClient(client, .wake) }
        case .clientOpened:
            guard isCurrent, clientNetwork.links[client].state == .opening else { return }
            guard clientNetwork.links[client].webSocket == nil else {
                beginHandshake(client)
                return
            }
            clientNetwork.open(client)
            stepClient(client, .connected(simNodes[clientNetwork.links[client].host].id))
        case .clientMessage:
            guard let message = clientNetwork.takeMessage(event, in: &environment) else { return }
            stepClient(client, .message(message))
        case .clientDrain where isCurrent && clientNetwork.links[client].http != nil:
            drainResponse(client)
        case .clientDrain where isCurrent: drainWaiting(client)
        case .clientDrain: break
        case .serverBytes:
            let bytes = clientNetwork.takeBytes(event)
            guard isCurrent, clientNetwork.links[client].state != .closed else { return }
            guard clientNetwork.links[client].http == nil else {
                return receiveResponse(bytes, client)
            }
            receiveAtClient(bytes, client)
        case .clientClosed:
            guard isCurrent, clientNetwork.links[client].state != .closed else { return }
            clientNetwork.endConnection(client)
            let code = UInt16(truncatingIfNeeded: event.payload)
            stepClient(client, .disconnected(code: code == 0 ? nil : code))
        default: preconditionFailure("\(event.kind) is not for a client")
        }
    }

    /// The client resumes reading, and receives queued messages until it pauses again.
    private mutating func drainWaiting(_ client: Int) {
        guard clientNetwork.links[client].webSocket == nil else {
            if clientNetwork.links[client].isReading { drainUnread(client) }
            return
        }
        let epoch = clientNetwork.links[client].epoch
        while verdict == nil, let reply = clientNetwork.takeWaiting(client) {
            stepClient(client, .message(reply))
            guard clientNetwork.links[client].epoch == epoch else { return }
        }
        clientNetwork.reportBacklog(client, in: &environment)
    }

    /// Steps a client and performs its effects.
    mutating func stepClient(_ client: Int, _ event: ClientEvent) {
        digest.combine(UInt64(bitPattern: now) << 8 | 0x80 | UInt64(client))
        if options.load.usesLibraries { hintAtLeader(with: event, client) }
        var out = Outbox<ClientEffect>()
        swap(&out, &clientOutbox)
        let deadline = clients[client].step(
            event, at: clientNetwork.clock.reading(at: now), into: &out)
        if trace != nil { traceClient(client, event, out.effects) }
        if recorder != nil { recordClient(client, event, out.effects) }
        for position in out.effects.indices { perform(out.effects[position], client) }
        if transcript != nil { transcribe(client, event, out.effects) }
        out.removeAll()
        swap(&out, &clientOutbox)
        clientNetwork.scheduleWake(client, deadline, in: &environment)
        // Test the number first, because the pattern match copies the client.
        if imageClients.contains(client), case .images(let user) = clients[client] {
            for stored in user.confirmations { check(stored) }
        }
    }

    /// A follower names the leader when it answers a change.
    private mutating func hintAtLeader(with event: ClientEvent, _ client: Int) {
        guard case .message(.answered(let answer)) = event, !answer.isQuery else { return }
        let host = clientNetwork.links[client].host
        guard let leader = nodes[host].base.raft.leader, leader != simNodes[host].id else { return }
        clients[client].onLeaderHint(leader)
    }

    private mutating func perform(_ effect: ClientEffect, _ client: Int) {
        switch effect {
        case .connect(let node):
            // Otherwise a client that was never satisfied would reconnect.
            guard phase != .leaving else { return }
            let host = route(client, dialing: Int(node.rawValue) - 1)
            clientNetwork.connect(
                client, to: host, speaksHTTP: clients[client].speaksHTTP, in: &environment)
        case .disconnect: clientNetwork.disconnect(client, in: &environment)
        case .request(let request): send(request, client)
        case .pauseReading(let pauses): clientNetwork.pauseReading(pauses, client, in: &environment)
        case .record(let observation):
            if client < options.load.scripted { observations?.append((client, observation)) }
            if remoteClusters != nil {
                remoteClusters?.observations.append((client, observation))
                return
            }
            guard recovery == nil || observeDuringRecovery(observation, of: client) else { return }
            do throws(Violation) {
                try checkers.observed(
                    ClientID(client), observation, at: Instant(nanoseconds: now))
            } catch {
                fail(error)
            }
        }
    }

    func takesPart(_ client: Int) -> Bool { !clientNetwork.links[client].isMuted }

    private mutating func send(_ request: ClientRequest, _ client: Int) {
        guard clientNetwork.links[client].state == .open else { return }
        guard clientNetwork.links[client].http == nil else { return sendHTTP(request, client) }
        guard clientNetwork.links[client].webSocket == nil else {
            return sendWebSocketRequest(request, client)
        }
        clientNetwork.sendAsValue(request, client, in: &environment)
    }

    /// The host that a client reaches when it dials `host`, as if through a skewed load balancer.
    ///
    /// A hot spot draws most clients to one node, where their commands share entries, and so does a
    /// learner. If that node lags, half of them must be elsewhere, to make the changes that it
    /// misses.
    private mutating func route(_ client: Int, dialing host: Int) -> Int {
        let lags = options.load.lagPeriod > .zero
        let isLearner =
            options.load.replacementAt > .zero
            && nodes[Load.busyHost].learners.contains(simNodes[Load.busyHost].id)
        guard lags || isLearner || options.load.hasHotSpot, phase == .chaos,
            client >= options.load.scripted
        else { return host }
        let elsewhere = host == Load.busyHost ? simNodes.count - 1 : host
        if clients[client].user == BallastWorkload.user { return elsewhere }
        guard clientNetwork[streamOf: client].chance(2, in: 3) else { return host }
        // Services alternate between clients, so odd and even numbers would separate them.
        let isElsewhere = lags && (client - options.load.scripted).nonzeroBitCount % 2 == 1
        return isElsewhere ? elsewhere : Load.busyHost
    }
}
