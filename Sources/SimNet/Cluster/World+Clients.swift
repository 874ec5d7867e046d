/// A client's connection as the network sees it.
package struct ClientLink: Sendable {
    enum State: Equatable, Sendable {
        case closed
        case opening
        case open
    }

    var state = State.closed
    var host = 0
    /// Counts connections. The host uses it as the generation of the `ConnectionID`.
    package var epoch: UInt32 = 0
    /// Nothing reaches the host before this time, which keeps the stream in order.
    var toHost: Int64 = 0
    /// Nothing reaches the client before this time.
    var toClient: Int64 = 0
    var isReading = true
    /// The pool slots of replies that the client has not read.
    var waiting: [UInt32] = []
    var waitingBytes = 0
    /// A `backlog` event for the host is scheduled.
    var isBacklogScheduled = false
    /// The deadline for which a `clientWake` event is scheduled.
    package var scheduledWake = Instant.distantFuture
    var wakeEpoch: UInt32 = 0
    /// The client's end of a WebSocket connection in byte mode.
    var webSocket: WebSocketClientEnd?
    /// The client's end of an HTTP connection.
    var http: HTTPClientEnd?
    /// HTTP bytes that arrived while the client was not reading.
    var unread: [UInt8] = []
    /// Each request comes with a token of its own, as over HTTP.
    var hasTokenPerRequest = false
    /// The last token that the client has presented, if it may replace that on this connection.
    var token: Access?
    /// The client takes no part in the run.
    package var isMuted = false
    /// The random stream of this connection.
    var prng: Prng
}

// Clients and their connections.
extension World {
    // MARK: At the host

