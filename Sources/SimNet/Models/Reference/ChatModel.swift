/// A reference model of what the committed log means for clients, kept as simple as possible.
///
/// It applies each entry once and keeps all history. It therefore knows the state after any entry,
/// and can check an answer at the answering node's applied index. It does not model federation.
struct ChatModel: Sendable {
    /// The membership of a connection's user in a room, over a range of entries.
    struct MembershipSpan: Sendable {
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

    struct LoggedMessage: Sendable {
        let index: LogIndex
        let stamp: ClusterTime
        let name: String?
        let message: ChatMessage
    }

    struct Room: Sendable {
        let creation: RoomCreation
        let createdIndex: LogIndex
        /// The entry that deleted the room, and the corresponding deletion.
        var deletedIndex = LogIndex(.max)
        var deletion: RoomDeletion?
        var memberships: [MembershipSpan] = []
        var pastMemberships: [MembershipSpan] = []
        var changes: [Change] = []
        /// The messages by sequence number. Number 1 is at index 0.
        var messages: [LoggedMessage] = []
        /// The sequence numbers of messages whose client IDs are remembered, ascending.
        var rememberedSequences: [Int] = []
    }

    private struct MessageKey: Hashable {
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
    var services: ServiceModel
    /// The current cluster version.
    private(set) var version = NodeConfiguration.oldestVersion
    /// The latest start of each node that ever had a session.
    var starts: [NodeStart] = []
    /// The nodes with a session, as of each entry that changed the set.
    var liveNodes: [(from: LogIndex, nodes: [NodeID])] = []
    /// The rooms in order of creation, including deleted ones.
    private(set) var rooms: [Room] = []
    private var roomIndexes: [UniqueID: Int] = [:]
    private var latestSequences: [MessageKey: Int] = [:]
    /// The rooms whose members changed or that were deleted, in log order.
    private(set) var touched: [(index: LogIndex, room: Int)] = []

    private let connectionIDs: ConnectionIDMap

    init(limits: StateLimits, connectionIDs: ConnectionIDMap) {
        self.limits = limits
        services = ServiceModel(limits: limits)
        self.connectionIDs = connectionIDs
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
            if admit(command) { execute(command) }
        case .membership:
            guard let now = try? MembershipPayload(decoding: entry.payload) else { return }
            if members.isEmpty { version = max(version, now.clusterVersion) }
            members = now.members + now.learners
            services.images.voters = now.members.map(\.id)
        case .clusterVersion:
            guard let raised = try? ClusterVersionPayload(decoding: entry.payload) else { return }
            version = max(version, raised.clusterVersion)
        case .noop, .checkpoint: break
        }
    }

