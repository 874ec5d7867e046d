import Protocols

/// One user's chat session. It is in at most one room, and fails over between nodes.
///
/// ## Overview
///     connecting ──► open: no room ──► finding or making it ──► joining ──► in the room
///         ▲                │                    │                 │             │
///         └── waiting ◄────┴────────────────────┴─ connection lost ┴────────────┘
///
/// ## Function
/// Lines are sent one at a time, each with its own id, and resent until acknowledged, so they
/// appear in the room exactly once and in order. After a reconnect, the session requests only the
/// messages after the last one seen. If the connection is lost or the node cannot reach a leader,
/// it tries the next node: one round without delay, then with exponential backoff up to 2 s. Jitter
/// removes up to half of each delay, so that clients do not all reconnect at once.
public struct ChatSession: Equatable, Sendable {
    /// When a session gives up.
    public enum RetryPolicy: Equatable, Sendable {
        /// When every node has failed once before the first connection; never after that.
        case oneRound
        /// When the room cannot be entered within this time at the start, or when no line can be
        /// delivered for this long after `finish`.
        case time(Interval)
    }

    enum Link: Equatable, Sendable {
        /// No connection is wanted.
        case idle
        case waiting(until: Instant)
        case connecting
        case open
        case closing
    }

    /// The progress toward the target room on the current connection.
    enum Phase: Equatable, Sendable {
        case lobby
        case finding
        case creating
        case joining
        case inRoom
    }

    /// The room that the user wants to be in.
    struct TargetRoom: Equatable, Sendable {
        var name: String
        /// Never changes once it is known, so that a deleted room is not created again.
        var id: UniqueID?
        let creates: Bool
        /// True after the first join. Later joins resume from `lastSeen`.
        var wasEntered = false
        var lastSeen: UInt64 = 0
        /// The session has reported the messages after this one.
        var beforeFirstSeen: UInt64 = 0
        /// The last change that the node reported; nil if the node does not report changes.
        var revision: UInt64?
        /// The highest sequence number assigned to one of this user's lines.
        var lastSent: UInt64 = 0
    }

    /// A message that is not acknowledged yet.
    public struct Line: Equatable, Sendable {
        /// Its `client_message_id`.
        public let id: String
        public let text: String
        var isInFlight = false
        /// An earlier attempt may have been delivered, or still may be.
        var isInDoubt = false
    }

    /// A node that leaves a request unanswered for this long is considered dead.
    static let responseTimeout = Interval.seconds(12)
    /// A failure that takes this long means that the node has no leader: nodes try to reach one for
    /// 5 s.
    static let slowFailureThreshold = Interval.seconds(3)
    /// Nodes ping after 25 s of silence, so twice that without a byte means a dead connection.
    static let idleTimeout = Interval.seconds(50)
    /// How long a finishing session waits for the echo of its acknowledged lines.
    static let echoTimeout = Interval.seconds(3)
    /// The maximum delay before the next node is tried.
    public static let maxBackoff = Interval.seconds(2)

    /// The nodes, in the order in which they are tried.
    public let nodes: [WebSocketURL]
    public let user: String
    private let retryPolicy: RetryPolicy
    private let seed: UInt64
    /// Lines that are not acknowledged, oldest first.
    public internal(set) var lines: [Line] = []
    /// The users in the room, by name; empty outside a room.
    public internal(set) var members: SortedMap<String, Bool> = [:]
    /// The connected node, or the one tried last.
    public private(set) var node: WebSocketURL

    var link = Link.idle
    var phase = Phase.lobby
    var target: TargetRoom?
    var isListing = false
    /// The room query in flight. There is only one at a time, because replies do not identify their
    /// query.
    var roomQuery: RoomQuery?
    /// The pages of the room list received so far.
    var listedRooms: [RoomSummary] = []
    var retryAt: Instant?
    private var prng: Prng
    private var nextNode = 0
    private var hasOpened = false
    var failures = 0
    private var lineCount = 0
    /// Since when the session has been outside the target room or, when finishing, has delivered no
    /// line; `nil` while all is well.
    var stalledSince: Instant?
    private(set) var sentAt = Instant.zero
    private var lastReceivedAt = Instant.zero
    private(set) var isFinishing = false
    /// The time and the accumulated effects of the current step.
    private(set) var now = Instant.zero
    var out: [Effect] = []
    /// The node's explanation, while a refusal is being handled.
    var reason: String?

