/// A client of one service, with at most one request in flight.
///
/// With a session, it numbers its commands and retries each under the same number until it is
/// answered, on another node if necessary. A batch with an idempotency key is retried under that
/// key. Other commands and queries are abandoned if their answer is lost.
public struct ServiceClient: ClientMachine, Equatable, Sendable {
    struct Pending: Equatable, Sendable {
        /// The number of the operation in the client's history.
        var operation: Int
        var request: ServiceMessage
        /// The sequence number in the session. Nil without a session, and for queries.
        var numbering: RequestNumbering?
        /// An earlier attempt may have taken effect.
        var isDoubtful = false
        /// It was sent on the open connection and has not been answered.
        var isSent = false

        /// True if a retry cannot execute the request twice.
        var isRepeatable: Bool { numbering != nil || request.batch?.key != nil }
    }

    let id: ClientID
    /// The number of the service.
    let service: UInt8
    /// The lowest cluster version that supports the workload.
    let since: UInt32
    let habits: ServiceHabits
    var use: any ServiceUse
    var prng: Prng
    /// The time of the event being handled.
    private var now = Instant.zero
    /// The effects of the event being handled.
    private var out = Outbox<ClientEffect>()
    var dialer: Dialer
    var session: SessionID?
    var nextSequence: UInt64 = 1
    var isOpeningSession = false
    var nextOperation = 0
    var pending: Pending?
    /// The last answer to a query. Sometimes the client then watches for a different one.
    var known: ServiceMessage?
    /// When to begin the next operation or attempt.
    var actAt: Instant
    var overdueAt: Instant?
    /// Faults have stopped, and the client must show once more that the service works.
    var isClosing = false
    /// Orders that have not been executed yet, oldest first.
    var orders: [ClientOrder] = []
    /// The first answer that violated the protocol.
    private(set) var surprise: String?
    private(set) var answerCount = 0

    /// The client starts at a random time within the first second.
    package init(
        _ proof: ServiceProof, id: ClientID, nodes: [NodeID], habits: ServiceHabits,
        prng: Prng
    ) {
        precondition(!habits.keys.isEmpty, "a client of a service needs a key")
        self.id = id
        self.habits = habits
        self.prng = prng
        service = proof.service
        since = proof.since
        use = proof.makeUse(habits, id)
        let start = Instant.zero + self.prng.interval(from: .milliseconds(100), to: .seconds(1))
        dialer = Dialer(nodes: nodes, firstTry: start, prng: &self.prng)
        actAt = start
    }

    public static func == (a: ServiceClient, b: ServiceClient) -> Bool {
        func isEqual<Use: ServiceUse>(_ use: Use) -> Bool { use == b.use as? Use }
        return a.id == b.id && a.dialer == b.dialer && a.session == b.session
            && a.nextSequence == b.nextSequence && a.isOpeningSession == b.isOpeningSession
            && a.nextOperation == b.nextOperation && a.pending == b.pending && a.known == b.known
            && a.actAt == b.actAt
            && a.overdueAt == b.overdueAt && a.isClosing == b.isClosing && a.orders == b.orders
            && a.prng == b.prng && isEqual(a.use)
    }

    /// The cluster version that the client needs in order to make progress.
    package var neededVersion: UInt32 {
        max(since, pending.map { Services.traits(of: $0.request).since } ?? 0)
    }

    /// True when all goals after `quiesce` are reached.
    var isSatisfied: Bool { isClosing && use.isSatisfied }

    var deadline: Instant? {
        if isSatisfied { return nil }
        guard dialer.isOpen else { return dialer.deadline }
        return overdueAt ?? (isIdle ? nil : actAt)
    }

    /// True if there is nothing to do until faults stop.
    private var isIdle: Bool {
        guard !isClosing, pending == nil else { return false }
        return habits.isScripted ? orders.isEmpty : nextOperation >= habits.operations
    }

