/// The replicated state of images, which clients upload in pieces. The content is in files on the nodes' disks.
///
/// ```
/// ann makes image 3f2a of 5 MB                ──► made
/// node 2 takes the upload lease               ──► lease 88, from byte 0
/// 1 MB is on the disks of nodes 1 and 2       ──► added: 1 MB are safe
/// the connection breaks; she is at node 3 now ──► lease 95, from 1 MB; node 2 is fenced off
/// ```
///
/// A piece is *safe* when a majority has it on disk and an `add` entry in the log records that.
/// Each such entry carries the coordinator's epoch. If another coordinator has been appointed
/// since, the entry is rejected and the node retries.
///
/// An image may be attached to a room. The entry that deletes the room only marks it, which hides
/// all of its images; they are then removed in slices, like expired uploads.
///
/// An image's ID is not derived from an idempotency key, because a delayed `POST` could then bring
/// back a deleted image.
public struct Images: Service {
    package private(set) var table = ExpiringTable<Image>()
    /// The coordinator appointed by the log.
    public private(set) var coordinator: Coordinator?
    package private(set) var space = ImageSpace()
    /// The safe bytes of all images.
    package private(set) var storedLength = 0
    /// How many images are complete, and how many of those each node has. Empty images have no file
    /// and are not counted.
    private(set) var completeCount = 0
    private(set) var heldCounts = SortedMap<NodeID, Int>()
    /// The ids of the unfinished uploads.
    private(set) var unfinished = OrderedMap<TextKey, Nothing>()
    /// The ids of the other images, so that a list need not skip the uploads.
    private(set) var complete = OrderedMap<TextKey, Nothing>()
    /// The ids of each caller's images, and of each room's.
    private(set) var byOwner = OrderedMap<Pair<TextKey, TextKey>, Nothing>()
    private(set) var byRoom = OrderedMap<Pair<UniqueID, TextKey>, Nothing>()
    /// The deleted rooms that still have images in `table`, and when they were deleted.
    private(set) var deletedRooms = OrderedMap<UniqueID, ClusterTime>()
    private var listLimit = StateLimits().imagesPerPage

    public static let number: UInt8 = 7
    public static let name = "image"
    /// The maximum length of an image: 64 GiB.
    public static let maxLength: UInt64 = 1 << 36
    public static let maxPiecesPerEntry = 64
    /// By default, an upload that makes no progress for this long is removed.
    public static let uploadExpiry = StateLimits().uploadExpiry

    public init() {}

    public mutating func configure(_ limits: StateLimits) { listLimit = limits.imagesPerPage }

    /// How many images there are, including unfinished ones.
    public var count: Int { table.count }
    /// Estimated memory use.
    public var byteCount: Int { table.byteCount }
    /// Nil as soon as the image's room is deleted.
    public subscript(id: String) -> Image? {
        table[TextKey(id)].flatMap { isInDeletedRoom($0) ? nil : $0 }
    }
    /// How many bytes of an image are safe.
    public func offset(of id: String) -> UInt64 { self[id]?.offset ?? 0 }
    /// The images, starting at an id.
    package func images(from id: TextKey) -> OrderedMap<TextKey, Image>.Iterator {
        table.values.elements(from: id)
    }

    /// Checks the id and the bounds of lengths and names.
    public static func validate(_ command: ImageCommand, for id: String) throws(FieldError) {
        switch command {
        case .make(let new), .makeWithin(let new, _), .makeFor(let new, _, _),
            .begin(let new, _, _):
            try ensure(isFileName(id), "id must have 1 to 64 letters, digits and hyphens")
            try ensure("Upload-Length", new.length, in: 0...maxLength)
            try ensure("filename", bytes: new.name.utf8.count, atMost: 1_024)
            try ensure("Upload-Metadata", bytes: new.metadata.utf8.count, atMost: 4_096)
        case .add(let pieces):
            guard (1...maxPiecesPerEntry).contains(pieces.pieces.count),
                pieces.pieces.allSatisfy({
                    (1...maxLength).contains($0.length) && $0.hash.count == PieceList.hashBytes
                })
            else { throw .nodesOnly }
        case .take, .hold, .lose, .remove, .appoint, .reserve: break
        }
    }

