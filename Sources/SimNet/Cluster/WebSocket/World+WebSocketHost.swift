// The host's end of a WebSocket. It is a `Conversation`, like that of an HTTP connection, so this
// file has only what differs.
extension World {
    /// A client has connected to a host's chat port.
    mutating func acceptWebSocket(_ connection: ConnectionID, _ host: Int) {
        var limits = EdgeLimits()
        limits.pingInterval = options.pingInterval
        limits.pongTimeout = options.pingInterval * 4 / 5
        limits.maximumAnonymousMessages = SessionModel.maxAnonymousMessages
        limits.allowsCompression = true
        var end = HTTPServerEnd(
            conversation: Conversation(
                kind: .webSocket, limits: limits, at: Instant(nanoseconds: now)))
        end.session = SessionModel(requiresTokens: options.load.tokens)
        simNodes[host].http[connection] = end
        scheduleHTTPTick(connection, host)
    }

    func isWebSocket(_ connection: ConnectionID, _ host: Int) -> Bool {
        simNodes[host].http[connection]?.session != nil
    }

    func isOpenWebSocket(_ connection: ConnectionID, _ host: Int) -> Bool {
        simNodes[host].http[connection]?.conversation.status.isOpen == true
    }

    /// Returns false for an event that is the same as over HTTP.
    mutating func handleWebSocket(_ event: Scheduled, _ connection: ConnectionID, _ host: Int)
        -> Bool
    {
        guard isWebSocket(connection, host) else { return false }
        switch event.kind {
        case .clientBytes:
            let bytes = segments.take(event.payload)
            stepHTTP(connection, host, .edge(.received(bytes)))
            checkRejected(bytes.count, connection, host)
        case .clientRequest:
            // See `sendWebSocketRequest`.
            let request = requests.take(event.payload)
            guard isOpenWebSocket(connection, host) else { break }
            post(.toNode(.request(connection, request)), host)
        case .edgeTick where simNodes[host].http[connection]?.keysArriveAt ?? .max <= now:
            simNodes[host].http[connection]?.keysArriveAt = nil
            stepHTTP(connection, host, .resume)
        default: return false
        }
        return true
    }

    /// Returns false for an effect that is the same as over HTTP.
    mutating func performWebSocket(
        _ effect: ConversationEffect, _ connection: ConnectionID, _ host: Int
    ) -> Bool {
        let client = Int(connection.slot)
        switch effect {
        case .sessionAccess(let access):
            post(.fromSession(connection, .access(connection, access, lasts: true)), host)
        case .submit(let request):
            post(.fromSession(connection, .request(connection, request)), host)
        case .afterAnswers(let event): post(.echo(connection, event), host)
        case .sendText(let text):
            checkSession(connection, host) { (model) throws(Violation) in
                try model.sessionAnswered(text)
            }
            write(text, expecting: nil, connection, host)
        case .loadKeys:
            let time = now + draw(client: client, .milliseconds(1), .milliseconds(80)).nanoseconds
            simNodes[host].http[connection]?.keysArriveAt = time
            push(
                .edgeTick, at: time, host: host, other: client,
                payload: environment.hosts[host].processEpoch, epoch: connection.generation)
        case .backlog(let bytes) where isWebSocket(connection, host):
            post(.toNode(.backlog(connection, bytes: bytes)), host)
        case .edge(.opened), .edge(.closed): return isWebSocket(connection, host)
        case .edge(.refused) where isWebSocket(connection, host):
            // Only junk is refused. A client that has left may have sent some.
            return clientLinks[client].epoch != connection.generation
                || clientLinks[client].webSocket?.isGarbled == true
        default: return false
        }
        return true
    }

    /// Sends a message of the node, which bypasses the conversation.
    mutating func sendWebSocketMessage(
        _ message: ServerMessage, _ connection: ConnectionID, _ host: Int
    ) {
        guard let codecs else { return }
        write(codecs.encodeMessage(message), expecting: message, connection, host)
    }

    private mutating func write(
        _ text: [UInt8], expecting message: ServerMessage?, _ connection: ConnectionID, _ host: Int
    ) {
        let client = Int(connection.slot)
        guard clientLinks[client].epoch == connection.generation else { return }
        clientLinks[client].webSocket?.expected.append(message)
        sendHTTP(WebSocketFrame.encoded(.text, text), connection, host)
    }

    /// Runs a check of the connection's model, unless the connection has ended.
    mutating func checkSession(
        _ connection: ConnectionID, _ host: Int,
        _ check: (inout SessionModel) throws(Violation) -> Void
    ) {
        guard var model = simNodes[host].http[connection]?.session.take() else { return }
        do throws(Violation) { try check(&model) } catch { fail(error) }
        simNodes[host].http[connection]?.session = model
    }
}
