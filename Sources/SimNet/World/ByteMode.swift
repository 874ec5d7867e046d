/// Encodes and decodes the requests and messages of chat clients. The program supplies it, because
/// the codec uses a library that `SimNet` does not import.
public struct ByteCodecs: Sendable {
    var encodeRequest: @Sendable (ClientRequest) -> [UInt8]
    var decodeRequest: @Sendable ([UInt8]) -> Reading
    var encodeMessage: @Sendable (ServerMessage) -> [UInt8]
    /// Returns nil for bytes that are not a valid message.
    var decodeMessage: @Sendable ([UInt8]) -> ServerMessage?
    /// For clients that speak HTTP; nil if none do.
    public var http: HTTPCodecs?

    /// The result of decoding a client's text message.
    public enum Reading: Sendable {
        case request(ClientRequest)
        /// The text is not a valid request; these bytes are the error reply.
        case refused([UInt8])
    }

    /// All four functions must be pure.
    public init(
        encodeRequest: @escaping @Sendable (ClientRequest) -> [UInt8],
        decodeRequest: @escaping @Sendable ([UInt8]) -> Reading,
        encodeMessage: @escaping @Sendable (ServerMessage) -> [UInt8],
        decodeMessage: @escaping @Sendable ([UInt8]) -> ServerMessage?
    ) {
        self.encodeRequest = encodeRequest
        self.decodeRequest = decodeRequest
        self.encodeMessage = encodeMessage
        self.decodeMessage = decodeMessage
    }
}

/// Both ends of one client's WebSocket connection in byte mode.
struct WebSocketEnds: Sendable {
    /// The host's end.
    var edge: ClientEdge
    /// The client's end.
    var parser = WebSocketParser(role: .client, maximumMessageBytes: 1 << 24)
    /// The handshake key; nil once the handshake is complete.
    var key: String?
    /// The bytes of the handshake response received so far.
    var handshakeResponse: [UInt8] = []
    /// Bytes that arrived while the client was not reading.
    var unread: [UInt8] = []
    /// The deadline for which a tick of the host's end is scheduled.
    var scheduledTick = Instant.distantFuture
    /// Messages that the node sent and the client has not read yet, oldest first.
    var expected: [ServerMessage] = []
    /// The client sent junk, so nothing that it sends afterward can be parsed.
    var isGarbled = false
    /// How many more messages the node had sent before the junk.
    var comparableCount = Int.max

    mutating func garble() {
        isGarbled = true
        comparableCount = min(comparableCount, expected.count)
    }

    /// How many bytes the client sent, and how many of them reached the host's end.
    var sent = 0
    var arrived = 0
    /// The host must have rejected the connection once this many bytes have arrived; nil if no
    /// rejection is due.
    var rejectionDueAt: Int?
}

// Byte mode: peers and clients use the real codecs, and streams are split at arbitrary points.
extension World {
    // MARK: Peers

    /// Appends a message to the stream to a peer.
    mutating func sendBytes(_ message: PeerMessage, _ from: Int, _ to: Int) {
        let content = message.encoded()
        var frame = ByteWriter(capacity: content.count + 4)
        frame.write(fixed32: UInt32(content.count))
        frame.bytes.append(contentsOf: content)
        var copies = 1
        let path = environment.network.path(from, to)
        if !environment.network.paths[path].isQuiet {
            let bits = environment.pathStreams[path].next()
            if bits & 0xFFFF < options.lossChance {
                statistics.count(.messageLost)
                copies = 0
            } else if bits >> 16 & 0xFFFF < options.duplicateChance {
                statistics.count(.messageDuplicated)
                copies = 2
            }
        }
        recorder?.stream(message, from, to, copies: copies, at: environment.now)
        guard copies > 0 else {
            if message.isSentOncePerLink { closeAfterLoss(from, to) }
            return
        }
        let isFlushScheduled = environment.network.paths[path].isFlushScheduled
        environment.network.update(from, to) { path in
            for _ in 0..<copies { path.outgoing.append(contentsOf: frame.bytes) }
            path.isFlushScheduled = true
            path.hasOncePerLinkMessage = path.hasOncePerLinkMessage || message.isSentOncePerLink
        }
        guard !isFlushScheduled else { return }
        push(
            .peerFlush, after: environment.draw(link: from, to, .zero, .microseconds(100)),
            host: from,
            other: to, epoch: environment.network.between(from, to).epoch)
    }

