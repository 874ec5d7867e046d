// Answers to service clients must agree with the outcomes of their commands and with the log.
extension Told {
    /// The outcome of a command, according to the log.
    struct CommandOutcome: Sendable {
        let asker: Asker
        /// The node that submitted the command in its own session. Nil for a client session.
        let node: NodeID?
        let command: ServiceMessage
        let answer: ServiceMessage
        let stamp: ClusterTime
        /// The answer was sent to a client.
        var isTold = false
    }

    /// Far more than the number of pending requests.
    private static let mostDeeds = 2_048

    mutating func note(_ deed: CommandOutcome) {
        if deeds.count >= Self.mostDeeds { deeds.removeFirst(Self.mostDeeds / 2) }
        deeds.append(deed)
    }

    /// True if a service's answer is correct.
    mutating func isRight(
        _ answer: ServiceMessage, _ question: Question, _ own: StepTime, _ step: Step
    ) -> Bool {
        switch question.request {
        case .watch(let asked, _, _): return isTrue(answer, asked, own, step)
        case .service(let asked, _) where asked.isQuery: return isTrue(answer, asked, own, step)
        case .service(let asked, let numbering):
            guard ServiceModel.knows(asked.service) else { return true }
            let known = deeds.indices.last { place in
                let deed = deeds[place]
                if let numbering {
                    return deed.asker.session == numbering.session
                        && deed.asker.sequence == numbering.sequence
                }
                return deed.node == step.id && !deed.isTold
                    && (deed.command.isLogged(asked) || deed.command.isLogged(asked.withoutRefund))
                    && isTold(answer, deed.answer, question, own)
            }
            guard let known else {
                return deeds.count < Self.mostDeeds / 2 ? false : numbering != nil
            }
            deeds[known].isTold = true
            return isTold(answer, deeds[known].answer, question, own)
        case .openSession, .chat, .images: return true
        }
    }

    // MARK: Queries

    /// What a node knows about the time during a step.
    struct StepTime {
        var now = Instant.zero
        /// The cluster time before the step.
        var stamp = ClusterTime.zero
        /// The latest cluster time that the node may assume.
        var latest = ClusterTime.zero
        /// How long the node waits for the outcome of a request.
        var timeout = Interval.zero
    }

    /// Checks the answer to a query. It is accepted unchecked if the key has changed since
    /// `step.entries.lowerBound`.
    private mutating func isTrue(
        _ answer: ServiceMessage, _ asked: ServiceMessage, _ own: StepTime, _ step: Step
    ) -> Bool {
        guard ServiceModel.knows(asked.service), !step.isJump,
            model.services.lastChange(of: asked) <= step.entries.lowerBound
        else { return true }
        let time = model.services.time(of: answer, since: own.stamp) ?? own.stamp
        exercised += 1
        return time >= own.stamp && time <= own.latest
            && answer.withoutBytes == model.services.answer(to: asked, at: time)
    }

    // MARK: Commands

