import LiveCodecs
import LiveLoop
import LiveRoutes
import Protocols
import Synchronization

/// Drives the `Conversation` of one client: feeds it socket events and performs its effects.
final class ClientConnection: BaseConnection, StreamHandler {
    private var conversation: Conversation
    /// Bytes that wait for the `InputScheduler`.
    private var input: [UInt8] = []
    /// Pending effects, in FIFO order.
    private var outbox = Outbox<ConversationEffect>()
    private var isPerforming = false
    /// See `ConversationEffect.awaitAnswers`.
    private var awaitsAnswers = false
    /// The time at which the connection is scheduled in the loop's timers.
    private var timer: Instant?
    /// The image slice for which the connection is queued in the loop's `downloads`.
    private var slice: (image: String, offset: UInt64, count: UInt64)?
    /// True while this connection counts toward `ClientBudgets.pendingRoomLists`.
    private var isListing = false
    /// When the current request was sent to the node; nil for requests that may wait.
    private var requestedAt: Instant?
    /// The running checksum of an upload, if the client supplied one.
    private var checksum: Checksum?
    /// Caches the last `Authorization` field and the access that it grants.
    private var cachedToken: (field: String, access: Access)?
    /// POST requests are XML-RPC calls.
    private let isXMLRPC: Bool
    /// The connection has been upgraded.
    private var isWebSocket = false
    /// The time of the current step.
    private var now = Instant.zero
    /// The metadata of the node's last answer.
    private var answerInfo = AnswerInfo()
    /// The current request is for a backup.
    private var isBackingUp = false
    /// Holds the backup during the step that starts sending it.
    private var fetchedBackup: Box<BackupWriter>?

    /// A chat client with a larger backlog is disconnected immediately.
    private static let maxBacklog = 8 << 20

    private init(
        _ stream: Stream, _ id: ConnectionID, _ kind: EdgeKind, isXMLRPC: Bool,
        _ server: ClientLoop
    ) {
        self.isXMLRPC = isXMLRPC
        var limits = server.settings.edge
        limits.http.streamsPatches = kind == .http && !isXMLRPC
        limits.allowsWebSocket = !isXMLRPC
        limits.reportsHeads = true
        conversation = Conversation(kind: kind, limits: limits, at: server.loop.now)
        super.init(stream, id, server)
    }

    /// Starts serving an accepted stream. `leftover` holds bytes that were already read from it.
    static func accept(
        _ stream: Stream, _ id: ConnectionID, _ kind: EdgeKind, isXMLRPC: Bool = false,
        _ server: ClientLoop, leftover: [UInt8] = []
    ) {
        let connection = ClientConnection(stream, id, kind, isXMLRPC: isXMLRPC, server)
        stream.start(connection)
        connection.updateTimer()
        if !leftover.isEmpty { connection.step(.edge(.received(leftover))) }
    }

    // MARK: Events

    func stream(_ stream: Stream, received bytes: UnsafeRawBufferPointer) {
        if input.isEmpty { swap(&input, &server.spareInput) }
        input.append(bytes: bytes)
        guard !server.submitInput(of: self) else { return }
        stream.pauseReading()
        updateCharge()
    }

    /// The size of the message that `input` may complete.
    var inputBytes: Int { conversation.status.heldBytes + input.count }

    /// Returns the number of bytes.
    func parseInput() -> Int {
        var bytes = exchange(&input, with: [])
        if !bytes.isEmpty, !stream.isClosed { step(.edge(.received(bytes))) }
        let count = bytes.count
        // A parser may keep the array, and is not charged for its unused capacity.
        if 1...1_024 ~= bytes.capacity {
            bytes.removeAll(keepingCapacity: true)
            server.spareInput = bytes
        }
        return count
    }

    /// A client that pipelines requests and then half-closes must still get every answer that the
    /// node has ready. So the end of the stream reaches the conversation only when it stops making
    /// progress.
    func streamReachedEnd(_ stream: Stream) {
        server.charge(parseInput())
        let held = conversation.status.heldBytes
        guard !conversation.status.isOpen, held > 0 else { return step(.edge(.endOfStream)) }
        afterEarlierAnswers { [self] in
            let isShrinking = conversation.status.heldBytes < held
            isShrinking ? streamReachedEnd(stream) : step(.edge(.endOfStream))
        }
    }

