// No client waits for something that has already happened, and everything expires on time.
extension ModelChecker {
    /// How late an expiry may be. It takes a log entry, which faults may delay.
    private static let maxExpiryDelay = Interval.seconds(30)

    /// A node has not forgotten any request to a service that it has not answered.
    func checkRequestsAreHeld(
        _ clients: ClientViews, _ step: Step, _ node: UnsafePointer<Node>
    ) throws(Violation) {
        var requested = 0
        for connection in clients.connections {
            for pending in connection.pendingRequests
            where !pending.isSuperseded && !pending.wasDelayed {
                switch pending.request {
                case .service(let message, _), .watch(let message, _, _):
                    if ServiceModel.covers(message.service) { requested += 1 }
                default: break
                }
            }
        }
        guard requested > 0 else { return }
        let held = node.withNode {
            $0.pendingCount + $0.core.requests.waiting.count + $0.core.watches.count
        }
        try step.require(
            held >= requested,
            "has \(held) requests in flight, but \(requested) clients wait for an answer")
    }

    /// A node may keep a client waiting only if the log has no answer for it yet, or if it is
    /// watching a value that has not changed and its wait is not over. This holds after every step.
    func checkWaiters(
        _ clients: inout ClientViews, _ step: Step, _ node: UnsafePointer<Node>, _ event: NodeEvent,
        _ localTime: Instant
    ) throws(Violation) {
        guard node.pointee.halted == nil else { return }
        var watches = 0
        var numberings: [RequestNumbering] = []
        clients.mayHaveWaiters = false
        for connection in clients.connections {
            for pending in connection.pendingRequests where pending.maxWait > .zero {
                clients.mayHaveWaiters = true
                switch pending.request {
                case .watch(let query, let known, _):
                    if mayKeepWatching(query, known, pending, step, node, event) { watches += 1 }
                case .service(_, let numbering?): numberings.append(numbering)
                default: break
                }
            }
        }
        let held = node.withNode {
            (waits: $0.core.requests.waiting.count, watches: $0.core.watches.count)
        }
        // A step that has used up its work leaves the answers to a tick that follows at once.
        let isContinued = node.withNode {
            $0.configuration.limits.workUnit > NodeLimits.production.workUnit
                && $0.core.watches.overdue(localTime) != nil
                && $0.deadline ?? .distantFuture <= localTime
        }
        try step.require(
            held.watches <= watches || isContinued,
            "keeps \(held.watches) watches, but only \(watches) clients have to wait for a change")
        guard held.waits > 0, model.index == step.entries.upperBound else { return }
        let session = model.sessions.first { $0.node == step.id }?.id
        let expected = model.services.waiting.count { commandID, _ in
            commandID.session == session
                || numberings.contains {
                    $0.session == commandID.session && $0.sequence == commandID.sequence
                }
        }
        try step.require(
            held.waits <= expected,
            "keeps \(held.waits) clients waiting, but the log has answered all except \(expected)")
    }

    private func mayKeepWatching(
        _ query: ServiceMessage, _ known: UInt64, _ pending: PendingRequest, _ step: Step,
        _ node: UnsafePointer<Node>, _ event: NodeEvent
    ) -> Bool {
        // On a closed node, a watch may start late because its authorization needs the leader.
        if case .tick = event, node.pointee.configuration.access == .open, !pending.wasDelayed,
            step.timing.now - pending.startedAt > pending.maxWait + pending.maxWait / 16
        {
            return false
        }
        // Only single-key watches are compared. Membership rows also depend on the other nodes.
        guard ServiceModel.covers(query.service), !query.isListQuery else { return true }
        // Evicting a job changes its fingerprint, but not the answer.
        return node.withNode {
            !$0.state.blocks(readBy: query).isEmpty || $0.state.fingerprint(of: query) == known
        }
    }

    /// Everything that was due at `stamp`, the cluster time of the previous check, must have
    /// expired. The current time would be too strict: after a long pause, the expiry entry may be
    /// queued behind others.
    func checkExpiry(at stamp: ClusterTime, _ step: Step) throws(Violation) {
        func compare(_ end: ClusterTime?, _ what: String) throws(Violation) {
            // Zero stands for the rest of a slice, which has no time of its own.
            guard let end, end > .zero else { return }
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
