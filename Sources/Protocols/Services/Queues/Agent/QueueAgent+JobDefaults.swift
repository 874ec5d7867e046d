// Keeps job commands the same at all nodes during an update that changes their defaults.
extension QueueAgent {
    /// During an update from cluster version 28, jobs get the defaults of the members that are not
    /// updated yet.
    package func downgradeJobDefaults(in request: inout ClientRequest, _ node: AgentContext) {
        guard !node.state.effectiveVersion.supports(.retryPauses),
            case .service(let message, let numbering) = request
        else { return }
        request = .service(message.mapCommands { $0.withFormerJobDefaults }, request: numbering)
    }

    /// A node that has restarted may know only a snapshot from before the raise. It would give a
    /// job the former defaults, and leave out a large result, which now makes a dead letter.
    package func mayHaveOutdatedJobRules(for info: RequestInfo, _ node: AgentContext) -> Bool {
        node.session == nil && !node.state.effectiveVersion.supports(.retryPauses)
            && info.messages.contains { $0.service == Queues.number && !$0.isQuery }
    }
}
