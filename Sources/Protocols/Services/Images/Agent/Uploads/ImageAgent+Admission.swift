// The `ServiceAgent` requirements that the other files do not implement.
extension ImageAgent: ServiceAgent {
    public func deadline(_ node: AgentContext) -> Instant? { node.isVoter ? bully.deadline : nil }

    public mutating func resume(_ node: inout AgentContext) {
        if scrub.verifiedCount != nil { continueScrub(&node) }
    }

    // MARK: Requests

    /// Pieces are exempt from the request limits, because the node has asked for them.
    public mutating func handleIfExempt(
        _ request: ClientRequest, from connection: ConnectionID, _ node: inout AgentContext
    ) -> Bool {
        guard case .images(let request) = request, request.isExpected else { return false }
        onRequest(request, from: connection, &node)
        return true
    }

    /// Makes the user for whom a backend uploads the owner of the image.
    public mutating func resolve(
        _ request: inout ClientRequest, _ info: inout RequestInfo, from connection: ConnectionID,
        _ node: inout AgentContext
    ) {
        guard info.caller != nil else { return }
        for index in info.messages.indices where info.messages[index].service == Images.number {
            guard let command = info.messages[index].command(to: Images.self),
                let new = command.newImage, let access = node.clients.access(of: connection),
                let user = access.otherUser(new.user),
                case .service(let message, let numbering) = request
            else { continue }
            let owner = access.callerKey(of: user).text
            // A longer name could be neither revoked nor erased.
            if !TextRules.hasValidNameLength(owner) {
                info.validationError = .invalidRequest
                info.validationFault = "parley-user is too long, together with the token's issuer"
            }
            info.messages[index] = .image(
                info.messages[index].key, command.adding(quota: command.quota, owner: owner))
            let batch = message.batch.map { ServiceMessage(Batch(info.messages, key: $0.key)) }
            request = .service(batch ?? info.messages[0], request: numbering)
        }
    }

    public func refusal(
        of request: ClientRequest, _ info: RequestInfo, from connection: ConnectionID,
        _ node: AgentContext
    ) -> Rejection? {
        var length: UInt64?
        for message in info.messages where message.service == Images.number {
            guard let new = message.command(to: Images.self)?.newImage else { continue }
            if new.length > node.clients.access(of: connection)?.maxUploadSize ?? .max,
                node.configuration.access == .closed
            {
                return .limit(.uploadSize)
            }
            length = (length ?? 0) + new.length
        }
        if length != nil, let rejection = directoryRefusal(node) { return rejection }
        guard let length, case let quota = node.imageQuota, quota > 0 else { return nil }
        let user = info.messages[0].command(to: Images.self)?.owner
        let owner = node.configuration.access == .closed ? user ?? info.caller?.text : nil
        return node.state.images.space.hasRoom(forUpload: length, of: owner, within: quota)
            ? nil : .limit(.imageQuota)
    }

    public mutating func onRequest(
        _ request: ClientRequest, _ info: inout RequestInfo, from connection: ConnectionID,
        _ node: inout AgentContext
    ) {
        if case .images(let request) = request { onRequest(request, from: connection, &node) }
    }

    // MARK: Events

    public mutating func onOutcome(
        _ outcome: Outcome, of number: UInt64, _ node: inout AgentContext
    ) {
        onCommandEnded(of: number, outcome, &node)
    }

    public mutating func onAbandoned(
        _ number: UInt64, mayHaveHappened: Bool, _ node: inout AgentContext
    ) {
        onCommandEnded(of: number, nil, &node)
    }

    public mutating func onEvent(_ event: NodeEvent, _ node: inout AgentContext) {
        switch event {
        case .peer(let peer, .images(let message)): onMessage(message, from: peer, &node)
        case .imageFile(let number, let result): onFile(number, result, &node)
        case .verifyImages: verify(&node)
        case .giveUpImages(let ids): giveUp(ids, &node)
        case .adoptImageDirectory: volume.confirm()
        default: break
        }
    }

    public mutating func onKeysChanged(_ keys: [ServiceKey], _ node: inout AgentContext) {
        for key in keys where key.service == Images.number { changed(key.key, &node) }
    }

    /// Schedules a comparison of the files with the new state.
    public mutating func afterStateReplaced(_ node: inout AgentContext) {
        hasListed = false
        beginSkippedLeases(node)
        let images = node.state.images
        damage.removeAll { images[$0.text] == nil }
        for key in repairs.names() where images[key.text] == nil { repairs.remove(key) }
    }

    // MARK: Inspection

    public func resourceCounts(_ node: AgentContext) -> [(name: StaticString, count: Int)] {
        [("uploads", uploads.count), ("copies", copies.count - repairs.failedCount)]
    }

    public func orphanedWork(_ node: AgentContext) -> StaticString? {
        let isIdle = uploads.contains { connection, upload in
            !node.clients.isOpen(connection) && upload.lease != nil && upload.pieces.isEmpty
                && upload.waitingPiece == nil
        }
        return isIdle ? "an upload" : nil
    }

    public func digest(into digest: inout Digest) {
        bully.digest(into: &digest)
        digest.combine(uploads.count)
        digest.combine(copies.count)
        digest.combine(fileOperations.count)
        digest.combine(pendingCommands.count)
    }
}

extension AgentContext {
    var imageStallTimeout: Interval { configuration.limits.imageStallTimeout }
    var imageBatch: Int { configuration.limits.imageBatch }
    /// The last applied entry, on the scale of lease numbers.
    var appliedPosition: UInt64 { state.position }
}
