/// On whose behalf a request about a room is made.
public struct RoomRequester: Wire {
    /// What the caller's token allows. The node that receives the request decides it, because the
    /// replicated state knows nothing about tokens.
    public enum Role: UInt8, WireCase {
        /// May use a public room, and a private one if the user is on its list.
        case user = 0
        /// Needs no place on the list, and may change the messages of others.
        case moderator = 1
        /// The node did not know the room, and so could not check the token against its name. The
        /// room counts as not found. Only a stored answer can still satisfy such a request.
        case nobody = 2
    }

    /// The acting user; nil if the request names none.
    public var user: String?
    public var role: Role

    public init(_ user: String?, role: Role = .user) {
        self.user = user
        self.role = role
    }

    func isUser(_ name: String) -> Bool { user?.utf8.elementsEqual(name.utf8) ?? false }

    public func write(to writer: inout ByteWriter) { writer.write(fields: user, role) }
    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(try reader.read(), role: try reader.read())
    }
}

/// A change to a room that needs no membership. Clients may send it like the command of any other
/// service, also in a batch.
///
/// Its key is the room's ID in lowercase, or the room's name for `create`.
///
/// The state knows no tokens. So the receiving node writes into the command whether the caller is a
/// moderator, while the list of a private room is checked when the command is applied.
///
/// Deleting a room this way asks no other cluster for a vote: the answer would need a second entry,
/// and could not be stored under an idempotency key.
public struct RoomCommand: Wire {
    /// What to do. The epoch of a sequence number may be `History.currentEpoch`.
    public enum Action: Equatable, Sendable {
        /// The requester is the creator. A room with `users` is private.
        case create(description: String, users: [String]?)
        case deleteRoom
        /// `ChatCommand` encodes the draft's `marksRead`.
        case publish(MessageDraft)
        case edit(sequence: UInt64, MessageEdit)
        case deleteMessage(sequence: UInt64)
        case markRead(sequence: UInt64)
        /// A new user is an `editor`; a listed one keeps their role.
        case addUser(String)
        case removeUser(String)
        /// Also adds a user who is not listed.
        case setRole(String, UserRole)
        case setClosed(Bool)
        case update(RoomEdit)
        case subscribe(String)
        case unsubscribe(String)
        /// Nil lifts all of the user's restrictions.
        case restrict(String, Restriction?, RestrictionTerms = RestrictionTerms())

        public static func publish(content: String, data: [UInt8]?, clientMessageID: String?)
            -> Self
        {
            .publish(MessageDraft(content: content, data: data, clientMessageID: clientMessageID))
        }
    }

    /// What the node that received the command adds to it.
    public struct Origin: Wire {
        /// The ID of the new room, message or deletion.
        public var id = UniqueID(high: 0, low: 0)
        /// For display only.
        public var at = WallTime(milliseconds: 0)
        public var node = NodeID(0)
        /// The other clusters that are told of a room's deletion, ascending.
        public var peers: [ClusterName] = []
        /// A deletion fails if others have used the room, because the cluster is closed and the
        /// caller is no moderator. `ChatCommand` encodes it.
        package var onlyIfPersonal = false

        public init() {}

        public func write(to writer: inout ByteWriter) { writer.write(fields: id, at, node, peers) }
        public init(from reader: inout ByteReader) throws(DecodeError) {
            id = try reader.read()
            at = try reader.read()
            node = try reader.read()
            peers = try reader.read()
        }
    }

    public var action: Action
    public var requester: RoomRequester
    public var origin = Origin()
    /// For `create`: the roles of some of its `users`. `ChatCommand` encodes them.
    package var roles: [InitialRole] = []
    /// For `create`: the room's JSON value. `ChatCommand` encodes this too.
    public var data: [UInt8]?

    /// The maximum number of users of a new private room. More can be added later.
    public static let maximumInitialUsers = 1_000

    /// A command as a client sends it. The node fills in the role and the origin.
    public init(_ action: Action, by user: String?) {
        self.action = action
        requester = RoomRequester(user)
    }

    /// Creates a room. Roles need a private one, whose `users` gain the names that they lack.
    ///
    /// A user who is named twice gets the more restrictive role. A role binds the creator like any
    /// other user, as it does after `setRole`.
    package static func creation(
        description: String, users: [String]?, roles: [(user: String, role: UserRole)],
        by user: String?
    ) -> RoomCommand {
        // Sorted, so that a retry with an idempotency key may list them in another order.
        var seen: Set<[UInt8]> = []
        let roles =
            roles
            .sorted { (TextKey($0.user), $1.role.rawValue) < (TextKey($1.user), $0.role.rawValue) }
            .filter { seen.insert(Array($0.user.utf8)).inserted }
        let listed = roles.isEmpty ? [] : Set((users ?? []).map { Array($0.utf8) })
        let added = roles.map(\.user).filter { !listed.contains(Array($0.utf8)) }
        var command = RoomCommand(
            .create(description: description, users: users.map { $0 + added }), by: user)
        command.roles = roles.map { InitialRole(user: $0.user, role: $0.role) }
        return command
    }

