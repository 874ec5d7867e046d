/// Writes what a room has gained since cluster version 13, as snapshot parts that follow the room.
///
/// A room that uses none of it has no such parts, so its snapshot is the same as in earlier
/// versions. Each item is a part of its own, which keeps the steps of a snapshot short.
struct RoomSupplement: Sendable {
    /// In the order of writing. The numbers continue those of `Chat`'s other parts.
    enum Part: UInt8 {
        case revision = 5
        case change
        case privacy
        case user
        case readPosition
        case role = 12
        case closure
        /// Follows the changes.
        case revisionPage
        /// Precedes all others.
        case data
        /// Follows the revision pages.
        case deletedPage
        case restriction = 17
        case restrictionRecords
        /// These two follow all others.
        case personal
        case deletionIfPersonal
    }

    private var data: [UInt8]?
    private var revision: UInt64
    private var changes: OrderedMap<UInt64, MessageChange>.Iterator
    private var revisionPages: OrderedMap<UInt64, [UInt8]>.Iterator
    private var deletedPages: ArraySlice<DeletionIndex.Page>
    private var isPrivate: Bool
    private var users: OrderedMap<TextKey, Nothing>.Iterator
    private var readPositions: OrderedMap<TextKey, UInt64>.Iterator
    private var roles: OrderedMap<TextKey, UserRole>.Iterator
    private var isClosed: Bool
    private var restrictions: OrderedMap<TextKey, Restriction>.Iterator
    private var records: OrderedMap<TextKey, [RestrictionRecord]>.Iterator?
    private var isPersonal: Bool
    private var deletesOnlyIfPersonal: Bool

    init(_ room: Room) {
        data = room.data
        revision = room.history.revision
        changes = room.history.changes.byNumber.makeIterator()
        revisionPages = room.history.revisions.pages.makeIterator()
        deletedPages = room.history.deletions.pages[...]
        isPrivate = room.isPrivate
        users = room.inboxUsers.makeIterator()
        readPositions = room.readPositions.makeIterator()
        roles = room.roles.makeIterator()
        isClosed = room.isClosed
        restrictions = room.restrictions.makeIterator()
        records = room.restrictionRecords?.value.byUser.makeIterator()
        isPersonal = room.isPersonal
        deletesOnlyIfPersonal = room.deletesOnlyIfPersonal
    }

    /// Returns false if no part is left.
    mutating func writeNext(to writer: inout SnapshotWriter) -> Bool {
        if let data = data.take() {
            writer.item { $0.write(kind: Part.data.rawValue, data) }
        } else if revision > 0 {
            writer.item { $0.write(kind: Part.revision.rawValue, revision) }
            revision = 0
        } else if let (number, change) = changes.next() {
            writer.item { $0.write(kind: Part.change.rawValue, number, change) }
        } else if let (_, page) = revisionPages.next() {
            writer.item { $0.write(kind: Part.revisionPage.rawValue, page) }
        } else if let page = deletedPages.popFirst() {
            writer.item { $0.write(kind: Part.deletedPage.rawValue, page.numbers) }
        } else if isPrivate {
            writer.item { $0.write(kind: Part.privacy.rawValue) }
            isPrivate = false
        } else if let (user, _) = users.next() {
            writer.item { $0.write(kind: Part.user.rawValue, user.text) }
        } else if let (user, number) = readPositions.next() {
            writer.item { $0.write(kind: Part.readPosition.rawValue, user.text, number) }
        } else if let (user, role) = roles.next() {
            writer.item { $0.write(kind: Part.role.rawValue, user.text, role) }
        } else if isClosed {
            writer.item { $0.write(kind: Part.closure.rawValue) }
            isClosed = false
        } else if let (user, restriction) = restrictions.next() {
            writer.item { $0.write(kind: Part.restriction.rawValue, user.text, restriction) }
        } else if let (user, own) = records?.next() {
            writer.item { $0.write(kind: Part.restrictionRecords.rawValue, user.text, own) }
        } else if isPersonal {
            writer.item { $0.write(kind: Part.personal.rawValue) }
            isPersonal = false
        } else if deletesOnlyIfPersonal {
            writer.item { $0.write(kind: Part.deletionIfPersonal.rawValue) }
            deletesOnlyIfPersonal = false
        } else {
            return false
        }
        return true
    }
}

