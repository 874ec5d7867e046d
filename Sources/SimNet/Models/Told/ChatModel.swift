/// A reference model of what the committed log means for clients, kept as simple as possible.
///
/// It applies each entry once and keeps all history. It therefore knows the state after any entry,
/// and can check an answer at the answering node's applied index. It does not model federation.
struct ChatModel: Sendable {
    /// The membership of a connection's user in a room, over a range of entries.
    struct Seat: Sendable {
        let connection: MemberConnection
        let user: String
        let from: LogIndex
        /// The entry that ended the membership.
        var to = LogIndex(.max)
        var reason: LeaveReason?
    }

    /// A user joined or left a room.
    struct Change: Sendable {
        let index: LogIndex
        let user: String
        /// Why the user left; nil for a join.
        let reason: LeaveReason?
        let at: WallTime
        /// The members after this change, sorted by name.
        let members: [String]
    }

    struct Said: Sendable {
        let index: LogIndex
        let stamp: ClusterTime
        let name: String?
        let message: ChatMessage
    }

    struct Room: Sendable {
        let creation: RoomCreation
        let made: LogIndex
        /// The entry that deleted the room, and the corresponding deletion.
        var gone = LogIndex(.max)
        var deletion: RoomDeletion?
        var seats: [Seat] = []
        var past: [Seat] = []
        var changes: [Change] = []
        /// The messages by sequence number. Number 1 is at index 0.
        var messages: [Said] = []
        /// The sequence numbers of messages whose client IDs are remembered, ascending.
        var named: [Int] = []
    }

    private struct Name: Hashable {
        let room: Int
        let user: String
        let name: String
    }

    /// The last entry that was applied.
    private(set) var index = LogIndex.zero
    var stamp = ClusterTime.zero
    var limits: StateLimits
    var members: [Member] = []
    /// The open sessions, oldest first.
    var sessions: [OpenSession] = []
    /// The model of all services other than chat.
    var services = ServiceModel()
    /// The current cluster version.
    private(set) var version = NodeConfiguration.oldestVersion
    /// The latest start of each node that ever had a session.
    var starts: [NodeStart] = []
    /// The nodes with a session, as of each entry that changed the set.
    var present: [(from: LogIndex, nodes: [NodeID])] = []
    /// The rooms in order of creation, including deleted ones.
    private(set) var rooms: [Room] = []
    private var numbers: [UniqueID: Int] = [:]
    private var latest: [Name: Int] = [:]
    /// The rooms whose members changed or that were deleted, in log order.
    private(set) var touched: [(index: LogIndex, room: Int)] = []

    private let names: ConnectionNames

    init(limits: StateLimits, names: ConnectionNames) {
        self.limits = limits
        self.names = names
    }

    // MARK: Entries

    mutating func apply(_ entry: Entry) {
        index = entry.index
        stamp = max(stamp, entry.stamp)
        services.begin(index, stamp, version: version)
        defer { services.finish() }
        switch entry.kind {
        case .command:
            guard let command = try? Command(decoding: entry.payload) else { return }
            if isNew(command) { execute(command) }
        case .membership:
            guard let now = try? MembershipPayload(decoding: entry.payload) else { return }
            if members.isEmpty { version = max(version, now.clusterVersion) }
            members = now.members + now.learners
        case .clusterVersion:
            guard let raised = try? ClusterVersionPayload(decoding: entry.payload) else { return }
            version = max(version, raised.clusterVersion)
        case .noop, .checkpoint: break
        }
    }

    private mutating func execute(_ command: Command) {
        let node = sessions.last { $0.id == command.session }?.node
        let names = names
        func member(_ connection: ConnectionID) -> MemberConnection {
            MemberConnection(
                session: command.session,
                connection: node.map { names.outside(connection, $0) } ?? connection)
        }
        switch command.operation {
        case .openNodeSession(let node, let incarnation, let boot, let at):
            openSession(of: node, incarnation, boot, at)
        case .openClientSession: openClientSession()
        case .expireSessions(let at): expireSessions(at)
        case .service(let message):
            if let command = message.command(to: Chat.self) {
                execute(command, member)
            } else {
                services.apply(
                    message, by: Asker(session: command.session, sequence: command.sequence))
            }
        case .cancel(let sequence, let service, let key):
            refuse(sequence, of: command.session)
            services.cancel(
                Asker(session: command.session, sequence: sequence), of: service, key)
        case .withdrawWaits(let session): services.end(session)
        case .keepAlive: break
        }
    }

    private mutating func execute(
        _ command: ChatCommand, _ member: (ConnectionID) -> MemberConnection
    ) {
        switch command {
        case .createRoom(let creation): create(creation)
        case .join(let room, let user, let connection, let at):
            join(room, user, member(connection), at)
        case .leave(let room, let user, let connection, let at):
            let connection = member(connection)
            end(.requested, at) { $0 == room && $1.connection == connection && $1.user == user }
        case .disconnect(let connection, let reason, let at):
            let connection = member(connection)
            end(reason, at) { $1.connection == connection }
        case .send(let submission): say(submission, member(submission.connection))
        case .deleteRoom(let deletion): delete(deletion)
        case .setHistoryLimits, .decideDeletion, .federation: break
        }
    }

    private mutating func create(_ creation: RoomCreation) {
        guard !rooms.contains(where: { $0.gone > index && $0.creation.name == creation.name })
        else { return }
        numbers[creation.id] = rooms.count
        rooms.append(Room(creation: creation, made: index))
    }