    var waitsFor: String {
        "client \(id.rawValue) of a service: \(use), connection \(dialer.state), pending "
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
            actAt = now
        case .disconnected:
            dialer.lost(now, &prng)
            onConnectionGone()
        case .message(let message): onMessage(message)
        case .quiesce:
            isClosing = true
            orders = []
            dialer.isPinned = false
            actAt = now
        case .order(let order): onOrder(order)
        }
        advance()
        return deadline
    }

    private mutating func onOrder(_ order: ClientOrder) {
        guard habits.isScripted, !isClosing else { return }
        guard case .go(let host) = order else {
            if order.isForService { orders.append(order) }
            return
        }
        onConnectionGone()
        dialer.turn(to: NodeID(UInt32(host + 1)), now, into: &out)
    }

    // MARK: Requests

    private mutating func advance() {
        guard !isSatisfied else { return }
        dialer.advance(now, &prng, into: &out)
        guard dialer.isOpen else { return }
        if let overdue = overdueAt {
            if now >= overdue {
                dialer.hangUp(now, &prng, into: &out)
                onConnectionGone()
            }
            return
        }
        guard now >= actAt, !isIdle else { return }
        if habits.usesSession, session == nil {
            isOpeningSession = true
            out.emit(.request(.openSession))
            overdueAt = now + habits.timeout
            return
        }
        if pending == nil { begin() }
        attempt()
    }

    /// Chooses the next operation.
    private mutating func begin() {
        let name = nextOperation
        nextOperation += 1
        let request: ServiceMessage
        if habits.isScripted, !isClosing {
            guard let ordered = use.request(for: orders.removeFirst(), name) else { return }
            request = ordered
        } else {
            request = use.next(name, isLast: isClosing, &prng)
        }
        var new = Pending(operation: name, request: request)
        if !request.isQuery, !new.isRepeatable, let session {
            new.numbering = RequestNumbering(
                session: session, sequence: nextSequence, acknowledgedBelow: nextSequence)
            nextSequence += 1
        }
        pending = new
        out.emit(.record(.invoked(operation: name, request)))
    }

    private mutating func attempt() {
        guard var current = pending else { return }
        current.isSent = true
        pending = current
        var request = ClientRequest.service(current.request, request: current.numbering)
        if !habits.isScripted, !isClosing, current.request.isQuery, let known,
            known.key == current.request.key, prng.chance(1, in: 3)
        {
            let wait = habits.time(1..<3_000, &prng)
            request = .watch(current.request, known: known.fingerprint, wait: wait)
        }
        overdueAt = now + habits.timeout + request.patience
        if !habits.isScripted, !isClosing, prng.chance(1, in: 12) {
            // Disconnect early, while the answer is in flight or the request is waiting.
            let wait = prng.chance(1, in: 2) ? .zero : request.patience
            overdueAt = now + prng.interval(from: .zero, to: wait + .milliseconds(20))
        }
        out.emit(.request(request))
    }

    // MARK: Completion

    /// Resets the state of a lost connection, whose pending request will never be answered.
    private mutating func onConnectionGone() {
        isOpeningSession = false
        overdueAt = nil
        guard pending?.isSent == true else { return }
        pending?.isSent = false
        pending?.isDoubtful = true
        if pending?.isRepeatable == false { abandon() }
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
        guard !habits.isScripted else { return actAt = now }
        let longest = habits.think * 2
        actAt = !isClosing ? now + prng.interval(from: .milliseconds(1), to: longest) : now
    }

    // MARK: Answers

    private mutating func onMessage(_ message: ServerMessage) {
        answerCount += 1
        let asked = pending?.isSent == true ? pending : nil
        switch message {
        case .sessionOpened(let opened) where isOpeningSession:
            isOpeningSession = false
            overdueAt = nil
            session = opened
            nextSequence = 1
        case .answered(let answer):
            guard let asked, asked.request.service == answer.service,
                asked.request.key == answer.key, asked.request.isQuery == answer.isQuery,
                use.take(answer, to: asked.request, isLast: isClosing)
            else { return wonder("\(answer) answers \(asked.map { "\($0)" } ?? "nothing")") }
            overdueAt = nil
            if answer.isQuery { known = answer }
            finish(answer)
        case .failed(let error) where isOpeningSession:
            onFailure(error)
        case .serviceFailed(let service, let key, let error)
        where asked?.request.service == service && asked?.request.key == key:
            onFailure(error)
        default: wonder("\(message) answers \(asked.map { "\($0)" } ?? "nothing")")
        }
    }

    private mutating func onFailure(_ error: RequestError) {
        overdueAt = nil
        actAt = now + prng.interval(from: .milliseconds(50), to: .milliseconds(400))
        if isOpeningSession {
            isOpeningSession = false
            if !error.isTransient { wonder("opening a session failed with \(error)") }
            turnAway()
            return
        }
        pending?.isSent = false
        guard let current = pending else { return }
        switch error {
        case .rateLimited where isClosing: actAt = now + .seconds(1)
        case .stateFull where habits.user == SimUsers.greedyUser:
            if current.isDoubtful { abandon() } else { finish(nil) }
        case .unauthenticated where Services.traits(of: current.request).patience > .zero:
            // If the token expired during the wait, the effect is the same as a disconnect.
            onFailure(.outcomeUnknown)
        case .unavailable, .overloaded, .stateFull, .rateLimited, .unauthenticated:
            // This attempt had no effect. If the same holds for all attempts, the operation
            // definitely failed.
            let givesUp = habits.isScripted || prng.chance(1, in: 2)
            if !current.isDoubtful, !isClosing, givesUp {
                finish(nil)
            }
            turnAway()
        case .majorityAtRisk:
            // Retrying may never succeed.
            if current.isDoubtful { abandon() } else { finish(nil) }
        case .outcomeUnknown:
            pending?.isDoubtful = true
            if !current.isRepeatable { abandon() }
            turnAway()
        case .invalidRequest where service == Members.number:
            // The node does not know the new member yet.
            abandon()
        case .sessionExpired where current.numbering != nil:
            session = nil
            abandon()
        case .invalidRequest, .invalidContent, .roomNotFound, .nameTaken, .notMember,
            .sessionExpired, .alreadyAcknowledged, .roomLimit, .roomFull, .unauthorized, .forbidden,
            .invalidState, .deletionFailed:
            wonder("\(current.request) failed with \(error)")
            abandon()
        }
    }

    /// Sometimes fails over from a node that cannot serve.
    private mutating func turnAway() {
        guard prng.chance(1, in: 3), !habits.isScripted || isClosing else { return }
        dialer.hangUp(now, &prng, into: &out)
        onConnectionGone()
    }

    private mutating func wonder(_ what: String) {
        if surprise == nil { surprise = what }
    }
}