extension Rooms {
    /// Restores a part of the last room.
    mutating func restore(
        _ part: RoomSupplement.Part, from reader: inout ByteReader
    ) throws(DecodeError) {
        guard let id = table.last?.key, usersByKey.isEmpty,
            table.read(id, { $0.canBeFollowed(by: part) }) == true
        else { throw .malformed }
        let isValid: Bool?
        switch part {
        case .data:
            let data = try reader.byteString()
            isValid = ChatMessage.isData(data)
            describe(id) { $0.data = data }
        case .revision:
            let revision = try reader.number()
            isValid = change(id) { $0.history.restore(revision: revision) }
        case .change:
            let number = try reader.number()
            let stored = try MessageChange(from: &reader)
            isValid = change(id) { $0.history.restore(stored, of: number) }
        case .revisionPage:
            let page = try reader.byteString()
            isValid = change(id) { $0.history.restore(revisionPage: page) }
        case .deletedPage:
            let page = try [UInt64](from: &reader)
            isValid = change(id) { $0.history.restore(deletedPage: page) }
        case .privacy: return makePrivate(id)
        case .user:
            let user = TextKey(try reader.string())
            isValid = table.read(id) { $0.inboxUsers.last.map { $0.key < user } ?? true }
            addUser(user.text, to: id)
        case .readPosition:
            let user = TextKey(try reader.string())
            let number = try reader.number()
            isValid = table.read(id) { room in
                room.readPositions.last.map { $0.key < user } ?? true && number > 0
                    && number <= History.numberInEpoch(of: room.history.lastSequence)
            }
            change(id) { $0.setReadPosition(number, of: user) }
        case .role:
            let user = TextKey(try reader.string())
            let role = try UserRole(from: &reader)
            isValid = table.read(id) { room in
                role != .editor && room.lists(user.text)
                    && room.roles.lastKey.map { $0 < user } != false
            }
            change(id) { $0.setRole(role, of: user) }
        case .closure: return describe(id) { $0.isClosed = true }
        case .restriction:
            let user = TextKey(try reader.string())
            isValid = table.read(id) { $0.restrictions.lastKey.map { $0 < user } ?? true }
            setRestriction(try Restriction(from: &reader), of: user, in: id)
        case .restrictionRecords:
            let user = TextKey(try reader.string())
            let records: [RestrictionRecord] = try reader.values(limit: 2)
            isValid = table.read(id) { room in
                RestrictionRecords.isValid(records)
                    && room.restrictions[user] == records[0].restriction
                    && room.restrictionRecords?.value.byUser.lastKey.map { $0 < user } ?? true
            }
            setRecords(records, of: user, in: id)
        case .personal: return describe(id) { $0.isPersonal = true }
        case .deletionIfPersonal: return describe(id) { $0.deletesOnlyIfPersonal = true }
        }
        guard isValid == true else { throw .malformed }
    }
}

extension Room {
    /// False if the part would be out of order after those that were restored.
    fileprivate func canBeFollowed(by part: RoomSupplement.Part) -> Bool {
        guard !deletesOnlyIfPersonal else { return false }
        if part == .deletionIfPersonal { return deletion != nil }
        guard !isPersonal else { return false }
        if part == .personal { return host == nil }
        if part == .restrictionRecords { return !restrictions.isEmpty }
        guard host == nil || part == .revision || part == .revisionPage, restrictionRecords == nil,
            !isClosed && restrictions.isEmpty || part == .restriction,
            roles.isEmpty || part == .role || part == .closure
        else {
            return false
        }
        let isEarly = !isPrivate && inboxUsers.isEmpty && readPositions.isEmpty
        switch part {
        case .data:
            return data == nil && history.revision == 0 && canBeFollowed(by: .revision)
        case .revision, .change, .revisionPage: return isEarly && history.deletions.count == 0
        case .deletedPage, .privacy: return isEarly
        case .user: return readPositions.isEmpty
        case .restriction, .restrictionRecords: return !isPrivate
        case .readPosition, .role, .closure, .personal, .deletionIfPersonal: return true
        }
    }
}