    private mutating func delete(_ deletion: RoomDeletion) {
        guard let room = numbers[deletion.room], rooms[room].gone > index,
            rooms[room].creation.creator == deletion.user
        else { return }
        rooms[room].gone = index
        rooms[room].deletion = deletion
        for var seat in rooms[room].seats {
            seat.to = index
            rooms[room].past.append(seat)
        }
        rooms[room].seats = []
        touched.append((index, room))
    }

    private mutating func join(
        _ id: UniqueID, _ user: String, _ connection: MemberConnection, _ at: WallTime
    ) {
        guard let room = numbers[id], rooms[room].gone > index,
            !rooms[room].seats.contains(where: { $0.connection == connection && $0.user == user })
        else { return }
        rooms[room].seats.append(Seat(connection: connection, user: user, from: index))
        noteMembers(of: room, user, nil, at)
    }

    /// Ends the memberships that `matches` selects.
    mutating func end(
        _ reason: LeaveReason, _ at: WallTime, where isMeant: (UniqueID, Seat) -> Bool
    ) {
        for room in rooms.indices where !rooms[room].seats.isEmpty {
            let id = rooms[room].creation.id
            while let place = rooms[room].seats.firstIndex(where: { isMeant(id, $0) }) {
                var seat = rooms[room].seats.remove(at: place)
                seat.to = index
                seat.reason = reason
                rooms[room].past.append(seat)
                noteMembers(of: room, seat.user, reason, at)
            }
        }
    }

    private mutating func noteMembers(
        of room: Int, _ user: String, _ reason: LeaveReason?, _ at: WallTime
    ) {
        touched.append((index, room))
        var members = rooms[room].changes.last?.members ?? []
        let isMember = rooms[room].seats.contains { $0.user == user }
        guard isMember != members.contains(user) else { return }
        if isMember {
            members.insert(user, at: members.count { TextKey($0) < TextKey(user) })
        } else {
            members.removeAll { $0 == user }
        }
        rooms[room].changes.append(
            Change(index: index, user: user, reason: reason, at: at, members: members))
    }

    /// Adds a message, unless its client message ID is still remembered.
    private mutating func say(_ new: MessageSubmission, _ connection: MemberConnection) {
        guard let room = numbers[new.room], rooms[room].gone > index,
            rooms[room].seats.contains(where: {
                $0.connection == connection && $0.user == new.user
            })
        else { return }
        let sequence = rooms[room].messages.count + 1
        if let text = new.clientMessageID, limits.messageKeyCount > 0 {
            let name = Name(room: room, user: new.user, name: text)
            while let oldest = rooms[room].named.first,
                stamp - rooms[room].messages[oldest - 1].stamp >= limits.messageKeyLife
            {
                rooms[room].named.removeFirst()
            }
            if let known = latest[name], rooms[room].named.contains(known) { return }
            latest[name] = sequence
            while rooms[room].named.count >= limits.messageKeyCount {
                rooms[room].named.removeFirst()
            }
            rooms[room].named.append(sequence)
        }
        let message = ChatMessage(
            id: new.id, sequence: UInt64(sequence), user: new.user, content: new.content,
            at: new.at)
        rooms[room].messages.append(
            Said(index: index, stamp: stamp, name: new.clientMessageID, message: message))
    }

    // MARK: Queries

    /// The index of a room, if it exists after at least one of these entries.
    func room(_ id: UniqueID, in entries: ClosedRange<LogIndex>) -> Int? {
        guard let room = numbers[id], rooms[room].made <= entries.upperBound,
            rooms[room].gone > entries.lowerBound
        else { return nil }
        return room
    }

    /// True if the room is missing after at least one of these entries.
    func lacks(_ id: UniqueID, in entries: ClosedRange<LogIndex>) -> Bool {
        guard let room = numbers[id] else { return true }
        return rooms[room].made > entries.lowerBound || rooms[room].gone <= entries.upperBound
    }

    /// The rooms that exist after an entry.
    func rooms(at index: LogIndex) -> [Room] {
        rooms.filter { $0.made <= index && $0.gone > index }
    }

    /// The node that administers a room after an entry: the creating node if it has a session,
    /// otherwise the lowest node that has one.
    func admin(of room: Room, at index: LogIndex) -> NodeID {
        let nodes = present.last { $0.from <= index }?.nodes ?? []
        return nodes.contains(room.creation.admin)
            ? room.creation.admin
            : nodes.first ?? room.creation.admin
    }
}

extension ChatModel.Room {
    /// The members after an entry, sorted by name.
    func members(at index: LogIndex) -> [String] {
        changes.last { $0.index <= index }?.members ?? []
    }

    /// The sequence number of the newest message after an entry.
    func lastSequence(at index: LogIndex) -> UInt64 {
        UInt64(messages.lastIndex { $0.index <= index }.map { $0 + 1 } ?? 0)
    }

    /// A connection's membership after an entry or, if it has none, its most recent one.
    func seat(of connection: ConnectionID, as user: String, at index: LogIndex) -> ChatModel.Seat? {
        func isMeant(_ seat: ChatModel.Seat) -> Bool {
            seat.connection.connection == connection && seat.user == user && seat.from <= index
        }
        return seats.last(where: isMeant) ?? past.last(where: isMeant)
    }
}
