// Tells the `calm` checker when the cluster is disturbed, and how long requests may take when it is
// not.
extension World {
    /// Begins a disturbance of this length. Its effects may show for a while after that.
    mutating func disturb(lasting: Interval = .zero) {
        let end = now + lasting.nanoseconds + options.recovery.nanoseconds
        checkers.calm.disturbed(
            until: Instant(nanoseconds: end), isDisturbedIndefinitely: !canBeCalm)
    }

    /// Each fault that has hit a message since the last call is a disturbance. So is a message that
    /// a node drops to keep the space for its compaction.
    @inline(__always)
    mutating func noteMessageFaults(before event: NodeEvent, _ host: Int) {
        if case .peer(_, .raft(let message)) = event, options.mayLackSpace {
            if !nodes[host].hasSpace(for: message) { disturb() }
        }
        guard options.hasMessageFaults else { return }
        func count(_ fault: Fault) -> UInt64 { statistics.faults[Int(fault.rawValue)] }
        let total =
            count(.messageLost) + count(.messageDuplicated) + count(.messageReordered)
            + count(.messageLate) + count(.messageEchoed) + count(.messageForged)
        guard exchange(&checkers.calm.messageFaultCount, with: total) != total else { return }
        let delay = options.lateness + (options.echoChance > 0 ? Network.maxEchoDelay : .zero)
        checkers.calm.disturbed(until: Instant(nanoseconds: now) + delay + options.recovery)
    }

    /// The faults stop for the core. Messages and writes that they delayed may still be in flight.
    mutating func beginRecovery(stalledUntil: Int64) {
        checkers.calm.disturbancesEnded(by: Instant(nanoseconds: now))
        let latest = max(stalledUntil, environment.network.paths.map(\.earliestArrival).max() ?? 0)
        let late = Interval(nanoseconds: max(0, latest - now))
        disturb(lasting: options.echoChance > 0 ? max(late, Network.maxEchoDelay) : late)
    }

    /// True if a majority is running and can vote.
    private var canBeCalm: Bool {
        guard environment.hosts.count(where: { $0.status == .up }) > hosts.count / 2 else {
            return false
        }
        // A removed node may still run, but its vote does not count.
        let running = hosts.indices.filter { environment.hosts[$0].status == .up }
        for host in running {
            let voters = nodes[host].raft.quorum.voters
            guard running.count(where: { voters.contains(hosts[$0].id) }) > voters.count / 2 else {
                return false
            }
        }
        // The first start waits for all members.
        guard nodes.allSatisfy({ $0.raft.log.lastIndex > .zero }) else { return false }
        // A node with an emptied disk is not a member yet.
        guard hosts.allSatisfy({ !$0.isWiped }) else { return false }
        // A node in repair does not vote.
        guard nodes.allSatisfy({ !$0.raft.isInRepair }) else { return false }
        // The faults of a running node outside the core never end.
        return phase == .chaos
            || environment.hosts.allSatisfy { $0.isCore || $0.staysDown || $0.status == .lost }
    }
}

extension FaultAction {
    /// How long this action disturbs the cluster; nil if it does not, or if the code that performs
    /// it calls `disturb`, as `crash` does.
    ///
    /// A jump of a wall clock or a lost connection of a client disturbs nothing.
    var disturbance: Interval? {
        switch self {
        case .partition(_, _, let lasting), .oneWay(_, _, _, let lasting),
            .cut(_, _, _, _, let lasting), .candidates(_, let lasting):
            lasting ?? .seconds(1 << 20)
        case .rule(let rule): rule.lasting ?? .seconds(1 << 20)
        case .clog(_, _, let lasting), .pause(_, let lasting), .slowNode(_, _, let lasting),
            .slowDisk(_, _, let lasting), .stallDisk(_, let lasting),
            .resetLink(_, _, let lasting):
            lasting
        case .heal: .zero
        case .resetClient, .unreachable, .order, .crash, .restart, .ambush, .stumble, .drain,
            .transfer, .failSync, .fillDisk, .misdirect, .rot, .jump, .wipe, .backUp, .restore,
            .reseed, .damagePacks:
            nil
        }
    }
}

extension Options {
    /// True if faults may hit any message at any time.
    fileprivate var hasMessageFaults: Bool {
        lossChance | duplicateChance | reorderChance | lateChance | echoChance | forgeChance > 0
    }

