/// No client waits for an available lock or message, locks are granted in request order, and no
/// work is kept for disconnected clients.
///
/// Compares the waiters in the replicated state with the state of the locks and queues.
package struct Waiting: QuestionChecker {
    package static let name = "waiting"
    /// How many waiting clients were checked.
    package private(set) var exercised = 0

    /// The state is checked once in this many steps. That suffices because a lost waiter stays
    /// lost.
    private static let every = 8

    private var steps = 0
    /// A logical clock for the times below.
    private var moment = 0
    /// When each client was first seen waiting for a lock.
    private var seen: [Ticket: Int] = [:]
    /// When each pending lock request was sent.
    package var questions: [Asked: Int] = [:]
    /// When the holder of each fence requested the lock.
    private var askedAt: [UInt64: Int] = [:]

    package init() {}

    package mutating func stepped(_ id: NodeID, _ node: UnsafePointer<Node>) throws(Violation) {
        steps += 1
        guard steps % Self.every == 0 else { return }
        moment += 1
        if let work = node.look({ $0.vainWork }) {
            throw Violation(Self.name, "\(id) keeps \(work) for a client that is gone")
        }
        for waiter in node.look({ $0.state.waiting }) {
            switch waiter.service {
            case Locks.number: try look(atLock: waiter.key, waiter.ticket, id, node)
            case Queues.number: try look(atQueue: waiter.key, id, node)
            default: break
            }
        }
    }

    private mutating func look(
        atLock name: String, _ ticket: Ticket, _ id: NodeID, _ node: UnsafePointer<Node>
    ) throws(Violation) {
        guard let locks = node.pointee.state.services.state(of: Locks.self),
            case .state(let lock) = locks.answer(.state, of: name, at: .zero)
        else { return }
        exercised += 1
        try Self.require(
            lock.waiterCount > 0 && !locks.hasGrantableWaiter(name),
            "at \(id) somebody waits for lock \(name), and \(lock)")
        let since = seen[ticket] ?? moment
        seen[ticket] = since
        for holder in lock.holders where askedAt[holder.fence] ?? 0 > since {
            throw Violation(
                Self.name,
                "fence \(holder.fence) of lock \(name) was given to somebody who came later than "
                    + "another who still waits")
        }
    }

    private mutating func look(
        atQueue name: String, _ id: NodeID, _ node: UnsafePointer<Node>
    ) throws(Violation) {
        let queues = node.pointee.state.services.state(of: Queues.self)
        guard case .state(let queue)? = queues?.answer(.state, of: name, at: .zero) else { return }
        exercised += 1
        try Self.require(
            queue.waiting > 0 && queue.ready == 0,
            "at \(id) somebody waits at queue \(name), and \(queue)")
    }

    package mutating func asks(_ request: ServiceMessage, at now: Instant) -> Int? {
        guard case .acquire? = request.command(to: Locks.self) else { return nil }
        moment += 1
        return moment
    }

    package mutating func hears(
        _ answer: ServiceMessage?, to asked: Int, _ client: ClientID, at now: Instant
    ) throws(Violation) {
        if case .granted(let grant)? = answer?.answer(of: Locks.self) {
            askedAt[grant.fence] = asked
        }
    }
}
