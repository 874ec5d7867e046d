/// A paused queue delivers nothing, and a queue with a rate limit no more than that in any period.
///
/// It judges only while clients know the settings. `ModelChecker` reads them from the log, and judges
/// every delivery.
package struct ThrottleChecker: QueueHistoryChecker {
    package static let name = "throttle"
    /// How many answers to receive requests were checked.
    package private(set) var exercised = 0

    private struct Queue: Sendable {
        var changes = RequestSpan()
        /// The settings, and since when clients know that they apply. Nil while they may change.
        var known: (settings: QueueSettings, since: Instant)?
        /// Deliveries under these settings, by when they were requested.
        var deliveries: [(requestedAt: Instant, count: Int)] = []
    }

    package var pendingRequests: [OperationID: [QueueRequest]] = [:]
    private var queues: [String: Queue] = [:]

    package init() {}

    package mutating func began(_ request: QueueRequest) {
        guard case .configure? = request.command else { return }
        var changes = queues[request.queue]?.changes ?? RequestSpan()
        changes.begin()
        queues[request.queue] = Queue(changes: changes)
    }

    package mutating func ended(
        _ request: QueueRequest, _ answer: QueueAnswer?, _ client: ClientID, at now: Instant
    ) throws(Violation) {
        guard var queue = queues[request.queue] else { return }
        defer { queues[request.queue] = queue }
        if case .configure? = request.command {
            // Another change may have overtaken this one.
            let isAlone = queue.changes.openCount == 1 && !queue.changes.hasEnded(since: request.at)
            queue.changes.end(request, at: now)
            if case .settings(let settings)? = answer, isAlone, !request.mayRepeat {
                queue.known = (settings, now)
            }
        }
        guard case .receive? = request.command, let (settings, since) = queue.known,
            request.at > since
        else { return }
        exercised += 1
        guard case .received(let messages)? = answer else { return }
        try Self.require(
            !settings.isPaused,
            "client \(client.rawValue) gets a job of \(request.queue), which is paused"
        )
        guard let rate = settings.rate else { return }
        // All deliveries that remain have happened within one period.
        queue.deliveries.append((request.at, messages.count))
        queue.deliveries.removeAll {
            Self.earliestEnd(of: settings.per, from: $0.requestedAt) <= now
        }
        let count = queue.deliveries.reduce(0) { $0 + $1.count }
        try Self.require(
            count <= rate && messages.count <= rate,
            "\(request.queue) delivers \(max(count, messages.count)) jobs within "
                + "\(settings.per), and its limit is \(rate)")
    }
}
