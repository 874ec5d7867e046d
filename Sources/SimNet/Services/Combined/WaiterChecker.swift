/// No client waits for an available lock or message, locks are granted in request order, and no
/// work is kept for disconnected clients.
///
/// Compares the waiters in the replicated state with the state of the locks and queues.
package struct WaiterChecker: RequestChecker {
    package static let name = "waiting"
    /// How many waiting clients were checked.
    package private(set) var exercised = 0

    /// The state is checked once in this many steps. That suffices because a lost waiter stays
    /// lost.
    private static let checkInterval = 8

    private var steps = 0
    /// A logical clock for the times below.
    private var clock = 0
    /// When each client was first seen waiting for a lock.
    private var firstSeenAt: [Ticket: Int] = [:]
    /// When each pending lock request was sent.
    package var pendingRequests: [OperationID: Int] = [:]
    /// When the holder of each fence requested the lock.
    private var requestedAt: [UInt64: Int] = [:]

    package init() {}

    package mutating func stepped(_ id: NodeID, _ node: Node) throws(Violation) {
        steps += 1
        guard steps % Self.checkInterval == 0 else { return }
        clock += 1
        if let work = node.orphanedWork {
            throw Violation(Self.name, "\(id) keeps \(work) for a disconnected client")
        }
        for waiter in node.state.waiting {
            // The waits of an ended session are removed in slices, even if they were served meanwhile.
            guard node.state.session(waiter.ticket.session) != nil else { continue }
            switch waiter.service {
            case Locks.number: try check(lock: waiter.key, waiter.ticket, id, node)
            case Queues.number: try check(queue: waiter.key, id, node)
            default: break
            }
        }
    }

    private mutating func check(
        lock name: String, _ ticket: Ticket, _ id: NodeID, _ node: Node
    ) throws(Violation) {
        guard let locks = node.state.services.state(of: Locks.self),
            case .state(let lock) = locks.answer(.state, of: name, at: .zero)
        else { return }
        exercised += 1
        // An entry may leave further readers to the next one, which is due at once.
        let isContinued = lock.holderCount > 0 && locks.nextExpiry == .zero
        try Self.require(
            lock.waiterCount > 0 && (isContinued || !locks.hasGrantableWaiter(name)),
            "at \(id) a client waits for lock \(name), and \(lock)")
        let since = firstSeenAt[ticket] ?? clock
        firstSeenAt[ticket] = since
        for holder in lock.holders where requestedAt[holder.fence] ?? 0 > since {
            throw Violation(
                Self.name,
                "fence \(holder.fence) of lock \(name) was granted to a client that arrived after "
                    + "one that is still waiting")
        }
    }

    private mutating func check(
        queue name: String, _ id: NodeID, _ node: Node
    ) throws(Violation) {
        let queues = node.state.services.state(of: Queues.self)
        guard let queues, case .state(let queue) = queues.answer(.state, of: name, at: .zero) else {
            return
        }
        exercised += 1
        // The client may also wait for the end of a job, or for the entry that reports it.
        try Self.require(
            queue.waiting + queue.ready + queue.delayed + queue.taken > 0
                || queue.done > 0 && queues.nextExpiry ?? .zero <= node.state.stamp,
            "at \(id) a client waits on queue \(name), and \(queue)")
        // An entry that has done its share of work leaves the rest to the next, which is due at once.
        guard queue.waiting > 0, queue.ready > 0, queue.settings == QueueSettings(),
            queues.nextExpiry ?? .zero > node.state.stamp,
            case .jobs(let ready, _, _) = queues.answer(
                .jobs(.ready, after: 0, limit: 8), of: name, at: .zero)
        else { return }
        try Self.require(
            ready.allSatisfy { !$0.group.isEmpty || !$0.name.isEmpty },
            "at \(id) a client waits on queue \(name), although a job without group or key is ready"
        )
    }

    package mutating func onRequest(_ request: ServiceMessage, at now: Instant) -> Int? {
        guard case .acquire? = request.command(to: Locks.self) else { return nil }
        clock += 1
        return clock
    }

    package mutating func onAnswer(
        _ answer: ServiceMessage?, to requestTime: Int, _ client: ClientID, at now: Instant
    ) throws(Violation) {
        if case .granted(let grant)? = answer?.answer(of: Locks.self) {
            requestedAt[grant.fence] = requestTime
        }
    }
}
