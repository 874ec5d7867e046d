/// A change to a room of this cluster, or a finished upload, as the other services learn of it. It has
/// no message text.
///
/// Chat and images add these to its `AppliedEntry`. Once the command or its whole batch has succeeded,
/// `ServiceTable` passes them to `Service.react`, so no service depends on another.
public struct RoomChange: Equatable, Sendable {
    /// What has changed.
    public enum Kind: UInt8, CaseIterable, WireCase {
        case message = 0
        case edited = 1
        case deleted = 2
        /// A user was added to a private room's list, was removed from it, or got another role.
        case users = 3
        case roomCreated = 4
        case roomDeleted = 5
        /// The description or the data has changed.
        case roomUpdated = 6
        case roomClosed = 7
        case roomReopened = 8
        /// An image that is attached to the room is complete.
        case attachment = 9
        /// An image without a room is complete.
        case image = 10
        /// A user was muted or banned.
        case restricted = 11
        /// A mute or a ban was lifted, or has ended by itself.
        case unrestricted = 12

        /// What a source follows unless it names its events. Workers rely on this list not growing.
        public static let defaults: [Kind] = [
            .message, .edited, .deleted, .users, .roomCreated, .roomDeleted,
        ]

    }

    public var kind: Kind
    public var room: UniqueID
    public var roomName: String
    /// The message's author, the user whose entry has changed, or who changed the room itself.
    public var user: String
    /// Who made the change, if that was not `user`. For a restriction: the moderator, if any.
    public var changedBy: String?
    /// The message's sequence number, or else the room's last one.
    public var sequence: UInt64
    /// The room's revision after the change.
    public var revision: UInt64
    /// Set for `attachment` and `image`.
    package var upload: FinishedUpload?
    /// Set for `restricted` and `unrestricted`.
    package var restriction: RestrictionChange?

    /// The `room` of the kind `image`. Its `roomName` is empty, so only the empty prefix matches it.
    package static let noRoom = UniqueID(high: 0, low: 0)

    /// Leaves the room's name and position to be filled in.
    package init(_ upload: FinishedUpload, in room: UniqueID?) {
        self.init(
            kind: room == nil ? .image : .attachment, room: room ?? Self.noRoom, roomName: "",
            user: "", sequence: 0, revision: 0)
        self.upload = upload
    }

    package init(
        kind: Kind, room: UniqueID, roomName: String, user: String, sequence: UInt64,
        revision: UInt64
    ) {
        self.kind = kind
        self.room = room
        self.roomName = roomName
        self.user = user
        self.sequence = sequence
        self.revision = revision
    }
}

/// An image whose last byte has become safe.
package struct FinishedUpload: Equatable, Sendable {
    package let id: String
    package let name: String
    package let length: UInt64
    package let owner: String?

    package init(id: String, name: String, length: UInt64, owner: String?) {
        self.id = id
        self.name = name
        self.length = length
        self.owner = owner
    }
}

/// The mute or ban that has begun or ended.
package struct RestrictionChange: Equatable, Sendable {
    package let name: String
    /// The time of the change.
    package let at: WallTime
    package let until: WallTime?
    package let reason: String

    package init(name: String, at: WallTime, until: WallTime?, reason: String) {
        self.name = name
        self.at = at
        self.until = until
        self.reason = reason
    }
}

/// The part of a `Service` that reacts to the changes of rooms. By default, it ignores them.
public protocol RoomObserver {
    /// Whether `react` needs all changes of rooms, and not only their deletion. Defaults to false.
    var followsRooms: Bool { get }
    /// Called in the entry that has changed a room. It cannot fail, and must add to `entry.work`.
    /// A change in size that it does not meter itself counts under the keys that it reports.
    mutating func react(to change: RoomChange, _ entry: inout AppliedEntry)
}

extension RoomObserver {
    public var followsRooms: Bool { false }
    public mutating func react(to change: RoomChange, _ entry: inout AppliedEntry) {}
}