    /// Sends the buffered bytes of a stream, in random segments.
    mutating func flushPeer(_ from: Int, _ to: Int, _ epoch: UInt32) {
        guard environment.network.between(from, to).epoch == epoch else { return }
        var bytes: [UInt8] = []
        var hasOncePerLinkMessage = false
        environment.network.update(from, to) { path in
            swap(&bytes, &path.outgoing)
            hasOncePerLinkMessage = path.hasOncePerLinkMessage
            path.hasOncePerLinkMessage = false
            path.isFlushScheduled = false
        }
        let path = environment.network.path(from, to)
        recorder?.flush(from, to, isCut: environment.network.paths[path].isCut, at: environment.now)
        for segment in World.split(bytes, &environment.pathStreams[path], &environment.statistics) {
            guard
                let time = environment.sendBytes(from, to)
            else {
                if hasOncePerLinkMessage { closeAfterLoss(from, to) }
                return
            }
            push(
                .peerBytes, at: time, host: to, other: from, payload: segments.put(segment),
                epoch: epoch)
        }
    }

    /// Receives a segment of a peer's stream, and delivers every complete frame as a message.
    mutating func receive(_ bytes: [UInt8], from sender: Int, at host: Int) {
        environment.network.update(sender, host) { $0.incoming.append(contentsOf: bytes) }
        let processEpoch = environment.hosts[host].processEpoch
        while verdict == nil, environment.hosts[host].processEpoch == processEpoch {
            let frame = environment.network.update(sender, host) {
                World.nextFrame(in: &$0.incoming)
            }
            guard let content = frame else { return }
            do throws(DecodeError) {
                let message = try PeerMessage(decoding: content)
                recorder?.frame(sender, host, at: environment.now)
                step(host, .peer(hosts[sender].id, message))
                forge(sender, host)
            } catch {
                fail("codec", "cannot decode a message from \(hosts[sender].id): \(error)")
            }
        }
    }

    /// Removes the first frame from a stream and returns its payload; nil if it is incomplete.
    private static func nextFrame(in stream: inout [UInt8]) -> [UInt8]? {
        guard stream.count >= 4 else { return nil }
        let length = (0..<4).reduce(0) { $0 | Int(stream[$1]) << (8 * $1) }
        guard stream.count >= 4 + length else { return nil }
        let content = Array(stream[4..<4 + length])
        stream.removeFirst(4 + length)
        return content
    }

    /// Splits bytes into segments of random sizes.
    static func split(
        _ bytes: [UInt8], _ prng: inout Prng, _ statistics: inout Statistics
    ) -> [[UInt8]] {
        guard bytes.count > 1, prng.chance(1, in: 2) else { return bytes.isEmpty ? [] : [bytes] }
        statistics.count(.segmented)
        var segments: [[UInt8]] = []
        var start = 0
        while start < bytes.count {
            let rest = bytes.count - start
            let maxLength = segments.count > 6 ? rest : prng.chance(1, in: 2) ? min(rest, 8) : rest
            let count = segments.count > 6 ? rest : prng.int(in: 1..<maxLength + 1)
            segments.append(Array(bytes[start..<start + count]))
            start += count
        }
        return segments
    }

    // MARK: Clients

    /// Creates both ends of a new connection; nil outside byte mode.
    mutating func makeWebSocketEnds(_ client: Int) -> WebSocketEnds? {
        guard options.bytes, codecs != nil else { return nil }
        var limits = EdgeLimits()
        limits.pingInterval = options.pingInterval
        limits.pongTimeout = options.pingInterval * 4 / 5
        var wire = WebSocketEnds(
            edge: ClientEdge(kind: .webSocket, limits: limits, at: Instant(nanoseconds: now)))
        wire.key = WebSocketHandshake.key(drawing: &clientLinks[client].prng)
        return wire
    }

