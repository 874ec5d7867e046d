/// A client that creates, finds, joins and leaves rooms, sends messages, and reconnects after every
/// failure. Some clients delete rooms that they created and move to the next room with that name.
///
/// A message keeps its ID across retries, and its content starts with that ID. Many messages may be
/// in flight at once. Control requests are sent one at a time, because their answers have no ID.
public struct ChatClient: ClientMachine, Equatable, Sendable {
    /// Configures a chat client. Chances are per 1,000 actions.
    public struct Settings: Equatable, Sendable {
        /// The names of the rooms that the client joins.
        public var rooms: [String] = ["lobby"]
        /// The mean pause between two actions.
        package var thinkTime = Interval.milliseconds(400)
        /// If set, actions begin at multiples of this period, together with those of other clients.
        package var burstPeriod: Interval?
        /// How long the client waits for an answer.
        package var timeout = Interval.seconds(4)
        /// The chance of sending many messages at once.
        package var burstChance: UInt64 = 0
        package var maxBurstSize = 8
        /// The chance of not reading from the connection for a while.
        public var pauseChance: UInt64 = 0
        /// The longest such pause.
        package var maxPause = Interval.seconds(2)
        /// The chance of leaving a room and rejoining it later.
        public var leaveChance: UInt64 = 20
        /// The chance of joining a room again without having left it.
        package var rejoinChance: UInt64 = 10
        /// The chance of sending a message that must be refused.
        package var invalidChance: UInt64 = 20
        /// The chance of resending an acknowledged message.
        package var resendChance: UInt64 = 20
        /// The chance of listing or discovering rooms.
        public var listChance: UInt64 = 20
        /// The chance of deleting a room that the client created. 0 means that no client deletes
        /// rooms.
        package var deleteChance: UInt64 = 0
        /// The chance of reconnecting to a random node.
        package var reconnectChance: UInt64 = 5
        /// The chance of abandoning a message whose outcome is unknown.
        package var abandonChance: UInt64 = 0
        package var longMessageChance: UInt64 = 10
        /// The maximum number of actions before faults stop.
        public var maxActions = Int.max
        /// Whether the client only follows a scenario's orders and stays on the node that they
        /// name.
        var isScripted = false
        /// The default user name and the prefix of message IDs. Nil derives both from the client
        /// ID.
        package var tag: String?
        /// A user name that other clients may share.
        package var user: String?
        /// Whether the client uses the same message IDs as all other clients.
        package var sharesMessageIDs = false
        /// Set for a client that sends arbitrary requests instead of following a plan.
        package var erratic: ErraticOptions?
        /// Whether the client follows the rooms that it finds, with edits, deletions and signals.
        package var isFollower = false
        /// The users to whom it may send signals.
        package var otherUsers: [String] = []

        package init() {}
    }

    package struct Room: Equatable, Sendable {
        let name: String
        package var id: UniqueID?
        package var isJoined = false
        /// A join on this connection had an unknown outcome and may still take effect.
        var mayBeJoined = false
        /// The last sequence number seen; nil if the client was never in the room.
        var lastSeen: UInt64?
        /// When to join, or nil to stay out of the room.
        var joinAt: Instant? = .zero
        /// Search for the room before trying to create it.
        var searchesFirst = false
        /// The name is taken, so the search must find the room.
        var mustExist = false
        var isCreator = false
        /// The message sent to this room after `quiesce`, which the client must also receive.
        var finalMessage: FinalMessage?
    }

    /// A request whose answer has no ID.
    enum ControlRequest: Equatable, Sendable {
        case list
        case discover
        case create(room: Int)
        case join(UniqueID, since: UInt64?)
        case leave(UniqueID)
        case delete(UniqueID)
    }

    /// The expected outcome of an attempt.
    enum Expectation: Equatable, Sendable {
        case acknowledged
        /// The client is not a member, or the room does not exist.
        case refused
        /// The content is not allowed.
        case invalid
    }

    struct OutgoingMessage: Equatable, Sendable {
        var room: UniqueID
        var name: String
        var content: String
        var expectation = Expectation.acknowledged
        /// When to send it, or nil once it has been sent on the open connection.
        var sendAt: Instant?
        var timeoutAt: Instant?
        var attempts = 0
    }

    struct FinalMessage: Equatable, Sendable {
        let name: String
        /// The message's sequence number, once acknowledged.
        var sequence: UInt64?
    }

    /// The steps that the client must complete after `quiesce`, in order.
    enum Goal: Int, Equatable, Sendable {
        case none
        case settle
        case receive
        case list
        case discover
        case create
        case receiveOwn
        case leave
        case done
    }

