// The faults and orders that only Parley has. The environment injects the others.
// Changes `rules`, `clientNetwork`, `isCalm`, and the hosts' disks, clocks and `simNodes`. Steps
// and crashes nodes, counts in `statistics`, and may mute the checkers.
extension World {
    package mutating func willInject(_ planned: PlannedFault, _ number: Int) {
        if case .order = planned.action {} else { isCalm = false }
        switch planned.action {
        case .backUp(let hosts):
            for host in hosts where environment.mayInject(host) { backUp(host) }
        case .restore(let hosts, let downtime): restore(hosts, downtime)
        case .recovery(let step): perform(step)
        case .reseed(let future): reseed(future)
        case .drain, .failSync, .fillDisk, .misdirect, .rot, .jump, .wipe, .damagePacks:
            if let host = planned.action.hosts.first, environment.mayInject(host) {
                inject(host, planned)
            }
        case .heal, .rule, .candidates, .transfer, .resetClient, .unreachable:
            if phase == .chaos { injectNetworkFault(planned, number) }
        // Raw clients also have orders for the final phase.
        case .order: injectNetworkFault(planned, number)
        case .partition, .oneWay, .cut, .clog, .resetLink, .crash, .restart, .ambush, .stumble,
            .pause, .slowNode, .slowDisk, .stallDisk:
            break
        }
    }

    package mutating func didInject(_ action: FaultAction) { note { _ in "\(action)" } }

    // MARK: Network

    private mutating func injectNetworkFault(_ planned: PlannedFault, _ number: Int) {
        switch planned.action {
        case .heal:
            rules.removeAll()
        case .rule(let rule):
            rules.add(rule, number, at: now)
        case .candidates(let only, let lasting):
            rules.limitCandidates(to: only, until: lasting.map { now + $0.nanoseconds } ?? .max)
        case .resetClient(let client):
            guard clients.indices.contains(client) else { return }
            guard
                let host = simNodes.indices.first(where: {
                    clientNetwork.ports[$0].connected[client] != 0
                })
            else { return }
            statistics.count(.clientReset)
            clientNetwork.drop(client, host, within: .milliseconds(100), in: &environment)
        case .unreachable(let host, let lasting):
            guard simNodes.indices.contains(host) else { return }
            statistics.count(.clientUnreachable)
            clientNetwork.ports[host].unreachableUntil = now + lasting.nanoseconds
            clientNetwork.dropAll(at: host, within: .seconds(1), in: &environment)
        case .order(let client, let order):
            if client < options.load.scripted { stepClient(client, .order(order)) }
        case .transfer(let target): transfer(target)
        default: break
        }
    }

    // MARK: Hosts

    private mutating func inject(_ host: Int, _ planned: PlannedFault) {
        switch planned.action {
        case .drain(_, let downtime) where environment.hosts[host].status == .up:
            environment.hosts[host].downtime = downtime
            arrive(.drain, host)
        case .failSync(_, let downtime): failNextWrite(.syncFailed, planned, host, downtime)
        case .fillDisk(_, let downtime):
            if options.managesSpace {
                environment.salt(host, planned.salt)
                fillDisk(host, for: downtime)
            } else {
                failNextWrite(.diskFull, planned, host, downtime)
            }
            // The disk may still be full when the node restarts.
            simNodes[host].images.fullUntil = now + 2 * (downtime ?? .zero).nanoseconds
        case .misdirect:
            if mayDamage(host) { failNextWrite(.writeMisdirected, planned, host, nil) }
        case .rot(_, let tail):
            environment.salt(host, planned.salt)
            if tail { simNodes[host].planTailRot() } else { rot(host) }
        case .damagePacks(_, let kind):
            environment.salt(host, planned.salt)
            damagePacks(host, kind)
        case .jump(_, let by): if phase == .chaos { jump(host, by) }
        case .wipe(_, let downtime): wipe(host, downtime)
        default: break
        }
    }

    /// Asks every node that considers itself the leader to transfer leadership, as an operator
    /// would.
    private mutating func transfer(_ target: Int?) {
        if let target, !simNodes.indices.contains(target) { return }
        for host in simNodes.indices
        where environment.hosts[host].status == .up && nodes[host].base.raft.role == .leader {
            arrive(.transfer, host, payload: target.map { UInt32($0) + 1 } ?? 0)
        }
    }

    private mutating func failNextWrite(
        _ fault: Fault, _ planned: PlannedFault, _ host: Int, _ downtime: Interval?
    ) {
        environment.salt(host, planned.salt)
        if fault != .writeMisdirected { environment.hosts[host].downtime = downtime }
        simNodes[host].nextWriteFault = fault
    }

