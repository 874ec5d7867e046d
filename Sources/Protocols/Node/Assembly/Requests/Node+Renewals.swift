// Keeps the renewals of locks and jobs the same at all nodes during an update.
// Changes only the request.
extension Node {
    /// During an update from cluster version 28, a renewal means what it does to the members that
    /// are not updated yet: it sets the lease, by default to a fixed duration.
    mutating func downgradeRenewals(in request: inout ClientRequest) {
        // Without a session or a leader, it may have missed the raise. Admission refuses the renewal.
        guard !base.state.effectiveVersion.supports(.repeatedLeases), base.session != nil,
            base.raft.leader != nil, case .service(let message, let numbering) = request
        else { return }
        let downgraded = message.mapCommands {
            $0.withDowngradedLockRenewal.withDowngradedJobRenewal
        }
        request = .service(downgraded, request: numbering)
    }
}