    let id: ClientID
    package let user: String
    package let settings: Settings
    package var prng: Prng
    /// The time of the event being handled.
    var now = Instant.zero
    /// The effects of the event being handled.
    var out = Outbox<ClientEffect>()
    package var dialer: Dialer
    package var rooms: [Room]
    var control: ControlRequest?
    var controlTimeoutAt: Instant?
    var controlRetryAt = Instant.zero
    /// The cursor after the last page of rooms, if more pages follow.
    var roomCursor: String?
    var outgoing: [OutgoingMessage] = []
    /// How many messages may be in flight. A temporary refusal reduces it to one, and each
    /// acknowledgement adds one. Otherwise every waiting message would probe the node by itself.
    var sendWindow = Int.max
    /// After such a refusal, no message is sent before this time.
    var sendRetryAt = Instant.zero
    /// Recently acknowledged messages, which may be resent.
    var recent: [OutgoingMessage] = []
    var deletedRooms: [UniqueID] = []
    var nextMessage = 0
    var nextActionAt: Instant
    var actionCount = 0
    var pausedUntil: Instant?
    var goal = Goal.none
    /// Orders that have not been executed yet, oldest first.
    var orders: [ClientOrder] = []
    /// The first answer that violated the protocol.
    package var unexpectedAnswer: String?
    package var answerCount = 0
    var erratic = ErraticState()
    var follower = FollowerState()

    /// The client starts at a random time within the first second.
    package init(id: ClientID, nodes: [NodeID], settings: Settings, prng: Prng) {
        precondition(!settings.rooms.isEmpty, "a chat client needs a room")
        self.id = id
        user = settings.user ?? settings.tag ?? "user\(id.rawValue)"
        self.settings = settings
        self.prng = prng
        let start = Instant.zero + self.prng.interval(from: .milliseconds(100), to: .seconds(1))
        dialer = Dialer(nodes: nodes, firstAttemptAt: start, prng: &self.prng)
        // Half of the clients search for a room before they create it.
        rooms = settings.rooms.map {
            Room(
                name: $0, joinAt: settings.isScripted ? nil : .zero,
                searchesFirst: id.rawValue % 2 == 1)
        }
        if settings.erratic != nil || settings.isFollower { rooms = [] }
        nextActionAt = start
    }

    /// True when all goals after `quiesce` are reached.
    public var isSatisfied: Bool { goal == .done }

    public var deadline: Instant? {
        if isSatisfied { return nil }
        if let pausedUntil { return pausedUntil }
        guard dialer.isOpen else { return dialer.deadline }
        var earliest = mayAct ? nextActionAt : Instant.distantFuture
        if let controlTimeoutAt { earliest = min(earliest, controlTimeoutAt) }
        if let controlAt = nextControlTime { earliest = min(earliest, controlAt) }
        let inFlight = inFlightCount
        for send in outgoing {
            if let timeoutAt = send.timeoutAt { earliest = min(earliest, timeoutAt) }
            if let time = sendTime(of: send, inFlight: inFlight) { earliest = min(earliest, time) }
        }
        return earliest == .distantFuture ? nil : earliest
    }

    public var statusDescription: String {
        let waiting = control.map { "\($0)" } ?? "no request"
        return "chat client \(id.rawValue): goal \(goal), connection \(dialer.state), \(waiting), "
            + "\(outgoing.count) messages unanswered"
    }

    /// Handles one event and returns the next deadline.
    @discardableResult
    public mutating func step(
        _ event: ClientEvent, at now: Instant, into out: inout Outbox<ClientEffect>
    ) -> Instant? {
        self.now = now
        swap(&self.out, &out)
        defer { swap(&self.out, &out) }
        switch event {
        case .wake: break
        case .order(let order): onOrder(order)
        case .connected: dialer.connected()
        case .disconnected:
            let wasOpen = dialer.isOpen
            dialer.connectionLost(now, &prng)
            if wasOpen { onConnectionLost() }
        case .message(let message) where settings.erratic != nil: erratic.learn(from: message)
        case .message(let message) where settings.isFollower: onFollowerMessage(message)
        case .message(let message): onMessage(message)
        case .quiesce:
            guard goal == .none else { break }
            goal = .settle
            orders = []
            dialer.isPinned = false
            for room in rooms.indices { rooms[room].joinAt = now }
            resumeReading()
            if settings.erratic != nil || settings.isFollower { disconnect() }
            if settings.erratic != nil { goal = .done }
            for room in follower.rooms.indices { follower.rooms[room].isWanted = true }
            if settings.isFollower { nextActionAt = now }
        }
        advance()
        return deadline
    }

    // MARK: Time