    /// Runs `work` after the node's immediate answers to all earlier requests have arrived.
    private func afterEarlierAnswers(_ work: @escaping () -> Void) {
        server.queryNode(for: id, { _ in }, then: work)
    }

    func stream(_ stream: Stream, backlog bytes: Int) { step(.unread(bytes: bytes)) }

    func stream(_ stream: Stream, closed end: StreamEnd) {
        input = []
        step(.edge(.reset))
        if isListing { server.budgets.pendingRoomLists.subtract(1, ordering: .relaxed) }
        isListing = false
        endSlice()
        unregister()
    }

    override func onTimer() {
        timer = nil
        if let due = conversation.status.deadline, due <= server.loop.now {
            step(.edge(.tick))
        } else {
            updateTimer()
        }
    }

    /// Handles the node's answer: as a response for an HTTP client, as a message for a chat client.
    override func handle(answer: ServerMessage, _ info: AnswerInfo) {
        endSlice()
        // The node keeps answering until it learns that the client has disconnected.
        guard isConnected || awaitsAnswers, !stream.isClosed else { return }
        guard !conversation.status.isOpen else { return send(answer, cause: info.causes[0]) }
        guard !isBackingUp else { return fetchBackup(for: answer) }
        self.answerInfo = info
        let startedAt = exchange(&requestedAt, with: nil)
        step(.answer(answer))
        if !answerInfo.causes.isEmpty { answerInfo.causes = [:] }
        if let startedAt { server.counters.withLock { $0.requestLatencies.add(now - startedAt) } }
    }

    /// The answer proves that the node's state is recent enough, so fetch and send its current
    /// state.
    private func fetchBackup(for answer: ServerMessage) {
        isBackingUp = false
        server.awaitNode(for: id, { $0.backup(then: $1) }) { [self] in
            fetchedBackup = Box($0)
            step(.answer(answer))
            fetchedBackup = nil
        }
    }

    override func close(_ reason: CloseReason) { step(.close(reason)) }

    override var heldBytes: Int {
        inputBytes + conversation.status.pendingBytes + cachedTokenBytes
    }

    /// The base charge for a connection covers a token of typical size.
    private var cachedTokenBytes: Int { max((cachedToken?.field.utf8.count ?? 0) - 1_024, 0) }

    /// Sends the reason, as 503 or close code 1013, unless earlier output is still unsent.
    override func evict(mayLinger: Bool) {
        guard stream.backlog == 0 else { return stream.discard() }
        // A client that is still sending would get a reset instead of the reason.
        let isSending = conversation.status.heldBytes >= ClientBudgets.largeOutputBytes
        step(.edge(.memoryExhausted))
        if mayLinger, isSending, conversation.status.isLingering { return }
        stream.flush()
        stream.discard()
    }

    // MARK: Stepping

    private func step(_ event: ConversationEvent) {
        now = server.loop.now
        if !isPerforming { swap(&outbox, &server.spareOutbox) }
        conversation.step(event, at: now, by: self, into: &outbox)
        // In a reentrant step, the outer step performs the new effects in order.
        guard !isPerforming else { return }
        isPerforming = true
        while !outbox.effects.isEmpty || !outbox.marks.isEmpty {
            if !outbox.marks.isEmpty { server.counters.withLock { $0.count(outbox.marks) } }
            var batch = exchange(&outbox, with: Outbox())
            batch.drain { perform($0) }
            batch.merge(outbox.marks)
            if outbox.effects.isEmpty, batch.effects.capacity <= 1_024 { outbox = batch }
        }
        server.spareOutbox = exchange(&outbox, with: Outbox())
        isPerforming = false
        guard server[id] === self else { return }
        updateBudgets()
        updateTimer()
        if conversation.status.wantsBytes, input.isEmpty {
            stream.resumeReading()
        } else {
            stream.pauseReading()
        }
        if conversation.status.wantsFlushReport { stream.reportFlush() }
    }

    /// Thousands of clients, each within its own limits, must not exhaust memory together.
    private func updateBudgets() {
        if conversation.status.isListingRooms != isListing {
            isListing = conversation.status.isListingRooms
            server.budgets.pendingRoomLists.add(isListing ? 1 : -1, ordering: .relaxed)
        }
        updateCharge()
    }

    /// Schedules the conversation's deadline. A postponed deadline is rescheduled only when the
    /// earlier timer fires, so that ordinary messages do not touch the timer heap.
    private func updateTimer() {
        guard !stream.isClosed, let due = conversation.status.deadline else { return }
        if let timer, timer <= due { return }
        timer = due
        server.schedule(id, at: due)
    }

