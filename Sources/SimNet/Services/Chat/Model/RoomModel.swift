/// A reference model of chat in the log: rooms, members, histories, and the rooms that federated
/// clusters share (RoomModel+Host.swift and RoomModel+Mirror.swift).
///
/// It uses arrays and linear searches, and keeps the past, so that an answer can be compared with
/// the state at the answering node's applied index.
package struct RoomModel: Sendable {
    /// An executed command and its outcome.
    struct Execution: Sendable {
        let index: LogIndex
        let session: SessionID
        /// The number in that session; nil for a host's answer to a join, which is recorded as
        /// another execution of that join, and for a room command, which may be part of a batch.
        let sequence: UInt64?
        let command: ChatCommand
        let outcome: Result<ChatAnswer, Refusal>
        /// The key of a room command.
        var key: String?
    }

    /// The entry that is being applied, or was applied last.
    private(set) var index = LogIndex.zero
    private(set) var stamp = ClusterTime.zero
    private(set) var calendarTime = ClusterTime.zero
    private(set) var limits: StateLimits
    /// The cluster version.
    package var version = NodeConfiguration.foundingVersion

    /// In order of first appearance, including deleted rooms.
    package var records: [RoomRecord] = []
    private var numbers: [UniqueID: Int] = [:]
    /// The positions in `records` of the existing rooms, ascending by room ID.
    private(set) var existing: [Int] = []
    /// The rooms that have changed since the last comparison with a node.
    var changed: [Int] = []
    var executions: [Execution] = []
    /// How many executions have been compared with a node.
    var comparedExecutions = 0
    package var federation = FederationModel()
    /// The states of messages that edits and deletions have replaced, oldest first.
    var replaced: [ChatMessage] = []
    /// Whether any source exists, and the events that sources have not seen yet.
    package var isFollowed = false
    package var reported: [RoomChange] = []

    /// The room at which the next search for old messages begins.
    private var sweepCursor = UniqueID.minimum
    private var sessionNodes: [UInt64: NodeID] = [:]
    private let connectionIDs: ConnectionIDMap

    package init(limits: StateLimits, connectionIDs: ConnectionIDMap) {
        self.limits = limits
        self.connectionIDs = connectionIDs
    }

    // MARK: Queries

    /// The position of a room in `records`, if it has ever existed.
    func number(of room: UniqueID) -> Int? { numbers[room] }

    func room(_ id: UniqueID, at index: LogIndex) -> RoomRecord.State? {
        numbers[id].flatMap { records[$0].state(at: index) }
    }

    /// The rooms after an entry, including mirrors. Those hosted here are in order of creation.
    package func rooms(at index: LogIndex) -> [RoomRecord.State] {
        records.compactMap { $0.state(at: index) }
    }

    func room(named name: String, at index: LogIndex) -> UniqueID? {
        rooms(at: index).first { $0.host == nil && $0.creation.name.hasSameBytes(name) }?.creation
            .id
    }

    /// The ID of a private room is revealed only to those who may use it.
    func room(named name: String, visibleTo requester: RoomRequester, at index: LogIndex)
        -> UniqueID?
    {
        room(named: name, at: index).flatMap {
            room($0, at: index)?.failure(for: requester) == .unauthorized ? nil : $0
        }
    }

    /// The position of a room in `records`, if it exists now.
    package func find(_ room: UniqueID) -> Int? {
        numbers[room].flatMap { self[$0].exists ? $0 : nil }
    }

    /// The current state of a room. Changing it keeps the earlier states.
    package subscript(number: Int) -> RoomRecord.State {
        _read { yield records[number].states[records[number].states.count - 1] }
        _modify {
            var last = records[number].states.count - 1
            if records[number].states[last].index != index {
                records[number].states.append(records[number].states[last])
                last += 1
                records[number].states[last].index = index
            }
            if !changed.contains(number) { changed.append(number) }
            yield &records[number].states[last]
        }
    }

    func client(_ connection: MemberConnection) -> ConnectionID {
        sessionNodes[connection.session.rawValue]
            .map { connectionIDs.toWorld(connection.connection, $0) } ?? .guest
    }

    // MARK: Entries

    package mutating func begin(_ index: LogIndex, _ stamp: ClusterTime, downtime: Interval) {
        self.index = index
        self.stamp = stamp
        calendarTime = stamp + downtime
    }

    /// Every entry ends with the calls to other clusters and with a little cleanup.
    package mutating func finish() {
        queueCalls()
        if limits.historyAge > .zero, !existing.isEmpty { sweepHistories() }
    }

    /// `node` owns the command's session.
    package mutating func execute(_ chat: ChatCommand, of command: Command, node: NodeID?) {
        sessionNodes[command.session.rawValue] = node
        let connection = MemberConnection(
            session: command.session, connection: chat.connection ?? .guest)
        let outcome = Result { () throws(Refusal) in
            try execute(chat, via: connection, caller: command.caller)
        }
        executions.append(
            Execution(
                index: index, session: command.session, sequence: command.sequence,
                command: chat, outcome: outcome))
    }

    private mutating func execute(
        _ command: ChatCommand, via connection: MemberConnection, caller: String?
    ) throws(Refusal) -> ChatAnswer {
        switch command {
        case .createRoom(let creation):
            guard room(named: creation.name, at: index) == nil else { throw .nameTaken }
            let owner = caller.map { TextKey($0) }
            insert(.init(index: index, creation: creation, createdIndex: index, owner: owner))
            return .roomCreated(creation.id)
        case .join(let room, let user, _, let at):
            if let number = find(room), self[number].isPrivate, !self[number].lists(user) {
                throw .unauthorized
            }
            return try requestJoin(room, at: nil, TextKey(user), connection, at)
        case .joinAsModerator(let room, let user, _, let at):
            return try requestJoin(room, at: nil, TextKey(user), connection, at)
        case .leave(let room, let user, _, let at):
            forgetRequesters { $0 == room && $1.hasSameBytes(user) && $2 == connection }
            return try leave(room, TextKey(user), connection, .requested, at)
        case .disconnect(_, let reason, let at):
            forgetRequesters { $2 == connection }
            // The node repeats the command after this answer.
            if let room = removeSlice(reason, at, of: { $0 == connection }) {
                return .left(room: room)
            }
        case .send(let submission): return try send(submission, via: connection)
        case .deleteRoom(let request): return try beginDeletion(request, by: connection)
        case .decideDeletion(let room, let transaction, let verdict):
            guard let number = find(room), self[number].deletion?.transaction == transaction
            else { break }
            decide(number, verdict, notifying: guestClusters(of: number))
        case .setHistoryLimits(let history): limits.history = history
        case .federation(let operation): return try execute(operation, via: connection)
        case .room: preconditionFailure("`ServiceModel` executes room commands")
        }
        return .done
    }

    /// Returns false if the session has further memberships.
    package mutating func endNodeSession(_ session: SessionID, _ at: WallTime) -> Bool {
        forgetRequesters { $2.session == session }
        _ = removeSlice(.nodeUnreachable, at) { $0.session == session }
        return !existing.contains { self[$0].seats.contains { $0.connection.session == session } }
    }

    /// Removes the first seats of these connections. Returns the last room if the slice is full.
    private mutating func removeSlice(
        _ reason: LeaveReason, _ at: WallTime, of matches: (MemberConnection) -> Bool
    ) -> UniqueID? {
        let seats = existing.flatMap { number in
            self[number].seats.map(\.connection).filter(matches).map { ($0, records[number].id) }
        }
        let last = seats.sorted(by: <).dropFirst(limits.itemsPerSlice - 1).first
        removeSeats(reason, at) { room, seat in
            matches(seat.connection) && last.map { (seat.connection, room) <= $0 } ?? true
        }
        return last?.1
    }

    /// `sequence` is that of the message, if the event is about one.
    package mutating func report(
        _ kind: RoomChange.Kind, in number: Int, user: String, sequence: UInt64? = nil,
        by initiator: String? = nil
    ) {
        guard isFollowed || kind == .roomDeleted, case let room = self[number], room.host == nil
        else { return }
        var change = RoomChange(
            kind: kind, room: room.creation.id, roomName: room.creation.name, user: user,
            sequence: sequence ?? room.history.last, revision: room.revision)
        change.changedBy = initiator
        reported.append(change)
    }

    // MARK: Rooms

    @discardableResult
    mutating func insert(_ state: RoomRecord.State) -> Int {
        let id = state.creation.id
        let number = numbers[id] ?? records.count
        if number == records.count { records.append(RoomRecord(id: id, states: [state])) }
        numbers[id] = number
        self[number] = state
        self[number].isPersonal = state.host == nil && version.supports(.personalRooms)
        existing.insert(number, at: existing.count { records[$0].id < id })
        report(.roomCreated, in: number, user: state.creation.creator)
        return number
    }

    /// Removes a room. Its clients are notified if it `isDeleted`.
    mutating func remove(_ number: Int, isDeleted: Bool) {
        self[number].exists = false
        records[number].messageIDs = MessageIDModel()
        existing.removeAll { $0 == number }
        guard isDeleted else { return }
        notify(number, .roomDeleted(room: records[number].id, name: self[number].creation.name))
    }

    private mutating func beginDeletion(
        _ request: RoomDeletion, by requester: MemberConnection
    ) throws(Refusal) -> ChatAnswer {
        var request = request
        guard let number = find(request.room) else { throw .roomNotFound }
        guard self[number].host == nil, self[number].deletion == nil else { throw .invalidState }
        guard self[number].creation.creator.hasSameBytes(request.user) else { throw .unauthorized }
        if self[number].isPrivate {
            guard self[number].lists(request.user) else { throw .unauthorized }
            request.participants = []
        }
        if let failure = self[number].failure(of: request.user, needing: .editor) {
            throw failure.refusal
        }
        if request.onlyIfPersonal, !self[number].isPersonal { throw .unauthorized }
        self[number].deletion = request
        notify(
            number, .deletionBegun(room: request.room, transaction: nil, initiator: request.user),
            cause: client(requester))
        if request.participants.isEmpty { decide(number, .commit(without: []), notifying: []) }
        return .deletionBegun(transaction: request.transaction)
    }

    mutating func decide(
        _ number: Int, _ verdict: DeletionVerdict, notifying guests: [ClusterName]
    ) {
        guard let request = self[number].deletion else { return }
        let room = request.room
        let transaction = request.transaction
        self[number].deletion = nil
        var item = OutboxItem.rollbackDeletion(room: room, transaction: transaction)
        if case .commit = verdict, self[number].isPersonal || !request.onlyIfPersonal {
            let name = self[number].creation.name
            item = .commitDeletion(room: room, transaction: transaction, name: name)
            report(.roomDeleted, in: number, user: request.user)
            remove(number, isDeleted: true)
        }
        for peer in request.participants + guests.filter({ !request.participants.contains($0) }) {
            federation[peer].push(item)
        }
    }

    mutating func notify(_ number: Int, _ reply: ChatReply, cause: ConnectionID? = nil) {
        records[number].events.append(.init(index: index, notification: reply, cause: cause))
    }

    // MARK: Members

    mutating func join(
        _ number: Int, _ user: TextKey, _ connection: MemberConnection, _ at: WallTime
    ) -> ChatAnswer {
        let client = client(connection)
        if !self[number].seats.contains(where: { $0.connection == connection && $0.user == user }) {
            self[number].seats.append(.init(connection: connection, client: client, user: user))
            self[number].leaving.removeAll { $0 == user }
            addMember(user, to: number, at, cause: client)
        }
        return .joined(room: records[number].id, lastSequence: self[number].history.last)
    }

    mutating func leave(
        _ room: UniqueID, _ user: TextKey, _ connection: MemberConnection, _ reason: LeaveReason,
        _ at: WallTime
    ) throws(Refusal) -> ChatAnswer {
        guard find(room) != nil else { throw .roomNotFound }
        let count = removeSeats(reason, at) {
            $0 == room && $1.connection == connection && $1.user == user
        }
        guard count > 0 else { throw .notMember }
        return .left(room: room)
    }

    /// Removes the matching seats, and returns their number.
    @discardableResult
    mutating func removeSeats(
        _ reason: LeaveReason, _ at: WallTime, where matches: (UniqueID, RoomRecord.Seat) -> Bool
    ) -> Int {
        var ended: [(room: UniqueID, number: Int, seat: RoomRecord.Seat)] = []
        for number in existing {
            let id = records[number].id
            for seat in self[number].seats where matches(id, seat) {
                ended.append((id, number, seat))
            }
        }
        ended.sort { a, b in
            (a.room, a.seat.connection, a.seat.user) < (b.room, b.seat.connection, b.seat.user)
        }
        for (_, number, seat) in ended {
            self[number].seats.removeAll {
                $0.connection == seat.connection && $0.user == seat.user
            }
            if self[number].hasSeat(seat.user) { continue }
            if self[number].host == nil {
                removeMember(seat.user, from: number, reason, at)
            } else {
                self[number].leaving.append(seat.user)
                reportLeave(of: seat.user.text, from: number, reason)
            }
        }
        return ended.count
    }

    mutating func addMember(
        _ user: TextKey, to number: Int, _ at: WallTime, cause: ConnectionID? = nil
    ) {
        guard !self[number].members.contains(user) else { return }
        let position = self[number].members.count { $0 < user }
        self[number].members.insert(user, at: position)
        let id = records[number].id
        let count = self[number].members.count
        notify(
            number, .memberJoined(room: id, user: user.text, memberCount: count, at: at),
            cause: cause)
        let event = MemberEvent(kind: .joined, user: user.text, memberCount: count, at: at)
        announce(.memberEvent(room: id, event), in: number, at)
    }

    mutating func removeMember(
        _ user: TextKey, from number: Int, _ reason: LeaveReason, _ at: WallTime
    ) {
        guard let position = self[number].members.firstIndex(of: user) else { return }
        self[number].members.remove(at: position)
        self[number].leaving.removeAll { $0 == user }
        let id = records[number].id
        let count = self[number].members.count
        let named: LeaveReason = reason == .removed && !self[number].isPrivate ? .banned : reason
        notify(
            number,
            .memberLeft(room: id, user: user.text, memberCount: count, reason: named, at: at))
        let event = MemberEvent(
            kind: .left, user: user.text, memberCount: count, reason: reason, at: at)
        announce(.memberEvent(room: id, event), in: number, at)
    }

    // MARK: Messages

    mutating func send(
        _ new: MessageSubmission, via connection: MemberConnection
    ) throws(Refusal) -> ChatAnswer {
        guard let number = find(new.room) else { throw .roomNotFound }
        let user = TextKey(new.user)
        guard self[number].seats.contains(where: { $0.connection == connection && $0.user == user })
        else { throw self[number].bans(new.user) ? .banned : .notMember }
        guard self[number].host == nil else { throw .hostUnavailable }
        do throws(RoomFailure) {
            let message = try add(new, to: number)
            if connection.connection == .guest { noteUse(of: number, by: nil) }
            return .sent(room: new.room, id: message.id, sequence: message.sequence, at: message.at)
        } catch {
            throw error.refusal
        }
    }

    /// Adds a message, or returns the original if its client message ID is still remembered.
    mutating func add(_ new: MessageSubmission, to number: Int) throws(RoomFailure) -> ChatMessage {
        let key = new.draft.clientMessageID.map { MessageIDModel.key(new.user, $0) }
        if let original = key.flatMap({ records[number].messageIDs[$0] }),
            stamp - original.stamp < limits.messageKeyLife
        {
            let first = original.message
            // Different content is noticed only while the history has the original.
            let kept = records[number].message(first.sequence, at: index)
            let isKept = kept?.revision == 0 && kept?.isDeleted == false
            let differs = first.content != new.draft.content || first.data != new.draft.data
            if isKept, differs { throw .messageIDReused }
            return first
        }
        if let failure = self[number].failure(of: new.user, needing: .poster, .editor) {
            throw failure
        }
        var message = ChatMessage(
            id: new.id, sequence: self[number].history.last + 1, user: new.user,
            content: new.draft.content, at: new.at)
        message.data = new.draft.data
        append(message, to: number)
        noteUse(of: number, by: new.user)
        report(.message, in: number, user: new.user)
        if new.draft.marksRead { self[number].readPositions[TextKey(new.user)] = message.sequence }
        if let key {
            records[number].messageIDs.remember(
                .init(message: message, stamp: stamp), as: key, limits)
        }
        return message
    }

    mutating func append(_ message: ChatMessage, to number: Int) {
        records[number].messages.append(message)
        let id = records[number].id
        let count = records[number].messages.count
        let stamp = stamp
        let limits = limits
        self[number].history.append(message, at: stamp, limits)
        self[number].messageCount = count
        notify(number, .newMessage(room: id, message))
        announce(.message(room: id, sequence: message.sequence), in: number, message.at)
    }

    /// Drops the old messages of the next four rooms.
    private mutating func sweepHistories() {
        let rest = existing.drop { records[$0].id < sweepCursor }
        sweepCursor = rest.dropFirst(4).first.map { records[$0].id } ?? .minimum
        for number in rest.prefix(4) {
            while self[number].history.hasExpired(at: stamp, age: limits.historyAge) {
                self[number].history.dropOldest()
            }
        }
    }
}

extension RoomFailure {
    fileprivate var refusal: Refusal {
        switch self {
        case .messageIDReused: .nameTaken
        case .unauthorized: .unauthorized
        case .muted: .muted
        case .banned: .banned
        default: .invalidState
        }
    }
}

extension ChatCommand {
    /// The connection of the proposing node that the command is about.
    fileprivate var connection: ConnectionID? {
        switch self {
        case .join(_, _, let connection, _), .leave(_, _, let connection, _),
            .disconnect(let connection, _, _), .joinAsModerator(_, _, let connection, _),
            .federation(.joinForeign(_, _, _, let connection, _)):
            connection
        case .send(let submission): submission.connection
        case .deleteRoom(let deletion): deletion.connection
        case .createRoom, .decideDeletion, .setHistoryLimits, .federation, .room: nil
        }
    }
}
