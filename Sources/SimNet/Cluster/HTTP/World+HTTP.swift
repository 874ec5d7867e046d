/// The host's end of an HTTP connection. It may outlive the client's end.
struct HTTPServerEnd: Sendable {
    var conversation: Conversation
    /// The conversation's pending effects, in order.
    var outbox = Outbox<ConversationEffect>()
    var isPerforming = false
    /// The deadline for which a tick is scheduled.
    var scheduledTick = Instant.distantFuture
    /// The host has received the end of the client's stream.
    var hasEnded = false
    /// What a WebSocket's client has sent; nil on the HTTP port.
    var session: SessionModel?
    /// When the keys arrive that a WebSocket's token waits for.
    var keysArriveAt: Int64?
}

// Clients that exchange real HTTP bytes with their node.
extension World {
    // MARK: The client's end

    mutating func sendHTTP(_ request: ClientRequest, _ client: Int) {
        guard let codecs = codecs?.http, clientLinks[client].http?.isHalfClosed == false else {
            return
        }
        if options.load.tokens {
            let access = drawAccess(for: request, client, clientLinks[client].host)
            clientLinks[client].http?.access = access
        }
        guard let (encoded, replies) = clientLinks[client].http?.send(request, codecs) else {
            return fail("codec", "a client cannot send over HTTP: \(request)")
        }
        var bytes = encoded
        let isImage = if case .images = request { true } else { false }
        // Images are queried with HEAD, and the parser has one mode for all pending responses.
        let isUploader = if case .images = clients[client] { true } else { false }
        if !isUploader, clientLinks[client].prng.chance(1, in: 4) {
            bytes += clientLinks[client].http?.pipelineProxied(codecs) ?? []
        }
        for segment in World.split(bytes, &clientLinks[client].prng, &environment.statistics) {
            push(
                .clientBytes, at: arrivalAtHost(client), host: clientLinks[client].host,
                other: client, payload: segments.put(segment), epoch: clientLinks[client].epoch)
        }
        for reply in replies {
            push(
                .clientMessage, other: client, payload: self.replies.put(reply),
                epoch: clientLinks[client].epoch)
        }
        if isImage { return }
        // Some clients half-close the connection and then only read.
        if phase == .chaos, clientLinks[client].prng.chance(1, in: 40) {
            clientLinks[client].http?.isHalfClosed = true
            push(
                .clientGone, at: arrivalAtHost(client), host: clientLinks[client].host,
                other: client, epoch: clientLinks[client].epoch)
        }
        // Some leave the response unread for a while.
        if phase == .chaos, clientLinks[client].prng.chance(1, in: 40) {
            clientLinks[client].isReading = false
            push(
                .clientDrain, after: draw(client: client, .milliseconds(1), .seconds(3)),
                other: client, epoch: clientLinks[client].epoch)
        }
    }

    mutating func receiveResponse(_ bytes: [UInt8], _ client: Int) {
        guard clientLinks[client].isReading else {
            clientLinks[client].unread += bytes
            clientLinks[client].waitingBytes += bytes.count
            return reportBacklog(client)
        }
        guard let codecs = codecs?.http else { return }
        do throws(HTTPClientEnd.UnexpectedResponse) {
            guard let answer = try clientLinks[client].http?.receive(bytes, codecs) else { return }
            stepClient(client, .message(answer))
        } catch {
            fail("codec", "client \(client): \(error.text)")
        }
    }

    /// The client resumes reading.
    mutating func drainResponse(_ client: Int) {
        clientLinks[client].isReading = true
        let bytes = clientLinks[client].unread
        clientLinks[client].unread = []
        clientLinks[client].waitingBytes = 0
        reportBacklog(client)
        if !bytes.isEmpty { receiveResponse(bytes, client) }
    }

    // MARK: The host's end

    /// A client has connected to a host's HTTP port.
    mutating func acceptHTTP(_ connection: ConnectionID, _ host: Int) {
        var limits = EdgeLimits()
        limits.http.streamsPatches = true
        limits.maximumUnreadBytes = 200 << Int(connection.generation % 4)
        simNodes[host].http[connection] = HTTPServerEnd(
            conversation: Conversation(kind: .http, limits: limits, at: Instant(nanoseconds: now)))
        scheduleHTTPTick(connection, host)
    }

    /// Handles an event at the host's end of an HTTP connection; false if there is no such
    /// connection.
    mutating func handleHTTP(_ event: Scheduled, _ connection: ConnectionID, _ host: Int) -> Bool {
        guard let end = simNodes[host].http[connection] else { return false }
        let client = Int(event.other)
        let isCurrent = clientLinks[client].epoch == event.epoch
        switch event.kind {
        case .clientBytes:
            stepHTTP(connection, host, .edge(.received(segments.take(event.payload))))
        case .clientGone:
            // Writing to a client that is gone results in a reset.
            simNodes[host].http[connection]?.hasEnded = true
            stepHTTP(connection, host, .edge(end.hasEnded ? .reset : .endOfStream))
        case .backlog:
            if isCurrent { clientLinks[client].isBacklogScheduled = false }
            let unread = isCurrent ? clientLinks[client].waitingBytes : 0
            stepHTTP(connection, host, .unread(bytes: unread))
        case .edgeTick where event.payload == environment.hosts[host].processEpoch:
            simNodes[host].http[connection]?.scheduledTick = .distantFuture
            if let due = end.conversation.status.deadline, due.nanoseconds <= now {
                stepHTTP(connection, host, .edge(.tick))
            } else {
                scheduleHTTPTick(connection, host)
            }
        default: break
        }
        return true
    }

