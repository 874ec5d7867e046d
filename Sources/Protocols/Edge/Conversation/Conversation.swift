/// The state machine for one client connection, between the protocol parser and the node.
///
/// ## Overview
/// `ClientEdge` turns bytes into requests and responses into bytes. This machine decides what
/// happens in between: what to request from the node, how its answers become responses, how to pace
/// a slow reader, and what to abandon when the client disconnects.
///
///     bytes ──► ClientEdge ──► request ──► action ──► the node's answers ──► response ──► ClientEdge ──► bytes
///
/// ## Function
/// Requests are answered one at a time, in order of arrival. A response is held until the client
/// has read most of the earlier ones; then the next request is read. After an upgrade,
/// `WebSocketSession` handles the client's messages. The node's messages bypass this machine: while
/// `status.isOpen`, the driver writes frames that were encoded once for many clients.
public struct Conversation: Equatable, Sendable {
    private var edge: ClientEdge
    private var session = WebSocketSession()
    /// The time and the outbox of the current step.
    private var now = Instant.zero
    private var out = Outbox<ConversationEffect>()
    /// Empty between steps; only its storage is kept.
    private var edgeEffects = Outbox<EdgeEffect>()
    /// The node knows of the connection.
    private var isConnected = false
    /// The client's permissions, as last reported to the node.
    private var access: Access?
    /// The node takes the requests for those of a job's handler.
    private var hasJob = false
    /// The action that waits for the node's next answer.
    private var pendingAction: HTTPAction?
    private var rpcRequest: Box<RPCRequest>?
    private var transfer: Box<ImageTransfer>?
    /// A request, or its head and body parts, held until its token can be verified.
    private var deferred: [EdgeEffect] = []
    /// The subject of the current request.
    private var subject = HTTPSubject.other
    /// That request has its token in the query, so shared caches must not store the answer (RFC 6750, 2.3).
    private var isPrivate = false
    /// The response to that request, held until the client has read most of the earlier ones.
    private var response: HTTPResponse?
    /// Its date and other fields that the route does not set. Appending them would copy the others.
    private var commonFields = HTTPFields()
    /// The client's unread bytes at the last report, and the bytes written since.
    private var unread = 0
    private var written = 0
    /// Reading is paused because the client has too many unread bytes.
    private var isHeldBack = false
    /// When the client last read part of an HTTP response; nil if nothing is unread.
    private var lastReadAt: Instant?
    /// A room list for another cluster is being built, or has not been read yet.
    private var isListing = false
    /// What the driver needs to know between steps.
    public private(set) var status = ConnectionStatus()

    /// `now` is when the connection was accepted.
    public init(kind: EdgeKind, limits: EdgeLimits, at now: Instant) {
        edge = ClientEdge(kind: kind, limits: limits, at: now)
        updateStatus()
    }

    private var readingDeadline: Instant? {
        // A closure would copy the conversation.
        if let lastReadAt { lastReadAt + edge.limits.bodyTimeout } else { nil }
    }

    private mutating func updateStatus() {
        status = edge.status
        var isBlocked = isHeldBack || !deferred.isEmpty || session.awaitsKeys
        status.wantsFlushReport = response.isSome || isListing && !rpcRequest.isSome
        status.isListingRooms = isListing
        status.pendingBytes = (response?.body.count ?? 0) + (rpcRequest?.value.heldBytes ?? 0)
        status.pendingBytes += session.heldBytes
        for effect in deferred { status.pendingBytes += effect.heldBytes }
        if let transfer {
            if transfer.value.isFull { isBlocked = true }
            if transfer.value.awaitsReading { status.wantsFlushReport = true }
            status.pendingBytes += transfer.value.heldBytes
        }
        status.wantsBytes = status.isFinished || status.wantsBytes && !isBlocked
        status.deadline = earliest(status.deadline, readingDeadline)
    }

    // MARK: Events

