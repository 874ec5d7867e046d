// The rights for images.
extension PermissionModel {
    /// Adds the narrower alternatives to the last need, which is about an image, and the need for
    /// the room of a new one.
    static func addImages(
        _ message: ServiceMessage, _ caller: String, _ node: UnsafePointer<Node>,
        to needs: inout Needs
    ) {
        let (last, own) = (needs.alternatives.count - 1, Right("own-image", nil))
        guard let id = needs.alternatives[last][0].name else {
            guard let room = (try? ImageLookup(decoding: message.body))?.room else { return }
            let name = node.pointee.state.room(room)?.name
            if name == nil { needs.isUncertain = true }
            return needs.alternatives[last].append(Right("moderate", name, isWrite: false))
        }
        if let new = message.command(to: Images.self)?.newImage {
            needs.alternatives[last].append(own)
            guard let room = new.room else { return }
            needs.alternatives.append(rights(in: room, roles: [.editor, .poster], node))
            return needs.isUncertain = true
        }
        let image = node.pointee.state.images[id]
        let isOwned = image?.isOwned(by: TextKey(caller)) ?? true
        if image == nil || image?.room != nil { needs.isUncertain = true }
        guard let room = image?.room else {
            if message.isQuery {
                needs.alternatives[last].append(Right("image-by-id", nil, isWrite: false))
            }
            if isOwned { needs.alternatives[last].append(own) }
            if image == nil, !message.isQuery { needs.alternatives[last].append(.anyModerator) }
            return
        }
        if !message.isQuery {
            needs.alternatives[last].append(Right("moderate", node.pointee.state.room(room)?.name))
        }
        let general = needs.alternatives[last]
        if message.isQuery {
            needs.alternatives[last] += rights(in: room, roles: UserRole.allCases, node)
        } else if isOwned {
            needs.alternatives[last].append(own)
            guard image?.isComplete == true else { return }
            needs.alternatives.append(general + rights(in: room, roles: [.editor], node))
        }
    }

    /// Each of these rights allows what the users with these roles may do in a room.
    package static func rights(in id: UniqueID, roles: [UserRole], _ node: UnsafePointer<Node>)
        -> [Right]
    {
        let (room, isWrite) = (node.pointee.state.room(id), !roles.contains(.reader))
        let moderation = [Right("moderate", room?.name, isWrite: isWrite)]
        guard let room, room.host == nil, !(isWrite && room.isClosed) else { return moderation }
        guard let users = room.users else {
            return moderation + [Right("room", room.name, isWrite: isWrite)]
        }
        return moderation
            + users.map(\.key.text).filter { roles.contains(room.role(of: $0)) }
            .map { Right("user", $0, subject: $0) }
    }
}