    // MARK: Effects

    private func perform(_ effect: consuming ConversationEffect) {
        switch consume effect {
        case .edge(let effect): perform(effect)
        case .connected: connected()
        case .access(let access): server.send(.access(id, access, lasts: false))
        case .sessionAccess(let access):
            setAccess(access)
            server.send(.access(id, access, lasts: true))
        case .loadKeys(let token): loadKeys(for: token)
        case .submit(let request): server.send(.request(id, request))
        case .afterAnswers(let event):
            if case .localAnswer(let text) = event { server.charge(text.count) }
            afterEarlierAnswers { [self] in step(event) }
        case .sendText(let text): send(text: text)
        case .job(let job): server.send(.job(id, job))
        case .sendRequest(.images(.read(let image, let offset, let count))):
            slice = (image, offset, count)
            // Without a token the caller is unknown, so queue by image: an unreadable image then
            // delays only its own readers.
            if server.downloads.enter(id, of: callerName ?? image) { readSlice() }
        case .sendRequest(let request): sendRequest(request)
        case .forward(let request) where request.isPlain:
            server.send(.request(id, .service(request.message, request: nil)))
        case .forward(let request):
            if let request = request.nodeRequest { server.send(.request(id, request)) }
        case .queryNode(let query, let access):
            let id = id
            server.onNode { node in
                node.resolve(query, by: access, from: id) { action in
                    node.clients.onLoop(of: id, bytes: action.bodyBytes) {
                        guard $0[id] != nil else { return }
                        self.isBackingUp = action == .backup
                        self.step(.resolved(action))
                    }
                }
            }
        case .piece(let bytes):
            checksum?.add(bytes)
            let hash = bytes.count < PieceHasher.minimumLength ? sha256(bytes) : []
            sendRequest(.images(.piece(bytes, hash: hash)))
        case .verify: step(.verified(checksum?.matches != false))
        case .repair(let name):
            server.awaitNode(for: id, { $0.awaitRepair(of: name, then: $1) }) {
                self.step(.repaired($0))
            }
        case .backlog(let bytes): server.send(.backlog(id, bytes: bytes))
        case .disconnected: disconnected()
        case .awaitAnswers:
            awaitsAnswers = true
            afterEarlierAnswers { [self] in step(.edge(.endOfStream)) }
        case .abort: stream.close()
        }
    }

    private func perform(_ effect: EdgeEffect) {
        switch effect {
        case .write(let bytes): write(bytes)
        case .opened:
            isWebSocket = true
            setAccess(nil)
            updateOwner()
            server.counters.withLock { $0.connections += 1 }
            server.log.info("connected", ["connection": .text(name)])
        case .request, .head, .refusing, .part, .bodyEnd, .text, .binary, .compressed:
            preconditionFailure("the conversation must handle requests and messages itself")
        case .upgradePeer(_, let leftover): handOffToPeerLinks(leftover: leftover)
        case .closed(let code):
            server.log.info(
                "disconnected", ["connection": .text(name), "code": .int(code.rawValue)])
        case .filtered(let refusal): log(refusal)
        case .refused(let status):
            server.log.debug(
                "request refused", ["connection": .text(name), "status": .int(status.code)])
        case .endOutput: stream.endWriting()
        case .disconnect:
            // An HTTP client may read a long response slowly.
            stream.closeAfterFlush(
                stallTimeout: isWebSocket ? .zero : server.settings.edge.bodyTimeout)
        }
    }

    /// Writes to the client. A large payload is shared with other clients that are sent the same
    /// bytes.
    private func write(_ bytes: [UInt8]) {
        guard bytes.count >= RecentPayloads.minimumLength else {
            return stream.write(adopting: bytes)
        }
        stream.write(shared: server.recentPayloads.payload(bytes))
        stream.claimShared()
    }

    private func sendRequest(_ request: ClientRequest) { server.send(.request(id, request)) }

    private func countRequest(operations: Int = 1) {
        server.counters.withLock { $0.requests += UInt64(operations) }
    }

    private var name: String { "\(id.slot).\(id.generation)" }

    // MARK: Downloads

    /// A smaller slice holds less memory until the client has read it, but costs more disk reads.
    private func readSlice() {
        guard let slice, isConnected else { return }
        let count = server.budgets.isLowOnMemory ? min(slice.count, 64 << 10) : slice.count
        sendRequest(.images(.read(id: slice.image, offset: slice.offset, count: count)))
    }

