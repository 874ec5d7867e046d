/// A client of one service, with at most one request in flight.
///
/// A client that acts as a library retries each request by its `RetryRule`, on another node if
/// necessary. With a session, it numbers its commands and retries each under the same number. A
/// batch with an idempotency key is retried under that key. Other commands and queries are
/// abandoned if their answer is lost.
public struct ServiceClient: ClientMachine, Equatable, Sendable {
    struct Pending: Equatable, Sendable {
        /// The number of the operation in the client's history.
        var operation: Int
        var request: ServiceMessage
        /// The request with its calls, if the client acts as a library.
        var named: ServiceMessage?
        /// The sequence number in the session. Nil without a session, and for queries.
        var numbering: RequestNumbering?
        /// An earlier attempt may have taken effect.
        var mayHaveExecuted = false
        /// It was sent on the open connection and has not been answered.
        var isSent = false
        /// The last attempt was a watch with an invalid wait.
        var isInvalidWatch = false

        /// True if the request is sent again after an attempt that may have been executed.
        var isIdempotent: Bool {
            if numbering != nil || request.batch?.key != nil { return true }
            // The next attempt to take a lock or jobs is an operation of its own.
            return named?.operations.allSatisfy {
                $0.call?.isAttempt == false || RetryRule($0) == .unchanged
            } ?? false
        }

        /// True for a change that a library may send to the leader: one that it can repeat.
        var suitsLeader: Bool {
            !request.isQuery && isIdempotent && request.service != Members.number
                && Services.traits(of: request).maxWait == .zero
        }

        /// An idempotency key records only a success, so a delayed attempt may succeed after its
        /// retry has failed. A call records a refusal too, unless it asks for a retry. The
        /// operations of a bulk may have been executed by different attempts, and so out of order.
        func mayStillExecute(after answer: ServiceMessage) -> Bool {
            guard mayHaveExecuted, !request.isQuery else { return false }
            guard request.batch?.key != nil else {
                return named != nil && (answer.asksForRetry || answer.service == Bulk.service)
            }
            return if case .done? = answer.batchAnswer { false } else { true }
        }
    }

    let id: ClientID
    /// The number of the service.
    let service: UInt8
    private(set) var options: WorkloadOptions
    var workload: any ServiceWorkload
    var prng: Prng
    /// The time of the event being handled.
    private var now = Instant.zero
    /// The effects of the event being handled.
    private var out = Outbox<ClientEffect>()
    var dialer: Dialer
    /// Nil unless the client acts as a library.
    private var library: LibraryCalls?
    /// An attempt that was held back is on the open connection. Its answer concerns nobody.
    private var isSendingLateAttempt = false
    var session: SessionID?
    var nextSequence: UInt64 = 1
    var isOpeningSession = false
    var nextOperation = 0
    var pending: Pending?
    /// The last answer to a query. Sometimes the client then watches for a different one.
    var lastQueryAnswer: ServiceMessage?
    /// When to begin the next operation or attempt.
    var nextActionAt: Instant
    var timeoutAt: Instant?
    /// Faults have stopped, and the client must show once more that the service works.
    var isQuiescing = false
    /// Orders that have not been executed yet, oldest first.
    var orders: [ClientOrder] = []
    /// The first answer that violated the protocol.
    package private(set) var unexpectedAnswer: String?
    package private(set) var answerCount = 0

    /// The client starts at a random time within the first second.
    package init(
        _ simulation: ServiceSimulation, id: ClientID, nodes: [NodeID], options: WorkloadOptions,
        prng: Prng
    ) {
        precondition(!options.keys.isEmpty, "a client of a service needs a key")
        self.id = id
        self.options = options
        self.prng = prng
        service = simulation.service
        workload = simulation.workload.init(options, id)
        let start = Instant.zero + self.prng.interval(from: .milliseconds(100), to: .seconds(1))
        dialer = Dialer(nodes: nodes, firstAttemptAt: start, prng: &self.prng)
        nextActionAt = start
    }

