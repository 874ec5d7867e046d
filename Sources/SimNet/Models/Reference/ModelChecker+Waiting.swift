// No client waits for something that has already happened, and everything expires on time.
extension ModelChecker {
    /// How many consecutive checks may find clients waiting needlessly, because the node may be
    /// busy with a snapshot.
    private static let maxStalledChecks = 5
    /// How late an expiry may be. It takes a log entry, which faults may delay.
    private static let maxExpiryDelay = Interval.seconds(30)

    /// A node may keep a client waiting only if the log has no answer for it yet, or if it is
    /// watching a value that has not changed.
    func checkWaiters(
        _ clients: inout ClientViews, _ step: Step, _ node: UnsafePointer<Node>
    ) throws(Violation) {
        // The clients with a watch, and those among them whose value has changed.
        var (watches, changed) = (0, 0)
        var requested = 0
        var numberings: [RequestNumbering] = []
        for connection in clients.connections {
            for pending in connection.pendingRequests where !pending.isSuperseded {
                if case .service(let message, _) = pending.request,
                    ServiceModel.covers(message.service)
                {
                    requested += 1
                }
                guard pending.request.maxWait > .zero else { continue }
                switch pending.request {
                case .watch(let requested, let known, _):
                    watches += 1
                    // Only single-key watches are compared. Membership rows also depend on the
                    // other nodes.
                    if ServiceModel.covers(requested.service), !requested.isListQuery,
                        node.pointee.state.fingerprint(of: requested) != known
                    {
                        changed += 1
                    }
                case .service(_, let numbering?): numberings.append(numbering)
                default: break
                }
            }
        }
        guard requested + watches > 0 else { return clients.stalledChecks = 0 }
        let session = node.pointee.state.nodeSession(of: step.id)
        let expected = model.services.waiting.count { commandID, _ in
            commandID.session == session
                || numberings.contains {
                    $0.session == commandID.session && $0.sequence == commandID.sequence
                }
        }
        var (isStalled, held) = (false, 0)
        for (name, count) in node.withNode({ $0.resourceCounts }) {
            switch "\(name)" {
            case "requests": held += count
            case "requests that wait":
                held += count
                isStalled = isStalled || count > expected
            case "watches":
                held += count
                isStalled = isStalled || count > watches - changed
            default: break
            }
        }
        try step.require(
            held >= requested + watches,
            "has \(held) requests in flight, but \(requested + watches) clients wait for an answer")
        clients.stalledChecks = isStalled ? clients.stalledChecks + 1 : 0
        try step.require(
            clients.stalledChecks <= Self.maxStalledChecks,
            "keeps clients waiting after the log answered them: only \(expected) wait for a service "
                + "and \(watches - changed) for a change")
    }

    /// Everything that was due at `stamp`, the cluster time of the previous check, must have
    /// expired. The current time would be too strict: after a long pause, the expiry entry may be
    /// queued behind others.
    func checkExpiry(at stamp: ClusterTime, _ step: Step) throws(Violation) {
        func compare(_ end: ClusterTime?, _ what: String) throws(Violation) {
            guard let end else { return }
            try step.require(
                stamp - end <= Self.maxExpiryDelay,
                "keeps \(what) \((model.stamp - end).milliseconds) ms past its expiry")
        }
        try compare(model.services.nextExpiry, "something in a service")
        for session in model.sessions where !model.services.isWaiting(session.id) {
            let lifetime =
                session.node == nil ? model.limits.clientSessionLife : model.limits.nodeSessionLife
            try compare(session.lastActive + lifetime, "session \(session.id.rawValue)")
        }
    }
}