    private mutating func rot(_ host: Int) {
        guard mayDamage(host),
            let target = simNodes[host].verifiedFile(logOnly: false, in: &environment)
        else { return }
        var prng = environment.hosts[host].faultStream
        if prng.chance(1, in: 2), rotImage(host, from: &prng) {
            environment.hosts[host].faultStream = prng
            simNodes[host].markDamaged()
            statistics.count(.bitRot)
            return note { "\($0.simNodes[host].id): a bit of an image rots" }
        }
        let isCorrupted = environment.hosts[host].disk.rot(
            target.name, below: target.limit, from: &prng)
        environment.hosts[host].faultStream = prng
        guard isCorrupted else { return }
        simNodes[host].markDamaged()
        statistics.count(.bitRot)
        note { "\($0.simNodes[host].id): a bit of \(target.name) rots" }
        // Otherwise only the next start would find it.
        if options.disks.hideDamage { step(host, .verifyBlocks) }
    }

    private mutating func jump(_ host: Int, _ by: Interval) {
        statistics.count(.wallJump)
        environment.hosts[host].clock.wallOffset += by.nanoseconds
        checkers.calendar.jumped(simNodes[host].id, by: by)
        note { "\($0.simNodes[host].id)'s wall clock jumps by \(by.milliseconds) ms" }
        if environment.hosts[host].status == .up { arrive(.wallClock, host) }
    }

    /// Empties the data directory and starts the node again.
    private mutating func wipe(_ host: Int, _ downtime: Interval?) {
        // An acknowledgement in flight may still commit an entry, so everything on this disk must
        // already be committed.
        guard mayDamage(host), nodes[host].base.raft.durableIndex <= checkers.lastCommitted else {
            return
        }
        statistics.count(.wiped)
        emptyDirectory(host, downtime: downtime)
    }

    /// Empties the data directory. With a `downtime` of nil, the node stays down.
    mutating func emptyDirectory(_ host: Int, downtime: Interval?) {
        crash(host, .nothing)
        note { "\($0.simNodes[host].id)'s directory is emptied" }
        simNodes[host].wipe(options, in: &environment)
        if voters.ids.contains(simNodes[host].id) { removalChecker.recordLostDisk(at: now) }
        if let downtime { push(.restart, after: downtime, host: host) }
    }

    /// Copies the data directory if no write is in progress, so that the copy has everything that
    /// the node acknowledged.
    private mutating func backUp(_ host: Int) {
        guard environment.hosts[host].status == .up, !simNodes[host].storage.isWriting,
            !simNodes[host].isDamaged, !simNodes[host].packs.needsOtherCopies
        else { return }
        simNodes[host].backUp(nodes[host].base.raft, in: &environment)
    }

    /// Replaces data directories by their older copies.
    ///
    /// Restoring one host is harmless. If several hosts lose data, no protocol can keep its
    /// guarantees, so only the `contradiction` check stays enabled.
    private mutating func restore(_ restored: [Int], _ downtime: Interval?) {
        let hit = restored.filter { environment.mayInject($0) && simNodes[$0].backup != nil }
        guard !hit.isEmpty, hit.count > 1 || mayRestore(hit[0]) else { return }
        if hit.count > 1 { checkers.muteAll() }
        for host in hit where simNodes[host].backup != nil {
            crash(host, .nothing)
            statistics.count(.setBack)
            note { "\($0.simNodes[host].id)'s directory is as it was" }
            simNodes[host].rollBack(from: nodes[host].base.raft.log.lastIndex, in: &environment)
            checkers.diskRolledBack(simNodes[host].id)
            if let downtime { push(.restart, after: downtime, host: host) }
        }
    }

    /// True if the node's disk can safely be restored from its backup: a majority of other nodes
    /// has its whole log on disk, and it has not voted or changed its term since the backup.
    private func mayRestore(_ host: Int) -> Bool {
        guard let backup = simNodes[host].backup, environment.hosts[host].status == .up,
            !simNodes[host].isDamaged,
            !simNodes[host].isWiped
        else { return false }
        let raft = nodes[host].base.raft
        let holders = simNodes.indices.count { other in
            other != host && !simNodes[other].isDamaged && !simNodes[other].isWiped
                && environment.hosts[other].status == .up && !simNodes[other].packs.needsOtherCopies
                && nodes[other].base.raft.durableIndex >= raft.log.lastIndex
                && nodes[other].base.raft.log.matches(raft.log.last)
        }
        return holders > simNodes.count / 2 && backup.term == raft.term && backup.vote == raft.vote
    }

}