    public static func == (a: ServiceClient, b: ServiceClient) -> Bool {
        func isEqual<Workload: ServiceWorkload>(_ workload: Workload) -> Bool {
            workload == b.workload as? Workload
        }
        return a.id == b.id && a.dialer == b.dialer && a.session == b.session
            && a.library == b.library && a.isSendingLateAttempt == b.isSendingLateAttempt
            && a.nextSequence == b.nextSequence && a.isOpeningSession == b.isOpeningSession
            && a.nextOperation == b.nextOperation && a.pending == b.pending
            && a.lastQueryAnswer == b.lastQueryAnswer
            && a.nextActionAt == b.nextActionAt
            && a.timeoutAt == b.timeoutAt && a.isQuiescing == b.isQuiescing && a.orders == b.orders
            && a.prng == b.prng && isEqual(a.workload)
    }

    /// Has no effect on a client that has a session or follows orders.
    package mutating func actAsLibrary() {
        guard !options.usesSession, !options.isScripted else { return }
        library = LibraryCalls(prefersLeader: prng.chance(1, in: 2))
    }

    /// A follower has named the leader in its answer to a change.
    mutating func onLeaderHint(_ leader: NodeID) {
        if library?.prefersLeader == true, !isQuiescing { dialer.leader = leader }
    }

    package var handledJob: JobLease? { workload.handledJob }
    package var usesChat: Bool { service == Chat.number }

    /// The cluster version below which its pending request is refused.
    package var neededVersion: UInt32 {
        guard let pending else { return 0 }
        let parts = pending.request.operations.flatMap { $0.batch?.commands ?? [$0] }
        let calls = pending.named == nil ? 0 : ClusterFeature.calls.version
        return parts.reduce(calls) { max($0, Services.traits(of: $1).since) }
    }

    /// True when all goals after `quiesce` are reached.
    package var isSatisfied: Bool { isQuiescing && workload.isSatisfied }

    private var isDone: Bool { isSatisfied && !workload.isEndless }

    package var deadline: Instant? {
        if isDone { return nil }
        guard dialer.isOpen else { return dialer.deadline }
        return timeoutAt ?? (isIdle ? nil : nextActionAt)
    }

    /// True if there is nothing to do until faults stop.
    private var isIdle: Bool {
        guard !isQuiescing, pending == nil else { return false }
        return options.isScripted ? orders.isEmpty : nextOperation >= options.maxOperations
    }

    package var statusDescription: String {
        "client \(id.rawValue) of a service: \(workload), connection \(dialer.state), pending "
            + (pending.map { "\($0.request)" } ?? "nothing")
    }

    /// Handles one event and returns the next deadline.
    @discardableResult
    mutating func step(
        _ event: ClientEvent, at now: Instant, into out: inout Outbox<ClientEffect>
    ) -> Instant? {
        self.now = now
        swap(&self.out, &out)
        defer { swap(&self.out, &out) }
        switch event {
        case .wake: break
        case .connected:
            dialer.connected()
            nextActionAt = now
        case .disconnected:
            dialer.connectionLost(now, &prng)
            onConnectionLost()
        case .message(let message): onMessage(message)
        case .quiesce:
            isQuiescing = true
            orders = []
            dialer.isPinned = false
            dialer.leader = nil
            nextActionAt = now
        case .order(let order): onOrder(order)
        }
        advance()
        return deadline
    }

    private mutating func onOrder(_ order: ClientOrder) {
        guard options.isScripted, !isQuiescing else { return }
        guard case .go(let host) = order else {
            if order.isForService { orders.append(order) }
            return
        }
        onConnectionLost()
        dialer.pin(to: NodeID(UInt32(host + 1)), now, into: &out)
    }

    // MARK: Requests

    private mutating func advance() {
        guard !isDone else { return }
        dialer.advance(now, &prng, into: &out)
        guard dialer.isOpen else { return }
        if let timeout = timeoutAt {
            if now >= timeout {
                dialer.disconnect(now, &prng, into: &out)
                onConnectionLost()
            }
            return
        }
        guard now >= nextActionAt, !isIdle else { return }
        if options.usesSession, session == nil {
            isOpeningSession = true
            out.emit(.request(.openSession))
            timeoutAt = now + options.timeout
            return
        }
        if !isQuiescing, let late = library?.releaseAttempt(&prng) {
            isSendingLateAttempt = true
            timeoutAt = now + prng.interval(from: .milliseconds(1), to: options.timeout / 4)
            return out.emit(.request(.service(late, request: nil)))
        }
        if pending == nil { begin() }
        attempt()
    }