    /// Handles a client's event at a host.
    mutating func handleClient(_ event: Scheduled, _ host: Int, _ client: Int) {
        let isConnected = simNodes[host].connected[client] == event.epoch
        let connection = ConnectionID(slot: UInt32(client), generation: event.epoch)
        if handleWebSocket(event, connection, host) || handleHTTP(event, connection, host) {
            return
        }
        switch event.kind {
        case .clientConnect:
            guard simNodes[host].unreachableUntil <= now else {
                refuseClient(event)
                return
            }
            // The client may reconnect before the node learns that its old connection is gone.
            if simNodes[host].connected[client] != 0 {
                simNodes[host].vanishedConnections.append(
                    ConnectionID(
                        slot: UInt32(client), generation: simNodes[host].connected[client]))
            }
            simNodes[host].connected[client] = event.epoch
            if clientLinks[client].epoch == event.epoch {
                let time = arrivalAtClient(client)
                push(.clientOpened, at: time, other: client, epoch: event.epoch)
                guard clientLinks[client].http == nil else { return acceptHTTP(connection, host) }
                guard clientLinks[client].webSocket == nil else {
                    return acceptWebSocket(connection, host)
                }
            }
            announceConnection(connection, host)
        case .clientRequest:
            let request = requests.take(event.payload)
            if isConnected {
                presentToken(for: request, on: connection, host)
                if options.load.pipelines > 0, case .service(let sender) = clients[client] {
                    step(host, .job(connection, sender.handledJob))
                }
                deliver(host, .request(connection, request))
                probeAccess(request, of: client, host)
            }
        case .clientBytes: _ = segments.take(event.payload)
        case .clientGone where isConnected:
            simNodes[host].connected[client] = 0
            deliver(host, .disconnected(connection))
        case .clientGone where simNodes[host].vanishedConnections.contains(connection):
            simNodes[host].vanishedConnections.removeAll { $0 == connection }
            deliver(host, .disconnected(connection))
        case .backlog where isConnected && clientLinks[client].epoch == event.epoch:
            clientLinks[client].isBacklogScheduled = false
            step(host, .backlog(connection, bytes: clientLinks[client].waitingBytes))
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
        guard connection.generation > lastInheritedGeneration else { return }
        if case .serviceFailed(Images.number, _, let error) = message {
            quotaChecker.refused(with: error)
        }
        let client = Int(connection.slot)
        guard client < clientLinks.count else {
            fail("addressing", "\(simNodes[host].id) replies to connection \(client)")
            return
        }
        if simNodes[host].http[connection] != nil {
            return post(.toConversation(connection, .answer(message)), host)
        }
        guard simNodes[host].connected[client] == connection.generation,
            clientLinks[client].epoch == connection.generation
        else { return }
        push(
            .clientMessage, at: arrivalAtClient(client), other: client,
            payload: replies.put(message), epoch: connection.generation)
    }

    /// The node closes a connection. Messages that it sent before still arrive.
    mutating func close(_ connection: ConnectionID, _ reason: CloseReason, _ host: Int) {
        let client = Int(connection.slot)
        if simNodes[host].http[connection] != nil {
            return post(.toConversation(connection, .close(reason)), host)
        }
        simNodes[host].vanishedConnections.removeAll { $0 == connection }
        guard client < clientLinks.count, simNodes[host].connected[client] == connection.generation
        else { return }
        simNodes[host].connected[client] = 0
        guard clientLinks[client].epoch == connection.generation else { return }
        push(
            .clientClosed, at: arrivalAtClient(client), other: client,
            payload: UInt32(reason.code), epoch: connection.generation)
    }

    // MARK: At the client

    mutating func onClientEvent(_ event: Scheduled) {
        let client = Int(event.other)
        let isCurrent = clientLinks[client].epoch == event.epoch
        switch event.kind {
        case .clientWake:
            guard event.epoch == clientLinks[client].wakeEpoch else { return }
            clientLinks[client].scheduledWake = .distantFuture
            stepClient(client, .wake)
        case .clientOpened:
            guard isCurrent, clientLinks[client].state == .opening else { return }
            guard clientLinks[client].webSocket == nil else {
                beginHandshake(client)
                return
            }
            clientLinks[client].state = .open
            stepClient(client, .connected(simNodes[clientLinks[client].host].id))
        case .clientMessage:
            guard isCurrent, clientLinks[client].state == .open else {
                _ = replies.take(event.payload)
                return
            }
            guard clientLinks[client].isReading, clientLinks[client].waiting.isEmpty else {
                queueUnread(event.payload, client)
                return
            }
            stepClient(client, .message(replies.take(event.payload)))
        case .clientDrain where isCurrent && clientLinks[client].http != nil: drainResponse(client)
        case .clientDrain where isCurrent: drainWaiting(client)
        case .clientDrain: break
        case .serverBytes:
            let bytes = segments.take(event.payload)
            guard isCurrent, clientLinks[client].state != .closed else { return }
            guard clientLinks[client].http == nil else { return receiveResponse(bytes, client) }
            receiveAtClient(bytes, client)
        case .clientClosed:
            guard isCurrent, clientLinks[client].state != .closed else { return }
            endConnection(client)
            let code = UInt16(truncatingIfNeeded: event.payload)
            stepClient(client, .disconnected(code: code == 0 ? nil : code))
        default: preconditionFailure("\(event.kind) is not for a client")
        }
    }

    /// Queues a message that the client is not reading now, and reports the backlog to the host.
    mutating func queueUnread(_ reply: UInt32, _ client: Int) {
        clientLinks[client].waiting.append(reply)
        clientLinks[client].waitingBytes += replies.peek(reply).estimatedSize
        reportBacklog(client)
    }

    /// Schedules a report of the client's backlog to the host.
    mutating func reportBacklog(_ client: Int) {
        guard !clientLinks[client].isBacklogScheduled else { return }
        clientLinks[client].isBacklogScheduled = true
        push(
            .backlog, after: draw(client: client, .microseconds(10), .milliseconds(1)),
            host: clientLinks[client].host, other: client, epoch: clientLinks[client].epoch)
    }

    /// The client resumes reading, and receives queued messages until it pauses again.
    private mutating func drainWaiting(_ client: Int) {
        guard clientLinks[client].webSocket == nil else {
            if clientLinks[client].isReading { drainUnread(client) }
            return
        }
        let epoch = clientLinks[client].epoch
        while clientLinks[client].isReading, !clientLinks[client].waiting.isEmpty, verdict == nil {
            let reply = replies.take(clientLinks[client].waiting.removeFirst())
            clientLinks[client].waitingBytes -= reply.estimatedSize
            stepClient(client, .message(reply))
            guard clientLinks[client].epoch == epoch else { return }
        }
        reportBacklog(client)
    }

    /// Steps a client and performs its effects.
    mutating func stepClient(_ client: Int, _ event: ClientEvent) {
        digest.combine(UInt64(bitPattern: now) << 8 | 0x80 | UInt64(client))
        var out = Outbox<ClientEffect>()
        swap(&out, &clientOutbox)
        let deadline = clients[client].step(event, at: clientClock.reading(at: now), into: &out)
        if trace != nil { traceClient(client, event, out.effects) }
        if recorder != nil { recordClient(client, event, out.effects) }
        for position in out.effects.indices { perform(out.effects[position], client) }
        if transcript != nil { transcribe(client, event, out.effects) }
        out.removeAll()
        swap(&out, &clientOutbox)
        scheduleClientWake(client, deadline)
        // Test the number first, because the pattern match copies the client.
        if imageClients.contains(client), case .images(let user) = clients[client] {
            for stored in user.confirmations { check(stored) }
        }
    }

    /// Schedules the client's next wake-up.
    package mutating func scheduleClientWake(_ client: Int, _ deadline: Instant?) {
        guard let deadline, deadline < clientLinks[client].scheduledWake, takesPart(client)
        else { return }
        clientLinks[client].scheduledWake = deadline
        clientLinks[client].wakeEpoch &+= 1
        push(
            .clientWake, at: max(now, clientClock.time(of: deadline)), other: client,
            epoch: clientLinks[client].wakeEpoch)
    }

    private mutating func perform(_ effect: ClientEffect, _ client: Int) {
        switch effect {
        case .connect(let node):
            // Otherwise a client that was never satisfied would reconnect.
            if phase != .leaving { connect(client, route(client, dialing: Int(node.rawValue) - 1)) }
        case .disconnect: disconnect(client)
        case .request(let request): send(request, client)
        case .pauseReading(let pauses):
            guard clientLinks[client].isReading == pauses else { return }
            clientLinks[client].isReading = !pauses
            if pauses {
                statistics.count(.slowReader)
            } else if clientLinks[client].waitingBytes > 0 {
                push(.clientDrain, other: client, epoch: clientLinks[client].epoch)
            }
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

    func takesPart(_ client: Int) -> Bool { !clientLinks[client].isMuted }

    // MARK: Connections

    private mutating func connect(_ client: Int, _ host: Int) {
        precondition(simNodes.indices.contains(host), "a client connects to a member")
        if clientLinks[client].state != .closed { disconnect(client) }
        clientLinks[client].epoch &+= 1
        clientLinks[client].state = .opening
        clientLinks[client].host = host
        if clients[client].speaksHTTP {
            clientLinks[client].http = HTTPClientEnd()
        } else {
            clientLinks[client].webSocket = makeWebSocketEnd(client)
        }
        push(
            .clientConnect, at: arrivalAtHost(client), host: host, other: client,
            epoch: clientLinks[client].epoch)
    }

    /// The client closes its connection.
    mutating func disconnect(_ client: Int) {
        let link = clientLinks[client]
        guard link.state != .closed else { return }
        if simNodes[link.host].connected[client] == link.epoch, vanishes(client) {
            simNodes[link.host].connected[client] = 0
            simNodes[link.host].vanishedConnections.append(
                ConnectionID(slot: UInt32(client), generation: link.epoch))
            push(
                .clientGone, after: draw(client: client, .milliseconds(50), .seconds(9)),
                host: link.host, other: client, epoch: link.epoch)
        } else {
            push(
                .clientGone, at: arrivalAtHost(client), host: link.host, other: client,
                epoch: link.epoch)
        }
        endConnection(client)
    }

    /// Decides whether the client becomes unreachable before it can close its connection.
    private mutating func vanishes(_ client: Int) -> Bool {
        options.load.vanishes && phase == .chaos && client >= options.load.scripted
            && clientLinks[client].webSocket == nil && clientLinks[client].prng.chance(1, in: 2)
    }

    private mutating func send(_ request: ClientRequest, _ client: Int) {
        guard clientLinks[client].state == .open else { return }
        guard clientLinks[client].http == nil else { return sendHTTP(request, client) }
        guard clientLinks[client].webSocket == nil else {
            return sendWebSocketRequest(request, client)
        }
        sendAsValue(request, client)
    }

    /// Sends a request to the node without encoding it.
    mutating func sendAsValue(_ request: ClientRequest, _ client: Int) {
        push(
            .clientRequest, at: arrivalAtHost(client), host: clientLinks[client].host,
            other: client, payload: requests.put(request), epoch: clientLinks[client].epoch)
    }

    /// Closes the client's end. Nothing from this connection reaches it afterward.
    mutating func endConnection(_ client: Int) {
        clientLinks[client].state = .closed
        clientLinks[client].epoch &+= 1
        for reply in clientLinks[client].waiting { _ = replies.take(reply) }
        clientLinks[client].waiting.removeAll(keepingCapacity: true)
        clientLinks[client].waitingBytes = 0
        clientLinks[client].isBacklogScheduled = false
        clientLinks[client].webSocket = nil
        clientLinks[client].token = nil
        guard clientLinks[client].http != nil else { return }
        clientLinks[client].http = nil
        clientLinks[client].unread = []
        clientLinks[client].isReading = true
    }

    /// Tells a client that its connection attempt failed.
    mutating func refuseClient(_ event: Scheduled) {
        let client = Int(event.other)
        guard clientLinks[client].epoch == event.epoch else { return }
        push(
            .clientClosed, after: draw(client: client, .microseconds(100), .milliseconds(100)),
            other: client, epoch: event.epoch)
    }

    /// Drops a client's connection to a host. Both ends learn of it after a random delay of up to
    /// `within`.
    mutating func dropClient(_ client: Int, _ host: Int, code: UInt16, within: Interval) {
        let epoch = simNodes[host].connected[client]
        guard epoch != 0 else { return }
        let delay = draw(client: client, .zero, within)
        if clientLinks[client].epoch == epoch {
            push(
                .clientClosed, at: max(now + delay.nanoseconds, clientLinks[client].toClient),
                other: client, payload: UInt32(code), epoch: epoch)
        }
        push(
            .clientGone, at: max(now + delay.nanoseconds, clientLinks[client].toHost), host: host,
            other: client, epoch: epoch)
    }

    /// The time at which data sent now reaches the host.
    mutating func arrivalAtHost(_ client: Int) -> Int64 {
        let time = now + clientDelay(client)
        clientLinks[client].toHost = max(clientLinks[client].toHost, time)
        return clientLinks[client].toHost
    }

    /// The time at which data sent now reaches the client.
    mutating func arrivalAtClient(_ client: Int) -> Int64 {
        let time = now + clientDelay(client)
        clientLinks[client].toClient = max(clientLinks[client].toClient, time)
        return clientLinks[client].toClient
    }

    private mutating func clientDelay(_ client: Int) -> Int64 {
        options.latency.nanoseconds
            + Int64(clientLinks[client].prng.below(UInt64(options.jitter.nanoseconds) + 1))
    }
}