    /// The connection is established, and the client requests the WebSocket upgrade.
    mutating func beginHandshake(_ client: Int) {
        guard let key = clientLinks[client].webSocket?.key else { return }
        guard !injectJunk(client, isHandshake: true) else { return }
        sendToHost(client, WebSocketHandshake.request(host: "node:8080", target: "/", key: key))
    }

    mutating func sendToHost(_ client: Int, _ bytes: [UInt8]) {
        clientLinks[client].webSocket?.sent += bytes.count
        for segment in World.split(bytes, &clientLinks[client].prng, &environment.statistics) {
            push(
                .clientBytes, at: arrivalAtHost(client), host: clientLinks[client].host,
                other: client, payload: segments.put(segment), epoch: clientLinks[client].epoch)
        }
    }

    private mutating func sendToClient(_ client: Int, _ bytes: [UInt8]) {
        for segment in World.split(bytes, &clientLinks[client].prng, &environment.statistics) {
            push(
                .serverBytes, at: arrivalAtClient(client), other: client,
                payload: segments.put(segment), epoch: clientLinks[client].epoch)
        }
    }

    /// Sends a request in a masked frame.
    mutating func sendBytes(_ request: ClientRequest, _ client: Int) {
        guard let codecs, clientLinks[client].webSocket?.isGarbled == false else { return }
        guard !injectJunk(client, isHandshake: false) else { return }
        sendFrame(.text, codecs.encodeRequest(request), client)
    }

    private mutating func sendFrame(_ opcode: WebSocketOpcode, _ payload: [UInt8], _ client: Int) {
        let mask = WebSocketMask(UInt32(truncatingIfNeeded: clientLinks[client].prng.next()))
        sendToHost(client, WebSocketFrame.encoded(opcode, payload, mask: mask))
    }

    /// Sends a message, if the client's WebSocket is open.
    mutating func sendMessageBytes(_ client: Int, _ message: ServerMessage) {
        guard let codecs, clientLinks[client].webSocket?.edge.isOpen == true else { return }
        clientLinks[client].webSocket?.expected.append(message)
        sendToClient(client, WebSocketFrame.encoded(.text, codecs.encodeMessage(message)))
    }

    mutating func closeBytes(_ client: Int, _ reason: CloseReason) {
        stepEdge(client, .close(WebSocketCloseCode(reason.code), reason: ""), nil)
    }

    mutating func receiveAtHost(_ bytes: [UInt8], _ client: Int, _ host: Int) {
        let epoch = clientLinks[client].epoch
        stepEdge(client, .received(bytes), host)
        checkRejected(bytes.count, client, epoch)
    }

    /// Schedules a tick for the deadline of the host's end. If the deadline moves later, the
    /// earlier tick reschedules itself.
    mutating func scheduleEdgeTick(_ client: Int, _ host: Int) {
        guard let wire = clientLinks[client].webSocket, let deadline = wire.edge.deadline,
            deadline < wire.scheduledTick
        else { return }
        clientLinks[client].webSocket?.scheduledTick = deadline
        push(
            .edgeTick, at: max(now, deadline.nanoseconds), host: host, other: client,
            payload: environment.hosts[host].processEpoch, epoch: clientLinks[client].epoch)
    }

    /// Handles a scheduled tick. The deadline may have moved since it was scheduled.
    mutating func tickEdge(_ client: Int, _ host: Int) {
        guard let deadline = clientLinks[client].webSocket?.edge.deadline else { return }
        clientLinks[client].webSocket?.scheduledTick = .distantFuture
        if deadline.nanoseconds <= now {
            stepEdge(client, .tick, host)
        } else {
            scheduleEdgeTick(client, host)
        }
    }