    /// Chooses the next operation.
    private mutating func begin() {
        let operation = nextOperation
        nextOperation += 1
        let request: ServiceMessage
        if options.isScripted, !isQuiescing {
            guard let ordered = workload.request(for: orders.removeFirst(), operation) else {
                return
            }
            request = ordered
        } else {
            request = workload.next(operation, isQuiescing: isQuiescing, &prng)
        }
        var new = Pending(operation: operation, request: request)
        if !request.isQuery, !new.isIdempotent, request.service != Bulk.service, let session {
            var acknowledged = nextSequence
            if options.isIrregular {
                // Numbers may have gaps, and outcomes may be acknowledged late or not at all.
                if prng.chance(1, in: 8) { nextSequence += prng.below(3) }
                let isForgetful = session.rawValue % 2 == 0 && !prng.chance(1, in: 40)
                acknowledged =
                    isForgetful ? 1 : max(1, nextSequence - min(nextSequence, prng.below(3)))
            }
            new.numbering = RequestNumbering(
                session: session, sequence: nextSequence, acknowledgedBelow: acknowledged)
            nextSequence += 1
        }
        new.named = library?.begin(request, &prng)
        pending = new
        out.emit(.record(.invoked(operation: operation, request)))
    }

    private mutating func attempt() {
        guard var current = pending else { return }
        if library?.prefersLeader == true {
            if dialer.move(toLeader: current.suitsLeader, now, into: &out) { return }
        }
        current.isSent = true
        if !isQuiescing, let named = current.named, library?.holdsBack(named, &prng) == true {
            pending = current
            dialer.disconnect(now, &prng, into: &out)
            return onConnectionLost()
        }
        let request =
            workload.poll(current.request) ?? drawWatch(current.request)
            ?? .service(current.named ?? current.request, request: current.numbering)
        if case .watch(_, _, let wait) = request {
            current.isInvalidWatch = wait > RequestRules.waits.upperBound
        }
        pending = current
        // A client that asks for the longest possible wait gives up much sooner.
        let wait = request.maxWait
        let maxWait = wait < RequestRules.waits.upperBound ? max(wait, .zero) * options.pace : .zero
        timeoutAt = now + (dialer.isAtLeader ? options.timeout / 6 : options.timeout + maxWait)
        if !options.isScripted, !isQuiescing, prng.chance(1, in: 12) {
            // Disconnect early, while the answer is in flight or the request is waiting.
            let wait = prng.chance(1, in: 2) ? .zero : maxWait
            timeoutAt = now + prng.interval(from: .zero, to: wait + .milliseconds(20))
        }
        if case .signal(let signal)? = current.request.chatQuery?.subject {
            return out.emit(.request(.chat(.signal(signal, overHTTP: true))))
        }
        out.emit(.request(request))
    }

    /// Sometimes turns a query into a watch.
    private mutating func drawWatch(_ query: ServiceMessage) -> ClientRequest? {
        guard query.isQuery, query.service != Bulk.service, query.service != Chat.number,
            !options.isScripted, !isQuiescing,
            prng.chance(1, in: 3)
        else { return nil }
        // No client watches a miss, whose version changes with every other key.
        if query == ServiceMessage(Cache.self, query.key, query: CacheQuery.load) { return nil }
        // Prefixes are left to `WatchWorkload`, and several keys cannot be watched.
        guard Services.reach(of: query) == .key else { return nil }
        var wait = options.randomDuration(1..<3_000, &prng)
        guard options.isIrregular else {
            guard let lastQueryAnswer, lastQueryAnswer.key == query.key else { return nil }
            return .watch(query, known: lastQueryAnswer.watchIndex, wait: wait)
        }
        let longest = RequestRules.waits.upperBound
        switch prng.below(16) {
        case 0: wait = .zero
        case 1: wait = longest
        case 2 where options.sendsInvalidRequests: wait = longest + Interval(nanoseconds: 1)
        default: break
        }
        return .watch(
            query, known: prng.chance(1, in: 8) ? 0 : WorkloadOptions.currentIndex, wait: wait)
    }

