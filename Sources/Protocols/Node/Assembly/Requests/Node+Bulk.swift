/// Admits the operations of a bulk one by one, by the rules for separate requests.
/// Submits or reads what is admitted as one request, or replies at once.
extension Node {

    /// Submits the bulk with each refused operation replaced by its error. `message` contains it.
    mutating func onBulk(
        _ bulk: Bulk, in message: ServiceMessage, from connection: ConnectionID, isCaughtUp: Bool
    ) {
        var total = RequestInfo(caller: base.caller(of: connection), size: 0)
        var candidates: [Candidate] = []
        candidates.reserveCapacity(bulk.items.count)
        for case .message(let operation) in bulk.items {
            var candidate = Candidate(request: .service(operation, request: nil))
            prepare(&candidate, from: connection, isCaughtUp: isCaughtUp)
            if candidate.mustCatchUp {
                return catchUp(
                    for: .service(message, request: nil), RequestInfo(caller: total.caller),
                    connection)
            }
            candidates.append(candidate)
        }
        Bulk.applyRules(to: &candidates, isQuery: message.isQuery)
        var admitted = bulk
        var next = 0
        var blocks = BulkBlocks()
        for index in admitted.items.indices where admitted.items[index].error == nil {
            guard var item = admit(&candidates[next], at: index, adding: &total, from: connection)
            else { return requirePosition(from: connection) }
            if let operation = item.message, !blocks.add(operation, &base) {
                item = .refused(base.reject(.limit(.bulkSize), connection, at: index))
            }
            guard item.error != .unauthenticated else {
                return base.refuse(message, .unauthenticated, to: connection)
            }
            admitted.items[index] = item
            next += 1
        }
        submit(admitted, total, replacing: message, from: connection)
    }

    /// Returns the operation as it is logged, or its refusal; nil if its call needs a position.
    /// `total` describes the operations that were admitted so far.
    private mutating func admit(
        _ candidate: inout Candidate, at position: Int, adding total: inout RequestInfo,
        from connection: ConnectionID
    ) -> Bulk.Item? {
        candidate.info.precedingSize = total.size
        candidate.info.precedingJobs = total.precedingJobs
        if !candidate.info.changedBlocks.isEmpty {
            candidate.info.changedBlocks.removeAll(where: total.changedBlocks.contains)
            candidate.info.precedingRewriteBytes = total.changedBlocks.totalLength
        }
        switch admit(&candidate, from: connection) {
        case .refuse(let rejection):
            return .refused(base.reject(rejection, connection, at: position))
        case .requirePosition: return nil
        case .admit, .wait, .handled: break
        }
        guard case .service(let operation, _) = candidate.request else {
            preconditionFailure("adapting a request does not change its kind")
        }
        total.changedBlocks += candidate.info.changedBlocks
        total.payloadBlocks += candidate.info.payloadBlocks
        for grant in candidate.info.grants {
            guard case .receive(let options)? = grant.command(to: Queues.self) else { continue }
            total.precedingJobs += options.count
        }
        if candidate.info.isJobWork { total.isJobWork = true }
        total.evictableSize += candidate.info.evictableSize
        total.deliveryWork += candidate.info.deliveryWork
        total.work = min(total.work + candidate.info.work, 2 * base.state.limits.workPerEntry)
        if candidate.info.growth != .none { total.size += candidate.info.size }
        if !candidate.info.keepsAnswer { total.grants += candidate.info.grants }
        return .message(candidate.info.scoping(operation))
    }

    private mutating func submit(
        _ bulk: Bulk, _ info: RequestInfo, replacing request: ServiceMessage,
        from connection: ConnectionID
    ) {
        guard bulk.items.contains(where: { $0.error == nil }) else {
            // A client reacts to these in the same way for all operations, often by failing over.
            for error in [RequestError.unavailable, .overloaded, .rateLimited]
            where bulk.items.allSatisfy({ $0.error == error }) {
                return base.refuse(request, error, to: connection)
            }
            return reply(.results(bulk), to: request, connection)
        }
        let message = ServiceMessage(bulk)
        if message.isQuery {
            base.read(message, for: connection, by: info.caller)
        } else {
            base.submit(.service(message), for: connection, info)
        }
    }

    private mutating func reply(
        _ answer: BulkAnswer, to request: ServiceMessage, _ connection: ConnectionID
    ) {
        base.emit(.reply(connection, .answered(request.answered(answer.encoded()))))
    }
}

extension Bulk {
    /// Marks as invalid what would be valid only as a separate request.
    fileprivate static func applyRules(to candidates: inout [Node.Candidate], isQuery: Bool) {
        var grants = 0
        for index in candidates.indices where candidates[index].info.validationError == nil {
            let isPlain =
                candidates[index].info.maxWait == .zero
                && candidates[index].info.call?.isAttempt != true
                && candidates[index].info.messages.allSatisfy {
                    $0.isQuery == isQuery && Bulk.accepts($0)
                }
            let count = isPlain ? candidates[index].info.grants.count : 0
            grants += count
            if !isPlain || count > 0 && grants > Bulk.maxGrants {
                candidates[index].info.validationError = .invalidRequest
            }
        }
    }

    /// False for a command or query that must be a separate request.
    ///
    /// A proxy that blocks the routes of operators would not block a bulk, and the limits of images
    /// and rooms do not count the other operations.
    public static func accepts(_ message: ServiceMessage) -> Bool {
        switch message.service {
        case Members.number, Revocations.number, Bulk.service: false
        case Images.number: message.command(to: Images.self) == .remove
        case Chat.number: accepts(chat: message)
        default: true
        }
    }

    private static func accepts(chat message: ServiceMessage) -> Bool {
        switch message.chatQuery?.subject {
        // Even a short page of a list may examine every room.
        case .signal?, .rooms(name: nil, _, _)?, .inbox?: return false
        default: break
        }
        switch message.roomCommand?.action {
        case .create?, .deleteRoom?: return false
        default: return true
        }
    }
}
