// The checks of a new upload, in the order in which `Node` asks for them.
// The checks change only the request and its `RequestInfo`; `handleIfExempt` handles the request.
extension ImageAgent {
    /// The command for a new image carries the node's quota, so that uploads started at several nodes
    /// at once cannot exceed it together. A node that only watches must not enforce callers' shares, so it
    /// adds one only if the disks allow less than the quota. Adding it again changes nothing.
    package static func addQuota(to request: inout ClientRequest, _ node: AgentContext) {
        guard case .service(let message, let numbering) = request else { return }
        let access = node.configuration.access
        let isEnforced =
            access == .closed
            || access == .open && node.state.effectiveVersion.supports(.gradualReservations)
        var quota = isEnforced ? node.configuration.limits.imageQuota : 0
        if message.imageRequest != nil, node.imageQuota != node.configuration.limits.imageQuota {
            quota = node.imageQuota
        }
        guard quota > 0 else { return }
        request = .service(
            message.mapCommands { command in
                guard let change = command.command(to: Images.self) else { return command }
                return .image(command.key, change.adding(quota: quota))
            }, request: numbering)
    }

    /// Makes the user for whom a backend uploads the owner of the image.
    public mutating func resolve(
        _ request: inout ClientRequest, _ info: inout RequestInfo, from connection: ConnectionID,
        _ node: inout AgentContext
    ) {
        guard info.caller != nil else { return }
        for index in info.messages.indices where info.messages[index].service == Images.number {
            guard let command = info.messages[index].command(to: Images.self),
                let new = command.newImage, let access = node.clients.access(of: connection),
                let user = access.otherUser(new.user),
                case .service(let message, let numbering) = request
            else { continue }
            let owner = access.callerKey(of: user).text
            // A longer name could be neither revoked nor erased.
            if !TextRules.hasValidNameLength(owner) {
                info.validationError = .invalidRequest
                info.validationFault = "parley-user is too long, together with the token's issuer"
            }
            info.messages[index] = .image(
                info.messages[index].key, command.adding(quota: command.quota, owner: owner))
            let batch = message.batch.map { ServiceMessage(Batch(info.messages, key: $0.key)) }
            request = .service(batch ?? info.messages[0], request: numbering)
        }
    }

    /// Pieces are exempt from the request limits, because the node has asked for them.
    public mutating func handleIfExempt(
        _ request: ImageRequest, from connection: ConnectionID, _ node: inout AgentContext
    ) -> Bool {
        guard request.isExpected else { return false }
        onRequest(request, from: connection, &node)
        return true
    }

    /// Why one of the uploads that a valid request begins is refused now.
    public func refusal(
        ofUploadsIn info: RequestInfo, from connection: ConnectionID, _ node: AgentContext
    ) -> Rejection? {
        var length: UInt64?
        for message in info.messages where message.service == Images.number {
            guard let new = message.command(to: Images.self)?.newImage else { continue }
            if new.length > node.clients.access(of: connection)?.maxUploadSize ?? .max,
                node.configuration.access == .closed
            {
                return .limit(.uploadSize)
            }
            length = (length ?? 0) + new.length
        }
        if length != nil, let rejection = directoryRefusal(node) { return rejection }
        guard let length, case let quota = node.imageQuota, quota > 0 else { return nil }
        let user = info.messages[0].command(to: Images.self)?.owner
        let owner = node.configuration.access == .closed ? user ?? info.caller?.text : nil
        return node.state.images.space.hasRoom(forUpload: length, of: owner, within: quota)
            ? nil : .limit(.imageQuota)
    }
}
