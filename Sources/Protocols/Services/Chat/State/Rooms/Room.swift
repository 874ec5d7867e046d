/// A room with its members and its history.
public struct Room: Equatable, Sendable {
    public let id: UniqueID
    /// Unique in the cluster.
    public let name: String
    /// The user who requested the room.
    public let creator: String
    public internal(set) var description: String
    /// The application's JSON value.
    public internal(set) var data: [UInt8]?
    /// The node that received the request.
    public let admin: NodeID
    /// When it was requested, for display.
    public let createdAt: WallTime
    /// The log entry that created the room. Lists are sorted by it, because wall clocks disagree.
    public let creationIndex: LogIndex
    /// The other cluster that hosts it; `nil` for a room of this cluster. A room with a host is a mirror.
    public let host: ClusterName?
    /// For each member, the number of its connections to the room. For mirrors, see
    /// Rooms+Mirror.swift.
    public internal(set) var members = OrderedMap<TextKey, Int>()
    public package(set) var history = History()
    /// In a mirror: the newest sequence number that the host has reported. The mirror may not have
    /// that message yet.
    package var hostLastSequence: UInt64 = 0
    /// The deletion in progress, if any.
    public package(set) var deletion: Deletion?
    /// In a mirror: the deletion for which this cluster has voted.
    public internal(set) var prepared: UniqueID?
    /// The caller that created the room, if it had a token. Unlike `creator`, it includes the
    /// issuer.
    var owner: String?
    package var keys = MessageKeys()
    /// When to sweep expired message keys.
    package var sweepAt: ClusterTime?
    /// The list of a private room, or the subscribers of a public one.
    public internal(set) var inboxUsers = OrderedMap<TextKey, Nothing>()
    /// The muted and banned users of a public room.
    public internal(set) var restrictions = OrderedMap<TextKey, Restriction>()
    /// Nil while no restriction has a record.
    var restrictionRecords: Box<RestrictionRecords>?
    /// The listed users who are no `editor`.
    package internal(set) var roles = OrderedMap<TextKey, UserRole>()
    public internal(set) var isPrivate = false
    /// Nobody can post in a closed room or edit its messages.
    public internal(set) var isClosed = false
    /// Only its creator has used it; see Rooms+Personal.swift. False for a room from before cluster
    /// version 29, of which that is unknown.
    package internal(set) var isPersonal = false
    /// The `deletion` in progress is aborted unless the room is still personal.
    var deletesOnlyIfPersonal = false
    /// For each user who has read anything, the number of the last such message, without its epoch.
    public internal(set) var readPositions = OrderedMap<TextKey, UInt64>()
    /// Estimated memory use of `inboxUsers`, restrictions, `roles` and `readPositions`.
    var userBytes = 0
    /// The connections of each member.
    var userConnections = OrderedMap<Pair<TextKey, MemberConnection>, Nothing>()

    static let roomBytes = 640
    static let memberBytes = 32
    /// In a mirror's `members`: the user left locally, and the host has not yet reported it.
    static let leaving = -1

    package init(_ creation: RoomCreation, creationIndex: LogIndex, host: ClusterName? = nil) {
        self.creationIndex = creationIndex
        self.host = host
        id = creation.id
        name = creation.name
        creator = creation.creator
        description = creation.description
        admin = creation.admin
        createdAt = creation.at
    }

    public var memberCount: Int { members.count }
    /// The users who may use a private room; nil for a public room.
    public var users: OrderedMap<TextKey, Nothing>? { isPrivate ? inboxUsers : nil }

    /// Estimated memory use, without members, messages and keys.
    var baseBytes: Int {
        Room.roomBytes + 2 * name.utf8.count + creator.utf8.count + description.utf8.count
            + (owner?.utf8.count ?? 0) + (data?.count ?? 0)
    }

    /// Estimated memory use of what `Rooms.change` may change.
    var contentBytes: Int {
        history.byteCount + history.revisions.byteCount + history.deletions.byteCount
            + keys.byteCount + userBytes
    }

    /// Zero for a mirror, whose blocks cannot be evicted.
    var blockSizes: BlockSizes { if case .none = host { history.blockSizes } else { BlockSizes() } }

