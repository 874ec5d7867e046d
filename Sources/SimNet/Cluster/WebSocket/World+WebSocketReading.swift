/// The client's end of a WebSocket connection.
struct WebSocketClientEnd: Sendable {
    /// The handshake key; nil once the handshake is complete.
    var key: String?
    /// The client is a web page that the node allows.
    let isPage: Bool
    /// The client offers compression, and compresses some of its messages.
    let compresses: Bool
    var parser = WebSocketParser(role: .client, maximumMessageBytes: 1 << 24)
    /// The bytes of the handshake response received so far.
    var handshakeResponse: [UInt8] = []
    /// Bytes that arrived while the client was not reading.
    var unread: [UInt8] = []
    /// Messages that the host sent and the client has not read yet, oldest first. Nil stands for an
    /// answer of the session, which `SessionModel` checks.
    var expected: [ServerMessage?] = []
    /// The client sent junk, so nothing that it sends afterward can be parsed.
    var isGarbled = false
    /// How many bytes the client sent, and how many of them reached the host's end.
    var sent = 0
    var arrived = 0
    /// The host must have rejected the connection once this many bytes have arrived; nil if no
    /// rejection is due.
    var rejectionDueAt: Int?
}

// What a client reads from its WebSocket.
extension World {
    /// Creates the client's end of a new connection; nil outside byte mode.
    mutating func makeWebSocketEnd(_ client: Int) -> WebSocketClientEnd? {
        guard options.bytes, let codecs, codecs.session != nil || !options.load.tokens else {
            return nil
        }
        return WebSocketClientEnd(
            key: WebSocketHandshake.key(drawing: &clientLinks[client].prng),
            isPage: clients[client].isChat && clientLinks[client].prng.chance(1, in: 2),
            compresses: codecs.session != nil && clientLinks[client].prng.chance(1, in: 4))
    }

    mutating func receiveAtClient(_ bytes: [UInt8], _ client: Int) {
        guard clientLinks[client].webSocket != nil else { return }
        let isOpening = clientLinks[client].state == .opening
        if !isOpening, !clientLinks[client].isReading || !clientLinks[client].waiting.isEmpty {
            clientLinks[client].webSocket?.unread.append(contentsOf: bytes)
            clientLinks[client].waitingBytes += bytes.count
            reportBacklog(client)
            return
        }
        if isOpening {
            // The response to junk is not a handshake response.
            guard clientLinks[client].webSocket?.isGarbled == false else { return }
            readHandshakeResponse(bytes, client)
        } else {
            clientLinks[client].webSocket?.parser.feed(bytes)
        }
        readMessages(client)
    }

    /// The client reads the bytes that arrived while it was not reading.
    mutating func drainUnread(_ client: Int) {
        guard let unread = clientLinks[client].webSocket?.unread, !unread.isEmpty else { return }
        clientLinks[client].webSocket?.unread = []
        clientLinks[client].waitingBytes = 0
        clientLinks[client].webSocket?.parser.feed(unread)
        reportBacklog(client)
        readMessages(client)
    }

    /// Checks that a client reads exactly what the host sent, in order.
    private mutating func read(_ text: [UInt8], _ client: Int) {
        guard let next = clientLinks[client].webSocket?.expected.first else {
            return fail("codec", "a client reads \(String(decoding: text, as: UTF8.self)) twice")
        }
        clientLinks[client].webSocket?.expected.removeFirst()
        guard let expected = next else { return }
        guard let message = codecs?.decodeMessage(text) else {
            return fail("codec", "a client cannot read \(String(decoding: text, as: UTF8.self))")
        }
        guard message.normalized == expected.normalized else {
            return fail("codec", "a client reads \(message), but the node sent \(expected)")
        }
        // A client that only listens changes its token too.
        if clientLinks[client].prng.chance(1, in: 4) { sendToHost(client, drawOtherFrames(client)) }
        stepClient(client, .message(message))
    }