    /// How long the effects of a disturbance may show: an election, retries, and nodes that catch
    /// up.
    fileprivate var recovery: Interval { raft.electionUpper * 4 + .seconds(1) }

    /// The bounds for a cluster without disturbances.
    var calm: CalmChecker.Bounds {
        let defaults = NodeLimits()
        let hop = latency + jitter + tickLateness
        let write = (diskLatency + diskJitter) * 2
        var bounds = CalmChecker.Bounds()
        // A request goes to the leader and on to a follower's disk; the answer returns, and all
        // nodes learn of the commit. `write` allows for waiting until another write completes, and
        // 5% for clocks that run fast.
        bounds.maxWait = (hop * 4 + write) * 21 / 20 + .milliseconds(2)
        // The new leader first gets the missing entries; then it and its voters store the vote. The
        // transfer begins when all read leases have expired.
        bounds.maxTransferTime =
            bounds.maxWait + hop * 4 + write * 2 + raft.readLease + raft.readLease / 3
        if hasTinyLimits {
            // With small limits, a burst of requests is replicated in many small steps.
            bounds.maxRounds = 256
            bounds.maxTransferTime = bounds.maxTransferTime * 256
        }
        if limits.logTailBytes > 0, undersizedStateBytes > 0 || load.hasGreedyCaller {
            // A node whose state is full applies entries only as fast as its snapshot proceeds.
            // The next part follows a pause of 1 ms, or the write of the last part. That write may
            // queue behind the end of the previous snapshot, a log write and a compaction.
            bounds.maxSnapshotPartTime =
                .milliseconds(1) + tickLateness + (diskLatency + diskJitter) * 4
        }
        if raft.uncommittedBytes < RaftConfiguration().uncommittedBytes {
            // A leader drops proposals above this limit, and they are proposed again later.
            bounds.maxWait = max(bounds.maxWait, limits.requestTimeout)
        }
        // `ModelChecker` compares each of these refusals of a service with the use of its limit.
        if limits.pendingRequests < defaults.pendingRequests
            || limits.pendingBytes < defaults.pendingBytes
        {
            bounds.allowedErrors.append(.overloaded)
        }
        if undersizedRoomLimit > 0 { bounds.allowedErrors.append(.roomLimit) }
        if undersizedMemberLimit > 0 { bounds.allowedErrors.append(.roomFull) }
        if undersizedStateBytes > 0 { bounds.allowedErrors.append(.stateFull) }
        // Near these limits, a closed node refuses a request that would fit the caller's share only
        // without the caller's pending requests.
        if load.tokens, undersizedStateBytes > 0 || undersizedRoomLimit > 0 {
            bounds.allowedErrors.append(.overloaded)
        }
        if load.hasGreedyCaller { bounds.allowedErrors += [.stateFull, .overloaded] }
        if mayLackSpace { bounds.allowedErrors += [.stateFull, .overloaded] }
        if limits.imageQuota > 0 { bounds.allowedErrors.append(.stateFull) }
        if limits.throttlesClients {
            bounds.allowedErrors.append(.rateLimited)
        }
        if load.tokens { bounds.allowedErrors += [.unauthenticated, .forbidden] }
        bounds.requestTimeout = limits.requestTimeout
        // Cluster time stands still without a leader, so a long wait may expire at its node before
        // it does in the log.
        if load.stretch > 1 { bounds.allowedErrors.append(.outcomeUnknown) }
        // The requests of an idle member are refused while it is being removed.
        if limits.inactivityTimeout > .zero { bounds.allowedErrors.append(.unavailable) }
        bounds.mayDisconnectClients =
            state.historyCount < StateLimits().historyCount || shortHistory > 0
        return bounds
    }

    private var hasTinyLimits: Bool {
        let defaults = RaftConfiguration()
        return raft.inflightCount < defaults.inflightCount
            || raft.inflightBytes < defaults.inflightBytes
            || raft.appendBytes < defaults.appendBytes
            || raft.uncommittedBytes < defaults.uncommittedBytes
            || state.workPerEntry < StateLimits().workPerEntry
            || state.outcomesPerSession < StateLimits().outcomesPerSession
    }
}