    /// Clients may only create and remove images; the other commands come from nodes. The metadata
    /// must be well formed, because it is returned in a header.
    public static func checkAdmission(_ command: ImageCommand, for id: String) throws(FieldError) {
        guard command != .remove else { return }
        guard let new = command.newImage, command.owner == nil else { throw .nodesOnly }
        try ensure(
            NewImage.values(inMetadata: new.metadata) != nil,
            "Upload-Metadata must be a list of names with values in Base64")
        try ensure(!new.hasInvalidRoom, "parley-room must be the ID of a room")
        try ensure(new.user.map(TextRules.isName) ?? true, "parley-user must be the name of a user")
    }

    /// The id becomes part of a file name, so it may contain only letters, digits and hyphens.
    private static func isFileName(_ id: String) -> Bool {
        (1...64).contains(id.utf8.count)
            && id.utf8.allSatisfy { byte in
                switch byte {
                case 0x30...0x39, 0x41...0x5A, 0x61...0x7A, 0x2D: true
                default: false
                }
            }
    }

    public static func isSuccess(_ answer: ImageAnswer) -> Bool {
        switch answer {
        case .made, .taken, .added, .noted, .removed, .appointed: true
        case .absent, .exists, .superseded, .otherEpoch, .state, .list, .uploads: false
        case .overQuota, .roomNotFound, .roomClosed: false
        }
    }

    /// Images can be finished and removed even when the state is full.
    public static func traits(of command: ImageCommand) -> CommandTraits {
        CommandTraits(growsState: command.newImage != nil)
    }

    /// A lease and an epoch are numbered by their entry, so two must not be granted in one.
    public static func entrySharing(of command: ImageCommand) -> EntrySharing {
        if case .appoint = command { .never } else { .oncePerKey }
    }

    public static var rollsBackSingleCommand: Bool { false }

    /// Each attempt to begin an upload has an ID and a time of its own.
    public static func identity(of command: ServiceMessage) -> ServiceMessage {
        guard case .begin(var new, _, _)? = command.command(to: Images.self) else { return command }
        new.at = WallTime(milliseconds: 0)
        return .image("", .begin(new))
    }

    // MARK: - Commands

    /// Changes one image, or appoints the coordinator. `ServiceTable` has checked the room of a new
    /// image.
    public mutating func apply(
        _ command: ImageCommand, to id: String, _ entry: inout AppliedEntry
    ) throws(Refusal) -> Reply<ImageAnswer> {
        guard Images.isValid(command, for: id) else { throw .malformed }
        if case .appoint(let node) = command {
            let new = Coordinator(node: node, epoch: entry.fence)
            coordinator = new
            return .done(.appointed(new))
        }
        let key = TextKey(id)
        if let new = command.newImage { return .done(try create(new, key, command, &entry)) }
        guard self[id] != nil else { return .done(.absent) }
        if case .remove = command {
            set(key, nil)
            entry.hasErased = true
            return .done(.removed)
        }
        if case .reserve(let through, let quota) = command {
            return .done(reserve(key, through: through, within: quota))
        }
        let coordinator = coordinator
        updateCounts(key, by: -1)
        let answer = table.update(key) { Images.change(&$0, command, coordinator, entry) }
        updateCounts(key, by: 1)
        if case .added? = answer { reportIfComplete(key, &entry) }
        return .done(answer ?? .absent)
    }

    private mutating func create(
        _ new: NewImage, _ key: TextKey, _ command: ImageCommand, _ entry: inout AppliedEntry
    ) throws(Refusal) -> ImageAnswer {
        let takesLease = if case .begin = command { true } else { false }
        guard table[key] == nil else { return .exists }
        let owner = command.owner ?? entry.caller
        if let quota = command.quota,
            !space.hasRoom(forUpload: new.length, of: owner, within: quota)
        {
            return .overQuota
        }
        var image = Image(
            new, expiresAt: new.length == 0 ? nil : entry.calendarTime + entry.limits.uploadExpiry)
        image.owner = owner
        if let quota = command.quota, entry.version.supports(.gradualReservations),
            !space.reservesAtOnce(new.length, stored: storedLength, within: quota)
        {
            image.unreserved = new.length
        }
        if !entry.replays(.unattachedImages) { image.room = new.room }
        let answer =
            takesLease && !image.isComplete
            ? Images.change(&image, .take, coordinator, entry) : .made
        set(key, image)
        reportIfComplete(key, &entry)
        return answer
    }

