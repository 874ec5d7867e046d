// Names services: an attachment joins the states of images and chat, neither of which imports the other,
// and images share the disk with the log.

extension ServiceTable {
    /// The room to which a command would attach a new image, and the user whom it names.
    func attachment(of command: EncodedCommand, _ entry: borrowing AppliedEntry)
        -> (room: UniqueID, user: String?)?
    {
        guard !entry.replays(.unattachedImages),
            let new = (try? command.decoded() as ImageCommand)?.newImage
        else { return nil }
        return new.room.map { ($0, new.user) }
    }

    /// The answer if the room takes no attachment. The entry decides this, so that no image outlives
    /// a room that is deleted while it is being created.
    func refusal(ofAttachmentTo room: UniqueID, _ entry: inout AppliedEntry) -> ServiceReply? {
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

extension NodeBase {
    package var imageQuota: UInt64 {
        storage.imageQuota(configured: configuration.limits.imageQuota)
    }

    package var diskPool: PoolUsage? {
        guard let (used, limit, isMostlyImages) = storage.diskPool(state) else { return nil }
        let caller =
            isMostlyImages ? state.images.space.reservedByOwner.largest : admission.largestHolder
        return PoolUsage("disk", used: used, limit: limit, caller: caller)
    }
}

extension AgentContext {
    package var imageQuota: UInt64 { base.imageQuota }
}
