/// The words with which admission refuses a request. They reveal nothing that the caller may not read.
/// Only reads.
extension Node.Candidate {
    /// Why a token does not meet the request's `requirements`; nil if the edge's text says it best.
    func cause(
        ofUnmet requirements: ClientRequest.Requirements, by access: Access,
        _ state: ReplicatedState
    ) -> FailureCause? {
        if let obstacle = ImagePermissions(access, state, isCaughtUp: true).obstacle(to: request) {
            return obstacle
        }
        if case .explained(_, let cause)? = requirements.refusal { return cause }
        guard var missing = requirements.permissions.first(where: { !access.allows($0) }) else {
            return FailureCause(
                "An upload for a user needs `write room` for a public room; nothing was done.")
        }
        if access.isReadOnly, missing.isWrite,
            missing.kind != Permission.user || missing.name == nil
        {
            return FailureCause("The token is read-only; nothing was done.")
        }
        // Permission to post would be enough for an attachment, as the edge's own text says.
        let isUpload = info.messages.contains { $0.command(to: Images.self)?.newImage != nil }
        if isUpload, missing.kind == Permission.moderate { return nil }
        guard isSecret(missing, from: access, state.rooms) else {
            return FailureCause(missing: "\(missing)")
        }
        missing.name = "NAME"
        return FailureCause(missing: "\(missing)", legend: ", where NAME is the room's name")
    }

    /// True if the permission has the name of a room, which the caller has neither sent nor may read.
    private func isSecret(_ permission: Permission, from access: Access, _ rooms: Rooms) -> Bool {
        guard [ChatRequest.scope, Permission.moderate].contains(permission.kind),
            let name = permission.name, !permission.isPrefix, request.roomUse(info)?.key != name
        else { return false }
        let isPublic = rooms.room(named: name).map(rooms.isPrivate) == false
        return !isPublic || !access.allows(Permission(ChatRequest.scope, name, isWrite: false))
    }
}

extension ClientRequest {
    /// The rule that an invalid request breaks. Validation itself builds no text, so that it is quick.
    func fault(_ info: RequestInfo, at now: WallTime) -> String? {
        if let fault = info.validationFault { return fault }
        if let use = roomUse(info) { return use.fault }
        guard case .service(let message, _) = self else { return nil }
        return info.messages.first?.service == Members.number
            ? Node.unknownNode : message.fault(at: now)
    }

    fileprivate func roomUse(_ info: RequestInfo) -> RoomUse? {
        if case .service(let message, _) = self {
            RoomUse(message)
        } else {
            info.chat.flatMap(RoomUse.init)
        }
    }
}
