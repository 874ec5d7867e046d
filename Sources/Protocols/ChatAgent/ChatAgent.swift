/// What a node does for the clients of chat: makes commands and reads of their requests, answers
/// them, and tells each what happens in its rooms.
public struct ChatAgent: Equatable, Sendable {
    /// What a command was for, until its outcome is known.
    struct Asked: Equatable, Sendable {
        /// The client to answer; `nil` for the node's own commands.
        var connection: ConnectionID?
        var command: ChatCommand
        /// What a join asked for: what came after this number, and of that the newest so many.
        var since: UInt64?
        var limit: UInt64?
        /// Its time is over, it goes on, and the client was told so.
        var isLong = false
        /// Of a leave: the lists that the client asked for after it.
        var lists: [RoomQuery] = []
    }

    /// What a read is for.
    struct AskedRead: Equatable, Sendable {
        var connection: ConnectionID
        var query: RoomQuery
    }

    var fanOut = FanOut()
    var federation: Federation
    var lists = RoomLists()
    private(set) var asked = OrderedMap<UInt64, Asked>()
    private var reads = OrderedMap<UInt64, AskedRead>()
    /// The rooms of leaves that were given up and may be done later all the same.
    private var lateLeaves = OrderedMap<UInt64, UniqueID>()
    /// When the node last looked for idle members.
    var cleanedAt: Instant
    /// When it last asked for other limits of histories.
    private var limitsAskedAt: Instant?

    private static let lateLeaveLimit = 1_024

    public init(_ configuration: NodeConfiguration, _ now: Instant) {
        federation = Federation(configuration.federation, now)
        cleanedAt = now
    }

    // MARK: What the node asks

    /// True while anything that this client asked for waits for its answer.
    public func isWaiting(_ connection: ConnectionID) -> Bool {
        hasCommand(of: connection) || federation.isWaiting(connection)
            || lists.isWaiting(connection)
            || reads.contains { $0.value.connection == connection }
    }

    var commandCount: Int { asked.count + federation.asked.count }

    /// True while a command of this client waits for its outcome.
    func hasCommand(of connection: ConnectionID) -> Bool {
        asked.contains { $0.value.connection == connection }
    }

    // MARK: Commands and reads

    mutating func submit(
        _ command: ChatCommand, since: UInt64? = nil, limit: UInt64? = nil,
        for connection: ConnectionID? = nil, _ node: inout NodeCore
    ) {
        let asked = Asked(connection: connection, command: command, since: since, limit: limit)
        submit(command, for: asked, &node)
    }

    /// Puts a command into the log that does what was `asked`, perhaps in another way.
    mutating func submit(_ command: ChatCommand, for asked: Asked, _ node: inout NodeCore) {
        self.asked[node.submit(.chat(command))] = asked
    }

    mutating func read(
        _ query: RoomQuery, for connection: ConnectionID, _ node: inout NodeCore
    ) {
        // The guides' client leaves a room, asks for a list at once, and takes the answers in that order.
        var leave: UInt64?
        for (number, asked) in asked where asked.connection == connection {
            if case .leave = asked.command { leave = number }
        }
        if let leave {
            asked.update(leave) { $0.lists.append(query) }
            return
        }
        reads[node.submitRead()] = AskedRead(connection: connection, query: query)
    }

    /// What became of a command.
    public mutating func onOutcome(_ outcome: Outcome, of number: UInt64, _ node: inout NodeCore) {
        guard let asked = asked.removeValue(forKey: number) else {
            return federation.onOutcome(outcome, of: number, &node)
        }
        onAnswer(outcome.ofChat, to: asked, &node)
        readLists(after: asked, &node)
    }

    /// The client has the answer to its leave: the lists are next.
    private mutating func readLists(after asked: Asked, _ node: inout NodeCore) {
        guard let connection = asked.connection, node.clients.isOpen(connection) else { return }
        for query in asked.lists {
            reads[node.submitRead()] = AskedRead(connection: connection, query: query)
        }
    }

    /// A command was done that had been given up.
    public mutating func onLateOutcome(
        of number: UInt64, _ outcome: Outcome, _ node: inout NodeCore
    ) {
        guard let room = lateLeaves.removeValue(forKey: number), case .answered = outcome else {
            return
        }
        // Until an idle client is removed, it would hear of a room that it is not in.
        dropStrangers(in: [room], areIdleMeant: true, &node)
    }

