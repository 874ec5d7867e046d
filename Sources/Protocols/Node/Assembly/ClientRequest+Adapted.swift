// Rewrites a client's commands before they are proposed.
extension ClientRequest {
    /// The command for a new image carries the node's quota, so that uploads started at several nodes
    /// at once cannot exceed it together. A node that only watches must not enforce callers' shares, so it
    /// adds one only if the disks allow less than the quota. Adding it again changes nothing.
    mutating func addImageQuota(of node: AgentContext) {
        guard case .service(let message, let numbering) = self else { return }
        let access = node.configuration.access
        let isEnforced =
            access == .closed
            || access == .open && node.state.effectiveVersion.supports(.gradualReservations)
        var quota = isEnforced ? node.configuration.limits.imageQuota : 0
        if message.imageRequest != nil, node.imageQuota != node.configuration.limits.imageQuota {
            quota = node.imageQuota
        }
        guard quota > 0 else { return }
        self = .service(
            message.mapCommands { command in
                guard let change = command.command(to: Images.self) else { return command }
                return .image(command.key, change.adding(quota: quota))
            }, request: numbering)
    }
}

extension ServiceMessage {
    /// Transforms the message, or each command of a batch.
    func mapCommands(
        _ transform: (ServiceMessage) -> ServiceMessage
    ) -> ServiceMessage {
        var result: ServiceMessage
        if var batch {
            let commands = batch.commands.map(transform)
            guard commands != batch.commands else { return self }
            batch.commands = commands
            result = ServiceMessage(batch)
        } else {
            result = transform(self)
        }
        if result.call != call { result.call = call }
        return result
    }
}