    /// `ServiceTable` adds what chat knows about the room.
    private func reportIfComplete(_ key: TextKey, _ entry: inout AppliedEntry) {
        guard entry.reportsAllRoomChanges, let image = table[key], image.isComplete else { return }
        let upload = FinishedUpload(
            id: key.text, name: image.name, length: image.length, owner: image.owner)
        let change = RoomChange(upload, in: image.room)
        entry.report(change.kind) { change }
    }

    private mutating func reserve(_ key: TextKey, through: UInt64, within quota: UInt64?)
        -> ImageAnswer
    {
        // The bytes may be those of an earlier image with this id.
        guard var image = table[key], through <= image.length else { return .absent }
        guard let reserved = space.reservation(of: image, for: through, within: quota) else {
            return .overQuota
        }
        image.unreserved = image.length - reserved
        set(key, image)
        return .noted
    }

    private static func change(
        _ image: inout Image, _ command: ImageCommand, _ coordinator: Coordinator?,
        _ entry: AppliedEntry
    ) -> ImageAnswer {
        switch command {
        case .take:
            guard !image.isComplete else { return .state(ImageView(image, at: entry.calendarTime)) }
            image.lease = entry.fence
            image.expiresAt = entry.calendarTime + entry.limits.uploadExpiry
            return .taken(
                UploadLease(
                    number: image.lease, start: image.offset, length: image.length,
                    epoch: coordinator?.epoch ?? 0))
        case .add(let new):
            guard new.lease == image.lease else { return .superseded }
            guard let coordinator, new.epoch == coordinator.epoch else {
                return .otherEpoch(coordinator?.epoch ?? 0)
            }
            // The membership may have changed since the node counted the holders. If they are no
            // longer a majority, the node must recount.
            let holders = entry.members.count { new.holders.contains($0.id) }
            guard entry.replays(.uncountedHolders) || holders > entry.members.count / 2
            else { return .otherEpoch(coordinator.epoch) }
            guard new.start == image.offset,
                new.pieces.reduce(image.offset, { $0 + $1.length }) <= image.reserved
            else { return .superseded }
            image.append(new.pieces)
            for holder in new.holders { image.holders[holder] = image.offset }
            image.expiresAt =
                image.isComplete ? nil : entry.calendarTime + entry.limits.uploadExpiry
            return .added(image.offset)
        case .hold(let node, let through):
            image.holders[node] = max(image.holders[node] ?? 0, min(through, image.offset))
            return .noted
        case .lose(let node, let from):
            if let held = image.holders[node] { image.holders[node] = min(held, from) }
            return .noted
        case .make, .makeWithin, .makeFor, .begin, .remove, .appoint, .reserve:
            preconditionFailure("\(command) does not modify an existing image")
        }
    }

    private mutating func set(_ key: TextKey, _ image: Image?) {
        if let old = table[key] {
            space.release(old)
            if image == nil { removeFromIndexes(key, old) }
        }
        if let image {
            if let owner = image.owner { byOwner[Pair(TextKey(owner), key)] = Nothing() }
            if let room = image.room { byRoom[Pair(room, key)] = Nothing() }
            space.charge(image)
        }
        updateCounts(key, by: -1)
        table.set(key, image)
        updateCounts(key, by: 1)
    }

    private mutating func removeFromIndexes(_ key: TextKey, _ image: Image) {
        if let owner = image.owner { byOwner[Pair(TextKey(owner), key)] = nil }
        guard let room = image.room else { return }
        byRoom[Pair(room, key)] = nil
        if firstImage(of: room) == nil { deletedRooms[room] = nil }
    }

    /// Updates the counts of complete and unfinished images. Call with -1 before and 1 after each
    /// change to an image.
    private mutating func updateCounts(_ key: TextKey, by change: Int) {
        storedLength += change * (table.values.read(key) { Int($0.offset) } ?? 0)
        let isComplete = table.values.read(key) { $0.isComplete }
        if change > 0, (isComplete == false) != unfinished.contains(key) {
            unfinished[key] = isComplete == false ? Nothing() : nil
        }
        if change > 0 { complete[key] = isComplete == true ? Nothing() : nil }
        let holders = table.values.read(key) { image in
            image.isComplete && image.length > 0 ? image.holders(of: image.length) : nil
        }
        guard let holders = holders ?? nil else { return }
        completeCount += change
        for holder in holders {
            let count = (heldCounts[holder] ?? 0) + change
            heldCounts[holder] = count == 0 ? nil : count
        }
    }

    // MARK: - Rooms and expiry

