extension Node {
    /// During an update from cluster version 28, jobs get the defaults of the members that are not
    /// updated yet.
    mutating func downgradeJobDefaults(in request: inout ClientRequest) {
        guard !core.state.effectiveVersion.supports(.retryPauses),
            case .service(let message, let numbering) = request
        else { return }
        request = .service(message.mapCommands { $0.withFormerJobDefaults }, request: numbering)
    }
}
