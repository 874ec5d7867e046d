// Steps the conversations of clients that exchange real HTTP bytes with their node.
extension World {
    // MARK: The client's end

    mutating func sendHTTP(_ request: ClientRequest, _ client: Int) {
        guard let codecs = clientNetwork.codecs?.http,
            clientNetwork.links[client].http?.isHalfClosed == false
        else { return }
        let access =
            options.load.tokens
            ? drawAccess(for: request, client, clientNetwork.links[client].host) : nil
        if !clientNetwork.sendHTTP(request, access, client, codecs, in: &environment) {
            fail("codec", "a client cannot send over HTTP: \(request)")
        }
    }

    mutating func receiveResponse(_ bytes: [UInt8], _ client: Int) {
        do throws(HTTPClientEnd.UnexpectedResponse) {
            guard let answer = try clientNetwork.receiveResponse(bytes, client, in: &environment)
            else { return }
            stepClient(client, .message(answer))
        } catch {
            fail("codec", "client \(client): \(error.text)")
        }
    }

    /// The client resumes reading.
    mutating func drainResponse(_ client: Int) {
        let bytes = clientNetwork.takeUnreadResponse(client, in: &environment)
        if !bytes.isEmpty { receiveResponse(bytes, client) }
    }

    // MARK: The host's end

    /// Handles an event at the host's end of an HTTP connection; false if there is no such
    /// connection.
    mutating func handleHTTP(_ event: Scheduled, _ connection: ConnectionID, _ host: Int) -> Bool {
        guard clientNetwork.ports[host].http[connection] != nil else { return false }
        switch event.kind {
        case .clientBytes:
            stepHTTP(connection, host, .edge(.received(clientNetwork.takeBytes(event))))
        case .clientGone:
            // Writing to a client that is gone results in a reset.
            let hadEnded = clientNetwork.ports[host].endStream(connection)
            stepHTTP(connection, host, .edge(hadEnded ? .reset : .endOfStream))
        case .backlog:
            stepHTTP(connection, host, .unread(bytes: clientNetwork.takeBacklog(connection)))
        case .edgeTick where event.payload == environment.hosts[host].processEpoch:
            if clientNetwork.ports[host].onTick(connection, in: &environment) {
                stepHTTP(connection, host, .edge(.tick))
            }
        default: break
        }
        return true
    }

    /// Steps a conversation and performs its effects.
    mutating func stepHTTP(_ connection: ConnectionID, _ host: Int, _ event: ConversationEvent) {
        guard let codecs = clientNetwork.codecs else {
            return
        }
        var codec = HostCodec(codecs: codecs, requiresTokens: options.load.tokens)
        if case let resumedAt = environment.hosts[host].busyUntil, resumedAt > 0 {
            let link = Int(connection.slot)
            codec.lastPauseEnd = Instant(nanoseconds: resumedAt)
            codec.hasClientHungUp =
                clientNetwork.links[link].epoch != connection.generation
                || clientNetwork.links[link].http?.isHalfClosed == true
        }
        guard clientNetwork.ports[host].step(connection, event, by: codec, at: now) else { return }
        var index = 0
        while verdict == nil,
            let effects = clientNetwork.ports[host].http[connection]?.outbox.effects,
            index < effects.count
        {
            perform(effects[index], connection, host)
            index += 1
        }
        if clientNetwork.ports[host].endStep(connection, &environment.statistics) {
            let client = Int(connection.slot)
            push(
                .backlog,
                after: clientNetwork.draw(client: client, .microseconds(10), .milliseconds(1)),
                host: host, other: client, epoch: connection.generation)
        }
        clientNetwork.ports[host].scheduleTick(connection, in: &environment)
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
            stepHTTP(connection, host, .verified(!clientNetwork[streamOf: client].chance(1, in: 4)))
        case .disconnected: post(.toNode(.disconnected(connection)), host)
        case .awaitAnswers:
            push(
                .clientGone, after: .microseconds(50), host: host, other: client,
                epoch: connection.generation)
        case .edge(.write(let bytes)):
            clientNetwork.write(bytes, connection, host, in: &environment)
        case .edge(.disconnect), .edge(.endOutput), .abort:
            clientNetwork.hangUp(connection, in: &environment)
        // A timeout is legitimate, because the request's bytes may have been delayed.
        case .edge(.refused(.requestTimeout)): break
        case .backlog, .queryNode, .repair, .edge, .sessionAccess, .loadKeys, .submit,
            .afterAnswers, .sendText:
            fail("codec", "a well-behaved client is answered with \(effect)")
        }
    }

    // MARK: Between a conversation and its node

    /// Delivers a message now, or with the host's next batch.
    mutating func post(_ message: ConversationMessage, _ host: Int) {
        if !clientNetwork.postpones(message, host, in: &environment) { dispatch(message, host) }
    }

    /// Delivers the late batch.
    mutating func onMessageBatch(_ host: Int) {
        let processEpoch = environment.hosts[host].processEpoch
        for message in clientNetwork.ports[host].takeBatch()
        where environment.hosts[host].processEpoch == processEpoch && verdict == nil {
            dispatch(message, host)
        }
        if clientNetwork.ports[host].endBatch() {
            clientNetwork.scheduleBatch(host, in: &environment)
        }
    }

    private mutating func dispatch(_ message: ConversationMessage, _ host: Int) {
        switch message {
        case .toNode(let event):
            deliver(host, event)
            if case .request(let connection, let request) = event {
                probeAccess(request, of: Int(connection.slot), host)
            }
        case .fromSession(let connection, let event):
            report(
                clientNetwork.ports[host].checkSession(connection) { (model) throws(Violation) in
                    try model.nodeReceived(event)
                })
            dispatch(.toNode(event), host)
        case .echo(let connection, let event): post(.toConversation(connection, event), host)
        case .toConversation(let connection, .answer(let answer))
        where isOpenWebSocket(connection, host):
            sendWebSocketMessage(answer, connection, host)
        case .toConversation(let connection, let event): stepHTTP(connection, host, event)
        }
    }
}
