extension NodeCore {
    // MARK: The replicated state

    /// The estimated memory that a command adds to the state, beyond its own bytes.
    package static let commandOverhead = 400

    /// True if the next entry must be recorded in the ledger.
    package mutating func needsLedger(adding bytes: Int) -> Bool {
        guard configuration.access == .closed else { return false }
        // Evicting a block shrinks the state, but the disk stays as full. A byte in a pack takes a
        // third of the space that a byte of the state does.
        let isLimitedByDisk = stateLimit < configuration.limits.stateBytes
        let stored = isLimitedByDisk ? state.services.blockSizes.stored / 3 : 0
        return state.byteCount + stored + bytes >= StateLedger.start(limit: stateLimit + stored)
    }

    package mutating func updateLedger(_ report: ApplyReport, isMetered: Bool) {
        guard isMetered else {
            if !ledger.isEmpty { ledger = StateLedger() }
            return
        }
        for change in report.stateChanges {
            ledger.record(change, by: change.caller.map(TextKey.init))
        }
    }

    /// Why the current caller's request may not grow the replicated state; nil if it may.
    package mutating func growthRefusal(_ info: RequestInfo) -> RequestError? {
        guard info.growth != .none else { return nil }
        let used = state.byteCount
        // Unlike the configured limit, that of the disks can drop far below the state's size. The
        // requests that drain the state must still fit then.
        let floor = info.growth == .full ? 0 : min(used, configuration.limits.stateBytes)
        let budget = max(stateLimit, floor)
        let limit = info.growth == .full ? budget : budget + max(1 << 20, budget / 8)
        // Workers must be able to wait for messages however full the state is.
        let isWait = info.growth == .transient && info.idempotencyKey == nil
        guard used < limit || isWait else { return .stateFull }
        guard configuration.access == .closed, let caller,
            state.effectiveVersion.supports(.callers)
        else { return nil }
        // The caller may send as much to each of the other nodes at the same time.
        let load = requests.loads[caller]
        let members = state.members.count
        let pendingSize =
            load.pendingBytes == 0 ? 0 : load.pendingBytes + load.pending * Self.commandOverhead
        let inFlight = (pendingSize + info.precedingSize) * members
        let start = Reserve.start(limit: budget)
        guard used + info.size * members + inFlight > start else { return nil }
        let holdings = ledger.holdings(of: caller)
        let held = info.growth == .transient ? holdings.transientBytes : holdings.bytes
        // Requests that drain the state must fit even when the reserve is used up.
        let allowance = info.growth == .full ? 0 : max(64 << 10, budget / 512)
        let share = Reserve.share(used: used, limit: budget) + allowance
        // If all nodes admit a large request at once, half of the reserve must remain.
        let overrun = max(budget - max(used, start), 0) / 2 + allowance
        let available = min(
            max(start - used, share - held),
            max(start - used, 0) + overrun - info.size * (members - 1))
        guard info.size + inFlight > available else { return nil }
        guard info.size > available else { return .overloaded }
        mark(.reserveRefused)
        return .stateFull
    }

    /// Whether the state may grow for a caller without a request of its own, as through a source.
    ///
    /// Such growth stops a twentieth of the limit before that of requests, so that it does not cause
    /// their refusal. Without a known caller, it gets nothing of the reserve.
    package mutating func admitsBackgroundGrowth(of caller: TextKey?) -> Bool {
        let (limit, owner) = (stateLimit, configuration.access == .closed ? caller : nil)
        let used = state.byteCount + limit / 20
        let held = owner.map { ledger.holdings(of: $0).bytes } ?? used
        return Reserve.admits(Self.commandOverhead, held: held, used: used, limit: limit)
    }

    // MARK: Pending requests

    /// The number of requests that count against `WaitingCommands.limit`.
    @inline(__always)
    public var waitCount: Int { requests.waiting.count + requests.endingWaits + watches.count }

    /// True if the caller holds at least as much of a request table as is still free. So a single
    /// caller gets half of a table, and two callers get a third each.
    @inline(__always)
    public func exceedsRequestShare(_ caller: TextKey, pendingCount: Int, waits: Bool) -> Bool {
        let limits = configuration.limits
        let load = requests.loads[caller]
        func exceeds(_ callerUsed: Int, _ used: Int, _ limit: Int) -> Bool {
            callerUsed > 0 && callerUsed >= limit - used
        }
        let pending = load.pending + clients.listLoads[caller].pending
        if exceeds(pending, pendingCount - requests.endingWaits, limits.pendingRequests)
            || exceeds(load.pendingBytes, requests.bytes, limits.pendingBytes)
        {
            return true
        }
        guard waits else { return false }
        return exceeds(load.waitingBytes, requests.waiting.bytes, limits.pendingBytes)
            || exceeds(
                load.waiting + watches.loads[caller].waiting,
                waitCount, WaitingCommands.limit)
    }

    package func pendingRequestCount(of caller: TextKey) -> Int { requests.loads[caller].pending }

    package var callerWithMostWaits: String? {
        func waits(_ caller: TextKey) -> Int {
            requests.loads[caller].waiting + watches.loads[caller].waiting
        }
        let callers = requests.loads.table.map(\.key) + watches.loads.table.map(\.key)
        return callers.max { waits($0) < waits($1) }?.text
    }
}
