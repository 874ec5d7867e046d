// No client waits for something that has already happened.
extension ModelChecker {
    /// A node has not forgotten any request to a service that it has not answered.
    func checkRequestsAreHeld(
        _ clients: ClientViews, _ step: Step, _ node: Node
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
        let held = node.pendingCount + node.base.requests.waiting.count + node.base.watches.count
        try step.require(
            held >= requested,
            "has \(held) requests in flight, but \(requested) clients wait for an answer")
    }

    /// A node may keep a client waiting only if the log has no answer for it yet, or if it is
    /// watching a value that has not changed and its wait is not over. This holds after every step.
    func checkWaiters(
        _ clients: inout ClientViews, _ step: Step, _ node: Node, _ event: NodeEvent
    ) throws(Violation) {
        guard node.halted == nil else { return }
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
        let held = (waits: node.base.requests.waiting.count, watches: node.base.watches.count)
        // A step that has used up its work leaves the answers to a tick that follows at once.
        let now = step.timing.now
        let isContinued =
            node.base.watches.overdue(now) != nil && node.deadline ?? .distantFuture <= now
        try step.require(
            held.watches <= watches || isContinued,
            "keeps \(held.watches) watches, but only \(watches) clients have to wait for a change: "
                + "\(clients.connections.flatMap(\.pendingRequests).map(\.request))")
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
            "keeps \(held.waits) clients waiting, but the log has answered all except \(expected): "
                + "\(clients.connections.flatMap(\.pendingRequests).map(\.request))")
    }

    private func mayKeepWatching(
        _ query: ServiceMessage, _ known: UInt64, _ pending: PendingRequest, _ step: Step,
        _ node: Node, _ event: NodeEvent
    ) -> Bool {
        if case .tick = event, !pending.wasPutOff,
            step.timing.now - pending.arrivedAt > pending.maxWait
        {
            return false
        }
        // Only watches of a key or a prefix are compared. Membership rows also depend on other nodes.
        let isPrefix = query.keyListing != nil
        guard ServiceModel.covers(query.service), isPrefix || !query.isListQuery else {
            return true
        }
        // The watch of a value that has ended lasts until the value is removed, which is due.
        if query.service == Cache.number, let cache = node.state.services.state(of: Cache.self) {
            let isDue = cache.nextExpiry.map { $0 <= node.state.calendarTime } ?? false
            if isPrefix ? isDue : cache.hides(query.key) { return true }
        }
        // Evicting a job changes its fingerprint, but not the answer.
        return !node.state.blocks(readBy: query).isEmpty
            || node.state.fingerprint(of: query) == known
    }
}
