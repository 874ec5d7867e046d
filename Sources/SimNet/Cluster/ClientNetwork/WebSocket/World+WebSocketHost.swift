// The host's end of a WebSocket. It is a `Conversation`, like that of an HTTP connection, so this
// file has only what differs.
// Changes the port and the link in `clientNetwork`, steps the conversation and schedules events.
// May fail the run.
extension World {

    func isWebSocket(_ connection: ConnectionID, _ host: Int) -> Bool {
        clientNetwork.ports[host].http[connection]?.session != nil
    }

    func isOpenWebSocket(_ connection: ConnectionID, _ host: Int) -> Bool {
        clientNetwork.ports[host].http[connection]?.conversation.status.isOpen == true
    }

    /// Returns false for an event that is the same as over HTTP.
    mutating func handleWebSocket(_ event: Scheduled, _ connection: ConnectionID, _ host: Int)
        -> Bool
    {
        guard isWebSocket(connection, host) else { return false }
        switch event.kind {
        case .clientBytes:
            let bytes = clientNetwork.takeBytes(event)
            stepHTTP(connection, host, .edge(.received(bytes)))
            checkRejected(bytes.count, connection, host)
        case .clientRequest:
            // See `ClientLink.frames`.
            let request = clientNetwork.takeRequest(event)
            guard isOpenWebSocket(connection, host) else { break }
            post(.toNode(.request(connection, request)), host)
        case .edgeTick:
            guard clientNetwork.ports[host].takeKeys(connection, at: now) else { return false }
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
            report(
                clientNetwork.ports[host].checkSession(connection) { (model) throws(Violation) in
                    try model.sessionAnswered(text)
                })
            clientNetwork.writeText(text, expecting: nil, connection, host, in: &environment)
        case .loadKeys:
            let time =
                now
                + clientNetwork.draw(client: client, .milliseconds(1), .milliseconds(80))
                .nanoseconds
            clientNetwork.ports[host].loadKeys(connection, until: time, in: &environment)
        case .backlog(let bytes) where isWebSocket(connection, host):
            post(.toNode(.backlog(connection, bytes: bytes)), host)
        case .edge(.opened), .edge(.closed): return isWebSocket(connection, host)
        case .edge(.refused) where isWebSocket(connection, host):
            // Only junk is refused. A client that has left may have sent some.
            return clientNetwork.links[client].epoch != connection.generation
                || clientNetwork.links[client].webSocket?.isGarbled == true
        default: return false
        }
        return true
    }

    /// Sends a message of the node, which bypasses the conversation.
    mutating func sendWebSocketMessage(
        _ message: ServerMessage, _ connection: ConnectionID, _ host: Int
    ) {
        guard let codecs = clientNetwork.codecs else { return }
        clientNetwork.writeText(
            codecs.encodeMessage(message), expecting: message, connection, host, in: &environment)
    }

    /// Counts the bytes that arrived. Once all the junk has arrived, the host must have rejected
    /// it.
    private mutating func checkRejected(_ count: Int, _ connection: ConnectionID, _ host: Int) {
        let client = Int(connection.slot)
        guard verdict == nil, clientNetwork.links[client].epoch == connection.generation else {
            return
        }
        clientNetwork[webSocketOf: client]?.arrived += count
        guard let wire = clientNetwork.links[client].webSocket, let end = wire.rejectionDueAt,
            wire.arrived >= end, isOpenWebSocket(connection, host)
        else { return }
        fail("edge", "the node accepts the junk of client \(client)")
    }
}