    /// Hides the images of a deleted room.
    public mutating func react(to change: RoomChange, _ entry: inout AppliedEntry) {
        guard change.kind == .roomDeleted, firstImage(of: change.room) != nil else { return }
        deletedRooms[change.room] = entry.calendarTime
        entry.work += Work.item
    }

    private func isInDeletedRoom(_ image: Image) -> Bool {
        image.room.map(deletedRooms.contains) ?? false
    }

    func firstImage(of room: UniqueID) -> TextKey? {
        var images = byRoom.elements(from: Pair(room, TextKey("")))
        return images.next().flatMap { $0.key.first == room ? $0.key.second : nil }
    }

    /// `Upload-Expires` is a date.
    public static var countsDowntime: Bool { true }

    /// When the next stalled upload, or the next image of a deleted room, is removed.
    public var nextExpiry: ClusterTime? { earliest(table.nextExpiry, deletedRooms.first?.value) }

    /// Removes stalled uploads, then images of deleted rooms.
    public mutating func expire(_ entry: inout AppliedEntry) {
        let limit = entry.limits.expiriesPerEntry
        let stalled = table.expire(through: entry.calendarTime, limit: limit)
        for (key, image) in stalled {
            space.release(image)
            removeFromIndexes(key, image)
            storedLength -= Int(image.offset)
            unfinished.removeValue(forKey: key)
            entry.work += Work.item
            entry.changed.append(ServiceKey(Images.number, key))
        }
        for _ in stalled.count..<limit {
            guard let room = deletedRooms.first?.key, let key = firstImage(of: room) else { break }
            set(key, nil)
            entry.hasErased = true
            entry.work += Work.item
            entry.changed.append(ServiceKey(Images.number, key))
        }
    }

    /// Does at once what `expire` does in slices. Only for a copy of the state.
    package mutating func removeImagesOfDeletedRooms() {
        while let room = deletedRooms.first?.key, let key = firstImage(of: room) { set(key, nil) }
    }

    // MARK: - Members

    /// The unfinished uploads, starting at an id.
    package func uploads(from id: TextKey) -> OrderedMap<TextKey, Nothing>.Iterator {
        unfinished.elements(from: id)
    }

    /// The complete images that a member lacks.
    public func missing(at member: NodeID) -> [String] {
        table.values.filter { _, image in
            image.isComplete && image.holders[member] ?? 0 < image.length
        }.map(\.key.text)
    }

    /// How many complete images a member lacks, in constant time.
    public func missingCount(at member: NodeID) -> Int { completeCount - (heldCounts[member] ?? 0) }

    /// How many images each member has to fetch: complete images, and uploads whose safe bytes are
    /// not on a majority.
    package func missingCounts(among members: [NodeID]) -> [(id: NodeID, count: Int)] {
        let underReplicated = unfinished.compactMap { table[$0.key] }
            .filter { !$0.isHeld(by: members) }
        return members.map { member in
            let uploads = underReplicated.count { $0.holders[member] ?? 0 < $0.offset }
            return (member, missingCount(at: member) + uploads)
        }
    }

    /// The images of which a member has at least a part.
    package func held(by member: NodeID) -> [String] {
        table.values.filter { $0.value.holders[member] ?? 0 > 0 }.map(\.key.text)
    }

    /// For a cluster restored from a backup: keeps only the images whose files exist, and records
    /// that all of `nodes` have them.
    package mutating func keep(_ ids: Set<String>, at nodes: [NodeID]) {
        coordinator = nil
        for (key, image) in table.values {
            guard ids.contains(key.text), !isInDeletedRoom(image) else {
                set(key, nil)
                continue
            }
            var kept = image
            kept.holders = SortedMap()
            for node in nodes { kept.holders[node] = image.length }
            set(key, kept)
        }
    }

    // MARK: - Queries

    public static func isList(_ lookup: ImageLookup) -> Bool { lookup.query != .state }

    public func answer(_ lookup: ImageLookup, of id: String, at time: ClusterTime) -> ImageAnswer {
        switch lookup.query {
        case .state: return self[id].map { .state(ImageView($0, at: time)) } ?? .absent
        case .list:
            let (images, next) = page(of: lookup, from: TextKey(id))
            let list = images.map { id, image in
                NamedImage(
                    id: id, name: image.name, length: image.length, at: image.at,
                    isComplete: image.isComplete, owner: image.owner, room: image.room)
            }
            return .list(list, next: next)
        case .uploads:
            let (images, next) = page(of: lookup, from: TextKey(id))
            let list = images.filter { !$0.image.isComplete }.map { id, image in
                NamedUpload(
                    id: id, view: ImageView(image, at: time),
                    holders: image.holders(of: image.offset), owner: image.owner, room: image.room)
            }
            return .uploads(list, next: next)
        }
    }

