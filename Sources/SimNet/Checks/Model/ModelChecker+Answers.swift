// Each request gets exactly one answer, of the right kind and with correct content. It removes the
// answered requests, and records `issuedSessions`.
extension ModelChecker {
    /// Checks a message that a node sends to one connection.
    mutating func answer(
        _ message: ServerMessage, to connection: inout Connection, _ step: inout Step,
        _ node: Node
    ) throws(Violation) {
        exercised += 1
        switch message {
        case .failed where connection.chats: return
        // `ImageClient` verifies images itself.
        case .images: return
        default: break
        }
        guard
            let index = connection.pendingRequests.firstIndex(where: { $0.isAnswered(by: message) })
        else { throw step.violation("\(message) answers no pending request of \(connection.id)") }
        let pending = connection.pendingRequests.remove(at: index)
        noteUnavailableJobs(at: node)
        try checkServiceReply(message, to: pending, step)
        let mismatch: Mismatch?
        if let error = message.failure {
            let isJustified = isValid(error, pending, connection.id, step, node)
            mismatch = isJustified ? nil : .reason("nothing justifies the error \(error)")
        } else {
            mismatch = self.mismatch(of: message, pending, step)
        }
        guard let mismatch else { return }
        throw step.violation(
            "the answer to \(pending.request) of \(connection.id) contradicts the reference "
                + "model: \(mismatch)")
    }

    /// A tick after a request's timeout must answer it, if only with an error. One that blocks or
    /// was put off takes several stages, each with a timeout, and only counts as remaining work.
    func checkTimeouts(_ clients: inout ClientViews, _ step: Step) throws(Violation) {
        clients.overdueCount = 0
        for connection in clients.connections {
            for pending in connection.pendingRequests where !pending.isSuperseded {
                let elapsed = step.timing.now - pending.arrivedAt
                guard elapsed > step.timing.timeout + pending.maxWait else { continue }
                try step.require(
                    pending.maxWait > .zero || pending.wasPutOff,
                    "\(connection.id) has no answer to \(pending.request) after "
                        + "\(elapsed)")
                clients.overdueCount += 1
            }
        }
    }

    // MARK: Content of answers

    private mutating func mismatch(
        of message: ServerMessage, _ pending: PendingRequest, _ step: Step
    ) -> Mismatch? {
        let end = step.entries.upperBound
        switch (message, pending.request) {
        case (.sessionOpened(let session), _):
            let wasIssued = issuedSessions.contains(session)
            issuedSessions.append(session)
            if wasIssued { return .reason("session \(session) was given to a client before") }
            let isNew =
                session.rawValue <= end.rawValue
                && session.rawValue > step.entries.lowerBound.rawValue
            return isNew ? nil : .reason("no entry of this step has opened session \(session)")
        case (.answered(let answer), _):
            return mismatch(ofServiceAnswer: answer, pending, step.timing, step)
        case (.positionRequired(let position), .service(let sent, _)):
            let isNeeded = sent.operations.contains {
                $0.call.map { $0.position == 0 || model.services.mayHaveForgottenCalls } ?? false
            }
            guard isNeeded else { return .reason("no call of the request needs a new position") }
            return step.entries.contains(LogIndex(position))
                ? nil : .reason("position \(position) is not one that this step has applied")
        default: return .reason("\(message) is the wrong kind of answer")
        }
    }

