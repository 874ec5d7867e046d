/// What a user on the list of a private room may do there.
public enum UserRole: UInt8, WireCase, CaseIterable {
    /// May also edit and delete their own messages, and delete the room as its creator.
    case editor = 0
    /// May also send messages and signals.
    case poster = 1
    /// May read, join and mark messages as read.
    case reader = 2
}

/// The role that a user has from the moment a room is created.
public struct InitialRole: Wire {
    public var user: String
    public var role: UserRole

    public init(user: String, role: UserRole) {
        self.user = user
        self.role = role
    }

    public func write(to writer: inout ByteWriter) { writer.write(fields: user, role) }
    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init)
    }
}

extension Room {
    /// `editor` for a user whom nobody has restricted, and in a public room.
    @inline(__always)
    public func role(of user: String?) -> UserRole {
        guard !roles.isEmpty, let user else { return .editor }
        return roles[TextKey(user)] ?? .editor
    }

    /// Why a user who may read the room cannot post in it, if at all.
    ///
    /// This binds moderators too: a member's message does not say what its token allows.
    @inline(__always)  // A call would copy the room.
    func failure(ofPostBy user: @autoclosure () -> String?) -> RoomFailure? {
        if isClosed { return .invalidState }
        if !restrictions.isEmpty { return restriction(of: user())?.failure }
        return !roles.isEmpty && role(of: user()) == .reader ? .unauthorized : nil
    }

    /// Why a user who is no moderator cannot change or delete what is theirs, if at all.
    func failure(ofChangeBy user: String?) -> RoomFailure? {
        failure(ofPostBy: user) ?? (role(of: user) == .editor ? nil : .unauthorized)
    }

    mutating func setRole(_ role: UserRole, of user: TextKey) {
        if roles.removeValue(forKey: user) != nil { userBytes -= Room.bytes(ofRestricted: user) }
        guard role != .editor else { return }
        roles[user] = role
        userBytes += Room.bytes(ofRestricted: user)
    }
}

extension Rooms {
    /// False also for a missing room and for a mirror. The caller checks the token.
    package func mayRead(_ room: UniqueID, as requester: RoomRequester) -> Bool {
        failure(for: requester, in: room) == nil
    }

    /// Like `mayRead`, but also false for a closed room, a `reader` and a muted user.
    package func mayPost(_ room: UniqueID, as requester: RoomRequester) -> Bool {
        failure(ofPostBy: requester, in: room) == nil
    }

    /// Why `mayPost` is false, if it is.
    package func failure(ofPostBy requester: RoomRequester, in room: UniqueID) -> RoomFailure? {
        if let failure = failure(for: requester, in: room) { return failure }
        return table.read(room) { $0.failure(ofPostBy: requester.user) } ?? nil
    }
}

extension Refusal {
    /// The same for a member's command.
    init(_ failure: RoomFailure) {
        switch failure {
        case .unauthorized: self = .unauthorized
        case .muted: self = .muted
        case .banned: self = .banned
        case .invalidState: self = .invalidState
        case .roomNotFound: self = .roomNotFound
        case .nameTaken, .messageIDReused: self = .nameTaken
        case .invalidRequest, .messageNotFound: self = .malformed
        }
    }
}
