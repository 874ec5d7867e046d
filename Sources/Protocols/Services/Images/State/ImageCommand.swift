/// A command that changes an image or appoints the coordinator.
public enum ImageCommand: Wire {
    /// Begins an upload.
    case make(NewImage)
    /// Gives the upload lease to the requesting node. From then on, no other node can add pieces.
    case take
    /// Adds pieces that a majority has on disk.
    case add(AddedPieces)
    /// The node has all bytes up to this offset.
    case hold(NodeID, through: UInt64)
    /// The node's file is missing or damaged from this offset on.
    case lose(NodeID, from: UInt64)
    /// Removes the image everywhere.
    case remove
    /// Makes this node the coordinator.
    case appoint(NodeID)
    /// Begins an upload, unless it would exceed the quota or the caller's share of it (see
    /// `Reserve`).
    case makeWithin(NewImage, quota: UInt64)
    /// Begins an upload that a backend makes for a user. Only a node may name the owner.
    case makeFor(NewImage, quota: UInt64?, owner: String)
    /// `makeFor` and `take` in one. The answer is `taken`, or `made` for an empty image.
    case begin(NewImage, quota: UInt64? = nil, owner: String? = nil)
    /// Reserves space for the bytes that a node has received. No upload needs it before
    /// `ClusterFeature.gradualReservations`.
    case reserve(through: UInt64, quota: UInt64?)

    /// The image that the command creates, if any.
    public var newImage: NewImage? {
        switch self {
        case .make(let new), .makeWithin(let new, _), .makeFor(let new, _, _),
            .begin(let new, _, _):
            new
        case .take, .add, .hold, .lose, .remove, .appoint, .reserve: nil
        }
    }

    package var quota: UInt64? {
        switch self {
        case .makeWithin(_, let quota): quota
        case .makeFor(_, let quota, _), .begin(_, let quota, _), .reserve(_, let quota): quota
        case .make, .take, .add, .hold, .lose, .remove, .appoint: nil
        }
    }

    /// The owner of the new image, if that is not the caller.
    package var owner: String? {
        switch self {
        case .makeFor(_, _, let owner): owner
        case .begin(_, _, let owner): owner
        case .make, .makeWithin, .take, .add, .hold, .lose, .remove, .appoint, .reserve: nil
        }
    }

    /// The same creation with what a node adds to it. Other commands stay as they are.
    package func adding(quota: UInt64?, owner: String? = nil) -> ImageCommand {
        guard let new = newImage else { return self }
        if case .begin = self { return .begin(new, quota: quota, owner: owner) }
        if let owner { return .makeFor(new, quota: quota, owner: owner) }
        return quota.map { .makeWithin(new, quota: $0) } ?? .make(new)
    }

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .make(let new): writer.write(kind: 0, new)
        case .take: writer.write(byte: 1)
        case .add(let pieces): writer.write(kind: 2, pieces)
        case .hold(let node, let through): writer.write(kind: 3, node, through)
        case .lose(let node, let from): writer.write(kind: 4, node, from)
        case .remove: writer.write(byte: 5)
        case .appoint(let node): writer.write(kind: 6, node)
        case .makeWithin(let new, let quota): writer.write(kind: 7, new, quota)
        case .makeFor(let new, let quota, let owner): writer.write(kind: 8, new, quota, owner)
        case .begin(let new, let quota, let owner): writer.write(kind: 9, new, quota, owner)
        case .reserve(let through, let quota): writer.write(kind: 10, through, quota)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 0: self = .make(try reader.read())
        case 1: self = .take
        case 2: self = .add(try reader.read())
        case 3: self = .hold(try reader.read(), through: try reader.read())
        case 4: self = .lose(try reader.read(), from: try reader.read())
        case 5: self = .remove
        case 6: self = .appoint(try reader.read())
        case 7: self = .makeWithin(try reader.read(), quota: try reader.read())
        case 8: self = try reader.read(Self.makeFor)
        case 9: self = try reader.read(Self.begin)
        case 10: self = try reader.read(Self.reserve)
        default: throw .malformed
        }
    }
}

/// A new image, before its first byte.
public struct NewImage: Wire {
    /// The length in bytes.
    public var length: UInt64
    /// The file name that the client gave; not unique.
    public var name: String
    /// The client's `Upload-Metadata`, unchanged.
    public var metadata: String
    /// When the upload began, for display.
    public var at: WallTime

    public init(length: UInt64, name: String, metadata: String, at: WallTime) {
        self.length = length
        self.name = name
        self.metadata = metadata
        self.at = at
    }

    /// The name in `Upload-Metadata` of the room that an image is attached to.
    public static let roomKey = "parley-room"
    /// The name of the user for whom a backend uploads.
    public static let userKey = "parley-user"