    // MARK: Completion

    /// Resets the state of a lost connection, whose pending request will never be answered.
    private mutating func onConnectionLost() {
        isOpeningSession = false
        isSendingLateAttempt = false
        timeoutAt = nil
        guard pending?.isSent == true else { return }
        pending?.isSent = false
        onOutcomeUnknown()
    }

    private mutating func onOutcomeUnknown() {
        pending?.mayHaveExecuted = true
        guard let current = pending else { return }
        // After the faults, a workload must learn that its bulk is too large to finish in time.
        if !current.isIdempotent || isQuiescing && current.request.service == Bulk.service {
            abandon()
        }
    }

    private mutating func abandon() {
        guard let current = pending else { return }
        pending = nil
        out.emit(.record(.abandoned(operation: current.operation)))
    }

    /// Completes the pending operation. `answer` is nil if it definitely had no effect.
    private mutating func finish(_ answer: ServiceMessage?) {
        guard let current = pending else { return }
        pending = nil
        out.emit(.record(.returned(operation: current.operation, answer)))
        pauseBeforeNext()
    }

    private mutating func pauseBeforeNext() {
        // A scripted client has no think time, because the scenario times its orders.
        guard !options.isScripted, !workload.hasFollowUp else { return nextActionAt = now }
        let maxThinkTime = options.thinkTime * 2
        nextActionAt =
            !isQuiescing ? now + prng.interval(from: .milliseconds(1), to: maxThinkTime) : now
        if !isQuiescing, let period = options.burstPeriod {
            nextActionAt = nextActionAt.rounded(to: period, after: now)
        }
    }

    // MARK: Answers

    private mutating func onMessage(_ message: ServerMessage) {
        answerCount += 1
        let inFlight = pending?.isSent == true ? pending : nil
        switch message {
        case _ where isSendingLateAttempt:
            isSendingLateAttempt = false
            timeoutAt = nil
        case .positionRequired(let position) where inFlight?.named != nil:
            onPositionRequired(position)
        case .sessionOpened(let opened) where isOpeningSession:
            isOpeningSession = false
            timeoutAt = nil
            session = opened
            nextSequence = 1
        // The answer is lost, and the cluster may be full by the time of the retry.
        case .answered
        where options.fillBytes > 0 && inFlight?.request.batch?.key != nil && !isQuiescing
            && prng.chance(1, in: 2):
            dialer.disconnect(now, &prng, into: &out)
            onConnectionLost()
        // The workload must not act on an answer that the history does not have.
        case .answered(let answer)
        where inFlight?.named != nil && inFlight?.request.batch?.key == nil
            && inFlight?.mayStillExecute(after: answer) == true:
            timeoutAt = nil
            abandon()
            pauseBeforeNext()
        case .answered(let answer):
            guard let inFlight, inFlight.request.service == answer.service,
                inFlight.request.key == answer.key, inFlight.request.isQuery == answer.isQuery,
                workload.accept(answer, to: inFlight.request, isQuiescing: isQuiescing)
            else {
                return reportUnexpected(
                    "\(answer) answers \(inFlight.map { "\($0)" } ?? "nothing")")
            }
            timeoutAt = nil
            if answer.isQuery { lastQueryAnswer = answer }
            if inFlight.mayStillExecute(after: answer) {
                abandon()
                pauseBeforeNext()
            } else {
                finish(answer)
            }
            // An operation that was refused would be refused again at once.
            if isQuiescing, case .results(let results)? = answer.bulkAnswer,
                results.items.contains(where: { $0.error != nil }),
                !isSatisfied
            {
                let hasProgressed = results.items.contains { $0.error == nil }
                nextActionAt = now + .milliseconds(hasProgressed ? 200 : 1_000)
                failOverSometimes()
            }
        case .failed(let error) where isOpeningSession:
            onFailure(error)
        case .serviceFailed(let service, let key, let error)
        where inFlight?.request.service == service && inFlight?.request.key == key:
            onFailure(error)
        default: reportUnexpected("\(message) answers \(inFlight.map { "\($0)" } ?? "nothing")")
        }
    }