    private mutating func stepEdge(_ client: Int, _ event: EdgeEvent, _ host: Int?) {
        guard var wire = clientLinks[client].webSocket else { return }
        clientLinks[client].webSocket = nil
        var out = Outbox<EdgeEffect>()
        wire.edge.step(event, at: Instant(nanoseconds: now), into: &out)
        let epoch = clientLinks[client].epoch
        clientLinks[client].webSocket = wire
        if !out.marks.isEmpty { statistics.count(out.marks) }
        if let host { scheduleEdgeTick(client, host) }
        for effect in out.effects {
            guard verdict == nil, clientLinks[client].epoch == epoch else { return }
            if let host {
                guard environment.hosts[host].status == .up else { return }
                perform(effect, client, host)
            } else if case .write(let bytes) = effect {
                // The node closed the connection itself, so it needs none of the other effects.
                sendToClient(client, bytes)
            }
        }
    }

    private mutating func perform(_ effect: EdgeEffect, _ client: Int, _ host: Int) {
        let epoch = clientLinks[client].epoch
        let isConnected = hosts[host].connected[client] == epoch
        let connection = ConnectionID(slot: UInt32(client), generation: epoch)
        switch effect {
        case .write(let bytes): if isConnected { sendToClient(client, bytes) }
        case .opened: if isConnected { announceConnection(connection, host) }
        case .text(let bytes):
            guard isConnected, let codecs else { return }
            switch codecs.decodeRequest(bytes) {
            case .request(let request): deliver(host, .request(connection, request))
            case .refused(let answer):
                sendToClient(client, WebSocketFrame.encoded(.text, answer))
            }
        case .closed:
            guard isConnected else { return }
            hosts[host].connected[client] = 0
            deliver(host, .disconnected(connection))
        case .disconnect:
            // The node never learned of a connection whose handshake did not complete.
            if isConnected { hosts[host].connected[client] = 0 }
            push(.clientClosed, at: arrivalAtClient(client), other: client, epoch: epoch)
        case .endOutput: break
        case .refused where clientLinks[client].webSocket?.isGarbled == true: break
        case .binary, .compressed, .request, .head, .refusing, .part, .bodyEnd, .upgradePeer,
            .refused:
            fail("codec", "a well-behaved client is answered with \(effect)")
        }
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

    /// Checks that a client reads exactly what the node sent, in order. That ends where the replies
    /// to junk may begin, which do not come from the node.
    private mutating func isExpected(_ message: ServerMessage, _ client: Int) -> Bool {
        guard clientLinks[client].webSocket?.comparableCount ?? 0 > 0 else { return true }
        clientLinks[client].webSocket?.comparableCount -= 1
        let expected = clientLinks[client].webSocket?.expected.first
        if expected?.normalized == message.normalized {
            clientLinks[client].webSocket?.expected.removeFirst()
            return true
        }
        let text = expected.map { "\($0)" } ?? "nothing"
        fail("codec", "a client reads \(message), but the node sent \(text)")
        return false
    }

    private mutating func readHandshakeResponse(_ bytes: [UInt8], _ client: Int) {
        guard var wire = clientLinks[client].webSocket, let key = wire.key else { return }
        wire.handshakeResponse.append(contentsOf: bytes)
        do throws(HTTP1Error) {
            if let reply = try UpgradeReply.read(wire.handshakeResponse) {
                guard WebSocketHandshake.accepts(reply, key: key) else {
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
        stepClient(client, .connected(hosts[clientLinks[client].host].id))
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
            case .text(let bytes):
                guard let message = codecs?.decodeMessage(bytes) else {
                    let text = String(decoding: bytes, as: UTF8.self)
                    fail("codec", "a client cannot read \(text)")
                    return
                }
                guard isExpected(message, client) else { return }
                stepClient(client, .message(message))
            case .close(let code, _):
                endConnection(client)
                stepClient(client, .disconnected(code: code?.rawValue))
            case .ping(let payload):
                if clientLinks[client].webSocket?.isGarbled == false {
                    sendFrame(.pong, payload, client)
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