    /// Creates a session that waits for `connect`.
    ///
    /// - Parameters:
    ///   - nodes: must not be empty.
    ///   - seed: makes line ids and delays differ between clients.
    public init(nodes: [WebSocketURL], user: String, retryPolicy: RetryPolicy, seed: UInt64) {
        precondition(!nodes.isEmpty, "a session needs a node")
        self.nodes = nodes
        self.user = user
        self.retryPolicy = retryPolicy
        self.seed = seed
        node = nodes[0]
        prng = Prng(seed: seed)
    }

    public var isOpen: Bool { link == .open }
    /// The id of the target room; `nil` while only its name is known.
    public var room: UniqueID? { target?.id }
    /// True while lines can be sent immediately.
    public var isInRoom: Bool { link == .open && phase == .inRoom }

    /// Handles an input and appends the resulting effects to `out`.
    public mutating func step(_ input: Input, at now: Instant, into out: inout [Effect]) {
        self.now = now
        handle(input)
        out += self.out
        self.out = []
    }

    private mutating func handle(_ input: Input) {
        switch input {
        case .connect:
            guard link == .idle else { return }
            stalledSince = now
            connect()
        case .opened: onOpened()
        case .ended(let reason): onEnded(reason)
        case .received(let message, let cause):
            guard link == .open else { return }
            lastReceivedAt = now
            reason = cause.map { $0.text + ($0.restriction?.text ?? "") }
            defer { reason = nil }
            onMessage(message)
        case .unreadable(let what): notify(.unreadable(what))
        case .noAccess(let reason):
            guard link == .open else { return onEnded(reason) }
            notify(.gaveUp(reason: reason))
            out.append(.close)
            link = .idle
        case .enter(let name, let creates):
            setTarget(TargetRoom(name: name, id: nil, creates: creates))
        case .join(let room): setTarget(TargetRoom(name: room.name, id: room.id, creates: false))
        case .leaveRoom: onLeaveRoom()
        case .sendLine(let text):
            guard target != nil, !isFinishing else { return }
            lineCount += 1
            let prefix = String(seed, radix: 16)
            lines.append(Line(id: "\(prefix)-\(lineCount)", text: text))
            sendNext()
        case .list:
            isListing = true
            if link == .open { requestRooms() }
        case .delete(let room):
            if link == .open {
                send(.deleteRoom(room: room, user: user))
            } else {
                notify(.notDeleted(.unavailable, reason: nil))
            }
        case .finish: onFinish()
        case .tick(let receivedAt):
            if let receivedAt { lastReceivedAt = max(lastReceivedAt, receivedAt) }
            onTick()
        }
    }

    /// When the next tick is due.
    public var deadline: Instant? {
        var times: [Instant?] = [retryAt, givesUpAt]
        switch link {
        case .waiting(let until): times.append(until)
        case .open:
            times.append(lastReceivedAt + Self.idleTimeout)
            if waitsForAnswer { times.append(sentAt + Self.responseTimeout) }
            if waitsForEcho { times.append(sentAt + Self.echoTimeout) }
        case .idle, .connecting, .closing: break
        }
        return times.compactMap { $0 }.min()
    }

    // MARK: - The connection

    private mutating func connect() {
        node = nodes[nextNode % nodes.count]
        nextNode += 1
        link = .connecting
        phase = .lobby
        roomQuery = nil
        out.append(.connect(node))
    }

    private mutating func onOpened() {
        guard link == .connecting else { return }
        link = .open
        hasOpened = true
        lastReceivedAt = now
        notify(.connected(node))
        if target != nil {
            enter()
        } else {
            stalledSince = nil
        }
        requestRooms()
    }

    private mutating func onEnded(_ reason: String) {
        switch link {
        case .idle, .waiting: return
        case .closing:
            link = .idle
            notify(.finished)
            return
        case .connecting, .open: break
        }
        phase = .lobby
        retryAt = nil
        stalledSince = stalledSince ?? now
        if lines.first?.isInFlight == true {
            lines[0].isInFlight = false
            lines[0].isInDoubt = true
        }
        failures += 1
        if retryPolicy == .oneRound, !hasOpened, failures >= nodes.count {
            link = .idle
            notify(.gaveUp(reason: "\(node.authority): \(reason)"))
            return
        }
        let wait = nextBackoff()
        link = .waiting(until: now + wait)
        let next = nodes[nextNode % nodes.count]
        notify(.lost(node, reason: reason, next: next, wait: wait))
    }