    /// The `Work` of finding the receivers of an event.
    var fanOutWork: Int { memberCount / 256 }

    /// The connections through which a user is in the room, ascending.
    package func connections(of user: String) -> [MemberConnection] {
        userConnections.secondKeys(of: TextKey(user), from: .nobody)
    }

    /// The sort key in room lists.
    package var position: RoomPosition { RoomPosition(creationIndex, id) }

    static func bytes(ofMember user: TextKey) -> Int { memberBytes + user.text.utf8.count }
    static func bytes(ofListed user: TextKey) -> Int { 96 + user.text.utf8.count }
    static func bytes(ofRestricted user: TextKey) -> Int { 48 + user.text.utf8.count }
    static func bytes(ofReader user: TextKey) -> Int { 48 + user.text.utf8.count }

    /// The sequence number of the last message that the user has read.
    @inline(__always)  // A call would copy the room.
    public func readSequence(of user: String) -> UInt64 {
        History.origin(of: history.lastSequence) + (readPositions[TextKey(user)] ?? 0)
    }

    @inline(__always)
    package func readPosition(of user: String) -> ReadPosition {
        var position = ReadPosition(
            user: user, readSequence: readSequence(of: user), lastSequence: history.lastSequence)
        position.unreadableCount = history.unreadableCount(after: position.readSequence)
        return position
    }

    mutating func setReadPosition(_ number: UInt64, of user: TextKey) {
        if !readPositions.contains(user) { userBytes += Room.bytes(ofReader: user) }
        readPositions[user] = number
    }

    mutating func shrinkBlocks(to length: Int) {
        members.shrinkBlocks(to: length)
        keys.shrinkBlocks(to: length)
        inboxUsers.shrinkBlocks(to: length)
        restrictions.shrinkBlocks(to: length)
        restrictionRecords?.value.shrinkBlocks(to: length)
        roles.shrinkBlocks(to: length)
        readPositions.shrinkBlocks(to: length)
        userConnections.shrinkBlocks(to: length)
    }

    /// Appends and announces a message, unless one was already sent with the same key.
    mutating func send(
        _ new: borrowing SubmissionView, limits: StateLimits, _ entry: inout AppliedEntry
    ) -> Result<Sent, RoomFailure> {
        let lookup = new.clientMessageID.map { keys.find(user: new.user, clientMessageID: $0) }
        if let first = lookup?.message, entry.stamp - first.stamp < limits.messageKeyLife {
            // Nothing is left of content that was edited or deleted, not even a hash.
            if !entry.replays(.uncheckedMessageIDs), let original = history[first.sequence],
                original.id == first.id, original.revision == 0, !new.matches(original)
            {
                return .failure(.messageIDReused)
            }
            entry.marks.insert(.retryByMessageID)
            return .success(
                Sent(id: first.id, sequence: first.sequence, at: first.at, isNew: false))
        }
        // A retry is answered first: its sender must not be told that the message was refused.
        if let failure = failure(ofPostBy: new.user.string) { return .failure(failure) }
        if let expired = lookup?.message { keys.remove(expired) }
        let sequence = history.lastSequence + 1
        let message = new.message(sequence: sequence)
        guard History.fits(message) else { return .failure(.invalidRequest) }
        if history.append(message, stamp: entry.stamp, limits: limits) {
            entry.marks.insert(.historyTrimmed)
        }
        if let clientMessageID = new.clientMessageID, let lookup {
            keys.insert(
                KeyedMessage(id: new.id, sequence: sequence, at: new.at, stamp: entry.stamp),
                user: new.user, clientMessageID: clientMessageID, after: lookup,
                limit: limits.messageKeyCount)
        }
        if isPersonal, new.user.withSpan({ TextKey(creator).compare(to: $0) != 0 }) {
            isPersonal = false
        }
        entry.emit(.message(room: id, message))
        return .success(Sent(id: new.id, sequence: sequence, at: new.at, isNew: true))
    }

    /// The message that a submission appended, or the original for a retry.
    struct Sent {
        let id: UniqueID
        let sequence: UInt64
        let at: WallTime
        let isNew: Bool
    }
}