    /// True if a client may receive `actual` for the logged outcome `expected`. They can differ
    /// because the node fills in the remaining lease and message bodies later.
    private func isTold(
        _ told: ServiceMessage, _ meant: ServiceMessage, _ question: Question, _ own: StepTime
    ) -> Bool {
        if case .done(let parts)? = meant.batchAnswer {
            guard case .done(let others)? = told.batchAnswer, others.count == parts.count else {
                return false
            }
            return zip(others, parts).allSatisfy {
                // A later command in the batch may have released the lock.
                $0 == $1 && $0.service == Locks.number || isTold($0, $1, question, own)
            }
        }
        // A node assumes the latest possible cluster time: all the time since it sent its last
        // completed command may have passed. The bound does not hold for a request that was retried
        // or has waited a long time.
        let passed = own.now - question.since
        let isSure = !question.isNamed && passed < own.timeout - own.timeout / 16
        let most = isSure ? (passed * 2 + own.timeout) * 17 / 16 : .seconds(1 << 30)
        switch meant.answer(of: Locks.self) {
        case .granted(let grant)?, .renewed(let grant)?:
            switch told.answer(of: Locks.self) {
            case .granted(var other)?, .renewed(var other)?:
                let used = grant.lease - other.lease
                other.lease = grant.lease
                return grant == other && used >= .zero && used <= most
                    && told.isGrant == meant.isGrant
            case .stale?:
                return grant.lease <= most
                    || !model.services.locks.isHeld(told.key, with: grant.fence)
            default: return false
            }
        default: break
        }
        guard case .received(let messages)? = meant.answer(of: Queues.self) else {
            return told == meant
        }
        var given: [Delivery] = []
        if case .received(let some)? = told.answer(of: Queues.self) {
            given = some
        } else if told.answer(of: Queues.self) != .empty {
            return false
        }
        for message in messages {
            let content = model.services.queues.content(of: message.receipt, in: told.key)
            if var one = given.first, one.receipt == message.receipt {
                given.removeFirst()
                guard let body = one.body, body == message.body ?? content ?? body else {
                    return false
                }
                one.body = message.body
                guard one == message else { return false }
            } else if content != nil {
                // The answer omits a message that the client still holds.
                return false
            }
        }
        return given.isEmpty
    }

    // MARK: Undelivered grants

    /// Locks and messages that were granted to a client that never got the answer must be revoked,
    /// provided that its node is still running.
    mutating func lookForLostGifts(_ own: ClientViews, _ step: Step) throws(Violation) {
        let before = unheard
        unheard = [:]
        guard model.version >= 7 else { return }
        for (asker, what) in model.services.gifts {
            guard let session = model.sessions.first(where: { $0.id == asker.session }),
                let node = session.node,
                let deed = deeds.last(where: { $0.asker == asker }), !deed.isTold,
                deed.command.batch?.key == nil,
                !(node == step.id ? own : ears[node]).isAsked(deed.command)
            else { continue }
            let since = before[asker] ?? model.stamp
            unheard[asker] = since
            // The node has completed other commands since then.
            try step.require(
                session.lastActive - since <= Self.returning,
                "\(what) is kept for a client of \(node) that is gone and never heard of it, "
                    + "\((session.lastActive - since).milliseconds) ms after that was seen")
        }
    }

    /// The maximum time until an undelivered grant is revoked.
    private static let returning = Interval.seconds(6)
}

extension Told.ClientViews {
    /// True if a client is still waiting for the outcome of this command.
    fileprivate func isAsked(_ command: ServiceMessage) -> Bool {
        connections.contains { connection in
            connection.questions.contains {
                if case .service(command, _) = $0.request { true } else { false }
            }
        }
    }

    /// What the node knows about the time in this step. `didApply` is true if it has applied
    /// entries.
    mutating func hears(
        _ now: Instant, _ node: UnsafePointer<Node>, isNew: Bool
    ) -> Told.StepTime {
        var hearing = Told.StepTime(
            now: now, stamp: stamp, timeout: node.pointee.configuration.limits.requestTimeout)
        if isNew {
            appliedAt = now
            stamp = node.pointee.state.stamp
        }
        let passed = now - appliedAt
        hearing.latest = stamp + (passed + passed / 16 + .milliseconds(50))
        return hearing
    }
}

extension Told.Question {
    /// True if the request may be a retry, because it has a session number or an idempotency key.
    fileprivate var isNamed: Bool {
        guard case .service(let message, let numbering) = request else { return false }
        return numbering != nil || message.batch?.key != nil
    }
}

extension ServiceMessage {
    /// True if this is the logged form of `request`, in which an idempotency key is prefixed with
    /// its caller.
    fileprivate func isLogged(_ request: ServiceMessage) -> Bool {
        guard self != request else { return true }
        guard let logged = batch, let asked = request.batch, let key = asked.key else {
            return false
        }
        return logged.commands == asked.commands && logged.key?.hasSuffix(":" + key) == true
    }

    fileprivate var isGrant: Bool {
        if case .granted? = answer(of: Locks.self) { true } else { false }
    }
}
