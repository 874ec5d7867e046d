/// A node's local part of chat: turns client requests into commands and reads, replies to them, and
/// delivers room events to clients.
///
/// It changes the replicated state only by submitting commands. This file tracks those and its reads.
public struct ChatAgent: Equatable, Sendable {
    /// A submitted command after which the agent has more to do than to reply. The node itself
    /// answers messages and `RoomCommand`s, on every transport.
    struct PendingChange: Equatable, Sendable {
        /// The client to answer; `nil` for the node's own commands.
        var connection: ConnectionID?
        var command: ChatCommand
        /// For a join: what the client wants to receive.
        var start = DeliveryStart()
        var wantsUpdates = false
        /// For a join: the user need not be on the list of a private room.
        var isModerator = false
        /// The request has timed out but continues, and the client has been told so.
        var isOverdue = false
        /// For a leave: the lists that the client requested after it.
        var lists: [RoomRequest] = []
    }

    var fanOut = FanOut()
    var federation: Federation
    var lists = RoomLists()
    var inboxes = InboxListeners()
    private(set) var pendingCommands = OrderedMap<UInt64, PendingChange>()
    var reads = OrderedMap<UInt64, RoomRequest>()
    var heldSignals: [HeldSignal] = []
    /// The connections that have missed read positions within a snapshot, until they are closed.
    var uninformedListeners: [ConnectionID] = []
    /// For the signals of this node's clients, which are refused beyond it.
    var localSignals = SignalBudget()
    /// For those from other nodes, which are dropped beyond it. They do not know who listens here.
    var peerSignals = SignalBudget()
    /// The rooms of abandoned leaves that may still be applied.
    private var lateLeaves = OrderedMap<UInt64, UniqueID>()
    /// When the node last checked for idle members.
    var idleCheckedAt: Instant
    private let layout = PassedByAddress()

    private static let lateLeaveLimit = 1_024

    public init(_ configuration: NodeConfiguration, _ now: Instant) {
        federation = Federation(configuration.federation, now)
        idleCheckedAt = now
        fanOut.budget = configuration.limits.historyPerTick
    }

    // MARK: Pending requests

    /// True while any request of this client is unanswered.
    public func isWaiting(_ connection: ConnectionID) -> Bool {
        hasCommand(of: connection) || federation.isWaiting(connection)
            || lists.isWaiting(connection)
            || reads.contains { $0.value.connection == connection }
    }

    /// The unanswered requests that the node's base does not track.
    public var waitingCount: Int { federation.waitingCount + lists.count }

    var commandCount: Int { pendingCommands.count + federation.operations.count }

    /// True while a command of this client waits for its outcome.
    func hasCommand(of connection: ConnectionID) -> Bool {
        pendingCommands.contains { $0.value.connection == connection }
    }

    // MARK: Commands and reads

    mutating func submit(
        _ command: ChatCommand, for connection: ConnectionID? = nil, _ node: inout AgentContext
    ) {
        let pending = PendingChange(connection: connection, command: command)
        submit(command, for: pending, by: node.caller(of: connection), &node)
    }

    /// Submits a command on behalf of `pending`, whose original command may be a different one.
    mutating func submit(
        _ command: ChatCommand, for pending: PendingChange, by caller: TextKey? = nil,
        _ node: inout AgentContext
    ) {
        var info = RequestInfo(caller: caller)
        if case .createRoom = command { info.createsRoom = true }
        pendingCommands[node.submit(.chat(command), info)] = pending
    }

    mutating func readList(
        _ request: ChatRequest, for connection: ConnectionID, _ node: inout AgentContext
    ) {
        // The legacy client leaves a room, immediately requests a list, and expects the answers in
        // that order.
        var leave: UInt64?
        for (number, pending) in pendingCommands where pending.connection == connection {
            if case .leave = pending.command { leave = number }
        }
        guard let leave else { return catchUp(before: request, for: connection, &node) }
        let list = RoomRequest(connection: connection, request: request)
        pendingCommands.update(leave) { $0.lists.append(list) }
    }

    /// Ignores a command that is not the agent's.
    public mutating func onOutcome(
        _ outcome: Outcome, of number: UInt64, _ node: inout AgentContext
    ) {
        guard let pending = pendingCommands.removeValue(forKey: number) else {
            return federation.onOutcome(outcome, of: number, &node)
        }
        onAnswer(outcome.ofChat, to: pending, &node)
        readLists(after: pending, &node)
    }

    /// Starts the list reads that were deferred until the leave was answered.
    private mutating func readLists(after pending: PendingChange, _ node: inout AgentContext) {
        guard let connection = pending.connection, node.clients.isOpen(connection) else { return }
        for list in pending.lists { reads[node.submitRead()] = list }
    }

    /// Handles an abandoned command that was applied after all.
    public mutating func onLateOutcome(
        of number: UInt64, _ outcome: Outcome, _ node: inout AgentContext
    ) {
        guard let room = lateLeaves.removeValue(forKey: number), case .answered = outcome else {
            return
        }
        // Include idle clients: until their removal, they would get events of a room that they have
        // left.
        dropNonMembers(in: [room], includingIdle: true, &node)
    }

