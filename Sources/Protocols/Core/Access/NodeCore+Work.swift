/// Charges callers for the `Work` that they cause.
///
/// Every node charges for every entry, so a caller gains nothing by using all of them. Queries are
/// charged only by the node that answers them.
extension NodeCore {
    /// After this much work, entries and reads wait for the next tick, so that the driver can deliver
    /// the messages of other members.
    @inline(__always) package var workPerTick: Int { work(in: .milliseconds(5)) }

    @inline(__always) private func work(in time: Interval) -> Int {
        Int(time.nanoseconds / max(configuration.limits.workUnit.nanoseconds, 1))
    }

    @inline(__always) private var chargesCallers: Bool {
        configuration.access == .closed && configuration.limits.callerWork > 0
    }

    /// Catching up on old entries uses up nobody's budget.
    @inline(__always) var isApplyingRecentEntries: Bool {
        session != nil && latestClusterTime(at: now) - state.stamp < WorkBudgets.burst
    }

    /// Charges for an entry, and proposes this node's commands again that it had no time for.
    package mutating func finishWork(_ report: ApplyReport) {
        workSinceTick.entries += report.work
        if !report.charges.isEmpty, isApplyingRecentEntries {
            for item in report.charges { charge(item.work, to: TextKey(item.caller)) }
        }
        for ticket in report.unfinished {
            guard let number = requests.number(of: ticket, nodeSession: session) else { continue }
            propose(number, as: requests.commands[number]?.operation)
        }
    }

    /// Charges the current caller.
    package mutating func charge(_ work: Int) {
        guard work > Work.ordinary, let caller else { return }
        workSinceTick.requests += work
        charge(work, to: caller)
    }

    package mutating func charge(_ work: Int, to connection: ConnectionID) {
        guard work > Work.ordinary else { return }
        workSinceTick.requests += work
        if let caller = clients.access(of: connection)?.callerKey { charge(work, to: caller) }
    }

    mutating func charge(_ work: Int, to caller: TextKey) {
        guard chargesCallers else { return }
        for _ in 0..<2 { _ = budgets.fullAt.popFirst(through: now) }
        let refill =
            configuration.limits.workUnit * Int64(work * 100 / configuration.limits.callerWork)
        let start = max(budgets.fullAt.time(of: caller) ?? now, now)
        budgets.fullAt.schedule(caller, at: start + refill)
    }

    /// What is left of the caller's budget; negative if it is overdrawn.
    mutating func availableWork(of caller: TextKey) -> Int {
        guard let fullAt = budgets.fullAt.time(of: caller) else { return .max }
        let left = WorkBudgets.burst - (fullAt - now)
        return work(in: left) / 100 * configuration.limits.callerWork
    }

    /// True if the caller's budget covers its requests in flight, so that it may start another.
    package mutating func mayStartWork(_ caller: TextKey) -> Bool {
        requests.loads[caller].pendingWork
            < min(availableWork(of: caller), work(in: WorkBudgets.window))
    }

    /// Returns true if the request has to wait for its caller's budget, or is refused because too
    /// many do. Unlike a refusal, a delay also slows down a client that retries at once.
    package mutating func delay(_ request: ClientRequest, from connection: ConnectionID) -> Bool {
        guard chargesCallers, let caller = clients.access(of: connection)?.callerKey else {
            return false
        }
        let isBehindOthers = budgets.retries.time(of: caller) != nil
        guard isBehindOthers || !mayStartWork(caller), mayDelay(request) else { return false }
        mark(.workDelayed)
        let delayed = WorkBudgets.Delayed(
            request: request, connection: connection, deadline: now + WorkBudgets.maxDelay,
            bytes: request.encoded().count + Self.commandOverhead)
        if !budgets.append(delayed, of: caller, limit: configuration.limits.pendingBytes) {
            refuseOverBudget(delayed)
        } else if !isBehindOthers {
            budgets.retries.schedule(caller, at: now + WorkBudgets.retryInterval)
        }
        return true
    }

    /// Transfers and federated clusters have their own flow control. Commands that only renew or
    /// release something must not miss the end of a lease, nor an operator wait for a backlog.
    private func mayDelay(_ request: ClientRequest) -> Bool {
        switch request {
        case .images, .chat(.call): return false
        case .service(let message, nil) where !message.isQuery && message.body.count <= 16 << 10:
            if [Members.number, Revocations.number].contains(message.service) { return false }
            return message.operations.contains { operation in
                let commands = operation.batch?.commands ?? [operation]
                guard commands.count == 1 else { return true }
                let traits = state.services.traits(of: commands[0])
                return traits.growsState || traits.grantsResource || traits.sharing == .never
            }
        default: return true
        }
    }

    /// True if requests of the connection's caller wait for its budget, or its own for rewrites.
    package mutating func isDelayed(_ connection: ConnectionID) -> Bool {
        clients.access(of: connection).flatMap { budgets.retries.time(of: $0.callerKey) } != nil
            || blocks.rewrites.isDelayed(connection)
    }

    package mutating func refuseOverBudget(_ delayed: WorkBudgets.Delayed) {
        guard clients.isOpen(delayed.connection) else { return }
        mark(.rateLimitHit)
        // Without a leader, the requests in flight do not end, and another node may do better.
        let error: RequestError = raft.leader == nil ? .unavailable : .rateLimited
        emit(.reply(delayed.connection, delayed.request.failure(error)))
    }
}

/// The two are limited separately, so that reads are answered while the node works through entries.
package struct TickWork: Equatable, Sendable {
    package var entries = 0
    package var requests = 0

    package init() {}
}

extension ServiceTable {
    /// Estimates the work of a query from its answer. An item of a page has at least 16 bytes.
    func work(of query: ServiceMessage, answerBytes: Int) -> Int {
        // Even a short page of rooms may have examined thousands.
        if query.chatQuery?.scansRooms == true {
            return Work.operation + chat.count / 4 + answerBytes / 64
        }
        guard answerBytes > 256 else { return Work.operation }
        // Writing a page as JSON takes five times as long as reading it.
        let pages = traits(of: query).isList ? 30 : allowsLocalReads(query) ? 0 : 6
        let items = min(answerBytes / 16 * Work.item, pages * Work.page)
        return Work.operation + items + Work.copying(answerBytes)
    }
}