    /// Images that are left out count toward the size of the page, which bounds its cost.
    private func page(of lookup: ImageLookup, from start: TextKey)
        -> (images: [(id: String, image: Image)], next: String?)
    {
        var found: [String] = []
        func find<Group>(_ group: Group, in index: OrderedMap<Pair<Group, TextKey>, Nothing>) {
            for (key, _) in index.elements(from: Pair(group, start)) {
                guard key.first == group, found.count <= listLimit else { break }
                found.append(key.second.text)
            }
        }
        if let owner = lookup.owner {
            find(TextKey(owner), in: byOwner)
        } else if let room = lookup.room {
            find(room, in: byRoom)
        } else {
            for (key, _) in (lookup.query == .list ? complete : unfinished).elements(from: start) {
                guard found.count <= listLimit else { break }
                found.append(key.text)
            }
        }
        let next = found.count > listLimit ? found.removeLast() : nil
        return (found.compactMap { id in self[id].map { (id, $0) } }, next)
    }

    // MARK: - Snapshots

    /// Writes the coordinator, then one image at a time, then the deleted rooms.
    public struct Parts: SnapshotParts {
        fileprivate var coordinator: Coordinator?
        fileprivate var images: OrderedMap<TextKey, Image>.Iterator
        fileprivate var deletedRooms: OrderedMap<UniqueID, ClusterTime>.Iterator
        /// The owner of the image that was written last. Images have owners from cluster version 11 on.
        fileprivate var pendingOwner: String?
        fileprivate var pendingRoom: UniqueID?
        fileprivate var pendingUnreserved: UInt64?

        public mutating func writeNext(to writer: inout SnapshotWriter) -> Bool {
            if let first = coordinator.take() {
                writer.item { $0.write(kind: 2, first) }
            } else if let owner = pendingOwner.take() {
                writer.item { $0.write(kind: 3, owner) }
            } else if let room = pendingRoom.take() {
                writer.item { $0.write(kind: 4, room) }
            } else if let unreserved = pendingUnreserved.take() {
                writer.item { $0.write(kind: 6, unreserved) }
            } else if let (key, image) = images.next() {
                writer.item { $0.write(kind: 1, key.text, image) }
                pendingOwner = image.owner
                pendingRoom = image.room
                pendingUnreserved = image.unreserved > 0 ? image.unreserved : nil
            } else if let (room, stamp) = deletedRooms.next() {
                writer.item { $0.write(kind: 5, room, stamp) }
            } else {
                return false
            }
            return true
        }
    }

    public func makeParts() -> Parts {
        Parts(
            coordinator: coordinator, images: table.values.makeIterator(),
            deletedRooms: deletedRooms.makeIterator())
    }

    /// Restores the coordinator, the next image, a separate part of the previous image, or a
    /// deleted room.
    public mutating func restore(
        _ kind: UInt8, from reader: inout SnapshotReader, at stamp: ClusterTime
    ) throws(DecodeError) {
        if kind == 2 {
            coordinator = try Coordinator(from: &reader.stream)
        } else if kind == 3 {
            guard case (let key, var image)? = table.values.last, image.owner == nil,
                image.length <= Images.maxLength
            else { throw .malformed }
            image.owner = try reader.stream.string()
            set(key, image)
        } else if kind == 4 {
            guard case (let key, var image)? = table.values.last, image.room == nil,
                image.length <= Images.maxLength
            else { throw .malformed }
            image.room = try UniqueID(from: &reader.stream)
            set(key, image)
        } else if kind == 5 {
            let room: UniqueID = try reader.stream.read()
            let deletedAt: ClusterTime = try reader.stream.read()
            guard firstImage(of: room) != nil else { throw .malformed }
            deletedRooms[room] = deletedAt
        } else if kind == 6 {
            guard case (let key, var image)? = table.values.last, image.unreserved == 0
            else { throw .malformed }
            image.unreserved = try reader.stream.read()
            guard image.unreserved <= image.length - image.offset else { throw .malformed }
            set(key, image)
        } else {
            try table.restore(kind, from: &reader)
            guard let (key, image) = table.values.last else { return }
            space.charge(image)
            updateCounts(key, by: 1)
        }
    }
}
