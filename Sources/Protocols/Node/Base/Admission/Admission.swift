/// Decides whether a node has the capacity for a request, and names the `Limit` if not.
///
/// It owns what the limits have to remember: the rates, the work budgets, the callers' shares of the
/// state, and what the members' disks allow. It learns everything else from a `NodeLoad`. `Node.admit`
/// lists the checks in their order.
package struct Admission: Equatable, Sendable {
    private var isClosed: Bool
    private let maxStateBytes, maxRequests, maxRequestBytes: Int
    private var rates: RateLimits
    private var ledger = StateLedger()
    /// The jobs of sources again, by the source's creator, unless that is their author.
    private var sourceLedger = StateLedger()
    private var headroom = Headroom()
    var budgets: WorkBudgets
    var disks = DiskLimits.unlimited
    private let layout = PassedByAddress()

    /// More than the memory of a job that a source sends.
    private static let sourceJobBytes = 1_024

    init(_ limits: NodeLimits, access: AccessMode) {
        maxStateBytes = min(limits.stateBytes, DiskUsage.maxBytes)
        maxRequests = limits.pendingRequests
        maxRequestBytes = limits.pendingBytes
        rates = RateLimits(limits)
        budgets = WorkBudgets(limits, access: access)
        isClosed = access == .closed
    }

    mutating func setAccess(_ access: AccessMode, _ limits: NodeLimits) {
        isClosed = access == .closed
        budgets.setAccess(access, limits)
    }

    var stateLimit: Int { min(maxStateBytes, disks.state) }

    // MARK: Rates and requests

    /// A caller may hold less of a request table than is still free. So a single caller gets half of
    /// a table, and two callers get a third each. `hourlyRuns` are those of its schedules.
    package mutating func checkCaller(
        _ info: RequestInfo, _ load: NodeLoad, hourlyRuns: Int, _ now: Instant
    ) -> Limit? {
        guard isClosed, let caller = info.caller else { return nil }
        func exceeds(_ callerUsed: Int, _ used: Int, _ limit: Int) -> Bool {
            callerUsed > 0 && callerUsed >= limit - used
        }
        let own = load.caller
        let all = load.all
        if exceeds(own.pending + load.callerLists, all.pending, maxRequests)
            || exceeds(own.pendingBytes, all.pendingBytes, maxRequestBytes)
        {
            return .callerRequests
        }
        if info.maxWait > .zero,
            exceeds(own.waitingBytes, all.waitingBytes, maxRequestBytes)
                || exceeds(own.waiting, all.waiting, WaitingCommands.limit)
        {
            return .callerRequests
        }
        return rates.take(info.cost, from: caller, hourlyRuns: hourlyRuns, now)
    }

    package func admitsWrites(for users: [TextKey], _ now: Instant) -> Bool {
        rates.admitsWrites(for: users, now)
    }
    package mutating func chargeWrites(to users: [TextKey], _ now: Instant) {
        for user in users { rates.chargeWrite(to: user, now) }
    }

    package mutating func checkConnection(_ connection: ConnectionID, cost: Int, _ now: Instant)
        -> Limit?
    {
        rates.take(cost, from: connection, now)
    }

    /// Waiting requests have their own limit, so that they cannot crowd out immediate ones.
    package func checkRequests(_ info: RequestInfo, _ load: NodeLoad) -> Limit? {
        let all = load.all
        if all.pending >= maxRequests || all.pendingBytes >= maxRequestBytes {
            return .pendingRequests
        }
        let isFull = all.waiting >= WaitingCommands.limit || all.waitingBytes >= maxRequestBytes
        return isFull && info.maxWait > .zero ? .waitingRequests : nil
    }

    package mutating func moveConnection(from old: TextKey?, to new: TextKey?) {
        rates.move(from: old, to: new)
    }
    mutating func close(_ connection: ConnectionID, of caller: TextKey?) {
        rates.close(connection, of: caller)
    }
    package mutating func removeIdleCallers(_ now: Instant) { rates.removeIdle(now) }

    // MARK: Space

    package func checkSpace(_ info: RequestInfo, _ load: NodeLoad) -> Limit? {
        checkGrowth(info, load) ?? checkDisks(info, load) ?? checkOvershoot(info, load)
            ?? checkEvictable(info, load)
    }

    func checkGrowth(_ info: RequestInfo, _ load: NodeLoad) -> Limit? {
        guard info.growth != .none else { return nil }
        let used = withoutHeadroom(load.stateBytes)
        // Unlike the configured limit, that of the disks can drop far below the state's size. The
        // requests that drain the state must still fit then.
        let floor = info.growth == .full ? 0 : min(used, maxStateBytes)
        let budget = max(stateLimit, floor)
        let limit = info.growth == .full ? budget : budget + max(1 << 20, budget / 8)
        // Workers must be able to wait for messages however full the state is.
        let isWait = info.growth == .transient && info.idempotencyKey == nil
        guard used < limit || isWait else { return used >= maxStateBytes ? .state : .disk }
        guard isClosed, let caller = info.caller else { return nil }
        // The caller may send as much to each of the other nodes at the same time.
        let own = load.caller
        let members = load.members
        // Evictable values take nothing of the reserve.
        let size = max(info.size - info.evictableSize, 0)
        let durableBytes = own.pendingBytes - own.evictableBytes
        let pendingSize =
            durableBytes <= 0 ? 0 : durableBytes + own.pending * NodeBase.commandOverhead
        let inFlight = (pendingSize + info.precedingSize) * members
        let start = Reserve.start(limit: budget)
        guard used + size * members + inFlight > start else { return nil }
        let holdings = ledger.holdings(of: caller)
        let held = info.growth == .transient ? holdings.transientBytes : holdings.bytes
        // Requests that drain the state must fit even when the reserve is used up.
        let allowance = info.growth == .full ? 0 : max(64 << 10, budget / 512)
        let share = Reserve.share(used: used, limit: budget) + allowance
        // If all nodes admit a large request at once, half of the reserve must remain.
        let overrun = max(budget - max(used, start), 0) / 2 + allowance
        let available = min(
            max(start - used, share - held),
            max(start - used, 0) + overrun - size * (members - 1))
        guard size + inFlight > available else { return nil }
        return size > available ? .stateShare : .pendingGrowth
    }

    /// Assumes that each member admits as much at this moment. This slows clients down to the pace of
    /// compaction, even if they only overwrite data.
    private func checkDisks(_ info: RequestInfo, _ load: NodeLoad) -> Limit? {
        guard disks.allowance != nil else { return nil }
        var room = disks.log
        if info.growth == .full {
            let left = disks.state - withoutHeadroom(load.stateBytes)
            guard (info.precedingSize + info.size) * load.members <= left else {
                return .diskHeadroom
            }
            room = min(disks.logForGrowth, left)
        }
        return checkLog(info, load, room: room)
    }

    private func checkLog(_ info: RequestInfo, _ load: NodeLoad, room: Int) -> Limit? {
        guard let allowance = disks.allowance,
            (load.all.pendingBytes + info.precedingSize) * load.members + info.size > room,
            info.growth != .none || info.messages.contains(where: { !$0.isQuery })
        else { return nil }
        // Deletions and modest callers must get through.
        let pending = (info.caller == nil ? load.all : load.caller).pendingBytes
        return pending + info.precedingSize + info.size > allowance ? .compaction : nil
    }

    /// Whether an unfinished bulk may have another entry. `load` has the other requests.
    ///
    /// Each entry carries all remaining operations, so a bulk can take many times the space in the log
    /// for which it was admitted.
    func checkRest(of bulk: Bulk, by caller: TextKey?, _ load: NodeLoad, _ now: Instant)
        -> Limit?
    {
        if let caller, budgets.availableWork(of: caller, now) < 0 { return .callerWork }
        let size = bulk.estimatedSize
        guard let allowance = disks.allowance, size > allowance else { return nil }
        return (load.all.pendingBytes + size) * load.members > disks.log ? .compaction : nil
    }

    /// Whether the sources of a creator may send jobs.
    ///
    /// They stop a twentieth of the limit before requests do, so that they do not cause their refusal.
    /// Without a known creator, they get nothing of the reserve.
    package func admitsSources(of creator: TextKey?, stateBytes: Int) -> Bool {
        let used = stateBytes + stateLimit / 20
        let held = (isClosed ? creator : nil).map {
            ledger.holdings(of: $0).bytes + sourceLedger.holdings(of: $0).bytes
        }
        return Reserve.admits(
            NodeBase.commandOverhead, held: held ?? used, used: used, limit: stateLimit)
    }

    /// How many jobs all sources may send until the leader looks again. They fill half of their room,
    /// because entries in flight may still use the previous allowance.
    package func sourceAllowance(stateBytes: Int) -> Int {
        max(stateLimit - stateLimit / 20 - stateBytes, 0) / 2 / Self.sourceJobBytes
    }

    // MARK: Evictable values

    /// What the rest of the state leaves for them. The last tenth of the memory is for the writes
    /// that are committed before the next eviction. A disk frees their space only with its next
    /// snapshot, so half of it stays free for whatever needs it sooner.
    func evictableRoom(stateBytes: Int) -> Int {
        max(min(Reserve.start(limit: maxStateBytes), disks.state / 2) - stateBytes, 0)
    }

    /// No other request is refused for evictable values, so they must not outrun their eviction, or
    /// take the room in the log that others need.
    private func checkEvictable(_ info: RequestInfo, _ load: NodeLoad) -> Limit? {
        guard info.evictableSize > 0 else { return nil }
        let inFlight = (load.all.pendingBytes + info.precedingSize) * load.members
        let excess = load.evictableBytes - evictableRoom(stateBytes: load.stateBytes)
        if excess + inFlight > stateLimit / 10 { return .eviction }
        guard disks.allowance != nil else { return nil }
        return inFlight + info.size > disks.logForGrowth / 2 ? .eviction : nil
    }

    // MARK: The headroom

    private var memoryForJobs: Int { maxStateBytes + Headroom.size(above: maxStateBytes) }

    private var bounds: Headroom.Bounds {
        let start = min(maxStateBytes, disks.stateForJobs - disks.headroom)
        return Headroom.Bounds(
            floor: isClosed ? min(Reserve.start(limit: start), start) : start, start: start,
            end: min(memoryForJobs, disks.stateForJobs))
    }

    /// A node that has restarted may have forgotten what workers have added.
    func isHeadroomInUse(stateBytes: Int) -> Bool {
        !headroom.isEmpty || stateBytes > bounds.start + bounds.size / 2
    }

    /// What workers have added does not count against the reserve.
    private func withoutHeadroom(_ used: Int) -> Int {
        headroom.isEmpty || !isClosed ? used : max(used - headroom.taken(used: used, bounds), 0)
    }

    /// Without tokens, the requests that are in flight when the state becomes full would take the
    /// headroom.
    private func checkOvershoot(_ info: RequestInfo, _ load: NodeLoad) -> Limit? {
        guard info.growth == .full, load.stateBytes > Reserve.start(limit: maxStateBytes),
            load.hasJobs
        else { return nil }
        let inFlight = (load.all.pendingBytes + info.precedingSize) * load.members
        let room = maxStateBytes - load.stateBytes + Headroom.size(above: maxStateBytes) / 8
        return inFlight > room && !isClosed ? .pendingGrowth : nil
    }

    /// Judges a request again that `checkSpace` has refused.
    package mutating func checkSpace(for work: JobWork, _ info: RequestInfo, _ load: NodeLoad)
        -> Limit?
    {
        guard work.memory > 0 || work.total > 0 else {
            var net = info
            net.growth = info.idempotencyKey == nil ? .none : .transient
            net.size = info.messages.count * NodeBase.commandOverhead
            return checkGrowth(net, load) ?? checkLog(info, load, room: disks.log)
        }
        let bounds = bounds
        let caller = isClosed ? info.caller : nil
        var available = headroom.available(for: work, by: caller, used: load.stateBytes, bounds)
        if available >= bounds.size / 8 {
            // A result may be larger than a whole share, and its queue must drain all the same. It soon
            // moves to a pack, so only the disks bound it.
            let diskRoom = disks.stateForJobs - disks.headroom / 4 - load.stateBytes
            available = max(available, min(available + work.resultBytes, diskRoom))
        }
        if work.total <= 0 {
            // The finished job was in a pack, and its successor needs memory until it moves there too.
            // If another program has taken the disk's headroom, this may use a part of its margin.
            let loan = bounds.size / 5 * 2 - headroom.taken(used: load.stateBytes, bounds)
            available = max(
                available, min(loan, memoryForJobs - load.stateBytes, disks.logForGrowth))
        }
        let size = max(work.memory, work.total)
        guard size <= available else {
            return bounds.end == disks.stateForJobs ? .jobDisk : .jobMemory
        }
        let inFlight = (caller == nil ? load.all : load.caller).pendingBytes + info.precedingSize
        guard size + inFlight <= available else { return .pendingGrowth }
        return checkLog(info, load, room: disks.logForGrowth)
    }

    /// Whether the disks can take the result of a job without `keep`. Its memory is set aside, but it is
    /// also in the log and in snapshots. It leaves half of the headroom to work that cannot do without.
    func hasDiskRoom(forRecentResult info: RequestInfo, _ load: NodeLoad) -> Bool {
        guard disks.allowance != nil else { return true }
        return load.stateBytes + info.size * load.members <= disks.stateForJobs - disks.headroom / 2
            && checkLog(info, load, room: disks.logForGrowth) == nil
    }

    /// Judges a receive with a wait again that `checkSpace` has refused. Receiving is what frees room,
    /// and takes none unless it has to wait. So receives in flight do not count against their caller's
    /// share, and those that will find a job do not need that share at all.
    package mutating func checkSpace(
        forWaitingReceive info: RequestInfo, _ load: NodeLoad, deliverable: Int
    ) -> Limit? {
        var alone = load
        alone.caller.pendingBytes = 0
        let limit = load.caller.pending < deliverable ? nil : checkGrowth(info, alone)
        return limit ?? checkLog(info, load, room: disks.log)
    }

    /// Call it for each entry, with the size of the state after it.
    package mutating func updateHeadroom(
        _ changes: [StateChange], stateBytes: Int, destination: (ServiceKey) -> ServiceKey
    ) {
        guard !changes.isEmpty || !headroom.isEmpty else { return }
        guard stateBytes > bounds.floor else { return headroom = Headroom() }
        for change in changes where change.bytes < 0 || change.isJobWork && !change.isTransient {
            let caller = isClosed ? change.caller.map(TextKey.init) : nil
            let key = change.keys.first.map { destination(ServiceKey(change.service, $0)) }
            headroom.record(change, to: key, by: caller)
        }
    }

    // MARK: The ledger

    package var largestHolder: String? { ledger.largestHolder }

    func needsLedger(stateBytes: Int, storedBytes: @autoclosure () -> Int) -> Bool {
        guard isClosed else { return stateBytes >= stateLimit }
        // Evicting a block shrinks the state, but the disk stays as full. A byte in a pack takes a
        // third of the space that a byte of the state does.
        let stored = stateLimit < maxStateBytes ? storedBytes() / 3 : 0
        return stateBytes + stored >= Reserve.meteringStart(limit: stateLimit + stored)
    }

    package mutating func updateLedger(_ changes: [StateChange], isMetered: Bool) {
        guard isMetered, isClosed else {
            if !ledger.isEmpty || !sourceLedger.isEmpty {
                ledger = StateLedger()
                sourceLedger = StateLedger()
            }
            return
        }
        for change in changes {
            let caller = change.caller.map(TextKey.init)
            ledger.record(change, by: caller)
            let creator = change.sourceCreator.map(TextKey.init)
            sourceLedger.record(change, by: creator == caller ? nil : creator)
        }
    }

    /// While the disk is the tighter limit, callers stay charged for what has moved there.
    mutating func creditEviction(_ change: StateChange) {
        guard stateLimit == maxStateBytes else { return }
        updateLedger([change], isMetered: true)
        headroom.record(change, to: nil, by: nil)
    }
}

extension Admission {
    func checkInvariants(_ check: inout Invariants, clients: Clients) {
        rates.checkInvariants(&check, clients: clients)
        budgets.checkInvariants(&check)
        ledger.checkInvariants(&check)
        sourceLedger.checkInvariants(&check)
        headroom.checkInvariants(&check)
    }
}