    /// The user that the metadata names, if any.
    public var user: String? { Self.value(of: Self.userKey, in: metadata) }

    /// The room that the metadata names, if any.
    public var room: UniqueID? { roomText.flatMap { UniqueID($0) } }

    /// The metadata names a room by something that is not an ID.
    package var hasInvalidRoom: Bool { roomText.map { UniqueID($0) == nil } ?? false }

    private var roomText: String? { Self.value(of: Self.roomKey, in: metadata) }

    /// Decodes only one pair, because every node does this and there may be 2,000 of them.
    static func value(of key: String, in metadata: String) -> String? {
        let pair = metadata.utf8.split(separator: UInt8(ascii: ",")).last {
            $0.drop { $0 == 0x20 }.prefix { $0 != 0x20 }.elementsEqual(key.utf8)
        }
        guard let pair else { return nil }
        return Self.values(inMetadata: String(decoding: pair, as: UTF8.self))?[key]
    }

    /// Parses an `Upload-Metadata` field (tus 1.0, Creation); nil if it is malformed.
    public static func values(inMetadata metadata: String) -> [String: String]? {
        guard !TextRules.hasASCIIControl(metadata) else { return nil }
        var values: [String: String] = [:]
        for pair in metadata.utf8.split(separator: UInt8(ascii: ",")) {
            let parts = pair.split(separator: UInt8(ascii: " "))
            guard (1...2).contains(parts.count),
                let bytes = parts.count == 2 ? Base64.decode(parts[1]) : []
            else { return nil }
            values[String(decoding: parts[0], as: UTF8.self)] = String(
                decoding: bytes, as: UTF8.self)
        }
        return values
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: length, name, metadata, at)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init)
    }
}

/// One piece of an image, without its bytes.
public struct ImagePiece: Wire {
    /// The length in bytes.
    public var length: UInt64
    /// The SHA-256 of the bytes.
    public var hash: [UInt8]

    package init(length: UInt64, hash: [UInt8]) {
        self.length = length
        self.hash = hash
    }

    public func write(to writer: inout ByteWriter) { writer.write(fields: length, hash) }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(length: try reader.read(), hash: try reader.read())
    }
}

/// Consecutive pieces that some nodes have on disk, together with all earlier ones.
public struct AddedPieces: Wire {
    /// The offset of the first piece.
    public var start: UInt64
    public var pieces: [ImagePiece]
    /// The nodes that have them.
    public var holders: [NodeID]
    /// The upload lease under which the client sent them.
    public var lease: UInt64
    /// The coordinator's epoch as the node knows it.
    public var epoch: UInt64

    package init(
        start: UInt64, pieces: [ImagePiece], holders: [NodeID], lease: UInt64, epoch: UInt64
    ) {
        self.start = start
        self.pieces = pieces
        self.holders = holders
        self.lease = lease
        self.epoch = epoch
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: start, pieces, holders, lease, epoch)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init)
    }
}

/// A query about images.
public enum ImageQuery: UInt8, WireCase {
    /// The progress of one image.
    case state = 0
    /// Complete images, starting at this id.
    case list = 1
    /// Unfinished uploads, starting at this id.
    case uploads = 2
}

/// The result of a command or a query.
public enum ImageAnswer: Wire {
    /// The upload has begun.
    case made
    /// There is already an image with this id.
    case exists
    /// There is no image with this id.
    case absent
    /// The node holds the upload lease and may add pieces.
    case taken(UploadLease)
    /// The pieces were added; this many bytes of the image are safe now.
    case added(UInt64)
    /// Another node holds the upload lease now.
    case superseded
    /// Nothing was added, because another coordinator was appointed or the membership changed. The
    /// node must recount which members have the pieces, and retry with this epoch.
    case otherEpoch(UInt64)
    /// The state of the node's copy, or the reservation, was recorded.
    case noted
    /// The image was removed.
    case removed
    /// The node is the coordinator.
    case appointed(Coordinator)
    /// The progress of the image.
    case state(ImageView)
    /// Complete images, or all images of an owner, ordered by id. `next` is the first that did not fit.
    case list([NamedImage], next: String?)
    /// Unfinished uploads, ordered by id. `next` is the first that did not fit.
    case uploads([NamedUpload], next: String?)
    /// The upload, or its next piece, would exceed the quota or the caller's share of it.
    case overQuota
    /// The upload was rejected because this cluster does not host its room.
    case roomNotFound
    /// The upload was rejected because its room is closed.
    case roomClosed

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .made: writer.write(byte: 0)
        case .exists: writer.write(byte: 1)
        case .absent: writer.write(byte: 2)
        case .taken(let lease): writer.write(kind: 3, lease)
        case .added(let offset): writer.write(kind: 4, offset)
        case .superseded: writer.write(byte: 5)
        case .otherEpoch(let epoch): writer.write(kind: 6, epoch)
        case .noted: writer.write(byte: 7)
        case .removed: writer.write(byte: 8)
        case .appointed(let coordinator): writer.write(kind: 9, coordinator)
        case .state(let view): writer.write(kind: 10, view)
        case .list(let images, let next): writer.write(kind: 11, images, next)
        case .uploads(let uploads, let next): writer.write(kind: 12, uploads, next)
        case .overQuota: writer.write(byte: 13)
        case .roomNotFound: writer.write(byte: 14)
        case .roomClosed: writer.write(byte: 15)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 0: self = .made
        case 1: self = .exists
        case 2: self = .absent
        case 3: self = .taken(try reader.read())
        case 4: self = .added(try reader.read())
        case 5: self = .superseded
        case 6: self = .otherEpoch(try reader.read())
        case 7: self = .noted
        case 8: self = .removed
        case 9: self = .appointed(try reader.read())
        case 10: self = .state(try reader.read())
        case 11: self = .list(try reader.read(), next: try reader.read())
        case 12: self = .uploads(try reader.read(), next: try reader.read())
        case 13: self = .overQuota
        case 14: self = .roomNotFound
        case 15: self = .roomClosed
        default: throw .malformed
        }
    }
}

