/// The connections between the clients and the hosts of a world, with all that is in flight on them.
///
/// It carries values, HTTP or WebSocket frames, delays them, and schedules their arrival in the
/// `Environment`. It steps no node and no client: `World` takes what has arrived, and does that.
package struct ClientNetwork: Sendable {
    /// The clients' ends, by client.
    private(set) var links: [ClientLink]
    /// The hosts' ends, by host.
    var ports: [ClientPort]
    /// True once all clients are gone for good, and a connection may belong to none of them.
    private(set) var isAbandoned = false

    private var requests = Pool<ClientRequest>(empty: .openSession)
    private var replies = Pool<ServerMessage>(empty: .failed(.unavailable))
    private var segments = Pool<[UInt8]>(empty: [])
    /// The random stream for late batches of `ConversationMessage`s.
    private var lateBatchStream: Prng

    let clock: ClientClock
    let codecs: ByteCodecs?
    let settings: Settings
    private let layout = PassedByAddress()

    init(
        _ links: [ClientLink], hostCount: Int, _ options: Options, codecs: ByteCodecs?,
        isFederated: Bool, seed: UInt64
    ) {
        self.links = links
        ports = (0..<hostCount).map { ClientPort(host: $0, clientCount: links.count) }
        lateBatchStream = Stream.fault(.lateBatch).prng(seed)
        clock = ClientClock(options)
        self.codecs = codecs
        settings = Settings(options, codecs, isFederated: isFederated)
    }

    mutating func reseed(_ seed: UInt64) {
        lateBatchStream = Stream.fault(.lateBatch).prng(seed)
        for client in links.indices { links[client].prng = Stream.clientLink(client).prng(seed) }
    }

    // MARK: Clients

    /// Schedules the client's next wake-up.
    mutating func scheduleWake(
        _ client: Int, _ deadline: Instant?, in environment: inout Environment
    ) {
        guard let deadline, deadline < links[client].scheduledWake, !links[client].isMuted
        else { return }
        links[client].scheduledWake = deadline
        links[client].wakeEpoch &+= 1
        environment.push(
            .clientWake, at: max(environment.now, clock.time(of: deadline)), other: client,
            epoch: links[client].wakeEpoch)
    }

    /// False if a later wake-up has replaced this one.
    mutating func takeWake(_ event: Scheduled) -> Bool {
        guard event.epoch == links[Int(event.other)].wakeEpoch else { return false }
        links[Int(event.other)].scheduledWake = .distantFuture
        return true
    }

    /// All clients close their connections, and are never woken again.
    mutating func removeClients(in environment: inout Environment) {
        for client in links.indices {
            disconnect(client, in: &environment)
            links[client].isMuted = true
        }
    }

    mutating func abandon(in environment: inout Environment) {
        removeClients(in: &environment)
        isAbandoned = true
    }

    // MARK: Opening and closing

    mutating func connect(
        _ client: Int, to host: Int, speaksHTTP: Bool, in environment: inout Environment
    ) {
        precondition(ports.indices.contains(host), "a client connects to a member")
        disconnect(client, in: &environment)
        links[client].epoch &+= 1
        links[client].state = .opening
        links[client].host = host
        if speaksHTTP {
            links[client].http = HTTPClientEnd()
        } else if settings.usesWebSockets {
            links[client].beginWebSocket(mayCompress: codecs?.session != nil)
        }
        pushToHost(.clientConnect, client, in: &environment)
    }

    /// A connection attempt arrives. Returns true if it is accepted and has no conversation, so that the
    /// caller must announce it to the node.
    mutating func accept(_ event: Scheduled, in environment: inout Environment) -> Bool {
        let host = Int(event.host)
        let client = Int(event.other)
        guard ports[host].unreachableUntil <= environment.now else {
            refuse(event, in: &environment)
            return false
        }
        let connection = ConnectionID(slot: UInt32(client), generation: event.epoch)
        ports[host].accept(connection)
        guard links[client].epoch == event.epoch else { return true }
        pushToClient(.clientOpened, client, in: &environment)
        if links[client].http != nil {
            ports[host].acceptHTTP(connection, in: &environment)
        } else if links[client].webSocket != nil {
            ports[host].acceptWebSocket(
                connection, pingInterval: settings.pingInterval, needsTokens: settings.needsTokens,
                in: &environment)
        } else {
            return true
        }
        return false
    }

    /// Tells a client that its connection attempt failed.
    mutating func refuse(_ event: Scheduled, in environment: inout Environment) {
        let client = Int(event.other)
        guard links[client].epoch == event.epoch else { return }
        environment.push(
            .clientClosed, after: draw(client: client, .microseconds(100), .milliseconds(100)),
            other: client, epoch: event.epoch)
    }

    mutating func open(_ client: Int) { links[client].state = .open }

    /// The client closes its connection.
    mutating func disconnect(_ client: Int, in environment: inout Environment) {
        guard links[client].state != .closed else { return }
        let host = links[client].host
        let epoch = links[client].epoch
        // It may become unreachable before it can do so.
        if ports[host].connected[client] == epoch, settings.vanishes, environment.phase == .chaos,
            client >= settings.scripted, links[client].webSocket == nil,
            links[client].prng.chance(1, in: 2)
        {
            ports[host].vanish(client)
            let delay = draw(client: client, .milliseconds(50), .seconds(9))
            environment.push(.clientGone, after: delay, host: host, other: client, epoch: epoch)
        } else {
            pushToHost(.clientGone, client, in: &environment)
        }
        endConnection(client)
    }

    /// Closes the client's end. Nothing from this connection reaches it afterward.
    mutating func endConnection(_ client: Int) {
        links[client].state = .closed
        links[client].epoch &+= 1
        for reply in links[client].waiting { _ = replies.take(reply) }
        links[client].waiting.removeAll(keepingCapacity: true)
        links[client].waitingBytes = 0
        links[client].isBacklogScheduled = false
        links[client].webSocket = nil
        links[client].token = nil
        guard links[client].http != nil else { return }
        links[client].http = nil
        links[client].unread = []
        links[client].isReading = true
    }

    /// The node closes a connection without a conversation. Messages that it sent before still arrive.
    mutating func close(
        _ connection: ConnectionID, _ reason: CloseReason, _ host: Int,
        in environment: inout Environment
    ) {
        let client = Int(connection.slot)
        ports[host].forgetVanished(connection)
        guard client < links.count, ports[host].close(connection),
            links[client].epoch == connection.generation
        else { return }
        pushToClient(.clientClosed, client, payload: UInt32(reason.code), in: &environment)
    }

    /// A conversation closes its connection.
    mutating func hangUp(_ connection: ConnectionID, in environment: inout Environment) {
        guard isCurrent(connection) else { return }
        pushToClient(.clientClosed, Int(connection.slot), in: &environment)
    }

    /// Drops a client's connection to a host. Both ends learn of it after a random delay of up to
    /// `within`.
    mutating func drop(
        _ client: Int, _ host: Int, within: Interval, in environment: inout Environment
    ) {
        let epoch = ports[host].connected[client]
        guard epoch != 0 else { return }
        let delay = draw(client: client, .zero, within)
        if links[client].epoch == epoch {
            environment.push(
                .clientClosed, at: max(environment.now + delay.nanoseconds, links[client].toClient),
                other: client, epoch: epoch)
        }
        environment.push(
            .clientGone, at: max(environment.now + delay.nanoseconds, links[client].toHost),
            host: host,
            other: client, epoch: epoch)
    }

    mutating func dropAll(at host: Int, within: Interval, in environment: inout Environment) {
        for client in links.indices { drop(client, host, within: within, in: &environment) }
    }

    // MARK: Values

    /// Sends a request to the node without encoding it.
    mutating func sendAsValue(
        _ request: ClientRequest, _ client: Int, in environment: inout Environment
    ) {
        pushToHost(.clientRequest, client, payload: requests.put(request), in: &environment)
    }

    /// Sends a message to a client without encoding it, if its connection is still open.
    mutating func sendAsValue(
        _ message: ServerMessage, _ connection: ConnectionID, _ host: Int,
        in environment: inout Environment
    ) {
        let client = Int(connection.slot)
        guard ports[host].connected[client] == connection.generation,
            links[client].epoch == connection.generation
        else { return }
        pushToClient(.clientMessage, client, payload: replies.put(message), in: &environment)
    }

    mutating func takeRequest(_ event: Scheduled) -> ClientRequest { requests.take(event.payload) }

    mutating func takeBytes(_ event: Scheduled) -> [UInt8] { segments.take(event.payload) }

    /// A message arrives at a client. Returns nil if it is lost, or waits until the client reads again.
    mutating func takeMessage(_ event: Scheduled, in environment: inout Environment)
        -> ServerMessage?
    {
        let client = Int(event.other)
        guard links[client].epoch == event.epoch, links[client].state == .open else {
            _ = replies.take(event.payload)
            return nil
        }
        if links[client].isReading, links[client].waiting.isEmpty {
            return replies.take(event.payload)
        }
        links[client].waiting.append(event.payload)
        links[client].waitingBytes += replies.peek(event.payload).estimatedSize
        reportBacklog(client, in: &environment)
        return nil
    }

    // MARK: Slow readers

    mutating func pauseReading(_ pauses: Bool, _ client: Int, in environment: inout Environment) {
        guard links[client].isReading == pauses else { return }
        links[client].isReading = !pauses
        if pauses {
            environment.statistics.count(.slowReader)
        } else if links[client].waitingBytes > 0 {
            environment.push(.clientDrain, other: client, epoch: links[client].epoch)
        }
    }

    /// The oldest message that waits for the client; nil if there is none, or it is not reading.
    mutating func takeWaiting(_ client: Int) -> ServerMessage? {
        guard links[client].isReading, !links[client].waiting.isEmpty else { return nil }
        let reply = replies.take(links[client].waiting.removeFirst())
        links[client].waitingBytes -= reply.estimatedSize
        return reply
    }

    /// Schedules a report of the client's backlog to the host.
    mutating func reportBacklog(_ client: Int, in environment: inout Environment) {
        guard !links[client].isBacklogScheduled else { return }
        links[client].isBacklogScheduled = true
        environment.push(
            .backlog, after: draw(client: client, .microseconds(10), .milliseconds(1)),
            host: links[client].host, other: client, epoch: links[client].epoch)
    }

    /// That report arrives. Returns the bytes that the client has not read.
    mutating func takeBacklog(_ connection: ConnectionID) -> Int {
        guard isCurrent(connection) else { return 0 }
        links[Int(connection.slot)].isBacklogScheduled = false
        return links[Int(connection.slot)].waitingBytes
    }

    // MARK: HTTP

    /// Sends a request, with a token if there is one. Returns false if HTTP cannot express it.
    mutating func sendHTTP(
        _ request: ClientRequest, _ access: Access?, _ client: Int, _ codecs: HTTPCodecs,
        in environment: inout Environment
    ) -> Bool {
        if let access { links[client].http?.access = access }
        guard let (encoded, replies) = links[client].http?.send(request, codecs) else {
            return false
        }
        var bytes = encoded
        let isImage = if case .images = request { true } else { false }
        // Images are queried with HEAD, and the parser has one mode for all pending responses.
        if !links[client].isUploader, links[client].prng.chance(1, in: 4) {
            bytes += links[client].http?.pipelineProxied(codecs) ?? []
        }
        sendSegments(bytes, client, in: &environment)
        for reply in replies {
            environment.push(
                .clientMessage, other: client, payload: self.replies.put(reply),
                epoch: links[client].epoch)
        }
        if isImage { return true }
        // Some clients half-close the connection and then only read.
        if environment.phase == .chaos, links[client].prng.chance(1, in: 40) {
            links[client].http?.isHalfClosed = true
            pushToHost(.clientGone, client, in: &environment)
        }
        // Some leave the response unread for a while.
        if environment.phase == .chaos, links[client].prng.chance(1, in: 40) {
            links[client].isReading = false
            environment.push(
                .clientDrain, after: draw(client: client, .milliseconds(1), .seconds(3)),
                other: client, epoch: links[client].epoch)
        }
        return true
    }

    /// Bytes of a response arrive. Returns the client's answer once it is complete and read.
    mutating func receiveResponse(
        _ bytes: [UInt8], _ client: Int, in environment: inout Environment
    )
        throws(HTTPClientEnd.UnexpectedResponse) -> ServerMessage?
    {
        guard links[client].isReading else {
            links[client].unread += bytes
            links[client].waitingBytes += bytes.count
            reportBacklog(client, in: &environment)
            return nil
        }
        guard let codecs = codecs?.http else { return nil }
        return try links[client].http?.receive(bytes, codecs)
    }

    /// The client resumes reading. Returns the bytes that have arrived meanwhile.
    mutating func takeUnreadResponse(_ client: Int, in environment: inout Environment) -> [UInt8] {
        links[client].isReading = true
        links[client].waitingBytes = 0
        reportBacklog(client, in: &environment)
        return exchange(&links[client].unread, with: [])
    }

    /// A conversation writes bytes. If the client is gone, the host gets a reset.
    mutating func write(
        _ bytes: [UInt8], _ connection: ConnectionID, _ host: Int, in environment: inout Environment
    ) {
        let client = Int(connection.slot)
        guard isCurrent(connection) else {
            let delay = draw(client: client, .microseconds(100), .milliseconds(5))
            return environment.push(
                .clientGone, after: delay, host: host, other: client, epoch: connection.generation)
        }
        for segment in bytes.segments(&links[client].prng, &environment.statistics) {
            pushToClient(.serverBytes, client, payload: segments.put(segment), in: &environment)
        }
    }

    /// Usually returns false, and the caller delivers the message at once. Sometimes a whole batch is
    /// late, so that the messages of a node and of its conversations cross.
    mutating func postpones(
        _ message: ConversationMessage, _ host: Int, in environment: inout Environment
    ) -> Bool {
        if ports[host].lateBatch == nil {
            guard environment.phase == .chaos, settings.hasLateBatches,
                lateBatchStream.chance(1, in: 24)
            else { return false }
            environment.statistics.count(.lateBatch)
            scheduleBatch(host, in: &environment)
        }
        ports[host].postpone(message)
        return true
    }

    mutating func scheduleBatch(_ host: Int, in environment: inout Environment) {
        let delay = lateBatchStream.interval(from: .microseconds(10), to: .milliseconds(5))
        environment.push(
            .messageBatch, after: delay, host: host, epoch: environment.hosts[host].processEpoch)
    }

    // MARK: WebSockets

    /// Sends the frames that `make` returns, and tells the model at the host's end of them.
    mutating func sendFrames(
        _ client: Int, in environment: inout Environment,
        _ make: (inout ClientLink, ClientConditions, inout SessionModel?) -> [UInt8]
    ) {
        let host = links[client].host
        let conditions = conditions(of: client, host, in: &environment)
        let connection = ConnectionID(slot: UInt32(client), generation: links[client].epoch)
        let bytes = ports[host].withSession(connection) { make(&links[client], conditions, &$0) }
        sendOnWebSocket(bytes, client, in: &environment)
    }

    mutating func sendOnWebSocket(
        _ bytes: [UInt8], _ client: Int, in environment: inout Environment
    ) {
        links[client].webSocket?.sent += bytes.count
        sendSegments(bytes, client, in: &environment)
    }

    /// Sometimes sends junk in place of a request or a handshake, and returns its kind.
    mutating func sendJunk(_ client: Int, isHandshake: Bool, in environment: inout Environment)
        -> Junk?
    {
        guard settings.garbageChance > 0, environment.phase == .chaos,
            let (junk, bytes) = links[client].drawJunk(
                chance: settings.garbageChance, isHandshake: isHandshake)
        else { return nil }
        environment.statistics.count(.clientGarbage)
        sendOnWebSocket(bytes, client, in: &environment)
        if junk.mustBeRejected, let sent = links[client].webSocket?.sent {
            links[client].webSocket?.rejectionDueAt = sent
        }
        return junk
    }

    /// The node sends a WebSocket text message. `message` is what the client must read; nil for an
    /// answer of the session.
    mutating func writeText(
        _ text: [UInt8], expecting message: ServerMessage?, _ connection: ConnectionID, _ host: Int,
        in environment: inout Environment
    ) {
        guard isCurrent(connection) else { return }
        links[Int(connection.slot)].webSocket?.expected.append(message)
        write(WebSocketFrame.encoded(.text, text), connection, host, in: &environment)
    }

    /// Keeps bytes that arrive on an open WebSocket while the client is not reading; false if it is.
    mutating func keepsUnread(_ bytes: [UInt8], _ client: Int, in environment: inout Environment)
        -> Bool
    {
        guard !links[client].isReading || !links[client].waiting.isEmpty else { return false }
        links[client].webSocket?.unread.append(contentsOf: bytes)
        links[client].waitingBytes += bytes.count
        reportBacklog(client, in: &environment)
        return true
    }

    /// Passes those bytes to the client's parser; false if there are none.
    mutating func feedUnread(_ client: Int, in environment: inout Environment) -> Bool {
        guard let unread = links[client].webSocket?.unread, !unread.isEmpty else { return false }
        links[client].webSocket?.unread = []
        links[client].waitingBytes = 0
        links[client].webSocket?.parser.feed(unread)
        reportBacklog(client, in: &environment)
        return true
    }

    /// The client's end of its WebSocket, which parses what arrives.
    subscript(webSocketOf client: Int) -> WebSocketClientEnd? {
        get { links[client].webSocket }
        _modify { yield &links[client].webSocket }
    }

    // MARK: Tokens

    /// Draws a token from the stream of the client's link.
    mutating func drawToken<Token>(
        _ client: Int, _ host: Int, in environment: inout Environment,
        _ draw: (inout ClientLink, ClientConditions) -> Token
    ) -> Token {
        let conditions = conditions(of: client, host, in: &environment)
        return draw(&links[client], conditions)
    }

    private func conditions(of client: Int, _ host: Int, in environment: inout Environment)
        -> ClientConditions
    {
        let isChaos = environment.phase == .chaos
        return ClientConditions(
            isChaos: isChaos, mayDeviate: isChaos && client >= settings.scripted,
            pace: settings.pace,
            wall: environment.hosts[host].clock.wall(at: environment.now))
    }

    // MARK: Random streams and delays

    /// True if the client still has this connection.
    func isCurrent(_ connection: ConnectionID) -> Bool {
        links[Int(connection.slot)].epoch == connection.generation
    }

    /// The random stream of a client's connection.
    subscript(streamOf client: Int) -> Prng {
        get { links[client].prng }
        _modify { yield &links[client].prng }
    }

    /// Draws an interval between the two from that stream.
    mutating func draw(client: Int, _ lower: Interval, _ upper: Interval) -> Interval {
        links[client].prng.interval(from: lower, to: upper)
    }

    private mutating func sendSegments(
        _ bytes: [UInt8], _ client: Int, in environment: inout Environment
    ) {
        for segment in bytes.segments(&links[client].prng, &environment.statistics) {
            pushToHost(.clientBytes, client, payload: segments.put(segment), in: &environment)
        }
    }

    /// Schedules an event at the host, behind all that the client has sent.
    private mutating func pushToHost(
        _ kind: ScheduledKind, _ client: Int, payload: UInt32 = 0, in environment: inout Environment
    ) {
        let time = max(environment.now + drawDelay(client), links[client].toHost)
        links[client].toHost = time
        environment.push(
            kind, at: time, host: links[client].host, other: client, payload: payload,
            epoch: links[client].epoch)
    }

    /// Schedules an event at the client, behind all that the host has sent.
    private mutating func pushToClient(
        _ kind: ScheduledKind, _ client: Int, payload: UInt32 = 0, in environment: inout Environment
    ) {
        let time = max(environment.now + drawDelay(client), links[client].toClient)
        links[client].toClient = time
        environment.push(
            kind, at: time, other: client, payload: payload, epoch: links[client].epoch)
    }

    private mutating func drawDelay(_ client: Int) -> Int64 {
        settings.latency.nanoseconds
            + Int64(links[client].prng.below(UInt64(settings.jitter.nanoseconds) + 1))
    }
}
