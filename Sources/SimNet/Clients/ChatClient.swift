/// A client that creates and finds rooms, joins them, sends messages, leaves, and returns after
/// every failure. Some clients delete rooms that they created, and continue in the next one with
/// the same name.
///
/// A message keeps its id over all attempts, and its content begins with it. Requests whose answers
/// have no id are sent one at a time; there may be many messages at a time.
public struct ChatClient: ClientMachine, Equatable, Sendable {
    /// How a client behaves; chances are in 1,000 for each time it acts.
    public struct Settings: Equatable, Sendable {
        /// The names of the rooms it goes to.
        public var rooms: [String] = ["lobby"]
        /// The mean pause between two acts.
        package var think = Interval.milliseconds(400)
        /// How long it waits for an answer.
        package var timeout = Interval.seconds(4)
        /// The chance to send many messages at once.
        package var burst: UInt64 = 0
        /// The most messages of a burst.
        package var burstSize = 8
        /// The chance to stop reading for a while.
        public var pause: UInt64 = 0
        /// The longest time without reading.
        package var pauseTime = Interval.seconds(2)
        /// The chance to leave a room, to join again later.
        public var leave: UInt64 = 20
        /// The chance to join a room again without having left.
        package var joinAgain: UInt64 = 10
        /// The chance to send something that must be refused.
        package var rude: UInt64 = 20
        /// The chance to send an acknowledged message again.
        package var again: UInt64 = 20
        /// The chance to list or discover rooms.
        public var list: UInt64 = 20
        /// The chance to delete a room that it created; 0 where rooms stay.
        package var delete: UInt64 = 0
        /// The chance to go to another node.
        package var hop: UInt64 = 5
        /// The chance to give up a message with an unknown outcome.
        package var forget: UInt64 = 0
        /// The chance of a long message.
        package var long: UInt64 = 10
        /// The most acts before the faults stop.
        public var operations = Int.max
        /// Whether it only follows orders and stays at the node in them.
        var isScripted = false
        /// The beginning of its name and of its messages; nil to derive it from its id.
        package var tag: String?
        /// The user's name, if other clients may share it.
        package var user: String?
        /// Whether its messages have the same ids as those of all other clients.
        package var sharesMessageIDs = false

        package init() {}
    }

    struct Room: Equatable, Sendable {
        let name: String
        var id: UniqueID?
        var isJoined = false
        /// A join on this connection had an unknown outcome, and may still be done.
        var mayBeJoined = false
        /// The last sequence number seen; nil if the client was never in the room.
        var lastSeen: UInt64?
        /// When to join; nil if the client does not want to.
        var joinAt: Instant? = .zero
        /// The client looks for the room before it creates it.
        var isSought = false
        /// The name is taken, so the room must be found.
        var mustExist = false
        /// The client created it.
        var isOwn = false
        /// The client's last message there after `quiesce`, which it must also receive.
        var lastWord: LastWord?
    }

    /// A request whose answer has no id.
    enum Control: Equatable, Sendable {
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
        /// Not a member, or no such room.
        case refused
        /// The content is not allowed.
        case invalid
    }

    struct Send: Equatable, Sendable {
        var room: UniqueID
        var name: String
        var content: String
        var expectation = Expectation.acknowledged
        /// When to send it; nil once it is sent on the open connection.
        var sendAt: Instant?
        /// When the answer is overdue.
        var overdueAt: Instant?
        /// How often it was sent.
        var tries = 0
    }

    struct LastWord: Equatable, Sendable {
        let name: String
        /// The number of the message, once acknowledged.
        var sequence: UInt64?
    }

    /// What the client must still do after `quiesce`.
    enum Goal: Int, Equatable, Sendable {
        case none, settle, hear, list, discover, create, hearOwn, leave, done
    }

    let id: ClientID
    let user: String
    let settings: Settings
    var prng: Prng
    /// The time of the present event.
    var now = Instant.zero
    /// The effects of the present event.
    var out = Outbox<ClientEffect>()
    var dialer: Dialer
    var rooms: [Room]
    var control: Control?
    var controlOverdueAt: Instant?
    var controlRetryAt = Instant.zero
    /// Where the last page of rooms ended, if more followed.
    var roomCursor: String?
    var sends: [Send] = []
    /// Recently acknowledged messages, to be sent again.
    var recent: [Send] = []
    /// Rooms that were deleted.
    var lost: [UniqueID] = []
    var nextMessage = 0
    var actAt: Instant
    /// How often it has acted.
    var acts = 0
    var pausedUntil: Instant?
    var goal = Goal.none
    /// Orders that are not begun, oldest first.
    var orders: [ClientOrder] = []
    /// The first answer that the protocol does not allow.
    var surprise: String?
    /// How many answers it received.
    var answerCount = 0