    private mutating func advance() {
        guard !isSatisfied else { return }
        if let pausedUntil {
            guard now >= pausedUntil else { return }
            resumeReading()
        }
        dialer.advance(now, &prng, into: &out)
        guard dialer.isOpen else { return }
        let isOverdue =
            (controlTimeoutAt.map { now >= $0 } ?? false)
            || outgoing.contains { $0.timeoutAt.map { now >= $0 } ?? false }
        if isOverdue {
            disconnect()
            return
        }
        if goal != .none, !settings.isFollower { advanceGoal() }
        if settings.isScripted { executeOrders() }
        guard !isSatisfied else { return }
        if let next = nextControl() { sendControl(next) }
        sendDue()
        if mayAct, now >= nextActionAt {
            actionCount += 1
            performRandomAction()
            let maxThinkTime = goal == .none ? settings.thinkTime * 2 : .milliseconds(300)
            nextActionAt = now + prng.interval(from: .milliseconds(1), to: maxThinkTime)
            if goal == .none, let period = settings.burstPeriod {
                nextActionAt = nextActionAt.rounded(to: period, after: now)
            }
            nextActionAt = nextActionAt + exchange(&erratic.silence, with: .zero)
            sendDue()
        }
    }

    private var mayAct: Bool {
        guard goal == .none else { return settings.isFollower }
        return actionCount < settings.maxActions && !settings.isScripted
    }

    private mutating func sendDue() {
        guard dialer.isOpen else { return }
        var inFlight = inFlightCount
        for position in outgoing.indices {
            guard let time = sendTime(of: outgoing[position], inFlight: inFlight), now >= time
            else { continue }
            inFlight += 1
            outgoing[position].sendAt = nil
            outgoing[position].timeoutAt = now + settings.timeout
            outgoing[position].attempts += 1
            let send = outgoing[position]
            out.emit(
                .request(
                    .chat(
                        .sendMessage(
                            room: send.room, user: user, content: send.content,
                            clientMessageID: idToSend(of: send.name)))))
        }
    }

    private var inFlightCount: Int { outgoing.count { $0.timeoutAt != nil } }

    /// Nil while the message waits for an answer, its own or another. One that must be refused is not
    /// held back, because it is never retried.
    private func sendTime(of send: OutgoingMessage, inFlight: Int) -> Instant? {
        guard let sendAt = send.sendAt, canSend(send) else { return nil }
        guard send.expectation == .acknowledged else { return sendAt }
        return inFlight < sendWindow ? max(sendAt, sendRetryAt) : nil
    }

    /// A message is sent only to a joined room, except one that must be refused.
    private func canSend(_ send: OutgoingMessage) -> Bool {
        switch send.expectation {
        case .refused: true
        case .acknowledged, .invalid:
            rooms.contains { $0.id == send.room && $0.isJoined } && control != .leave(send.room)
        }
    }

    // MARK: Connection

    /// Disconnects. The dialer then picks a new node.
    mutating func disconnect() {
        dialer.disconnect(now, &prng, into: &out)
        onConnectionLost()
    }

    /// Resets the state of a lost connection, whose pending requests will never be answered.
    mutating func onConnectionLost() {
        out.emit(.record(.detached))
        if pausedUntil != nil { resumeReading() }
        if case .create(let room) = control { rooms[room].mustExist = false }
        control = nil
        controlTimeoutAt = nil
        erratic.forgetConnection()
        follower.forgetConnection()
        for room in rooms.indices {
            rooms[room].isJoined = false
            rooms[room].mayBeJoined = false
        }
        // A message that must be refused is not retried, because the client may be a member on the
        // next connection.
        outgoing.removeAll { $0.expectation != .acknowledged }
        for position in outgoing.indices where outgoing[position].timeoutAt != nil {
            outgoing[position].timeoutAt = nil
            outgoing[position].sendAt = now
        }
        abandonSomeMessages()
    }

    mutating func abandonSomeMessages() {
        guard settings.abandonChance > 0, goal == .none else { return }
        outgoing.removeAll { _ in prng.chance(settings.abandonChance, in: 1_000) }
    }

    private mutating func resumeReading() {
        guard pausedUntil != nil else { return }
        pausedUntil = nil
        out.emit(.pauseReading(false))
        // Restart the timeouts: answers may have been waiting while the client was not reading.
        if controlTimeoutAt != nil { controlTimeoutAt = now + settings.timeout }
        for position in outgoing.indices where outgoing[position].timeoutAt != nil {
            outgoing[position].timeoutAt = now + settings.timeout
        }
    }

    mutating func reportUnexpected(_ what: String) {
        if unexpectedAnswer == nil { unexpectedAnswer = what }
    }
}
