/// Decides whether the node can serve, and releases its clients to other nodes when it cannot.
/// The decision only reads. Releasing abandons requests, ends waits and watches, and drops clients.
extension Node {
    /// Why the node cannot serve; `nil` when it can.
    public var notReady: NotReady? {
        if base.maintenance.drain.isSome { return .draining }
        if let obstacle = base.obstacle { return obstacle }
        if let obstacle = base.foundingObstacle { return .founding(obstacle) }
        if !missingMembers.isEmpty { return .waitingForMembers(missingMembers) }
        if base.maintenance.isDiskStalled { return .diskStalled }
        if raft.isContradicted { return .contradicted }
        if raft.leader == nil, case let missing = raft.unheardForRepair, !missing.isEmpty {
            return .waitingForRepair(missing)
        }
        if base.storage.isFetchingBlocks || base.storage.awaitsSnapshot { return .fetchingBlocks }
        if base.storage.isEntryStalled { return .entryStalled }
        if !raft.quorum.voters.isEmpty, !raft.isVoter {
            return base.isRetiring(configuration.id) ? .retiring : .notAdded
        }
        if raft.leader == nil { return .noLeader }
        if base.session == nil { return .noSession }
        if base.lag.isBehind, base.lag.term == raft.term { return .behind }
        // If most disks are full, clients need these nodes to read and to delete.
        let isAvoidable = base.storage.disk.isFull && base.storage.disk.limits.hasHealthyMajority
        return isAvoidable ? .diskFull : nil
    }

    public var isReady: Bool { notReady == nil }

    /// Fails pending requests and disconnects waiting clients. This node would learn their outcomes
    /// much later, while other nodes can serve them now.
    mutating func releaseClients() {
        for number in base.requests.clientCommands { abandonAndRevoke(number) }
        for number in base.requests.clientReads { abandonRead(number) }
        for client in base.requests.waiting.connections + base.watches.connections {
            drop(client, .serviceRestart)
        }
    }

    /// Ends every request that asked to wait, at whichever stage it is. A node that is cut off
    /// learns of no changes and no grants, so their clients must fail over. Other requests keep
    /// their timeout, within which a leader may still appear.
    mutating func endWaits() {
        for number in base.requests.clientCommands
        where base.requests.commands[number]?.maxWait != .zero {
            abandonAndRevoke(number)
        }
        for number in base.requests.clientReads where base.requests.reads[number]?.isWait == true {
            abandonRead(number)
        }
        // There may be very many of these, so ticks answer them in slices.
        base.requests.expireWaiting(at: base.now)
        for client in base.watches.connections { base.watches.expire(client, at: base.now) }
    }
}

extension PendingRead {
    fileprivate var isWait: Bool {
        switch purpose {
        case .answer: endsWatch
        case .deliver(let late): late.command.maxWait > .zero
        case .retry(let request, _): request.maxWait > .zero
        case .notifyAgent, .probe: false
        }
    }
}