    public mutating func step(
        _ event: ConversationEvent, at now: Instant, by codec: any ConversationCodec,
        into out: inout Outbox<ConversationEffect>
    ) {
        self.now = now
        swap(&self.out, &out)
        defer { swap(&self.out, &out) }
        if !status.isOpen { edge.filter = codec.filter }
        switch event {
        case .edge(.endOfStream) where needsClient && isConnected: withdraw()
        case .edge(.endOfStream) where needsClient: stepEdge(.reset, codec)
        // An answer must not stay in memory for a client that does not read it.
        case .edge(.tick) where readingDeadline.map { $0 <= now } ?? false: abort()
        case .edge(.received)
        where status.isOpen && session.isTooLong(status.heldBytes, edge.limits):
            stepEdge(.unreadable(.messageTooBig), codec)
        case .edge(let event): stepEdge(event, codec)
        case .answer(let answer): onAnswer(answer, codec)
        case .resolved(let action):
            let isExpected = pendingAction.take().isSome || action != .backup
            if isExpected, !edge.isFinished { run(action, codec) }
        case .unread(let bytes): onUnread(bytes, codec)
        case .verified(let matches):
            perform(transfer?.value.verified(matches, at: now) ?? [], codec)
        case .repaired(let block): perform(transfer?.value.repaired(block) ?? [], codec)
        case .close(let reason): close(reason, codec)
        case .resume: resume(codec)
        case .localAnswer(let text): if edge.isOpen { self.out.emit(.sendText(text)) }
        }
        while unread + written <= edge.limits.maximumUnreadBytes, var response = response.take() {
            edge.respond(
                response, adding: exchange(&commonFields, with: HTTPFields()),
                buffer: response.body.count <= 1_024 ? codec.takeBuffer() : [], at: now,
                into: &edgeEffects)
            codec.recycle(body: &response.body)
            handleEdgeEffects(codec)
        }
        // Only now, because the edge may already have produced writes that must precede its close frame.
        if let error = session.failure.take() { stepEdge(.unreadable(error), codec) }
        updateStatus()
    }

    /// Completes a reply of the node that the driver is about to send over WebSocket.
    public mutating func addIgnoredFields(to reply: inout [UInt8]) {
        session.addIgnoredFields(to: &reply)
    }

    /// End of stream may mean that the client has gone, or only that it has finished sending. If
    /// its request waits or is granted something, assume that it has gone, so that others can have
    /// the resource. The node cannot revoke what it has answered before it learns of this, so such an
    /// answer is still sent.
    private var needsClient: Bool {
        guard case .service(let request) = pendingAction, let nodeRequest = request.nodeRequest
        else { return false }
        return nodeRequest.maxWait > .zero || nodeRequest.grantsResource
    }

    private mutating func withdraw() {
        disconnect()
        out.emit(.awaitAnswers)
    }

    private mutating func onUnread(_ bytes: Int, _ codec: any ConversationCodec) {
        // Chat messages bypass this machine, so `written` is meaningless on a WebSocket.
        let madeProgress = bytes < unread + (edge.isOpen ? 0 : written)
        unread = bytes
        written = 0
        guard !edge.isOpen else {
            lastReadAt = nil
            isHeldBack = session.isHeldBack(unread: bytes, edge.limits)
            // A client that reads is alive, even if the ping is queued far behind other data.
            if madeProgress { stepEdge(.received([]), codec) }
            return out.emit(.backlog(bytes))
        }
        isHeldBack = bytes > edge.limits.maximumUnreadBytes
        if bytes == 0 {
            lastReadAt = nil
            if rpcRequest == nil { isListing = false }
            // The response head goes out before the next part of the body.
            if response == nil, transfer?.value.isSending == true {
                perform(transfer?.value.next() ?? [], codec)
                if transfer?.value.isSending == false { transfer = nil }
            }
        } else if madeProgress || lastReadAt == nil {
            lastReadAt = now
        }
    }

    /// Closes the connection at the node's request. The node sends nothing more to this client.
    private mutating func close(_ reason: CloseReason, _ codec: any ConversationCodec) {
        let isService = if case .service = pendingAction { true } else { rpcRequest != nil }
        // An image transfer cannot continue.
        guard transfer == nil, pendingAction == nil || isService else { return abort() }
        var error = RequestError.outcomeUnknown
        if case .service(let request) = pendingAction, request.nodeRequest?.isRead != false {
            error = .unavailable
        }
        pendingAction = nil
        rpcRequest = nil
        stepEdge(.close(WebSocketCloseCode(reason.code), reason: reason.text), codec)
        if isService { refuse(HTTPProblem(error), codec) }
    }

    // MARK: The connection

    private mutating func stepEdge(_ event: EdgeEvent, _ codec: any ConversationCodec) {
        edge.step(event, at: now, into: &edgeEffects)
        handleEdgeEffects(codec)
    }

