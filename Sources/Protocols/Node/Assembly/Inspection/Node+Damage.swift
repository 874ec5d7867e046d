/// Describes damaged data to an operator, who may not be allowed to know all of it. Only reads.
extension Node {
    /// The state of this node's image files.
    package func imageReport(limit: Int) -> ImageReport {
        base.inspect { agents.images.report(limit: limit, $0) }
    }

    package var imageDiskReport: ImageDiskReport { base.inspect { agents.images.diskReport($0) } }

    package var imageDirectory: ImageDirectoryStatus { agents.images.volume.status }

    package func isDamaged(image id: String) -> Bool { agents.images.isDamaged(id) }
    package func lacks(image id: String) -> Bool { agents.images.lacks(id) }
    package var isVerifyingImages: Bool { agents.images.scrub.verifiedCount != nil }

    /// Hides the name of a private room that is not in the caller's lists.
    package func contents(of loss: BlockLoss, for access: Access?) -> LostContents {
        let contents = state.contents(of: loss)
        guard case .messages(let id, _, let first, let last) = contents else { return contents }
        return .messages(room: id, name: name(ofRoom: id, for: access), first: first, last: last)
    }

    /// The name, the owner and the room are only for a caller who may list all images.
    package func contents(ofImage id: String, for access: Access?) -> LostImage {
        var lost = LostImage(id: id)
        let listing = Permission(Images.scope, nil, isWrite: false)
        guard let image = state.images[id],
            configuration.access != .closed || access?.allows(listing) == true
        else { return lost }
        lost.name = image.name
        lost.owner = image.owner
        lost.room = image.room.map { ($0, name(ofRoom: $0, for: access)) }
        return lost
    }

    private func name(ofRoom id: UniqueID, for access: Access?) -> String {
        guard let room = state.room(id) else { return "" }
        let authorizer = RoomAuthorizer(access, mode: configuration.access, isCaughtUp: true)
        let isVisible = authorizer.visibility(as: nil).includes(room, for: access?.user)
        return room.isPrivate && !isVisible ? "[private]" : room.name
    }

    /// Names the first few items of the data that depends on an absent member; nil if there are none.
    package func summary(ofDataDependingOn absent: NodeID, for access: Access?) -> String? {
        let data = data(dependingOn: absent)
        let limit = 5
        guard !data.isEmpty else { return nil }
        let blocks = data.blocks.prefix(limit).compactMap { base.storage.damagedBlock($0, state) }
        let named =
            blocks.map { "\(contents(of: $0.loss, for: access))" }
            + data.images.prefix(limit).map { "\(contents(ofImage: $0, for: access))" }
        let rest = data.blocks.count + data.images.count - named.count
        return (named + (rest > 0 ? ["and \(rest) more"] : [])).joined(separator: "; ")
    }

}

/// An image without a good copy, as an operator sees it.
package struct LostImage: Sendable, CustomStringConvertible {
    package let id: String
    package fileprivate(set) var name: String?
    package fileprivate(set) var owner: String?
    package fileprivate(set) var room: (id: UniqueID, name: String)?

    package var description: String {
        var text = "image \(id)"
        if let name, !name.isEmpty { text += " (\(name))" }
        if let owner { text += " of \(owner)" }
        if let room { text += " in room \(room.name) (\(room.id))" }
        return text
    }
}
