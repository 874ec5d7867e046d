/// Charges callers for the `Work` that they cause.
///
/// Every node charges for every entry, so a caller gains nothing by using all of them. Queries are
/// charged only by the node that answers them.
///
/// Changes `admission.budgets` and `workSinceTick`, delays or refuses requests, reports deliveries
/// to peers, and proposes unfinished commands again.
extension NodeBase {
    /// After this much work, entries and reads wait for the next tick, so that the driver can deliver
    /// the messages of other members.
    public var workPerTick: Int { admission.budgets.work(in: .milliseconds(5)) }

    public var chargesCallers: Bool { admission.budgets.isEnabled }

    /// Catching up on old entries uses up nobody's budget.
    var isApplyingRecentEntries: Bool {
        session != nil && latestClusterTime(at: now) - state.stamp < WorkBudgets.burst
    }

    /// Charges for an entry, and proposes this node's commands again that it had no time for.
    package mutating func finishWork(_ report: ApplyReport) {
        workSinceTick.entries += report.work
        if chargesCallers, !report.charges.isEmpty, isApplyingRecentEntries {
            for item in report.charges {
                let caller = TextKey(item.caller)
                admission.budgets.demand.record(caller, at: now)
                if item.work > 0 {
                    admission.budgets.charge(
                        item.work, to: caller, members: state.members.count, now)
                }
                guard item.deliveries > Work.ordinary else { continue }
                charge(deliveries: item.deliveries, to: item.caller)
                // The sender's node does not know how many clients this one has.
                guard item.deliveries >= workPerTick / 5 else { continue }
                for peer in peering.accepted {
                    emit(
                        .send(
                            peer,
                            .deliveries(
                                caller: item.caller, work: UInt32(clamping: item.deliveries))))
                }
            }
        }
        for ticket in report.unfinished {
            guard let number = requests.number(of: ticket, nodeSession: session) else { continue }
            propose(number, as: requests.commands[number]?.operation)
        }
    }

    package mutating func charge(deliveries work: Int, to caller: String) {
        admission.budgets.charge(deliveries: work, to: TextKey(caller), now)
    }

    /// A node that has no leader, or is catching up, has no time to lend.
    package mutating func recordRaftDemand() {
        let lag = raft.commitIndex.rawValue - min(state.applied.index, raft.commitIndex).rawValue
        guard chargesCallers, raft.leader == nil || lag > configuration.limits.applyBatch else {
            return
        }
        admission.budgets.demand.recordOthers(at: now)
    }

    package mutating func charge(_ work: Int, to connection: ConnectionID) {
        guard work > Work.ordinary else { return }
        workSinceTick.requests += work
        if let caller = clients.caller(of: connection) { charge(work, to: caller) }
    }

    mutating func charge(_ work: Int, to caller: TextKey) {
        admission.budgets.charge(work, to: caller, now)
    }

    /// Returns true if the request has to wait for its caller's budget, or is refused because too
    /// many do. Unlike a refusal, a delay also slows down a client that retries at once.
    package mutating func delay(_ request: ClientRequest, from connection: ConnectionID) -> Bool {
        guard chargesCallers, let caller = clients.caller(of: connection) else {
            return false
        }
        admission.budgets.demand.record(caller, at: now)
        let mayStart =
            !admission.budgets.hasDelayed(caller)
            && admission.budgets.mayStart(
                caller, pendingWork: requests.loads[caller].pendingWork, now)
        guard !mayStart, state.services.mayDelay(request) else { return false }
        mark(.workDelayed)
        let delayed = WorkBudgets.Delayed(
            request: request, connection: connection, deadline: now + WorkBudgets.maxDelay,
            bytes: request.encoded().count + Self.commandOverhead)
        if !admission.budgets.append(delayed, of: caller, now) { refuseOverBudget(delayed) }
        return true
    }

    /// The next delayed request that may start. Refuses those that have waited too long.
    package mutating func releaseDelayed() -> WorkBudgets.Delayed? {
        while let (next, mayStart) = admission.budgets.release(requests.loads, now) {
            workSinceTick.requests += Work.ordinary
            if mayStart { return next }
            refuseOverBudget(next)
            if isReplyBudgetSpent { break }
        }
        return nil
    }

    /// True if requests of the connection's caller wait for its budget, or its own for rewrites.
    package func isDelayed(_ connection: ConnectionID) -> Bool {
        clients.caller(of: connection).map(admission.budgets.hasDelayed) == true
            || rewrites.isDelayed(connection)
    }

    private mutating func refuseOverBudget(_ delayed: WorkBudgets.Delayed) {
        guard clients.isOpen(delayed.connection) else { return }
        // Without a leader, the requests in flight do not end, and another node may do better.
        let rejection: Rejection = raft.leader == nil ? .error(.unavailable) : .limit(.callerWork)
        refuse(delayed.request, rejection, to: delayed.connection)
    }
}

/// The two are limited separately, so that reads are answered while the node works through entries.
package struct TickWork: Equatable, Sendable {
    package var entries = 0
    package var requests = 0
    /// What the event that is being handled has caused; 0 between events.
    package var deliveries = 0

    package init() {}
}

extension ServiceTable {
    /// Commands that only renew or release something must not miss the end of a lease, nor an
    /// operator wait for a backlog.
    fileprivate func mayDelay(_ request: ClientRequest) -> Bool {
        if request.hasOwnFlowControl { return false }
        switch request {
        case .service(let message, nil) where !message.isQuery && message.body.count <= 16 << 10:
            if [Members.number, Revocations.number].contains(message.service) { return false }
            return message.operations.contains { operation in
                let commands = operation.batch?.commands ?? [operation]
                guard commands.count == 1 else { return true }
                let traits = traits(of: commands[0])
                return traits.growsState || traits.grantsResource || traits.sharing == .never
            }
        default: return true
        }
    }

    /// What is reserved for a query until it is answered: about the most that it can take.
    func maxWork(of query: ServiceMessage) -> Int {
        if query.service == Bulk.service {
            return query.operations.reduce(0) {
                $0 + ($1.service == Bulk.service ? 0 : maxWork(of: $1))
            }
        }
        return estimatedMaxWork(of: query)
            ?? max(work(of: query, answerBytes: 32 << 10), Work.page)
    }

    /// Estimates the work of a query from its answer. An item of a page has at least 16 bytes.
    func work(of query: ServiceMessage, answerBytes: Int) -> Int {
        guard answerBytes > 256 || query.body.count > 64 else { return Work.operation }
        // Writing a page as JSON takes five times as long as reading it.
        let pages: Int
        switch reach(of: query) {
        case .keys(let keys): return keys.count * Work.operation + Work.escaping(answerBytes)
        case .prefix: pages = 150
        case .key where answerBytes <= 256: return Work.operation
        case .key: pages = traits(of: query).isList ? 30 : allowsLocalReads(query) ? 0 : 6
        }
        let items = min(answerBytes / 16 * Work.item, pages * Work.page)
        return Work.operation + items + Work.copying(answerBytes)
    }
}
