extension Images {
    /// With `write own-image*:` a caller may upload images, and read and delete those that it uploaded.
    public static let ownScope = "own-image"
    /// With `read image-by-id*:` a caller may read every image whose id it knows, but not list them.
    public static let byIDScope = "image-by-id"
}

/// Decides which permission an image request requires: the general one, or a narrower one that the
/// caller has.
package struct ImagePermissions {
    let access: Access
    let images: Images
    /// The node has applied everything that was committed when the request arrived.
    let isCaughtUp: Bool
    /// A decision depends on the owner of an image that this node may not know yet.
    package private(set) var hasUnknownImage = false

    static let ownImages = Permission(Images.ownScope, nil, isWrite: true)
    private static let byID = Permission(Images.byIDScope, nil, isWrite: false)

    package init(_ access: Access, _ images: Images, isCaughtUp: Bool) {
        self.access = access
        self.images = images
        self.isCaughtUp = isCaughtUp
    }

    /// The permission for a command or query to `Images`. `general` is always sufficient.
    package mutating func permission(for message: ServiceMessage, general: Permission) -> Permission
    {
        guard let id = general.name, !access.allows(general) else { return general }
        if message.isQuery, access.allows(Self.byID) { return Self.byID }
        guard access.allows(Self.ownImages) else { return general }
        if message.command(to: Images.self)?.newImage != nil { return Self.ownImages }
        guard let image = images[id] else {
            // The caller may learn that there is no such image.
            if !isCaughtUp { hasUnknownImage = true }
            return isCaughtUp ? Self.ownImages : general
        }
        return image.isOwned(by: access.callerKey) ? Self.ownImages : general
    }

    /// The permission to upload bytes. If the image is not known here yet, `ImageAgent` checks its
    /// owner when the lease is granted: the bytes follow immediately, so the request cannot wait.
    package func permission(toAppendTo id: String) -> Permission {
        let general = Permission(Images.scope, id, isWrite: true)
        guard !access.allows(general), access.allows(Self.ownImages) else { return general }
        return images[id]?.isOwned(by: access.callerKey) == false ? general : Self.ownImages
    }
}

extension NodeCore {
    /// The client's caller, if it may change this image only as its owner.
    package func requiredOwner(of id: String, for connection: ConnectionID) -> TextKey? {
        guard configuration.access == .closed, let access = clients.access(of: connection),
            !access.allows(Permission(Images.scope, id, isWrite: true))
        else { return nil }
        return access.callerKey
    }
}

extension ReplicatedState {
    /// The replicated image metadata.
    public var images: Images { services.state(of: Images.self) ?? Images() }
}