/// A node's exclusive right to add pieces to an image. It lasts until the next lease is granted.
public struct UploadLease: Wire {
    /// Greater than the number of every earlier lease.
    public var number: UInt64
    /// The offset at which the next piece must begin.
    public var start: UInt64
    /// The total length of the image in bytes.
    public var length: UInt64
    /// The coordinator's epoch.
    public var epoch: UInt64

    package init(number: UInt64, start: UInt64, length: UInt64, epoch: UInt64) {
        self.number = number
        self.start = start
        self.length = length
        self.epoch = epoch
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: number, start, length, epoch)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init)
    }
}

/// The coordinator of uploads.
public struct Coordinator: Wire {
    public var node: NodeID
    /// Increases with each log entry that appoints a coordinator.
    public var epoch: UInt64

    package init(node: NodeID, epoch: UInt64) {
        self.node = node
        self.epoch = epoch
    }

    public func write(to writer: inout ByteWriter) { writer.write(fields: node, epoch) }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(node: try reader.read(), epoch: try reader.read())
    }
}

/// The properties and progress of one image.
public struct ImageView: Wire {
    /// The total length in bytes.
    public var length: UInt64
    /// The number of safe bytes.
    public var offset: UInt64
    /// The file name that the client gave.
    public var name: String
    /// The client's `Upload-Metadata`, unchanged.
    public var metadata: String
    /// When the upload began, for display.
    public var at: WallTime
    /// A digest of the content, for the `ETag`; 0 until the image is complete.
    public var tag: UInt64
    /// The time until a stalled upload is removed; nil if the image is complete.
    public var left: Interval?

    /// True if all bytes are safe.
    public var isComplete: Bool { offset == length }

    package init(_ new: NewImage, offset: UInt64, tag: UInt64, left: Interval?) {
        length = new.length
        self.offset = offset
        name = new.name
        metadata = new.metadata
        at = new.at
        self.tag = tag
        self.left = left
    }

    init(_ image: Image, at stamp: ClusterTime) {
        let new = NewImage(
            length: image.length, name: image.name, metadata: image.metadata, at: image.at)
        let left = image.expiresAt.map { max(.zero, $0 - stamp) }
        self.init(new, offset: image.offset, tag: image.tag, left: left)
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: length, offset, name, metadata, at, tag, left)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        length = try reader.read()
        offset = try reader.read()
        name = try reader.read()
        metadata = try reader.read()
        at = try reader.read()
        tag = try reader.read()
        left = try reader.read()
    }
}

extension ServiceMessage {
    public static func image(_ id: String, _ command: ImageCommand) -> ServiceMessage {
        ServiceMessage(Images.self, id, command: command)
    }

    /// A query about the image with this id, or a list that starts at this id.
    public static func images(_ query: ImageQuery, _ id: String) -> ServiceMessage {
        ServiceMessage(Images.self, id, query: ImageLookup(query))
    }

    /// A list of one caller's images that starts at this id.
    public static func images(of owner: String, onlyUnfinished: Bool = false, from id: String)
        -> ServiceMessage
    {
        let lookup = ImageLookup(onlyUnfinished ? .uploads : .list, owner: owner)
        return ServiceMessage(Images.self, id, query: lookup)
    }

    /// A list of one room's attachments that starts at this id.
    public static func images(in room: UniqueID, onlyUnfinished: Bool = false, from id: String)
        -> ServiceMessage
    {
        let lookup = ImageLookup(onlyUnfinished ? .uploads : .list, room: room)
        return ServiceMessage(Images.self, id, query: lookup)
    }
}
