// While a cluster is at version 28, its updated nodes propose the same bytes for a request as the
// others do. Those can then apply them, and a retry with an idempotency key may go to any node.
extension ServiceMessage {
    private static let formerDefaultAttempts = 5

    /// A send, schedule or source with the options that a node of cluster version 28 would give it,
    /// and without a trace.
    package var withFormerJobDefaults: ServiceMessage {
        // Most commands need not be decoded.
        guard body.first == 0 || body.first ?? 0 >= QueueCommand.firstJobKind else { return self }
        func downgrade(_ attempts: inout Int, _ options: inout JobOptions) {
            if attempts == Queues.unspecifiedAttempts { attempts = Self.formerDefaultAttempts }
            if options.ownBackoff == .zero { options.ownBackoff = nil }
        }
        switch command(to: Queues.self) {
        case .send(var new)?:
            downgrade(&new.attempts, &new.options)
            new.trace = nil
            return .queue(key, .send(new))
        case .schedule(let id, var definition, let firstRun, let creator)?:
            downgrade(&definition.attempts, &definition.options)
            return .queue(key, .schedule(id, definition, firstRun: firstRun, creator: creator))
        case .putSource(let id, var definition, let creator, let moderated)?:
            downgrade(&definition.attempts, &definition.options)
            return .queue(key, .putSource(id, definition, creator: creator, moderated: moderated))
        default: return self
        }
    }

    /// The renewal of a job as a command of cluster version 28.
    package var withDowngradedJobRenewal: ServiceMessage {
        guard case .renew(let receipt, let renewal)? = command(to: Queues.self) else { return self }
        return .queue(key, renewal.exactCommand(for: receipt))
    }
}

extension Queues {
    public static func keyIdentity(of request: ServiceMessage) -> ServiceMessage {
        identity(of: request.withFormerJobDefaults)
    }
}
