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

    /// The request for the upgrade; nil once the handshake is complete.
    func handshake(needsTokens: Bool) -> [UInt8]? {
        guard let key else { return nil }
        var bytes = WebSocketHandshake.request(
            host: "node:8080", target: "/", key: key, offersCompression: compresses)
        if isPage {
            let origin = needsTokens ? "https://other.example" : "http://localhost:3000"
            bytes.insert(contentsOf: "Origin: \(origin)\r\n".utf8, at: bytes.count - 2)
        }
        return bytes
    }

    /// Reads a part of the response to that request. Returns true if the connection is then open.
    mutating func readHandshakeResponse(_ bytes: [UInt8]) throws(Violation) -> Bool {
        guard let key else { return false }
        let response = handshakeResponse + bytes
        let reply: UpgradeReply?
        do throws(HTTP1Error) { reply = try UpgradeReply.read(response) } catch {
            handshakeResponse = response
            throw Violation("codec", "cannot parse a handshake response: \(error)")
        }
        guard let reply else {
            handshakeResponse = response
            return false
        }
        guard WebSocketHandshake.accepts(reply, key: key, offeredCompression: compresses) else {
            throw Violation("codec", "a handshake is refused: \(reply.status)")
        }
        self.key = nil
        handshakeResponse = []
        parser.feed(reply.rest)
        return true
    }

    /// Checks that the client reads exactly what the host sent, in order. Returns nil for an answer of
    /// the session.
    mutating func read(_ text: [UInt8], _ codecs: ByteCodecs?) throws(Violation) -> ServerMessage? {
        guard !expected.isEmpty else {
            throw Violation(
                "codec", "a client reads \(String(decoding: text, as: UTF8.self)) twice")
        }
        guard let sent = expected.removeFirst() else { return nil }
        guard let message = codecs?.decodeMessage(text) else {
            throw Violation(
                "codec", "a client cannot read \(String(decoding: text, as: UTF8.self))")
        }
        guard message.normalized == sent.normalized else {
            throw Violation("codec", "a client reads \(message), but the node sent \(sent)")
        }
        return message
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