    private mutating func handleEdgeEffects(_ codec: any ConversationCodec) {
        // Handling an effect may step the edge again.
        var inner = exchange(&edgeEffects, with: Outbox())
        out.merge(inner.marks)
        let refused =
            edge.status.isLingering
            ? inner.effects.firstIndex { if case .refused = $0 { true } else { false } } : nil
        var next = 0
        inner.drain { effect in
            next += 1
            if next == refused, case .write(let bytes) = effect {
                handle(.write(addingHeaderFields(bytes, codec)), codec)
            } else {
                handle(effect, codec)
            }
        }
        if next <= 2 { edgeEffects = inner }
    }

    private mutating func handle(_ effect: EdgeEffect, _ codec: any ConversationCodec) {
        switch effect {
        case .request(let request):
            guard deferred.isEmpty, !codec.defers(request) else { return deferred = [effect] }
            return begin(request, codec)
        case .head(let head, _) where codec.defers(head): return deferred = [effect]
        case .part where !deferred.isEmpty, .bodyEnd where !deferred.isEmpty:
            return deferred.append(effect)
        case .head(let head, let expectsContinue): return checkHead(head, expectsContinue, codec)
        case .refusing(let head): return subject = codec.subject(ofHead: head)
        case .part(let bytes): return perform(transfer?.value.append(bytes) ?? [], codec)
        case .bodyEnd: return perform(transfer?.value.complete() ?? [], codec)
        case .write(let bytes): written += bytes.count
        case .text, .binary, .compressed:
            if codec.isAbandoned(at: now) { session.end() }
            return session.receive(effect, edge.limits, codec, into: &out)
        case .opened:
            // On an HTTP port, other requests may have preceded the upgrade.
            isHeldBack = false
            transfer = nil
            unread = 0
            written = 0
            out.emit(.edge(effect))
            connect()
            // Behind a proxy, earlier requests may have come from other callers. This client has no
            // token yet.
            access = nil
            setJob(nil)
            session = WebSocketSession(isAnonymous: codec.enforcesTokens)
            if codec.requiresTokens { out.emit(.sessionAccess(nil)) }
            return
        case .closed, .upgradePeer, .disconnect: disconnect()
        case .filtered, .refused, .endOutput: break
        }
        out.emit(.edge(effect))
    }

    /// Continues with the deferred request, which does not wait a second time.
    private mutating func resume(_ codec: any ConversationCodec) {
        session.resume(edge.limits, codec, into: &out)
        let effects = exchange(&deferred, with: [])
        guard !status.isFinished, !status.isLingering else { return }
        for effect in effects {
            if case .request(let request) = effect {
                begin(request, codec)
            } else if case .head(let head, let expectsContinue) = effect {
                checkHead(head, expectsContinue, codec)
            } else {
                handle(effect, codec)
            }
        }
    }

    /// Decides whether the body of a request is worth buffering.
    private mutating func checkHead(
        _ head: HTTPRequest, _ expectsContinue: Bool, _ codec: any ConversationCodec
    ) {
        if let problem = codec.refusal(ofHead: head) {
            stepEdge(.refuse(codec.response(problem)), codec)
        } else if expectsContinue {
            handle(.write(HTTPResponse(.continue).encoded(keepsAlive: true)), codec)
        }
    }

    /// `ClientEdge` knows neither the time nor the routes, so this inserts the date and the
    /// subject's header fields into its refusals, after the status line.
    private func addingHeaderFields(_ refusal: [UInt8], _ codec: any ConversationCodec) -> [UInt8] {
        var lines = "Date: \(codec.date(in: .zero))\r\n"
        if subject != .other {
            for (name, value) in codec.fields(about: subject).pairs {
                lines += "\(name): \(value)\r\n"
            }
        }
        let end = refusal.firstIndex(of: 0x0A).map { $0 + 1 } ?? 0
        return refusal[..<end] + Array(lines.utf8) + refusal[end...]
    }

    private mutating func connect() {
        guard !isConnected else { return }
        isConnected = true
        out.emit(.connected)
    }

    private mutating func disconnect() {
        guard isConnected else { return }
        isConnected = false
        session.end()
        if let piece = transfer?.value.takeRemainder() { out.emit(.piece(piece)) }
        out.emit(.disconnected)
    }

    private mutating func abort() {
        pendingAction = nil
        disconnect()
        out.emit(.abort)
    }

    // MARK: Requests

    private mutating func begin(_ request: HTTPRequest, _ codec: any ConversationCodec) {
        transfer = nil
        let (action, subject, caller) = codec.route(of: request)
        self.subject = subject
        isPrivate = caller.isSome && request.hasTokenInQuery
        // A proxy may send the requests of many callers over one connection.
        if caller != access {
            access = caller
            connect()
            out.emit(.access(caller))
        }
        setJob(action.job)
        run(action, fields: request.fields, codec)
        // Without this media type, the request was not streamed and has no further bytes.
        if case .createImage = action, request.method == .post,
            request.fields.mediaType != "application/offset+octet-stream"
        {
            perform(transfer?.value.complete() ?? [], codec)
        }
    }

