extension RequestInfo {
    /// Describes a request to a service, or a batch.
    init(_ message: ServiceMessage, numbering: RequestNumbering? = nil) {
        self.init()
        let batch = message.batch
        messages = batch?.commands ?? [message]
        idempotencyKey = batch?.key
        since =
            batch.map { max(Services.empty.since($0), ClusterFeature.services.version) }
            ?? Services.since(message.service)
        growth = idempotencyKey == nil ? .none : .transient
        size = message.body.count + messages.count * NodeCore.commandOverhead
        guard batch?.isValid ?? true, numbering?.sequence != 0 else {
            validationError = .invalidRequest
            return
        }
        claims = EntryClaims()
        for message in messages {
            let traits = Services.traits(of: message)
            claims = claims?.adding(message, traits)
            // A batch that fails can repeat its work without using anything up.
            work += messages.count > 1 ? 2 * Work.page : traits.sharing == .never ? Work.page : 1
            maxWait = max(maxWait, traits.maxWait)
            since = max(since, traits.since)
            if traits.isList { isList = true }
            if traits.requiresWriteAccess { requiresWriteAccess = true }
            if traits.grantsResource { grants.append(message) }
            if traits.maxWait > .zero, growth == .none { growth = .transient }
            // A client-numbered command keeps waiting after the client disconnects.
            if traits.growsState || numbering != nil && traits.maxWait > .zero { growth = .full }
            let isPlain = batch == nil || !message.isQuery && traits.maxWait == .zero
            if !traits.isValid || !isPlain { validationError = .invalidRequest }
        }
        if let idempotencyKey, IdempotencySlot.isMalformed(idempotencyKey) {
            validationError = .invalidRequest
        }
        if batch != nil, grants.count > Batch.maxGrants { validationError = .invalidRequest }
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

    /// The request grants the client something, such as a lock.
    public var grantsResource: Bool {
        guard case .service(let message, _) = self else { return false }
        return message.operations.contains { !RequestInfo($0).grants.isEmpty }
    }
}
