// Rewrites a client's commands before they are proposed, to fit the cluster version and the node's
// image quota.
extension ClientRequest {
    /// Turns the request into what this node writes to the log. Adapting is idempotent.
    ///
    /// A cluster version without refunds gets a plain `giveBack`, and one without retirement a plain
    /// `remove`. On a closed node, the command for a new image carries the node's quota, so that
    /// uploads started at several nodes at once cannot exceed it together. So it does on any node if
    /// the disks allow less than the quota.
    mutating func adapt(to node: AgentContext) {
        if node.clusterLacks(.retirement), case .service(let message, let numbering) = self,
            message.command(to: Members.self) == .removeAcceptingLoss
        {
            let removal = ServiceMessage(Members.self, message.key, command: .remove)
            self = .service(removal, request: numbering)
        }
        // With an idempotency key it is refused instead, because a `make` cannot be repeated.
        if !node.state.effectiveVersion.supports(.shortUploads),
            case .service(let message, let numbering) = self,
            case .begin(let new, _, nil)? = message.command(to: Images.self)
        {
            self = .service(.image(message.key, .make(new)), request: numbering)
        }
        let knowsOwners = node.state.effectiveVersion.supports(.callers)
        let lacksRefunds = node.clusterLacks(.refunds)
        var quota =
            knowsOwners && node.configuration.access == .closed
            ? node.configuration.limits.imageQuota : 0
        if case .service(let message, _) = self, message.imageRequest != nil, knowsOwners,
            node.imageQuota != node.configuration.limits.imageQuota
        {
            quota = node.imageQuota
        }
        guard lacksRefunds || quota > 0, case .service(let message, let numbering) = self
        else { return }
        self = .service(
            message.mapCommands { command in
                if lacksRefunds, command.service == Queues.number { return command.withoutRefund }
                guard quota > 0, let change = command.command(to: Images.self) else {
                    return command
                }
                return .image(command.key, change.adding(quota: quota))
            }, request: numbering)
    }
}

extension ServiceMessage {
    /// The same command, but a refund becomes a plain `giveBack`.
    public var withoutRefund: ServiceMessage {
        guard case .refund(let receipt, let delay)? = command(to: Queues.self) else { return self }
        return .queue(key, .giveBack(receipt, delay: delay))
    }

    /// Transforms the message, or each command of a batch.
    func mapCommands(
        _ transform: (ServiceMessage) -> ServiceMessage
    ) -> ServiceMessage {
        guard var batch else { return transform(self) }
        let commands = batch.commands.map(transform)
        guard commands != batch.commands else { return self }
        batch.commands = commands
        return ServiceMessage(batch)
    }
}
