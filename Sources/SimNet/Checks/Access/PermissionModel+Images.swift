// The rights for images.
extension PermissionModel {
    /// Adds the narrower alternatives to the last need, which is about an image, and the need for
    /// the room of a new one.
    static func addImages(
        _ message: ServiceMessage, _ caller: String, _ node: Node,
        to needs: inout Needs
    ) {
        let last = needs.alternatives.count - 1
        guard let id = needs.alternatives[last][0].name else {
            guard let room = (try? ImageLookup(decoding: message.body))?.room else { return }
            let name = node.state.room(room)?.name
            if name == nil { needs.isUncertain = true }
            return needs.alternatives[last].append(Right("moderate", name, isWrite: false))
        }
        if let new = message.command(to: Images.self)?.newImage {
            needs.alternatives[last].append(Right("own-image", nil))
            let user = new.user.flatMap { "web/" + $0 == caller ? nil : $0 }
            if let user {
                needs.add(Needs(alternatives: [[Right("user", user)]]).writing(as: user))
            }
            guard let room = new.room else { return }
            needs.alternatives.append(rights(in: room, roles: [.editor, .poster], as: user, node))
            return needs.isUncertain = true
        }
        let image = node.state.images[id]
        let own = ownership(of: image, by: caller)
        if image == nil || image?.room != nil { needs.isUncertain = true }
        guard let room = image?.room else {
            if message.isQuery {
                needs.alternatives[last].append(Right("image-by-id", nil, isWrite: false))
            }
            if let own { needs.alternatives[last].append(own) }
            if image == nil, !message.isQuery { needs.alternatives[last].append(.anyModerator) }
            return
        }
        if !message.isQuery {
            needs.alternatives[last].append(Right("moderate", node.state.room(room)?.name))
        }
        let general = needs.alternatives[last]
        if message.isQuery {
            needs.alternatives[last] += rights(in: room, roles: UserRole.allCases, node)
            guard let user = own?.actingUser else { return }
            needs.alternatives[last] += rights(in: room, roles: UserRole.allCases, as: user, node)
        } else if let own {
            needs.alternatives[last].append(own)
            guard image?.isComplete == true else { return }
            needs.alternatives.append(
                general + rights(in: room, roles: [.editor], as: own.actingUser, node))
        }
    }

    /// The right to treat an image as one's own. Only the issuer `web` uploads for its users.
    static func ownership(of image: Image?, by caller: String) -> Right? {
        var own = Right("own-image", nil)
        guard let image, !image.isOwned(by: TextKey(caller)) else { return own }
        own.actingUser = image.namedUser
        return own.actingUser == nil ? nil : own
    }

    /// Each of these rights allows what the users with these roles may do in a room, as `user` if
    /// that is not the token's own.
    package static func rights(
        in id: UniqueID, roles: [UserRole], as user: String? = nil, _ node: Node
    ) -> [Right] {
        let room = node.state.room(id)
        let isWrite = !roles.contains(.reader)
        let moderation = user == nil ? [Right("moderate", room?.name, isWrite: isWrite)] : []
        guard let room, room.host == nil, !(isWrite && room.isClosed) else { return moderation }
        guard let users = room.users else {
            var right = Right("room", room.name, isWrite: isWrite)
            let barred = room.restrictions.filter { isWrite || $0.value == .banned }.map(\.key.text)
            if let user, barred.contains(user) { return [] }
            right.actingUser = user
            right.excluded = user == nil ? barred : []
            return moderation + [right]
        }
        let allowed = users.map(\.key.text).filter { roles.contains(room.role(of: $0)) }
        if let user { return allowed.contains(user) ? [Right("user", user)] : [] }
        return moderation + allowed.map { Right("user", $0, subject: $0) }
    }
}