    private mutating func setJob(_ job: JobLease?) {
        guard exchange(&hasJob, with: job.isSome) || job.isSome else { return }
        connect()
        out.emit(.job(job))
    }

    private mutating func run(
        _ action: HTTPAction, fields: HTTPFields = HTTPFields(), _ codec: any ConversationCodec
    ) {
        if action.startsChange, codec.isAbandoned(at: now) { return refuse(.abandoned, codec) }
        switch action {
        case .queryNode(let query):
            // A backup takes a further request, which must not be sent if the node closes the
            // connection first.
            pendingAction = query == .backup ? action : nil
            out.emit(.queryNode(query, by: access))
        case .respond(let response): respond(response, codec)
        case .refuse(let problem): refuse(problem, codec)
        case .service(let request):
            connect()
            pendingAction = action
            out.emit(.forward(request))
        case .createImage(let request, let hasChecksum):
            let id = request.command.key
            transfer = Box(ImageTransfer(upload: id, hasChecksum: hasChecksum))
            sendRequest(request.nodeRequest, for: action)
        case .upload(let id, let offset, let hasChecksum):
            let start = ImageTransfer.Start(offset: offset, time: now)
            transfer = Box(ImageTransfer(upload: id, hasChecksum: hasChecksum, start: start))
            let length = fields["content-length"].flatMap { UInt64($0) }
            sendRequest(
                .images(.append(id: id, at: offset, hasChecksum: hasChecksum, length: length)),
                for: nil)
        // Only a complete image can be downloaded.
        case .download(let id, _, _, _, _):
            sendRequest(.service(.images(.state, id), request: nil), for: action)
        // A linearizable read comes first, so that a partitioned node never serves a stale backup.
        case .backup: sendRequest(.readRegister(key: ""), for: action)
        case .call(let request):
            rpcRequest = Box(request)
            callNext(codec)
        }
    }

    private mutating func sendRequest(_ request: ClientRequest?, for pendingAction: HTTPAction?) {
        connect()
        self.pendingAction = pendingAction
        if let request { out.emit(.sendRequest(request)) }
    }

    /// Makes the next call of an XML-RPC request, or answers it.
    private mutating func callNext(_ codec: any ConversationCodec) {
        while let next = rpcRequest?.value.next {
            guard case .chat(.call(.hostedRooms, _)) = next else {
                return sendRequest(next, for: nil)
            }
            if !isListing, codec.mayListRooms {
                isListing = true
                return sendRequest(next, for: nil)
            }
            rpcRequest?.value.record(
                .refused(.unavailable, "Too many concurrent requests for the room list"),
                toAll: false)
        }
        guard let response = rpcRequest?.value.response else { return }
        rpcRequest = nil
        respond(response, codec)
    }

    // MARK: Answers

    private mutating func onAnswer(_ answer: ServerMessage, _ codec: any ConversationCodec) {
        switch answer {
        case .chat(.answer(let answer)):
            // Without a leader each call would wait as long as the first.
            let isRefused = if case .refused = answer { true } else { false }
            rpcRequest?.value.record(answer, toAll: isRefused && !codec.hasLeader)
            return callNext(codec)
        case .failed(let error) where rpcRequest != nil:
            rpcRequest = nil
            return refuse(HTTPProblem(error), codec)
        case .images(let reply): return perform(transfer?.value.handle(reply) ?? [], codec)
        case .answered, .serviceFailed, .failed, .sessionOpened, .chat, .positionRequired: break
        }
        guard let pendingAction = pendingAction.take() else { return }
        // See `needsClient`.
        defer { if !isConnected { response?.closes = true } }
        switch (pendingAction, answer) {
        case (.service(let request), .serviceFailed(_, _, .forbidden)):
            refuse(.forbidden(request.message), codec)
        case (_, .serviceFailed(_, _, let error)), (_, .failed(let error)):
            transfer = nil
            refuse(HTTPProblem(error), codec)
        case (_, .positionRequired(let position)):
            transfer = nil
            refuse(HTTPProblem(requiringPosition: position), codec)
        case (.service(let request), .answered(let message)):
            respond(codec.response(message, to: request), codec)
        case (
            .download(let id, let range, let known, let ifMatch, let ifRange),
            .answered(let message)
        ):
            download(id, message, codec) {
                $0.head(range: range, known: known, ifMatch: ifMatch, ifRange: ifRange)
            }
        case (.createImage(let request, _), .answered(let message)):
            let response = codec.response(message, to: request)
            guard response.status == HTTPStatus(201),
                let length = request.command.command(to: Images.self)?.newImage?.length
            else {
                transfer = nil
                return respond(response, codec)
            }
            var answer = message
            if case .done(let answers)? = message.batchAnswer { answer = answers[0] }
            let creation = ImageTransfer.Creation(
                response: response, length: length, hasKey: request.keyedCommand != nil)
            perform(transfer?.value.created(creation, by: answer) ?? [], codec)
        case (.backup, .answered): send(ImageTransfer(codec.backup), codec)
        case (_, .answered), (_, .sessionOpened), (_, .chat), (_, .images):
            transfer = nil
            refuse(HTTPProblem(.outcomeUnknown), codec)
        }
    }