    /// No delay until every node has been tried, then exponential backoff with up to 50% jitter.
    private mutating func nextBackoff() -> Interval {
        let more = failures - nodes.count
        guard more > 0 else { return .zero }
        let upperBound = min(Self.maxBackoff, Interval.milliseconds(100 << Int64(min(more, 5))))
        return prng.interval(from: upperBound / 2, to: upperBound)
    }

    // MARK: - Time

    /// When the session gives up, if a timeout applies.
    private var givesUpAt: Instant? {
        guard case .time(let limit) = retryPolicy, let stalledSince, link != .idle,
            target?.wasEntered != true || isFinishing
        else { return nil }
        return stalledSince + limit
    }

    private var waitsForAnswer: Bool {
        switch phase {
        case .finding, .creating, .joining: retryAt == nil
        case .inRoom: lines.first?.isInFlight == true || isListing
        case .lobby: isListing && retryAt == nil
        }
    }

    /// True while a finishing session waits for the echo of its acknowledged lines.
    private var waitsForEcho: Bool { isFinishing && lines.isEmpty && phase == .inRoom }

    private mutating func onTick() {
        if let givesUpAt, now >= givesUpAt, case .time(let limit) = retryPolicy {
            let rest = lines.isEmpty ? "" : "; \(lines.count) lines were not acknowledged"
            notify(
                .gaveUp(reason: "no node was available for \(limit.milliseconds / 1000) s\(rest)"))
            if link == .open { out.append(.close) }
            link = .idle
            return
        }
        if case .waiting(let until) = link, now >= until { connect() }
        guard link == .open else { return }
        if let retryAt, now >= retryAt {
            self.retryAt = nil
            onRetry()
        }
        if waitsForEcho, now >= sentAt + Self.echoTimeout {
            close()
        } else if waitsForAnswer, now >= sentAt + Self.responseTimeout {
            out.append(
                .abandon(reason: "no answer for \(Self.responseTimeout.milliseconds / 1000) s"))
        } else if now >= lastReceivedAt + Self.idleTimeout {
            out.append(.abandon(reason: "silent for \(Self.idleTimeout.milliseconds / 1000) s"))
        }
    }

    private mutating func onRetry() {
        switch phase {
        case .inRoom: sendNext()
        case .lobby, .finding, .creating, .joining:
            if target != nil { enter() }
            requestRooms()
        }
    }

    // MARK: - Requests

    mutating func notify(_ notification: Notification) { out.append(.notify(notification)) }

    mutating func send(_ request: ChatRequest) {
        sentAt = now
        out.append(.send(request))
    }

    /// Schedules a retry of the failed request.
    mutating func retryLater() {
        retryAt = now + prng.interval(from: .milliseconds(200), to: .milliseconds(400))
    }

    /// Sends the oldest unacknowledged line, unless it is in flight.
    mutating func sendNext() {
        guard isInRoom, let room = target?.id else { return }
        guard let line = lines.first else {
            closeIfFinished()
            return
        }
        guard !line.isInFlight, retryAt == nil else { return }
        lines[0].isInFlight = true
        send(
            .sendMessage(
                room: room, user: user, content: line.text, clientMessageID: line.id))
    }

    // MARK: - Finishing

    private mutating func onFinish() {
        guard !isFinishing else { return }
        isFinishing = true
        // The timeout for delivering the remaining lines starts now.
        if stalledSince != nil || !lines.isEmpty { stalledSince = now }
        if lines.isEmpty, !isInRoom {
            if link == .open {
                close()
            } else {
                link = .idle
                notify(.finished)
            }
        } else {
            closeIfFinished()
        }
    }

    /// Closes a finishing session once every line is acknowledged and echoed, and no listing is
    /// pending.
    mutating func closeIfFinished() {
        guard isFinishing, lines.isEmpty, !isListing, isInRoom, let target,
            target.lastSeen >= target.lastSent
        else { return }
        close()
    }

    private mutating func close() {
        link = .closing
        out.append(.close)
    }
}