    /// The time limit of a command has come. True if it goes on: a deletion that was proposed may
    /// still be done, so it would be wrong to call it failed.
    public mutating func goesOn(
        _ number: UInt64, _ mayHaveHappened: Bool, _ node: inout NodeCore
    ) -> Bool {
        guard mayHaveHappened, let asked = asked[number],
            case .deleteRoom(let deletion) = asked.command,
            node.clients.isOpen(deletion.connection)
        else { return false }
        self.asked.update(number) { $0.isLong = true }
        tellBegun(deletion, &node)
        return true
    }

    /// The node does not wait any more for the outcome of a command.
    public mutating func onGivenUp(
        _ number: UInt64, mayHaveHappened: Bool, _ node: inout NodeCore
    ) {
        guard let asked = asked.removeValue(forKey: number) else {
            return federation.onGivenUp(number, mayHaveHappened, &node)
        }
        // Without a session whether a deletion failed is not known; its connection ends unanswered.
        if case .deleteRoom = asked.command, node.session == nil, mayHaveHappened { return }
        fail(asked, mayHaveHappened ? .outcomeUnknown : .unavailable, &node)
        readLists(after: asked, &node)
        // A membership that no client will use must end, however long that takes: its end is tried
        // again, under a number that keeps an older join from happening after it.
        switch asked.command {
        case .disconnect(let connection, let reason, _):
            endMemberships(of: connection, because: reason, &node)
        case .join(_, _, let connection, _):
            if !node.clients.isOpen(connection) { endMemberships(of: connection, &node) }
        case .leave(let room, _, _, _):
            if mayHaveHappened { lateLeaves[number] = room }
            if lateLeaves.count > ChatAgent.lateLeaveLimit { _ = lateLeaves.popFirst() }
        case .createRoom, .send, .deleteRoom, .decideDeletion, .setHistoryLimits, .federation: break
        }
    }

    /// All is applied that was committed when the read came.
    public mutating func mayRead(_ number: UInt64, _ node: inout NodeCore) {
        guard let read = reads.removeValue(forKey: number) else {
            return federation.mayRead(number, &node)
        }
        guard node.clients.isOpen(read.connection) else { return }
        let request = RoomLists.Request(connection: read.connection, query: read.query)
        if read.query.isGlobal {
            list(for: .discovery(request), &node)
        } else {
            enqueue(request, &node)
        }
    }

    /// No leader confirmed the read in time.
    public mutating func cannotRead(_ number: UInt64, _ node: inout NodeCore) {
        guard let read = reads.removeValue(forKey: number) else {
            return federation.cannotRead(number, &node)
        }
        guard node.clients.isOpen(read.connection) else { return }
        if read.query.isGlobal { return listKnownRooms(read.query, for: read.connection, &node) }
        node.clients.countLists(-1, of: read.connection)
        node.emit(.reply(read.connection, .failed(.unavailable)))
    }

    // MARK: Upkeep

    /// Does what is due; called after every event.
    public mutating func act(_ node: inout NodeCore) {
        federate(&node)
        sendLists(&node)
    }

    /// Does what is due once a period.
    public mutating func tidy(_ node: inout NodeCore) {
        removeIdleMembers(&node)
        guard node.raft.role == .leader, node.session != nil,
            let told = node.configuration.limits.history,
            told != node.state.historyLimits
        else { return }
        let pause = node.configuration.limits.proposalRetry
        if let time = limitsAskedAt, node.now - time < pause { return }
        limitsAskedAt = node.now
        submit(.setHistoryLimits(told), &node)
    }

    /// The most rooms in one list, and the most bytes that they take. Python's `websockets`, with which the guides'
    /// client is made, takes 1 MiB a message; the rest is for the names of clusters around the list.
    static let maximumList = 10_000
    static let maximumListBytes = 1_000_000
    /// The most lists for which one client may wait at the same time.
    static let openLists = 8

    /// As many rooms as have place in one list.
    static func fitting(
        _ rooms: [RoomSummary], within most: Int = maximumListBytes
    ) -> [RoomSummary] {
        var bytes = 0
        return Array(
            rooms.prefix(maximumList).prefix { room in
                bytes += room.listedBytes
                return bytes <= most
            })
    }
}

extension NodeCore {
    /// Answers a client of chat.
    mutating func reply(_ connection: ConnectionID, _ reply: ChatReply) {
        emit(.reply(connection, .chat(reply)))
    }

    /// Tells many clients of chat the same.
    mutating func deliver(_ news: ChatReply, to receivers: [ConnectionID]) {
        if !receivers.isEmpty { emit(.deliver(receivers, .chat(news))) }
    }
}
