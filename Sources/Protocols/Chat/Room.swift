/// A room with its members and its history.
public struct Room: Equatable, Sendable {
    /// Its id.
    public let id: UniqueID
    /// Its name, unique in the cluster.
    public let name: String
    /// The user who asked for it.
    public let creator: String
    /// The description.
    public let description: String
    /// The node where the request for it arrived.
    public let admin: NodeID
    /// When it was asked for, for display.
    public let createdAt: WallTime
    /// The entry that made it. Lists have this order, because wall clocks differ.
    public let madeAt: LogIndex
    /// The other cluster that hosts it; `nil` for a room of this cluster. A room with a host is a mirror.
    public let host: ClusterName?
    /// The number of connections through which each user is a member. `Rooms+Mirror` says what it means in a mirror.
    public internal(set) var members = OrderedMap<TextKey, Int>()
    /// The messages.
    public package(set) var history = History()
    /// In a mirror: the host's newest message, as far as the host said. The mirror may not have it yet.
    package var lastAtHost: UInt64 = 0
    /// The undecided deletion.
    public package(set) var deletion: Deletion?
    /// In a mirror: the deletion for which this cluster has voted.
    public internal(set) var prepared: UniqueID?
    /// The caller that created it, if it had a token. Unlike `creator`, it names the issuer, too.
    var owner: String?
    package var keys = MessageKeys()
    /// When to look for expired message keys.
    package var sweepAt: ClusterTime?

    static let roomBytes = 640
    static let memberBytes = 32
    /// In a mirror's members: the user left here, and the host has not reported it.
    static let leaving = -1

    package init(_ creation: RoomCreation, madeAt: LogIndex, host: ClusterName? = nil) {
        self.madeAt = madeAt
        self.host = host
        id = creation.id
        name = creation.name
        creator = creation.creator
        description = creation.description
        admin = creation.admin
        createdAt = creation.at
    }

    /// How many users are members.
    public var memberCount: Int { members.count }

    /// An estimate of the room's memory without members, messages and keys.
    var ownBytes: Int {
        Room.roomBytes + 2 * name.utf8.count + creator.utf8.count + description.utf8.count
            + (owner?.utf8.count ?? 0)
    }

    /// Its place in lists.
    package var position: RoomPosition { RoomPosition(madeAt, id) }

    static func bytes(ofMember user: TextKey) -> Int { memberBytes + user.text.utf8.count }

    /// Appends a message, or finds it if it was sent before under the same key.
    mutating func send(
        _ submission: MessageSubmission, at stamp: ClusterTime, version: UInt32,
        limits: StateLimits
    ) -> Result<Sent, Refusal> {
        let user = TextKey(submission.user)
        let name = submission.clientMessageID.map { TextKey($0) }
        let finding = name.map { keys.find(user: user, name: $0) }
        var message = ChatMessage(
            id: submission.id, sequence: 0, user: submission.user, content: submission.content,
            at: submission.at)
        if let first = finding?.message {
            if stamp - first.stamp < limits.messageKeyLife {
                let said = history[first.sequence]
                if version >= 8, said?.id == first.id, said?.content != message.content {
                    return .failure(.nameTaken)
                }
                (message.id, message.sequence, message.at) = (first.id, first.sequence, first.at)
                return .success(Sent(message: message, isNew: false))
            }
            keys.remove(first)
        }
        guard History.fits(message) else { return .failure(.malformed) }
        let isTrimmed: Bool
        (message.sequence, isTrimmed) = history.append(message, stamp: stamp, limits: limits)
        if let name, let finding {
            let keyed = KeyedMessage(
                user: user, name: name, id: message.id, sequence: message.sequence, at: message.at,
                stamp: stamp, fingerprint: finding.fingerprint)
            keys.insert(keyed, after: finding, limit: limits.messageKeyCount)
        }
        return .success(Sent(message: message, isTrimmed: isTrimmed))
    }

    /// The message of a submission, which is in the history now or was before.
    struct Sent {
        let message: ChatMessage
        var isNew = true
        /// Old messages were dropped for it.
        var isTrimmed = false
    }
}