    /// An attempt without a position is never executed. One with a position may have been, and the
    /// cluster has forgotten it.
    private mutating func onPositionRequired(_ position: UInt64) {
        timeoutAt = nil
        library?.position = position
        guard var current = pending, let named = current.named else { return }
        if current.mayHaveExecuted {
            guard named.operations.allSatisfy({ $0.call?.position == 0 }) else { return abandon() }
            current.mayHaveExecuted = false
        }
        current.isSent = false
        current.named = library?.restart(named)
        pending = current
    }

    private mutating func onFailure(_ error: RequestError) {
        timeoutAt = nil
        if dialer.isAtLeader, error.isTransient { dialer.leader = nil }
        nextActionAt = now + prng.interval(from: .milliseconds(50), to: .milliseconds(400))
        if isOpeningSession {
            isOpeningSession = false
            if !error.isTransient { reportUnexpected("opening a session failed with \(error)") }
            if error == .stateFull, options.fillBytes > 0 { options.usesSession = false }
            failOverSometimes()
            return
        }
        pending?.isSent = false
        guard let current = pending else { return }
        switch error {
        // The libraries report an unknown outcome, because these say nothing about earlier attempts.
        case .stateFull where current.named != nil && current.mayHaveExecuted,
            .unauthenticated where current.named != nil && current.mayHaveExecuted:
            if error == .stateFull { workload.foundClusterFull() }
            abandon()
        case .rateLimited where isQuiescing: nextActionAt = now + .seconds(1)
        case .stateFull where options.fillBytes > 0:
            workload.foundClusterFull()
            if current.mayHaveExecuted { abandon() } else { finish(nil) }
            if isQuiescing { nextActionAt = now + .milliseconds(200) }
        case .unauthenticated where Services.traits(of: current.request).maxWait > .zero:
            // If the token expired during the wait, the effect is the same as a disconnect.
            onFailure(.outcomeUnknown)
        case .forbidden where options.isIrregular: onFailure(.unavailable)
        case .unavailable, .overloaded, .stateFull, .rateLimited, .unauthenticated, .userRevoked:
            // This attempt had no effect. If the same holds for all attempts, the operation
            // definitely failed.
            let shouldAbandon = options.isScripted || prng.chance(1, in: 2)
            if !current.mayHaveExecuted, !isQuiescing, shouldAbandon {
                finish(nil)
            }
            failOverSometimes()
        case .roomLimit where usesChat, .majorityAtRisk:
            // Retrying may never succeed.
            if current.mayHaveExecuted { abandon() } else { finish(nil) }
        case .outcomeUnknown:
            onOutcomeUnknown()
            failOverSometimes()
        case .invalidRequest
        where current.isInvalidWatch || RequestRules.isValid(current.request) == false:
            finish(nil)
        case .invalidRequest where service == Members.number:
            // The node does not know the new member yet.
            abandon()
        case .sessionExpired where current.numbering != nil:
            session = nil
            abandon()
        case .invalidRequest, .invalidContent, .roomNotFound, .nameTaken, .notMember,
            .sessionExpired, .alreadyAcknowledged, .roomLimit, .roomFull, .unauthorized, .forbidden,
            .invalidState, .deletionFailed, .messageNotFound, .banned, .muted:
            reportUnexpected("\(current.request) failed with \(error)")
            abandon()
        }
    }

    /// Sometimes fails over from a node that cannot serve.
    private mutating func failOverSometimes() {
        guard prng.chance(1, in: 3), !options.isScripted || isQuiescing else { return }
        dialer.disconnect(now, &prng, into: &out)
        onConnectionLost()
    }

    private mutating func reportUnexpected(_ what: String) {
        if unexpectedAnswer == nil { unexpectedAnswer = what }
    }
}
