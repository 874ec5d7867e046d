// Derives what a node must know to admit a request to a service, such as its validity, size and longest
// wait. All of it follows from the message, without the replicated state.
extension RequestInfo {
    init(_ message: ServiceMessage, numbering: RequestNumbering? = nil) {
        self.init()
        describe(message, numbering: numbering)
    }

    /// Fills in a request to a service, or a batch.
    mutating func describe(_ message: ServiceMessage, numbering: RequestNumbering? = nil) {
        call = message.call
        defer { if call != nil { checkCall(of: message, isNumbered: numbering.isSome) } }
        if let batch = message.batch {
            return describe(batch, bytes: message.body.count, numbering: numbering)
        }
        messages = [message]
        since = Services.since(message.service)
        size = message.body.count + NodeBase.commandOverhead
        guard numbering?.sequence != 0 else { return validationError = .invalidRequest }
        claims = EntryClaims()
        addTraits(of: message, isNumbered: numbering.isSome)
    }

    private mutating func describe(_ batch: Batch, bytes: Int, numbering: RequestNumbering?) {
        messages = batch.commands
        idempotencyKey = batch.key
        since = Services.empty.since(batch)
        growth = idempotencyKey == nil ? .none : .transient
        size = bytes + messages.count * NodeBase.commandOverhead
        guard batch.isValid, numbering?.sequence != 0 else {
            return validationError = .invalidRequest
        }
        claims = EntryClaims()
        for command in batch.commands { addTraits(of: command, isNumbered: numbering.isSome) }
        let isPlain = maxWait == .zero && !messages.contains { $0.isQuery || $0.call != nil }
        if !isPlain || grants.count > Batch.maxGrants { validationError = .invalidRequest }
        if let idempotencyKey, IdempotencySlot.isMalformed(idempotencyKey) {
            validationError = .invalidRequest
        }
    }

    /// A call replaces the other ways to retry, and only a single attempt can wait.
    private mutating func checkCall(of message: ServiceMessage, isNumbered: Bool) {
        if message.isQuery || isNumbered || idempotencyKey != nil || keepsAnswer && maxWait > .zero
        {
            validationError = .invalidRequest
        }
    }

    private mutating func addTraits(of message: ServiceMessage, isNumbered: Bool) {
        let traits = Services.traits(of: message)
        if traits.sharing == .never { claims = nil }
        claims?.add(message, traits)
        // A batch that fails can repeat its work without using anything up.
        work += messages.count > 1 ? 2 * Work.page : traits.sharing == .never ? Work.page : 1
        maxWait = max(maxWait, traits.maxWait)
        since = max(since, traits.since)
        if traits.isList { isList = true }
        if traits.needsResolving { needsResolving = true }
        if Services.administrative.contains(message.service) { isAdministrative = true }
        if traits.requiresWriteAccess { requiresWriteAccess = true }
        if traits.grantsResource {
            if messages.count == 1 { grants = messages } else { grants.append(message) }
        }
        if traits.maxWait > .zero, growth == .none { growth = .transient }
        if traits.isEvictable { evictableSize += message.body.count }
        // A client-numbered command keeps waiting after the client disconnects.
        if traits.growsState || isNumbered && traits.maxWait > .zero { growth = .full }
        if !traits.isValid { validationError = .invalidRequest }
    }
}

extension ServiceMessage {
    /// The rule of its service that this request, or a command of this batch, breaks.
    func fault(at now: WallTime) -> String? {
        let commands = batch?.commands ?? [self]
        for (index, var command) in commands.enumerated() {
            if case .send(let new)? = command.command(to: Queues.self) {
                command = .queue(command.key, .send(new.resolved(at: now)))
            }
            do throws(FieldError) {
                try Services.empty.type(of: command.service)?.check(encoded: command)
            } catch {
                return commands.count > 1 ? "Operation \(index): \(error.text)" : error.text
            }
        }
        return nil
    }
}

extension ClientRequest {
    /// How long the client is willing to wait, in addition to the request timeout.
    public var maxWait: Interval {
        switch self {
        case .service(let message, _): RequestInfo(message).maxWait
        case .watch(_, _, let wait): wait
        case .openSession, .chat, .images: .zero
        }
    }

    /// The request changes nothing, so its outcome is never unknown.
    package var isRead: Bool {
        switch self {
        case .service(let message, _): message.isQuery || Services.traits(of: message).isRead
        case .watch: true
        case .openSession, .chat, .images: false
        }
    }

    /// The request grants the client something, such as a lock.
    public var grantsResource: Bool {
        guard case .service(let message, _) = self else { return false }
        return message.operations.contains { !RequestInfo($0).grants.isEmpty }
    }
}