    private func endSlice() {
        guard slice.take() != nil, let next = server.downloads.leave(id) else { return }
        (server[next] as? ClientConnection)?.readSlice()
    }

    // MARK: WebSocket

    /// Sends messages, if the client has an open WebSocket.
    override func send(_ messages: inout OutgoingMessages, from first: Int = 0) {
        guard conversation.status.isOpen, !stream.isClosed else { return }
        messages.write(from: first, deflate, to: stream)
        checkBacklog()
    }

    /// Sends a message to this client only, if it has an open WebSocket.
    private func send(text: [UInt8]) {
        guard conversation.status.isOpen, !stream.isClosed else { return }
        stream.flushState.addReply()
        if text.count < Stream.sharedPayloadLength, !conversation.status.allowsCompression {
            stream.write { WebSocketFrame.append(text: text[...], to: &$0) }
        } else {
            write(OutgoingMessages.frame(text, deflate))
        }
        checkBacklog()
    }

    private var deflate: MessageDeflate? {
        conversation.status.allowsCompression ? server.loop.deflate : nil
    }

    private func checkBacklog() {
        chargeLargeOutput()
        // The node learns of the backlog only at the end of the iteration, which may be too late.
        guard stream.backlog > Self.maxBacklog else { return }
        stream.flush()
        if stream.backlog > Self.maxBacklog { stream.discard() }
    }

    /// Sends a reply from the node, annotated with the fields of its request that were ignored.
    private func send(_ message: ServerMessage, cause: FailureCause?) {
        // The node may still send events of an upload that was answered before the WebSocket
        // opened.
        if case .images = message { return }
        var text = exchange(&server.spareText, with: [])
        ChatJSON.encode(message, in: server.cluster, cause: cause, into: &text)
        conversation.addIgnoredFields(to: &text)
        send(text: text)
        text.removeAll(keepingCapacity: text.capacity <= 64 << 10)
        server.spareText = text
        if message.isHistory { stream.reportFlush() }
    }

    private func loadKeys(for token: String) {
        let isDeferred = server.deferUntilKeysLoaded(for: token) { [weak self] in
            if self?.stream.isClosed == false { self?.step(.resume) }
        }
        // The provider's thread may have loaded the key since `lacksKey`.
        if !isDeferred { step(.resume) }
    }
}

extension ClientConnection: WebSocketCodec {
    var enforcesTokens: Bool { server.settings.access == .closed }

    func decode(message text: [UInt8]) -> WebSocketInput {
        countRequest()
        return server.messageRequest.decode(text)
    }

    func encode(_ answer: LocalAnswer) -> [UInt8] {
        ChatJSON.encode(answer, at: server.loop.wallTime)
    }

    func inflate(_ bytes: [UInt8], as kind: WebSocketOpcode, limit: Int) throws(WebSocketError)
        -> [UInt8]
    {
        let message = try server.loop.deflate.inflated(bytes, as: kind, limit: limit)
        server.charge(message.count)
        return message
    }

    func lacksKey(for token: String) -> Bool { server.provider(toRefreshFor: token) != nil }

    func verify(token: String) throws(HTTPProblem) -> Access? {
        try access(by: HTTPToken(text: token, isInURL: false))
    }
}

extension ClientConnection: ConversationCodec {
    var requiresTokens: Bool { server.settings.access != .open }

    func route(of request: HTTPRequest) -> (HTTPAction, HTTPSubject, Access?) {
        let (action, subject, access) = HTTPRouter.action(
            of: request, isRPCPort: isXMLRPC, at: self)
        cacheToken(access, of: request)
        if let problem = server.refusal(ofRevocation: action, by: access) {
            return (.refuse(problem), subject, access)
        }
        switch action {
        case .call: server.counters.withLock { $0.calls += 1 }
        case .service(let request):
            countRequest(operations: max(1, request.operations.count))
            requestedAt = request.waits ? nil : now
        case .createImage, .upload:
            countRequest()
            checksum = Checksum(in: request.fields)
        case .download: countRequest()
        case .respond, .refuse, .queryNode, .backup: break
        }
        return (action, subject, access)
    }

    func defers(_ request: HTTPRequest) -> Bool {
        guard !server.settings.providers.isEmpty, access(cachedFor: request.fields) == nil,
            !request.isPublic, let token = request.token
        else { return false }
        return server.deferUntilKeysLoaded(for: token.text) { [weak self] in
            if self?.stream.isClosed == false { self?.step(.resume) }
        }
    }

