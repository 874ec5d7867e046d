// What the node asks and tells the agent of images, besides what the other files handle.
extension ImageAgent: ServiceAgent {
    @inline(__always)
    func deadline(_ node: NodeCore) -> Instant? { isActive(node) ? bully.deadline : nil }

    // MARK: Requests

    /// Pieces come when the node asks for them.
    mutating func acceptsBeyondLimits(
        _ request: ClientRequest, from connection: ConnectionID, _ pendingCount: Int,
        _ node: inout NodeCore
    ) -> Bool {
        guard case .images(let request) = request, request.isAwaited else { return false }
        onRequest(request, from: connection, &node)
        return true
    }

    func facts(of request: ClientRequest, _ node: inout NodeCore) -> RequestFacts? {
        guard case .images = request else { return nil }
        return RequestFacts(since: Images.since)
    }

    func refusal(
        of request: ClientRequest, _ facts: RequestFacts, from connection: ConnectionID,
        _ node: inout NodeCore
    ) -> RequestError? {
        // A lazy sequence would keep a copy of the whole node.
        for message in facts.messages {
            if let error = refusal(of: message, node) { return error }
        }
        return nil
    }

    /// Clients begin and remove images, and nodes do the rest. All images together have a quota.
    private func refusal(of message: ServiceMessage, _ node: NodeCore) -> RequestError? {
        switch message.command(to: Images.self) {
        case .make(let new)?:
            let quota = node.configuration.limits.imageQuota
            let length = node.state.images.totalLength + new.length
            return quota > 0 && length > quota ? .stateFull : nil
        case .remove?, nil: return nil
        case .take?, .add?, .hold?, .lose?, .appoint?: return .invalidRequest
        }
    }

    mutating func onRequest(
        _ request: ClientRequest, from connection: ConnectionID, _ node: inout NodeCore
    ) {
        if case .images(let request) = request { onRequest(request, from: connection, &node) }
    }

    // MARK: What happens

    mutating func onOutcome(_ outcome: Outcome, of number: UInt64, _ node: inout NodeCore) {
        onEnd(of: number, outcome, &node)
    }

    mutating func onGivenUp(_ number: UInt64, mayHaveHappened: Bool, _ node: inout NodeCore) {
        onEnd(of: number, nil, &node)
    }

    mutating func onEvent(_ event: NodeEvent, _ node: inout NodeCore) {
        switch event {
        case .peer(let peer, .images(let message)): hear(message, from: peer, &node)
        case .imageFile(let number, let result): onFile(number, result, &node)
        default: break
        }
    }

    mutating func changed(_ keys: [ServiceKey], _ node: inout NodeCore) {
        for key in keys where key.service == Images.number { changed(key.key, &node) }
    }

    /// The files are compared with the new state.
    mutating func afterJump(_ node: inout NodeCore) { hasListed = false }

    // MARK: Inspection

    func holdings(_ node: NodeCore) -> [(name: StaticString, count: Int)] {
        [("uploads", uploads.count), ("copies", copies.count)]
    }

    func vainWork(_ node: NodeCore) -> StaticString? {
        let isIdle = uploads.contains { connection, upload in
            !node.clients.isOpen(connection) && upload.turn != nil && upload.pieces.isEmpty
        }
        return isIdle ? "an upload" : nil
    }

    func digest(into digest: inout Digest) {
        bully.digest(into: &digest)
        digest.combine(uploads.count)
        digest.combine(copies.count)
        digest.combine(files.count)
        digest.combine(wishes.count)
    }
}