    /// Makes a client that begins at a random time.
    package init(id: ClientID, nodes: [NodeID], settings: Settings, prng: Prng) {
        precondition(!settings.rooms.isEmpty, "a chat client needs a room")
        self.id = id
        user = settings.user ?? settings.tag ?? "user\(id.rawValue)"
        self.settings = settings
        self.prng = prng
        let start = Instant.zero + self.prng.interval(from: .milliseconds(100), to: .seconds(1))
        dialer = Dialer(nodes: nodes, firstTry: start, prng: &self.prng)
        // Half of the clients look for rooms before they create them.
        rooms = settings.rooms.map {
            Room(
                name: $0, joinAt: settings.isScripted ? nil : .zero,
                isSought: id.rawValue % 2 == 1)
        }
        actAt = start
    }

    /// True when all goals after `quiesce` are reached.
    public var isSatisfied: Bool { goal == .done }

    /// When the client wants to be woken.
    public var deadline: Instant? {
        if isSatisfied { return nil }
        if let pausedUntil { return pausedUntil }
        guard dialer.isOpen else { return dialer.deadline }
        var earliest = mayAct ? actAt : Instant.distantFuture
        if let controlOverdueAt { earliest = min(earliest, controlOverdueAt) }
        if let controlAt = nextControlTime { earliest = min(earliest, controlAt) }
        for send in sends {
            if let overdueAt = send.overdueAt { earliest = min(earliest, overdueAt) }
            if let sendAt = send.sendAt, canSend(send) { earliest = min(earliest, sendAt) }
        }
        return earliest == .distantFuture ? nil : earliest
    }

    /// What the client is waiting for.
    public var waitsFor: String {
        let waiting = control.map { "\($0)" } ?? "no request"
        return "chat client \(id.rawValue): goal \(goal), connection \(dialer.state), \(waiting), "
            + "\(sends.count) messages unanswered"
    }

    /// Takes one event; returns when the client wants to be woken.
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
            dialer.lost(now, &prng)
            if wasOpen { onConnectionGone() }
        case .message(let message): onMessage(message)
        case .quiesce:
            guard goal == .none else { break }
            goal = .settle
            orders = []
            dialer.isPinned = false
            for room in rooms.indices { rooms[room].joinAt = now }
            resumeReading()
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
            (controlOverdueAt.map { now >= $0 } ?? false)
            || sends.contains { $0.overdueAt.map { now >= $0 } ?? false }
        if isOverdue {
            hangUp()
            return
        }
        if goal != .none { pursueGoal() }
        if settings.isScripted { obey() }
        guard !isSatisfied else { return }
        if let next = nextControl() { ask(next) }
        sendDue()
        if mayAct, now >= actAt {
            acts += 1
            act()
            let longest = settings.think * 2
            actAt = now + prng.interval(from: .milliseconds(1), to: longest)
            sendDue()
        }
    }

    private var mayAct: Bool {
        goal == .none && acts < settings.operations && !settings.isScripted
    }

    /// Sends what is due and may be sent.
    private mutating func sendDue() {
        guard dialer.isOpen else { return }
        for position in sends.indices {
            guard let sendAt = sends[position].sendAt, now >= sendAt, canSend(sends[position])
            else {
                continue
            }
            sends[position].sendAt = nil
            sends[position].overdueAt = now + settings.timeout
            sends[position].tries += 1
            let send = sends[position]
            out.emit(
                .request(
                    .chat(
                        .sendMessage(
                            room: send.room, user: user, content: send.content,
                            clientMessageID: idToSend(of: send.name)))))
        }
    }

    /// A message is sent only to a joined room, except one that must be refused.
    private func canSend(_ send: Send) -> Bool {
        switch send.expectation {
        case .refused: true
        case .acknowledged, .invalid:
            rooms.contains { $0.id == send.room && $0.isJoined } && control != .leave(send.room)
        }
    }

    // MARK: Connection

    /// Disconnects, to continue at another node.
    mutating func hangUp() {
        dialer.hangUp(now, &prng, into: &out)
        onConnectionGone()
    }

    /// The connection is gone, and with it all answers to its requests.
    mutating func onConnectionGone() {
        out.emit(.record(.detached))
        if pausedUntil != nil { resumeReading() }
        if case .create(let room) = control { rooms[room].mustExist = false }
        control = nil
        controlOverdueAt = nil
        for room in rooms.indices {
            rooms[room].isJoined = false
            rooms[room].mayBeJoined = false
        }
        // A message that must be refused is not repeated, because the client may be a member on the
        // next connection.
        sends.removeAll { $0.expectation != .acknowledged }
        for position in sends.indices where sends[position].overdueAt != nil {
            sends[position].overdueAt = nil
            sends[position].sendAt = now
        }
        forgetSome()
    }

    /// Gives up some messages with an unknown outcome.
    mutating func forgetSome() {
        guard settings.forget > 0, goal == .none else { return }
        sends.removeAll { _ in prng.chance(settings.forget, in: 1_000) }
    }

    private mutating func resumeReading() {
        guard pausedUntil != nil else { return }
        pausedUntil = nil
        out.emit(.pauseReading(false))
        // Answers may have waited while the client did not read.
        if controlOverdueAt != nil { controlOverdueAt = now + settings.timeout }
        for position in sends.indices where sends[position].overdueAt != nil {
            sends[position].overdueAt = now + settings.timeout
        }
    }

    mutating func wonder(_ what: String) {
        if surprise == nil { surprise = what }
    }
}
