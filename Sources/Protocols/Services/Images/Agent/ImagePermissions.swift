// Who may upload, read and delete an image, by token, owner and the room it is attached to.

extension Images {
    /// With `write own-image*:` a caller may upload images, and read and delete those that it uploaded.
    public static let ownScope = "own-image"
    /// With `read image-by-id*:` a caller may read every image whose id it knows, unless that
    /// is attached to a room. It may not list them.
    public static let byIDScope = "image-by-id"
}

/// Decides which permission an image request requires: the general one, or a narrower one that the
/// caller has.
///
/// The users of a room change, so a node relies on them only once it has caught up. Until then it
/// names a permission that needs no list, and a caller who lacks that one waits.
package struct ImagePermissions {
    let access: Access
    let images: Images
    let rooms: Rooms
    let revocations: Revocations
    /// The node has applied everything that was committed when the request arrived.
    let isCaughtUp: Bool
    /// A decision depends on something that this node may not know yet, or on a missing room.
    package private(set) var hasUnknownRoom = false
    /// The room takes no attachment from the user for whom the caller acts, whatever its own rights.
    package private(set) var isUserRefused = false

    static let ownImages = Permission(Images.ownScope, nil, isWrite: true)
    private static let byID = Permission(Images.byIDScope, nil, isWrite: false)

    package init(_ access: Access, _ state: ReplicatedState, isCaughtUp: Bool) {
        self.access = access
        images = state.images
        rooms = state.rooms
        revocations = state.revocations
        self.isCaughtUp = isCaughtUp
    }

    /// For a client whose transfer has begun, so that the node has caught up; nil if the node
    /// requires no tokens.
    package init?(of connection: ConnectionID, _ node: AgentContext) {
        guard node.configuration.access == .closed, let access = node.clients.access(of: connection)
        else { return nil }
        self.init(access, node.state, isCaughtUp: true)
    }

    /// The permission for a command or query to `Images`. `general` is sufficient, except to attach
    /// an image to a room.
    package mutating func permission(for message: ServiceMessage, general: Permission) -> Permission
    {
        guard let id = general.name else {
            guard !access.allows(general), message.isQuery,
                let room = (try? ImageLookup(decoding: message.body))?.room
            else { return general }
            return moderation(of: room, isWrite: false)
        }
        let hasOwnImages = access.allows(Self.ownImages)
        if let new = message.command(to: Images.self)?.newImage {
            let upload = hasOwnImages && !access.allows(general) ? Self.ownImages : general
            guard let room = new.room, access.allows(upload) else { return upload }
            guard let user = access.otherUser(new.user) else { return permission(toAttachTo: room) }
            if !isCaughtUp || rooms.table.read(room, { $0.name }) == nil { hasUnknownRoom = true }
            if !isCaughtUp || permission(to: .write, in: room, as: user) == nil {
                isUserRefused = true
            }
            return upload
        }
        let mayModerate = access.write.contains { $0.kind == Permission.moderate }
        guard !access.allows(general), message.isQuery || hasOwnImages || mayModerate else {
            return general
        }
        let image = images[id]
        guard isCaughtUp || image != nil && image?.room == nil else {
            hasUnknownRoom = true
            return general
        }
        if let image, let room = image.room {
            if message.isQuery { return permission(toRead: id, in: room) ?? general }
            if case let moderation = moderation(of: room, isWrite: true), access.allows(moderation)
            {
                return moderation
            }
            let mayDelete = hasOwnImages && (!image.isComplete || mayDeleteOwn(id, in: room))
            return isOwner(of: id) && mayDelete ? Self.ownImages : general
        }
        // A moderator who repeats a deletion may learn that the image is gone.
        if image == nil, !message.isQuery, !hasOwnImages,
            let scope = access.write.first(where: { $0.kind == Permission.moderate })
        {
            return Permission(scope.kind, scope.name, isWrite: true)
        }
        if message.isQuery, access.allows(Self.byID) { return Self.byID }
        return hasOwnImages && isOwner(of: id) ? Self.ownImages : general
    }

    /// The user for whom an image was uploaded, if the caller is a backend that may act for them.
    package func actingUser(for id: String) -> String? {
        guard access.mayActForOthers, let image = images[id],
            let user = access.otherUser(image.namedUser),
            image.isOwned(by: access.callerKey(of: user))
        else { return nil }
        return access.allows(Permission(Permission.user, user, isWrite: true)) ? user : nil
    }

    /// Also true if there is no such image, which the caller may learn.
    private func isOwner(of id: String) -> Bool {
        images[id]?.isOwned(by: access.callerKey) != false || actingUser(for: id) != nil
    }

    private func permission(toRead id: String, in room: UniqueID) -> Permission? {
        permission(to: .read, in: room) ?? permission(to: .read, in: room, as: actingUser(for: id))
    }

    private mutating func permission(toAttachTo room: UniqueID) -> Permission {
        if isCaughtUp, let granted = permission(to: .write, in: room) { return granted }
        if !isCaughtUp { hasUnknownRoom = true }
        return moderation(of: room, isWrite: true)
    }

    private mutating func moderation(of room: UniqueID, isWrite: Bool) -> Permission {
        let name = rooms.table.read(room) { $0.name }
        if name == nil { hasUnknownRoom = true }
        return Permission(Permission.moderate, name, isWrite: isWrite)
    }

    /// A permission of the caller with which it may read the room or post in it; nil if it may not.
    private func permission(to use: RoomAuthorizer.Use, in room: UniqueID, as user: String? = nil)
        -> Permission?
    {
        let decision = decide(use, in: room, as: user)
        let requester = decision.requester
        let isAllowed =
            use == .read ? rooms.mayRead(room, as: requester) : rooms.mayPost(room, as: requester)
        guard isAllowed || requester.role == .moderator,
            decision.permissions.allSatisfy(access.allows)
        else { return nil }
        // Being on the list of a private room takes only the token's own user.
        return decision.permissions.first ?? Permission(Permission.user, access.user, isWrite: true)
    }

    /// The rule for a user's own messages.
    private func mayDeleteOwn(_ id: String, in room: UniqueID) -> Bool {
        let user = actingUser(for: id)
        return permission(to: .write, in: room, as: user) != nil
            && rooms.table.read(room) { $0.role(of: user ?? access.user) } == .editor
    }

    private func decide(_ use: RoomAuthorizer.Use, in room: UniqueID, as user: String?)
        -> RoomAuthorizer.Decision
    {
        RoomAuthorizer(access, mode: .closed, isCaughtUp: true)
            .decide(use, of: room, as: user, in: rooms)
    }

    /// The permission to upload bytes. If the image is not known here yet, `ImageAgent` checks its
    /// owner when the lease is granted: the bytes follow immediately, so the request cannot wait.
    /// It always checks the room then.
    package func permission(toAppendTo id: String) -> Permission {
        let general = Permission(Images.scope, id, isWrite: true)
        guard !access.allows(general), access.allows(Self.ownImages) else { return general }
        return isOwner(of: id) ? Self.ownImages : general
    }

    /// The caller, if it may change this image only as its owner.
    package func requiredOwner(of id: String) -> TextKey? {
        access.allows(Permission(Images.scope, id, isWrite: true)) ? nil : access.callerKey
    }

    /// False if the image is attached to a room that does not let the caller read it.
    package func mayDownload(_ id: String) -> Bool {
        guard let room = images[id]?.room else { return true }
        return access.allows(Permission(Images.scope, id, isWrite: false))
            || permission(toRead: id, in: room) != nil
    }

    /// Why the caller may not send the next bytes of its upload, if at all.
    package func refusal(ofUpload id: String) -> Rejection? {
        let user = actingUser(for: id)
        if let user, revocations.isWhollyRevoked(user, for: access) {
            return .error(.userRevoked)
        }
        guard let room = images[id]?.room, permission(to: .write, in: room, as: user) == nil
        else { return nil }
        return obstacle(toImage: id, new: nil).map { .explained(.forbidden, $0) }
            ?? .error(.forbidden)
    }

    /// Why a room that the token covers refuses a request about an attachment; nil if the reason is
    /// the token.
    package func obstacle(to request: ClientRequest) -> FailureCause? {
        switch request {
        case .service(let sent, _):
            guard let message = sent.imageRequest else { return nil }
            return obstacle(toImage: message.key, new: message.command(to: Images.self)?.newImage)
        case .images(.append(let id, _, _, _, _)), .images(.appendFirst(let id, _, _)):
            return obstacle(toImage: id, new: nil)
        default: return nil
        }
    }

    private func obstacle(toImage id: String, new: NewImage?) -> FailureCause? {
        guard let room = new?.room ?? images[id]?.room else { return nil }
        let user = access.otherUser(new?.user) ?? actingUser(for: id)
        let decision = decide(.read, in: room, as: user)
        guard decision.permissions.allSatisfy(access.allows) else { return nil }
        if let failure = rooms.failure(for: decision.requester, in: room) {
            let isNamed = failure == .banned || failure == .unauthorized && user != nil
            return isNamed ? FailureCause(like: RequestError(failure)) : nil
        }
        guard access.allows(permission(toAppendTo: id)) else { return nil }
        switch rooms.failure(ofPostBy: decision.requester, in: room) {
        case .invalidState?: return FailureCause(.closedRoom)
        case .unauthorized?: return FailureCause("The user's role in this room is reader")
        case .muted?: return FailureCause(like: .muted)
        default: return nil
        }
    }
}

extension ServiceMessage {
    /// This message if it is about images, or the only command of a batch that is. A command with an
    /// idempotency key travels that way.
    package var imageRequest: ServiceMessage? {
        if service == Images.number { return self }
        // The count and the first command's service. Other batches are not worth decoding.
        return service == Batch.service && body.starts(with: [1, Images.number])
            ? batch?.commands.first : nil
    }
}

extension FailureCause {
    fileprivate init(like error: RequestError) {
        self.init("\(error.roomExplanation)", name: error.cause)
    }
}