    func refusal(ofHead head: HTTPRequest) -> HTTPProblem? {
        guard server.settings.access == .closed else { return nil }
        do throws(HTTPProblem) {
            cacheToken(try HTTPRouter.access(forBodyOf: head, at: self), of: head)
            return nil
        } catch {
            return error
        }
    }

    private func cacheToken(_ access: Access?, of request: HTTPRequest) {
        setAccess(access)
        if let access, cachedToken?.access != access, let field = request.fields["authorization"] {
            cachedToken = (field, access)
        }
    }

    func subject(ofHead head: HTTPRequest) -> HTTPSubject {
        HTTPRouter.subject(of: head, isRPCPort: isXMLRPC, at: self)
    }

    var imageCaching: String? {
        let seconds = server.settings.imageCacheLifetime.milliseconds / 1_000
        guard seconds > 0 else { return nil }
        return "\(requiresTokens ? "private" : "public"), max-age=\(seconds), immutable"
    }

    func response(_ answer: ServiceMessage, to request: ServiceRequest) -> HTTPResponse {
        var context = ResponseContext(
            request: request.message, isLocalRead: answerInfo.isLocal, leader: server.view.leader,
            live: server.view.live, index: answerInfo.index)
        if !answerInfo.indexes.isEmpty { context.indexes = answerInfo.indexes }
        if !answerInfo.causes.isEmpty { swap(&context.causes, &answerInfo.causes) }
        context.takeBuffer = { exchange(&self.server.spareBody, with: []) }
        context.onRefusal = { limit in
            self.server.onNode { $0.refusals.count(limit, at: $0.loop.now) }
        }
        var response = request.response(answer, in: context)
        // The libraries send their next changes there, if they were given its address.
        if let leader = context.leader, leader != server.settings.node, !context.request.isQuery {
            response.fields.append("Parley-Leader", leader.description)
        }
        return response
    }

    func response(_ problem: HTTPProblem) -> HTTPResponse {
        problem.explained(by: answerInfo.causes.removeValue(forKey: 0)).response
    }
    func date(in interval: Interval) -> String { ImageEdge.date(in: interval) }
    var dateField: HTTPFields { server.dateField(at: now) }
    func takeBuffer() -> [UInt8] { server.loop.takeBuffer() }
    func recycle(body: inout [UInt8]) {
        if body.capacity <= 1_024 { swap(&body, &server.spareBody) }
    }
    func fields(about subject: HTTPSubject) -> HTTPFields { HTTPRouter.fields(about: subject) }
    var backup: BackupWriter { fetchedBackup!.value }
    var hasLeader: Bool { server.view.leader != nil }
    var mayListRooms: Bool {
        server.budgets.pendingRoomLists.load(ordering: .relaxed) < ClientBudgets.maxRoomLists
    }
}

extension ClientConnection: HTTPHost {
    var routeRequest: RouteRequest { server.routeRequest }
    var clusterVersion: UInt32 { server.view.version }
    func timeZoneFile(named name: String) -> [UInt8]? { SystemTimeZones.file(named: name) }
    var allowedOrigins: AllowedOrigins { filter.origins }
    func access(cachedFor fields: HTTPFields) -> Access? {
        guard let cachedToken,
            fields.withValue(
                of: "authorization",
                { sent in cachedToken.field.withSpan { $0.compare(to: sent) } }) == 0,
            !cachedToken.access.isExpired(at: server.loop.wallTime)
        else {
            return nil
        }
        return cachedToken.access
    }
    func access(by token: HTTPToken?) throws(HTTPProblem) -> Access? {
        if token != nil, server.settings.requiresTLS, stream.isExposed {
            throw .unauthenticated(
                "This node accepts tokens only over TLS: use https:// or wss://.")
        }
        return try server.access(by: token, from: id)
    }
    func methods(at path: [String]) -> [HTTPMethod] { LiveNode.methods(at: path) }
    func calls(in body: [UInt8]) -> RPCRequest {
        let federation = server.settings.federation
        return RPCRequest(RPCPlan(context: body), to: federation.name, at: federation.address)
    }
}

extension HTTPAction {
    /// The length of the body, if this is a response.
    fileprivate var bodyBytes: Int {
        if case .respond(let response) = self { response.body.count } else { 0 }
    }
}
