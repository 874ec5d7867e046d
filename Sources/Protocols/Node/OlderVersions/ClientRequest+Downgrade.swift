// Replaces commands that the cluster version lacks with the closest ones that it has.
extension ClientRequest {
    mutating func downgrade(for node: AgentContext) {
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
        if node.clusterLacks(.refunds), case .service(let message, let numbering) = self {
            self = .service(message.mapCommands(\.withoutRefund), request: numbering)
        }
    }
}

extension ServiceMessage {
    /// The same command, but a refund becomes a plain `giveBack`.
    public var withoutRefund: ServiceMessage {
        guard case .refund(let receipt, let delay)? = command(to: Queues.self) else { return self }
        return .queue(key, .giveBack(receipt, delay: delay))
    }
}