    /// Steps a conversation and performs its effects.
    mutating func stepHTTP(_ connection: ConnectionID, _ host: Int, _ event: ConversationEvent) {
        guard let codecs, var end = simNodes[host].http.removeValue(forKey: connection) else {
            return
        }
        var codec = HostCodec(codecs: codecs, requiresTokens: options.load.tokens)
        if case let resumedAt = environment.hosts[host].busyUntil, resumedAt > 0 {
            let link = Int(connection.slot)
            codec.lastPauseEnd = Instant(nanoseconds: resumedAt)
            codec.hasClientHungUp =
                clientLinks[link].epoch != connection.generation
                || clientLinks[link].http?.isHalfClosed == true
        }
        end.conversation.step(event, at: Instant(nanoseconds: now), by: codec, into: &end.outbox)
        let isReentrant = end.isPerforming
        end.isPerforming = true
        simNodes[host].http[connection] = end
        // In a reentrant call, the loop of the outer call performs the new effects.
        guard !isReentrant else { return }
        var index = 0
        while verdict == nil, let effects = simNodes[host].http[connection]?.outbox.effects,
            index < effects.count
        {
            perform(effects[index], connection, host)
            index += 1
        }
        guard var end = simNodes[host].http[connection] else { return }
        statistics.count(end.outbox.marks)
        // After `abort`, the driver closes the socket without another step.
        let isAborted = end.outbox.effects.contains { if case .abort = $0 { true } else { false } }
        let isFinished = isAborted || end.conversation.status.isFinished
        end.outbox.removeAll()
        end.isPerforming = false
        simNodes[host].http[connection] = isFinished ? nil : end
        let client = Int(connection.slot)
        if isFinished, simNodes[host].connected[client] == connection.generation {
            simNodes[host].connected[client] = 0
        }
        if end.conversation.status.wantsFlushReport {
            push(
                .backlog, after: draw(client: client, .microseconds(10), .milliseconds(1)),
                host: host, other: client, epoch: connection.generation)
        }
        scheduleHTTPTick(connection, host)
    }

    mutating func scheduleHTTPTick(_ connection: ConnectionID, _ host: Int) {
        guard let end = simNodes[host].http[connection], let due = end.conversation.status.deadline,
            due < end.scheduledTick
        else { return }
        simNodes[host].http[connection]?.scheduledTick = due
        push(
            .edgeTick, at: max(now, due.nanoseconds), host: host, other: Int(connection.slot),
            payload: environment.hosts[host].processEpoch, epoch: connection.generation)
    }

    private mutating func perform(
        _ effect: ConversationEffect, _ connection: ConnectionID, _ host: Int
    ) {
        let client = Int(connection.slot)
        guard environment.hosts[host].status == .up, !performWebSocket(effect, connection, host)
        else { return }
        switch effect {
        case .connected: post(.toNode(.connected(connection)), host)
        case .access(let access): post(.toNode(.access(connection, access, lasts: false)), host)
        case .job(let lease): post(.toNode(.job(connection, lease)), host)
        case .sendRequest(let request): post(.toNode(.request(connection, request)), host)
        case .forward(let request):
            if let sent = request.nodeRequest { perform(.sendRequest(sent), connection, host) }
        case .piece(let bytes):
            // A live node hashes only short pieces at once.
            let piece = ImageRequest.piece(
                bytes, hash: bytes.count < 32 ? imageHash(of: bytes) : [])
            post(.toNode(.request(connection, .images(piece))), host)
        // One upload in four with a checksum has the wrong one.
        case .verify:
            stepHTTP(connection, host, .verified(!clientLinks[client].prng.chance(1, in: 4)))
        case .disconnected: post(.toNode(.disconnected(connection)), host)
        case .awaitAnswers:
            push(
                .clientGone, after: .microseconds(50), host: host, other: client,
                epoch: connection.generation)
        case .edge(.write(let bytes)): sendHTTP(bytes, connection, host)
        case .edge(.disconnect), .edge(.endOutput), .abort:
            guard clientLinks[client].epoch == connection.generation else { return }
            push(
                .clientClosed, at: arrivalAtClient(client), other: client,
                epoch: connection.generation)
        // A timeout is legitimate, because the request's bytes may have been delayed.
        case .edge(.refused(.requestTimeout)): break
        case .backlog, .queryNode, .repair, .edge, .sessionAccess, .loadKeys, .submit,
            .afterAnswers, .sendText:
            fail("codec", "a well-behaved client is answered with \(effect)")
        }
    }

    mutating func sendHTTP(_ bytes: [UInt8], _ connection: ConnectionID, _ host: Int) {
        let client = Int(connection.slot)
        guard clientLinks[client].epoch == connection.generation else {
            return push(
                .clientGone, after: draw(client: client, .microseconds(100), .milliseconds(5)),
                host: host, other: client, epoch: connection.generation)
        }
        for segment in World.split(bytes, &clientLinks[client].prng, &environment.statistics) {
            push(
                .serverBytes, at: arrivalAtClient(client), other: client,
                payload: segments.put(segment), epoch: connection.generation)
        }
    }
}