    /// The message of `publish`; nil for other actions.
    package var draft: MessageDraft? {
        get { if case .publish(let draft) = action { draft } else { nil } }
        set { if let newValue { action = .publish(newValue) } }
    }

    /// True if the command is meaningless without an acting user.
    public var needsUser: Bool {
        switch action {
        case .create, .publish, .markRead: true
        case .deleteRoom, .edit, .deleteMessage, .addUser, .removeUser, .setRole, .setClosed,
            .update, .subscribe, .unsubscribe, .restrict:
            false
        }
    }

    /// The name under which a change appears: the acting user, or else the caller with the token.
    func initiator(in entry: borrowing AppliedEntry) -> String {
        requester.user ?? entry.caller ?? "[moderator]"
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: action, requester, origin)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        action = try reader.read()
        requester = try reader.read()
        origin = try reader.read()
    }
}

extension RoomCommand.Action: Wire {
    public func write(to writer: inout ByteWriter) {
        switch self {
        case .create(let description, let users): writer.write(kind: 1, description, users)
        case .deleteRoom: writer.write(kind: 2)
        case .publish(let draft):
            writer.write(kind: 3, draft.content, draft.data, draft.clientMessageID)
        case .edit(let sequence, let edit): writer.write(kind: 4, sequence, edit)
        case .deleteMessage(let sequence): writer.write(kind: 5, sequence)
        case .markRead(let sequence): writer.write(kind: 6, sequence)
        case .addUser(let user): writer.write(kind: 7, user)
        case .removeUser(let user): writer.write(kind: 8, user)
        case .setRole(let user, let role): writer.write(kind: 9, user, role)
        case .setClosed(let isClosed): writer.write(kind: 10, isClosed)
        case .update(let update): writer.write(kind: 11, update)
        case .subscribe(let user): writer.write(kind: 12, user)
        case .unsubscribe(let user): writer.write(kind: 13, user)
        case .restrict(let user, let restriction, let terms):
            writer.write(byte: 14)
            if !terms.isEmpty { writer.writeExtensionMarker() }
            writer.write(fields: user, restriction)
            if !terms.isEmpty { terms.write(to: &writer) }
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 1: self = try reader.read(Self.create)
        case 2: self = .deleteRoom
        case 3: self = try reader.read(Self.publish(content:data:clientMessageID:))
        case 4: self = try reader.read(Self.edit)
        case 5: self = try reader.read(Self.deleteMessage)
        case 6: self = try reader.read(Self.markRead)
        case 7: self = try reader.read(Self.addUser)
        case 8: self = try reader.read(Self.removeUser)
        case 9: self = try reader.read(Self.setRole)
        case 10: self = try reader.read(Self.setClosed)
        case 11: self = try reader.read(Self.update)
        case 12: self = try reader.read(Self.subscribe)
        case 13: self = try reader.read(Self.unsubscribe)
        case 14:
            let hasTerms = try reader.skipExtensionMarker()
            let user: String = try reader.read()
            let restriction: Restriction? = try reader.read()
            let terms = hasTerms ? try RestrictionTerms(from: &reader) : RestrictionTerms()
            guard hasTerms != terms.isEmpty else { throw .malformed }
            self = .restrict(user, restriction, terms)
        default: throw .malformed
        }
    }
}

/// The parts of a message that an edit replaces.
public struct MessageEdit: Wire {
    /// What happens to the message's data.
    public enum DataEdit: Equatable, Sendable {
        case keep
        /// Nil removes the data.
        case set([UInt8]?)

        public func applied(to data: [UInt8]?) -> [UInt8]? {
            if case .set(let new) = self { new } else { data }
        }
    }

    /// Nil keeps the content.
    public var content: String?
    public var data: DataEdit

    public init(content: String? = nil, data: DataEdit = .keep) {
        self.content = content
        self.data = data
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: content, data != .keep)
        if case .set(let new) = data { new.write(to: &writer) }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        content = try reader.read()
        data = try reader.flag() ? .set(try reader.read()) : .keep
    }
}

extension ServiceMessage {
    /// A command for a room. The key is its ID, or its name if it is to be created.
    public static func room(_ key: String, _ command: RoomCommand) -> ServiceMessage {
        ServiceMessage(Chat.self, key, command: .room(command))
    }

    /// Nil for other messages, including the commands of the chat agent.
    public var roomCommand: RoomCommand? {
        if case .room(let command)? = command(to: Chat.self) { command } else { nil }
    }

    /// True for an edit or a deletion of a message, judging by the kinds that begin its encoding.
    package var mayChangeMessage: Bool {
        service == Chat.number && !isQuery && body.count > 1 && (body[1] == 4 || body[1] == 5)
    }

    /// Nil unless this is the answer to a `RoomCommand` or a `ChatQuery`.
    public var roomAnswer: RoomAnswer? {
        if case .room(let answer)? = answer(of: Chat.self) { answer } else { nil }
    }
}
