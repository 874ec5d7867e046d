/// An `ImageQuery`, which may be limited to the images of one caller or of one room.
public struct ImageLookup: Wire, CustomStringConvertible {
    public let query: ImageQuery
    /// With an owner, `list` includes unfinished uploads, so that a client that erases the owner
    /// cannot miss one that completes between two lists.
    public let owner: String?
    /// The same for a room, without an owner.
    public let room: UniqueID?

    package init(_ query: ImageQuery, owner: String? = nil, room: UniqueID? = nil) {
        self.query = query
        self.owner = query == .state ? nil : owner
        self.room = query == .state || owner != nil ? nil : room
    }

    public var description: String {
        owner.map { "\(query)ByOwner(\($0))" } ?? room.map { "\(query)ByRoom(\($0))" } ?? "\(query)"
    }

    public func write(to writer: inout ByteWriter) {
        if let room { return writer.write(kind: query == .list ? 5 : 6, room) }
        guard let owner else { return query.write(to: &writer) }
        writer.write(kind: query == .list ? 3 : 4, owner)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 3: self.init(.list, owner: try reader.string())
        case 4: self.init(.uploads, owner: try reader.string())
        case 5: self.init(.list, room: try reader.uniqueID())
        case 6: self.init(.uploads, room: try reader.uniqueID())
        case let kind:
            guard let query = ImageQuery(rawValue: kind) else { throw .malformed }
            self.init(query)
        }
    }
}

/// An image in a list.
public struct NamedImage: Wire {
    public var id: String
    /// The file name that the client gave.
    public var name: String
    /// The length in bytes.
    public var length: UInt64
    /// When the upload began.
    public var at: WallTime
    /// False only in the list of an owner or a room.
    public var isComplete: Bool
    /// The caller that began the upload, if it had a token.
    public var owner: String?
    /// The room that it is attached to.
    public var room: UniqueID?

    package init(
        id: String, name: String, length: UInt64, at: WallTime, isComplete: Bool, owner: String?,
        room: UniqueID?
    ) {
        self.id = id
        self.name = name
        self.length = length
        self.at = at
        self.isComplete = isComplete
        self.owner = owner
        self.room = room
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: id, name, length, at, isComplete, owner, room)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init)
    }
}

/// An unfinished upload in a list.
public struct NamedUpload: Wire {
    public var id: String
    /// Its properties and progress.
    public var view: ImageView
    /// The nodes that have all of its safe bytes, according to the log.
    public var holders: [NodeID]
    /// The caller that began the upload, if it had a token.
    public var owner: String?
    /// The room that it is attached to.
    public var room: UniqueID?

    package init(id: String, view: ImageView, holders: [NodeID], owner: String?, room: UniqueID?) {
        self.id = id
        self.view = view
        self.holders = holders
        self.owner = owner
        self.room = room
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: id, view, holders, owner, room)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init)
    }
}
