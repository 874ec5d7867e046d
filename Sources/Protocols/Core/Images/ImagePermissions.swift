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
    /// The node has applied everything that was committed when the request arrived.
    let isCaughtUp: Bool
    /// A decision depends on something that this node may not know yet, or on a missing room.
    package private(set) var hasUnknownRoom = false

    static let ownImages = Permission(Images.ownScope, nil, isWrite: true)
    private static let byID = Permission(Images.byIDScope, nil, isWrite: false)

    package init(_ access: Access, _ state: ReplicatedState, isCaughtUp: Bool) {
        self.access = access
        (images, rooms) = (state.images, state.rooms)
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
            return permission(toAttachTo: room)
        }
        let mayModerate = access.write.contains { $0.kind == ChatRequest.moderationScope }
        guard !access.allows(general), message.isQuery || hasOwnImages || mayModerate else {
            return general
        }
        let image = images[id]
        guard isCaughtUp || image != nil && image?.room == nil else {
            hasUnknownRoom = true
            return general
        }
        if let image, let room = image.room {
            if message.isQuery { return permission(to: .read, in: room) ?? general }
            if case let moderation = moderation(of: room, isWrite: true), access.allows(moderation)
            {
                return moderation
            }
            let mayDelete = hasOwnImages && (!image.isComplete || mayDeleteOwn(in: room))
            return image.isOwned(by: access.callerKey) && mayDelete ? Self.ownImages : general
        }
        // A moderator who repeats a deletion may learn that the image is gone.
        if image == nil, !message.isQuery, !hasOwnImages,
            let scope = access.write.first(where: { $0.kind == ChatRequest.moderationScope })
        {
            return Permission(scope.kind, scope.name, isWrite: true)
        }
        if message.isQuery, access.allows(Self.byID) { return Self.byID }
        // The caller may learn that there is no such image.
        let isOwner = image?.isOwned(by: access.callerKey) ?? true
        return hasOwnImages && isOwner ? Self.ownImages : general
    }

    private mutating func permission(toAttachTo room: UniqueID) -> Permission {
        if isCaughtUp, let granted = permission(to: .write, in: room) { return granted }
        if !isCaughtUp { hasUnknownRoom = true }
        return moderation(of: room, isWrite: true)
    }

    private mutating func moderation(of room: UniqueID, isWrite: Bool) -> Permission {
        let name = rooms.table.read(room) { $0.name }
        if name == nil { hasUnknownRoom = true }
        return Permission(ChatRequest.moderationScope, name, isWrite: isWrite)
    }

    /// A permission of the caller with which it may read the room or post in it; nil if it may not.
    private func permission(to use: RoomAuthorizer.Use, in room: UniqueID) -> Permission? {
        let decision = decide(use, in: room)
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
    private func mayDeleteOwn(in room: UniqueID) -> Bool {
        permission(to: .write, in: room) != nil
            && rooms.table.read(room) { $0.role(of: access.user) } == .editor
    }

    private func decide(_ use: RoomAuthorizer.Use, in room: UniqueID) -> RoomAuthorizer.Decision {
        RoomAuthorizer(access, mode: .closed, isCaughtUp: true)
            .decide(use, of: room, as: nil, in: rooms)
    }

    /// The permission to upload bytes. If the image is not known here yet, `ImageAgent` checks its
    /// owner when the lease is granted: the bytes follow immediately, so the request cannot wait.
    /// It always checks the room then.
    package func permission(toAppendTo id: String) -> Permission {
        let general = Permission(Images.scope, id, isWrite: true)
        guard !access.allows(general), access.allows(Self.ownImages) else { return general }
        return images[id]?.isOwned(by: access.callerKey) == false ? general : Self.ownImages
    }

    /// The caller, if it may change this image only as its owner.
    package func requiredOwner(of id: String) -> TextKey? {
        access.allows(Permission(Images.scope, id, isWrite: true)) ? nil : access.callerKey
    }

    /// False if the image is attached to a room that does not let the caller transfer its bytes.
    package func roomAllows(_ use: RoomAuthorizer.Use, of id: String) -> Bool {
        guard let room = images[id]?.room else { return true }
        if use == .read, access.allows(Permission(Images.scope, id, isWrite: false)) { return true }
        return permission(to: use, in: room) != nil
    }

    /// Why a room that the caller may read refuses a change of an attachment; nil if the reason is
    /// the token.
    package func obstacle(to request: ClientRequest) -> String? {
        let (id, new): (String, NewImage?)
        switch request {
        case .service(let message, _) where message.service == Images.number && !message.isQuery:
            (id, new) = (message.key, message.command(to: Images.self)?.newImage)
        case .images(.append(let image, _, _)): (id, new) = (image, nil)
        default: return nil
        }
        guard let room = new?.room ?? images[id]?.room, access.allows(permission(toAppendTo: id)),
            permission(to: .read, in: room) != nil,
            let (isClosed, role) = rooms.table.read(
                room, { ($0.isClosed, $0.role(of: access.user)) })
        else { return nil }
        if isClosed { return "The room is closed" }
        return role == .reader ? "The user's role in this room is \(role)" : nil
    }
}

extension ServiceTable {
    /// The answer to a command that would attach an image to a room that takes none. The entry
    /// decides this, so that no image outlives a room that is deleted while it is being created.
    func refusal(ofAttachment command: EncodedCommand, _ entry: inout AppliedEntry)
        -> ServiceReply?
    {
        guard entry.version.supports(.attachments),
            let room = (try? command.decoded() as ImageCommand)?.newImage?.room
        else { return nil }
        let moderator = RoomRequester(nil, role: .moderator)
        guard !chat.rooms.mayPost(room, as: moderator) else { return nil }
        let answer: ImageAnswer =
            chat.rooms.mayRead(room, as: moderator) ? .roomClosed : .roomNotFound
        return entry.reply(answer, isSuccess: false)
    }
}

extension ReplicatedState {
    /// The replicated image metadata.
    public var images: Images { services.state(of: Images.self) ?? Images() }
}