    /// True if the error is justified.
    private func isValid(
        _ error: RequestError, _ pending: PendingRequest, _ connection: ConnectionID, _ step: Step,
        _ node: Node
    ) -> Bool {
        var limits = node.configuration.limits
        // Small disks lower these.
        limits.stateBytes = node.base.stateLimit
        limits.imageQuota = node.base.imageQuota
        switch (error, pending.request) {
        // A token may expire just before its connection closes. No client exceeds its token's
        // permissions.
        // `AccessChecker` judges these.
        case (.unauthenticated, _), (.forbidden, _), (.userRevoked, _):
            return node.configuration.access == .closed
        case (.majorityAtRisk, .service(let message, _)): return message.service == Members.number
        case (.nameTaken, _), (.notMember, _), (.roomNotFound, _), (.unauthorized, _),
            (.invalidState, _), (.deletionFailed, _), (.majorityAtRisk, _), (.messageNotFound, _),
            (.banned, _), (.muted, _):
            return false
        case (.sessionExpired, .service(_, let numbering?)):
            let isOfLaterCluster = numbering.session.rawValue > model.index.rawValue + 1 << 20
            return (numbering.session.rawValue <= model.index.rawValue || isOfLaterCluster)
                && !model.sessions.contains { $0.id == numbering.session }
        case (.sessionExpired, _): return true
        case (.invalidContent, _): return false
        // The `images` checker judges the quota.
        case (.stateFull, .service(let message, _))
        where limits.imageQuota > 0
            && (message.batch?.commands.first ?? message).command(to: Images.self)?.newImage != nil:
            return true
        // A job without `keep` never waits for its result.
        case (.stateFull, .service(let message, _)) where message.finishesUnkeptJob(at: node):
            return false
        // A retry that gets its stored answer needs no space.
        case (.stateFull, _) where hasStoredAnswer(pending.request, connection, step, node):
            return false
        // The `disk-space` checker objects if these last although the data fits.
        case (.stateFull, _) where marks.contains(.diskLimitHit): return true
        // The state was larger before the eviction at the end of this step.
        case (.stateFull, _) where marks.contains(.blockEvicted): return true
        case (.stateFull, _):
            // Later entries of the same step may have freed some space.
            let used = node.state.byteCount + 4_096
            guard node.configuration.access == .closed else {
                return used >= limits.stateBytes
            }
            // A caller may be refused if one such request on every node could reach into the last
            // tenth of the budget.
            let size = pending.request.maxGrowth
            return used + size * node.state.members.count >= limits.stateBytes / 10 * 9
        case (.rateLimited, _):
            limits.callerWork = 0
            return pending.wasDelayed || limits.throttlesClients
        case (.roomLimit, .service(let message, _)):
            // A closed node keeps the last tenth for callers with few rooms.
            let reserve = node.configuration.access == .closed ? limits.roomLimit / 10 : 0
            return message.createsRoom && limits.roomLimit > 0
                && [step.entries.lowerBound, step.entries.upperBound].contains {
                    model.rooms.rooms(at: $0).count >= limits.roomLimit - reserve
                }
        case (.roomLimit, _), (.roomFull, _): return false
        case (.invalidRequest, .service(let message, _)):
            return message.service == Members.number
                || RequestRules.isValid(pending.request) == false
        // These promise nothing. If they last, the clients make no progress.
        case (.invalidRequest, _), (.unavailable, _), (.outcomeUnknown, _),
            (.overloaded, _), (.alreadyAcknowledged, _):
            return true
        }
    }

    /// True if the node had the answer for the request's idempotency key during the whole step.
    private func hasStoredAnswer(
        _ request: ClientRequest, _ connection: ConnectionID, _ step: Step,
        _ node: Node
    ) -> Bool {
        guard case .service(let message, _) = request, let key = message.batch?.key,
            step.entries.lowerBound == step.entries.upperBound
        else { return false }
        let caller = node.base.caller(of: connectionIDs.toNode(connection, step.id))
        let scoped = caller.map { IdempotencyKeys.scope(key, to: $0.text) } ?? key
        let keys = node.state.services.state(of: IdempotencyKeys.self)
        return keys?.table[TextKey(scoped)] != nil
    }
}

extension ModelChecker.PendingRequest {
    /// True if the message answers this request, with the same service and key.
    func isAnswered(by message: ServerMessage) -> Bool {
        switch (request, message) {
        case (.openSession, .sessionOpened), (.openSession, .failed): true
        case (.service(let sent, _), .positionRequired):
            sent.operations.contains { $0.call != nil }
        case (.service(let sent, _), .answered(let answer)),
            (.watch(let sent, _, _), .answered(let answer)):
            answer.service == sent.service && answer.key == sent.key
                && answer.isQuery == sent.isQuery
        case (.service(let sent, _), .serviceFailed(let service, let key, _)),
            (.watch(let sent, _, _), .serviceFailed(let service, let key, _)):
            service == sent.service && key == sent.key
        default: false
        }
    }
}

extension ClientRequest {
    /// An upper bound on what a node expects it to add to the state.
    fileprivate var maxGrowth: Int {
        guard case .service(let message, _) = self else { return 4_096 }
        let count = message.operations.reduce(0) { $0 + ($1.batch?.commands.count ?? 1) }
        return encoded().count + 3_072 + 1_024 * count
    }
}

extension ServiceMessage {
    fileprivate var createsRoom: Bool {
        if case .create? = (batch?.commands.first ?? self).roomCommand?.action {
            true
        } else {
            false
        }
    }
}