    private mutating func download(
        _ id: String, _ answer: ServiceMessage, _ codec: any ConversationCodec,
        select: (ImageView) -> (HTTPResponse, Range<UInt64>)
    ) {
        guard case .state(let view)? = answer.answer(of: Images.self), view.isComplete else {
            return refuse(
                HTTPProblem(.notFound, "No such image", "There is no complete image \(id)."), codec)
        }
        var (head, bytes) = select(view)
        if head.status.code < 400, let caching = codec.imageCaching {
            head.fields.append("Cache-Control", caching)
            // The setting says `private` itself wherever a token counts.
            isPrivate = false
        }
        guard !bytes.isEmpty else { return respond(head, codec) }
        send(ImageTransfer(download: id, bytes, head), codec)
    }

    private mutating func send(_ transfer: ImageTransfer, _ codec: any ConversationCodec) {
        self.transfer = Box(transfer)
        perform(self.transfer?.value.next() ?? [], codec)
    }

    private mutating func perform(
        _ steps: [ImageTransfer.Step], _ codec: any ConversationCodec
    ) {
        for step in steps {
            switch step {
            case .sendRequest(let request): out.emit(.sendRequest(.images(request)))
            case .piece(let bytes): out.emit(.piece(bytes))
            case .verify: out.emit(.verify)
            case .repair(let name): out.emit(.repair(name))
            case .stored(let progress): respondStored(progress, codec)
            case .respond(let response): respond(response, codec)
            case .refuse(let problem, let progress):
                var response = codec.response(problem)
                progress?.add(to: &response.fields, codec)
                // Close, so that late replies about this upload are not mistaken for replies about
                // the next one.
                response.closes = problem.status == ImageTransfer.checksumMismatch
                transfer = nil
                respond(response, codec)
            case .send(let bytes): stepEdge(.respondPart(bytes), codec)
            case .abort: return abort()
            }
        }
    }

    private mutating func respondStored(_ progress: UploadProgress, _ codec: any ConversationCodec)
    {
        let creation = transfer?.value.creation?.response
        var response = HTTPResponse(HTTPStatus(creation == nil ? 204 : 201))
        if let path = creation?.fields["location"] { response.fields.append("Location", path) }
        if let owner = creation?.fields["parley-owner"] {
            response.fields.append("Parley-Owner", owner)
        }
        progress.add(to: &response.fields, codec)
        transfer = nil
        respond(response, codec)
    }

    private mutating func refuse(_ problem: HTTPProblem, _ codec: any ConversationCodec) {
        respond(codec.response(problem), codec)
    }

    /// Queues the response to the current request. It is sent once the client has read enough.
    private mutating func respond(
        _ response: consuming HTTPResponse, _ codec: any ConversationCodec
    ) {
        commonFields = codec.dateField
        if subject != .other {
            for (name, value) in codec.fields(about: subject).pairs {
                commonFields.append(name, value)
            }
        }
        // Caches may keep a 404 (RFC 9110, 15.1), but an unfinished upload becomes an image.
        if subject == .images || subject == .upload, response.status == .notFound {
            commonFields.append("Cache-Control", "no-store")
        } else if isPrivate {
            commonFields.append("Cache-Control", "private")
        }
        // Use 423 for temporary failures: after any other status, tus-js-client starts a new
        // upload.
        let isTemporary = response.status.code >= 500 || response.status.code == 429
        // The same applies to 401, which the next token would resolve.
        if subject == .upload, isTemporary || response.status.code == 401 {
            response.status = HTTPStatus(423)
        }
        self.response = response
    }
}