    /// Returns true to keep waiting for a command that has timed out. A proposed deletion may still
    /// be applied, so it must not be reported as failed.
    public mutating func shouldKeepRetrying(
        _ number: UInt64, _ mayHaveHappened: Bool, _ node: inout AgentContext
    ) -> Bool {
        guard mayHaveHappened, let pending = pendingCommands[number],
            case .deleteRoom(let deletion) = pending.command,
            node.clients.isOpen(deletion.connection)
        else { return false }
        self.pendingCommands.update(number) { $0.isOverdue = true }
        replyDeletionBegun(deletion, &node)
        return true
    }

    /// Fails a command whose outcome the node no longer waits for.
    public mutating func onAbandoned(
        _ number: UInt64, mayHaveHappened: Bool, _ node: inout AgentContext
    ) {
        guard let pending = pendingCommands.removeValue(forKey: number) else {
            return federation.onAbandoned(number, mayHaveHappened, &node)
        }
        // Without a session, it is unknown whether a deletion failed. Its connection is closed
        // without an answer.
        if case .deleteRoom = pending.command, node.session == nil, mayHaveHappened { return }
        fail(pending, mayHaveHappened ? .outcomeUnknown : .unavailable, &node)
        readLists(after: pending, &node)
        // A membership without a client must end, however long that takes. Retry under a new
        // command number, which also prevents an older join from being applied afterward.
        switch pending.command {
        case .disconnect(let connection, let reason, _):
            endMemberships(of: connection, because: reason, &node)
        case .join(_, _, let connection, _):
            if !node.clients.isOpen(connection) { endMemberships(of: connection, &node) }
        case .leave(let room, _, _, _):
            if mayHaveHappened { lateLeaves[number] = room }
            if lateLeaves.count > ChatAgent.lateLeaveLimit { _ = lateLeaves.popFirst() }
        case .createRoom, .send, .deleteRoom, .decideDeletion, .setHistoryLimits, .federation,
            .joinAsModerator, .room:
            break
        }
    }

    /// Performs a read, now that everything committed before it has been applied.
    public mutating func onReadReady(_ number: UInt64, _ node: inout AgentContext) {
        guard let read = reads.removeValue(forKey: number) else {
            return federation.onReadReady(number, &node)
        }
        onRead(read, isCaughtUp: true, &node)
    }

    /// No leader confirmed the read in time.
    public mutating func onReadFailed(_ number: UInt64, _ node: inout AgentContext) {
        guard let read = reads.removeValue(forKey: number) else {
            return federation.onReadFailed(number, &node)
        }
        onRead(read, isCaughtUp: false, &node)
    }

    private mutating func onRead(_ read: RoomRequest, isCaughtUp: Bool, _ node: inout AgentContext)
    {
        guard let query = read.request.roomQuery else {
            return onRoomRead(read, isCaughtUp: isCaughtUp, &node)
        }
        guard node.clients.isOpen(read.connection) else { return }
        let request = RoomLists.Request(
            connection: read.connection, query: query, isOutdated: !isCaughtUp)
        if isCaughtUp, query.isGlobal { return list(for: .discovery(request), &node) }
        if isCaughtUp || query.isGlobal && !node.mayHaveMissedClosing {
            return enqueue(request, &node)
        }
        node.adjustPendingLists(-1, of: read.connection)
        fail(read, .unavailable, &node)
    }

    // MARK: Maintenance

    /// When the agent next needs a tick.
    public var deadline: Instant? {
        inboxes.hasWork ? earliest(federation.wakeAt, inboxDeadline) : federation.wakeAt
    }

    /// Does the work that is due, after every event.
    public mutating func afterStep(_ node: inout AgentContext) {
        federate(&node)
        sendLists(&node)
        if !heldSignals.isEmpty { deliverHeldSignals(&node) }
        if inboxes.hasWork { sendInboxNotices(&node) }
    }

    public mutating func runPeriodicWork(_ node: inout AgentContext) { removeIdleMembers(&node) }

    /// The maximum number of rooms and bytes in one list. The legacy client uses Python's
    /// `websockets`, which accepts messages up to 1 MiB; the remainder is for the cluster names
    /// that accompany the list.
    static let maximumList = 10_000
    static let maximumListBytes = 1_000_000
    /// The maximum number of list requests that one client may have pending.
    static let maxPendingLists = 8

    /// The longest prefix of `rooms` that fits in one list.
    static func truncated(
        _ rooms: [RoomSummary], within maxBytes: Int = maximumListBytes
    ) -> [RoomSummary] {
        var bytes = 0
        return Array(
            rooms.prefix(maximumList).prefix { room in
                bytes += room.listedBytes
                return bytes <= maxBytes
            })
    }
}

extension AgentContext {
    mutating func reply(_ connection: ConnectionID, _ reply: ChatReply) {
        emit(.reply(connection, .chat(reply)))
    }
}

extension ChatReply {
    /// Sends the notification to several clients. Its author pays for `chargedBytes` to each.
    func deliver(to receivers: [ConnectionID], chargedBytes: Int? = nil, _ node: inout AgentContext)
    {
        if let chargedBytes, node.chargesCallers {
            node.recordDeliveries(work: Work.delivering(chargedBytes, to: receivers.count))
        }
        if !receivers.isEmpty { node.emit(.deliver(receivers, .chat(self))) }
    }
}
