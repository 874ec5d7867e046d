// Steps a client with what it reads from its WebSocket, and sends what it asks for.
// Changes the client and its link in `clientNetwork`. May fail the run.
extension World {
    // MARK: Sending

    /// The connection is established, and the client requests the upgrade.
    mutating func beginHandshake(_ client: Int) {
        guard
            let bytes = clientNetwork.links[client].webSocket?.handshake(
                needsTokens: options.load.tokens),
            !injectJunk(client, isHandshake: true)
        else { return }
        clientNetwork.sendOnWebSocket(bytes, client, in: &environment)
    }

    mutating func sendWebSocketRequest(_ request: ClientRequest, _ client: Int) {
        guard let codecs = clientNetwork.codecs,
            clientNetwork.links[client].webSocket?.isGarbled == false,
            !injectJunk(client, isHandshake: false)
        else { return }
        var isSent = false
        clientNetwork.sendFrames(client, in: &environment) { link, conditions, session in
            let frames = link.frames(of: request, codecs, conditions, &session)
            isSent = frames.hasRequest
            return frames.bytes
        }
        if !isSent { clientNetwork.sendAsValue(request, client, in: &environment) }
    }

    /// Sometimes sends junk in place of a request or a handshake; returns true if it did.
    private mutating func injectJunk(_ client: Int, isHandshake: Bool) -> Bool {
        guard let junk = clientNetwork.sendJunk(client, isHandshake: isHandshake, in: &environment)
        else { return false }
        note { _ in "client \(client) sends junk: \(junk)" }
        return true
    }

    // MARK: Reading

    mutating func receiveAtClient(_ bytes: [UInt8], _ client: Int) {
        guard clientNetwork.links[client].webSocket != nil else { return }
        if clientNetwork.links[client].state == .opening {
            // The response to junk is not a handshake response.
            guard clientNetwork.links[client].webSocket?.isGarbled == false else { return }
            readHandshakeResponse(bytes, client)
        } else {
            guard !clientNetwork.keepsUnread(bytes, client, in: &environment) else { return }
            clientNetwork[webSocketOf: client]?.parser.feed(bytes)
        }
        readMessages(client)
    }

    /// The client reads the bytes that arrived while it was not reading.
    mutating func drainUnread(_ client: Int) {
        if clientNetwork.feedUnread(client, in: &environment) { readMessages(client) }
    }

    private mutating func readHandshakeResponse(_ bytes: [UInt8], _ client: Int) {
        do throws(Violation) {
            guard try clientNetwork[webSocketOf: client]?.readHandshakeResponse(bytes) == true
            else { return }
        } catch {
            return fail(error)
        }
        clientNetwork.open(client)
        if options.load.tokens {
            let sender = clients[client]
            let rooms = clientNetwork.settings.rooms
            clientNetwork.sendFrames(client, in: &environment) {
                $0.firstFrames(for: sender, rooms: rooms, $1, &$2)
            }
        }
        stepClient(client, .connected(simNodes[clientNetwork.links[client].host].id))
    }

    private mutating func readMessages(_ client: Int) {
        let epoch = clientNetwork.links[client].epoch
        while verdict == nil, clientNetwork.links[client].epoch == epoch,
            clientNetwork.links[client].state == .open
        {
            let input: WebSocketParser.Input?
            do throws(WebSocketError) {
                input = try clientNetwork[webSocketOf: client]?.parser.next()
            } catch {
                fail("codec", "cannot parse a node's frames: \(error)")
                return
            }
            guard let input else { return }
            switch input {
            case .text(let text): read(text, client)
            case .close(let code, _):
                clientNetwork.disconnect(client, in: &environment)
                stepClient(client, .disconnected(code: code?.rawValue))
            case .ping(let payload):
                if clientNetwork.links[client].webSocket?.isGarbled == false {
                    clientNetwork.sendFrames(client, in: &environment) { link, _, _ in
                        link.maskedFrame(.pong, payload)
                    }
                }
            case .pong, .binary, .compressed: break
            }
        }
    }

    private mutating func read(_ text: [UInt8], _ client: Int) {
        let codecs = clientNetwork.codecs
        let message: ServerMessage?
        do throws(Violation) {
            message = try clientNetwork[webSocketOf: client]?.read(text, codecs)
        } catch {
            return fail(error)
        }
        guard let message, let codecs else { return }
        // A client that only listens changes its token too.
        if clientNetwork[streamOf: client].chance(1, in: 4) {
            clientNetwork.sendFrames(client, in: &environment) {
                $0.drawOtherFrames(codecs, $1, &$2)
            }
        }
        stepClient(client, .message(message))
    }
}