    private mutating func readHandshakeResponse(_ bytes: [UInt8], _ client: Int) {
        guard var wire = clientLinks[client].webSocket, let key = wire.key else { return }
        wire.handshakeResponse.append(contentsOf: bytes)
        do throws(HTTP1Error) {
            if let reply = try UpgradeReply.read(wire.handshakeResponse) {
                guard
                    WebSocketHandshake.accepts(reply, key: key, offeredCompression: wire.compresses)
                else {
                    fail("codec", "a handshake is refused: \(reply.status)")
                    return
                }
                wire.key = nil
                wire.handshakeResponse = []
                wire.parser.feed(reply.rest)
            }
        } catch {
            fail("codec", "cannot parse a handshake response: \(error)")
        }
        clientLinks[client].webSocket = wire
        guard wire.key == nil else { return }
        clientLinks[client].state = .open
        authenticate(client)
        stepClient(client, .connected(simNodes[clientLinks[client].host].id))
    }

    private mutating func readMessages(_ client: Int) {
        let epoch = clientLinks[client].epoch
        while verdict == nil, clientLinks[client].epoch == epoch,
            clientLinks[client].state == .open
        {
            let input: WebSocketParser.Input?
            do throws(WebSocketError) {
                input = try clientLinks[client].webSocket?.parser.next()
            } catch {
                fail("codec", "cannot parse a node's frames: \(error)")
                return
            }
            guard let input else { return }
            switch input {
            case .text(let text): read(text, client)
            case .close(let code, _):
                disconnect(client)
                stepClient(client, .disconnected(code: code?.rawValue))
            case .ping(let payload):
                if clientLinks[client].webSocket?.isGarbled == false {
                    sendToHost(client, maskedFrame(.pong, payload, client))
                }
            case .pong, .binary, .compressed: break
            }
        }
    }
}

extension ServerMessage {
    /// The message without the fields that the chat protocol omits or fills in itself: a room's
    /// creator and description, the clusters that answered a room list, and the reason for a failed
    /// deletion. `forbidden` has the same code as `unauthorized`.
    var normalized: ServerMessage {
        switch self {
        case .chat(.roomCreated(var room, let at, let members)):
            room.description = ""
            room.creator = ""
            return .chat(
                .roomCreated(room.withoutUnrequestedDetails, createdAt: at, members: members))
        case .chat(.joined(let reply)): return .chat(.joined(reply.normalized))
        case .chat(.watching(let reply)): return .chat(.watching(reply.normalized))
        case .chat(.inboxChanged(var notice)):
            for index in notice.rooms.indices {
                notice.rooms[index].room.creation.at = WallTime(milliseconds: 0)
            }
            return .chat(.inboxChanged(notice))
        case .chat(.createFailed(.forbidden, _)): return .chat(.createFailed(.unauthorized))
        case .chat(.joinFailed(let room, .forbidden, _)):
            return .chat(.joinFailed(room: room, .unauthorized))
        case .chat(.leaveFailed(let room, .forbidden)):
            return .chat(.leaveFailed(room: room, .unauthorized))
        case .chat(.messageFailed(let room, let id, .forbidden, _)):
            return .chat(.messageFailed(room: room, clientMessageID: id, .unauthorized))
        case .chat(.requestFailed(let request, .forbidden)):
            return .chat(.requestFailed(request, .unauthorized))
        case .chat(.roomsList(let rooms)):
            return .chat(.roomsList(rooms.map(\.withoutUnrequestedDetails)))
        case .chat(.roomsPage(let rooms, let next)):
            return .chat(.roomsPage(rooms.map(\.withoutUnrequestedDetails), next: next))
        case .chat(.globalRoomsList(let rooms, _)):
            return .chat(.globalRoomsList(rooms.map(\.withoutUnrequestedDetails)))
        case .chat(.deletionFailed(let room, let transaction, let error, _)):
            let code: RequestError = error == .forbidden ? .unauthorized : error
            return .chat(.deletionFailed(room: room, transaction: transaction, code, reason: nil))
        default: return self
        }
    }
}

extension JoinReply {
    /// The message has only the revision after which the client gets changes, not the room's.
    fileprivate var normalized: JoinReply {
        var reply = self
        reply.room.description = ""
        reply.room.creator = ""
        reply.room.details?.revision = 0
        if revision == nil { reply.room = reply.room.withoutUnrequestedDetails }
        return reply
    }
}
