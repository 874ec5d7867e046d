extension RequestFacts {
    /// Describes a request to a service, or a batch.
    init(_ message: ServiceMessage, numbering: RequestNumbering? = nil) {
        self.init()
        let batch = message.batch
        messages = batch?.commands ?? [message]
        name = batch?.key
        since =
            batch.map { max(Services.empty.since($0), Batch.since) }
            ?? Services.since(message.service)
        growth = name == nil ? .none : .transient
        size = message.body.count + messages.count * NodeCore.commandOverhead
        guard batch?.isSound ?? true, numbering?.sequence != 0 else {
            fault = .invalidRequest
            return
        }
        for message in messages {
            let traits = Services.traits(of: message)
            patience = max(patience, traits.patience)
            since = max(since, traits.since)
            if traits.isList { isList = true }
            if traits.gives { gifts.append(message) }
            if traits.patience > .zero, growth == .none { growth = .transient }
            // A client-numbered command keeps waiting after the client disconnects.
            if traits.adds || numbering != nil && traits.patience > .zero { growth = .full }
            let isPlain = batch == nil || !message.isQuery && traits.patience == .zero
            if !traits.isSound || !isPlain { fault = .invalidRequest }
        }
        if let name, IdempotencySlot.isMalformed(name) { fault = .invalidRequest }
        if batch != nil, gifts.count > Batch.mostGiving { fault = .invalidRequest }
    }
}

extension ClientRequest {
    /// How long the client is willing to wait, in addition to the request timeout.
    public var patience: Interval {
        switch self {
        case .service(let message, _): RequestFacts(message).patience
        case .watch(_, _, let wait): wait
        case .openSession, .chat, .images: .zero
        }
    }

    /// The request grants the client something, such as a lock.
    public var gives: Bool {
        guard case .service(let message, _) = self else { return false }
        return !RequestFacts(message).gifts.isEmpty
    }
}