    private mutating func execute(_ command: Command) {
        let node = sessions.last { $0.id == command.session }?.node
        let connectionIDs = connectionIDs
        func member(_ connection: ConnectionID) -> MemberConnection {
            MemberConnection(
                session: command.session,
                connection: node.map { connectionIDs.toWorld(connection, $0) } ?? connection)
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
                    message, by: CommandID(session: command.session, sequence: command.sequence),
                    caller: command.caller)
            }
        case .cancel(let sequence, let service, let key):
            refuse(sequence, of: command.session)
            services.cancel(
                CommandID(session: command.session, sequence: sequence), of: service, key)
        case .withdrawWaits(let session): services.withdrawWaits(of: session)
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
            endMemberships(.requested, at) {
                $0 == room && $1.connection == connection && $1.user == user
            }
        case .disconnect(let connection, let reason, let at):
            let connection = member(connection)
            endMemberships(reason, at) { $1.connection == connection }
        case .send(let submission): addMessage(submission, member(submission.connection))
        case .deleteRoom(let deletion): delete(deletion)
        case .setHistoryLimits, .decideDeletion, .federation: break
        }
    }

    private mutating func create(_ creation: RoomCreation) {
        guard
            !rooms.contains(where: { $0.deletedIndex > index && $0.creation.name == creation.name })
        else { return }
        roomIndexes[creation.id] = rooms.count
        rooms.append(Room(creation: creation, createdIndex: index))
    }

    private mutating func delete(_ deletion: RoomDeletion) {
        guard let room = roomIndexes[deletion.room], rooms[room].deletedIndex > index,
            rooms[room].creation.creator == deletion.user
        else { return }
        rooms[room].deletedIndex = index
        rooms[room].deletion = deletion
        for var membership in rooms[room].memberships {
            membership.to = index
            rooms[room].pastMemberships.append(membership)
        }
        rooms[room].memberships = []
        touched.append((index, room))
    }

    private mutating func join(
        _ id: UniqueID, _ user: String, _ connection: MemberConnection, _ at: WallTime
    ) {
        guard let room = roomIndexes[id], rooms[room].deletedIndex > index,
            !rooms[room].memberships.contains(where: {
                $0.connection == connection && $0.user == user
            })
        else { return }
        rooms[room].memberships.append(
            MembershipSpan(connection: connection, user: user, from: index))
        recordMemberChange(of: room, user, nil, at)
    }

    /// Ends the memberships that `matches` selects.
    mutating func endMemberships(
        _ reason: LeaveReason, _ at: WallTime, where matches: (UniqueID, MembershipSpan) -> Bool
    ) {
        for room in rooms.indices where !rooms[room].memberships.isEmpty {
            let id = rooms[room].creation.id
            while let position = rooms[room].memberships.firstIndex(where: { matches(id, $0) }) {
                var membership = rooms[room].memberships.remove(at: position)
                membership.to = index
                membership.reason = reason
                rooms[room].pastMemberships.append(membership)
                recordMemberChange(of: room, membership.user, reason, at)
            }
        }
    }

    private mutating func recordMemberChange(
        of room: Int, _ user: String, _ reason: LeaveReason?, _ at: WallTime
    ) {
        touched.append((index, room))
        var members = rooms[room].changes.last?.members ?? []
        let isMember = rooms[room].memberships.contains { $0.user == user }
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
    private mutating func addMessage(_ new: MessageSubmission, _ connection: MemberConnection) {
        guard let room = roomIndexes[new.room], rooms[room].deletedIndex > index,
            rooms[room].memberships.contains(where: {
                $0.connection == connection && $0.user == new.user
            })
        else { return }
        let sequence = rooms[room].messages.count + 1
        if let text = new.clientMessageID, limits.messageKeyCount > 0 {
            let name = MessageKey(room: room, user: new.user, name: text)
            while let oldest = rooms[room].rememberedSequences.first,
                stamp - rooms[room].messages[oldest - 1].stamp >= limits.messageKeyLife
            {
                rooms[room].rememberedSequences.removeFirst()
            }
            if let known = latestSequences[name], rooms[room].rememberedSequences.contains(known) {
                return
            }
            latestSequences[name] = sequence
            while rooms[room].rememberedSequences.count >= limits.messageKeyCount {
                rooms[room].rememberedSequences.removeFirst()
            }
            rooms[room].rememberedSequences.append(sequence)
        }
        let message = ChatMessage(
            id: new.id, sequence: UInt64(sequence), user: new.user, content: new.content,
            at: new.at)
        rooms[room].messages.append(
            LoggedMessage(index: index, stamp: stamp, name: new.clientMessageID, message: message))
    }

    // MARK: Queries

    /// The index of a room, if it exists after at least one of these entries.
    func room(_ id: UniqueID, in entries: ClosedRange<LogIndex>) -> Int? {
        guard let room = roomIndexes[id], rooms[room].createdIndex <= entries.upperBound,
            rooms[room].deletedIndex > entries.lowerBound
        else { return nil }
        return room
    }

    /// True if the room is missing after at least one of these entries.
    func isMissing(_ id: UniqueID, in entries: ClosedRange<LogIndex>) -> Bool {
        guard let room = roomIndexes[id] else { return true }
        return rooms[room].createdIndex > entries.lowerBound
            || rooms[room].deletedIndex <= entries.upperBound
    }

    /// The rooms that exist after an entry.
    func rooms(at index: LogIndex) -> [Room] {
        rooms.filter { $0.createdIndex <= index && $0.deletedIndex > index }
    }

    /// The node that administers a room after an entry: the creating node if it has a session,
    /// otherwise the lowest node that has one.
    func admin(of room: Room, at index: LogIndex) -> NodeID {
        let nodes = liveNodes.last { $0.from <= index }?.nodes ?? []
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
    func membership(of connection: ConnectionID, as user: String, at index: LogIndex) -> ChatModel
        .MembershipSpan?
    {
        func matches(_ membership: ChatModel.MembershipSpan) -> Bool {
            membership.connection.connection == connection && membership.user == user
                && membership.from <= index
        }
        return memberships.last(where: matches) ?? pastMemberships.last(where: matches)
    }
}
