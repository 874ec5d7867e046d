// The nemesis injects the plan's faults, each at its time.
extension World {
    package mutating func scheduleNextFault() {
        guard injectedFaults < plan.faults.count else { return }
        push(
            .nemesis, at: max(now, plan.faults[injectedFaults].at.nanoseconds),
            payload: UInt32(injectedFaults), epoch: planEpoch)
    }

    /// Injects the fault that is due. In the liveness phase, faults hit only hosts outside the
    /// core.
    mutating func onPlannedFault(_ event: Scheduled) {
        guard event.epoch == planEpoch, phase != .finished else { return }
        let number = Int(event.payload)
        injectedFaults = number + 1
        scheduleNextFault()
        inject(plan.faults[number], number)
    }

    private mutating func inject(_ planned: PlannedFault, _ number: Int) {
        if phase == .chaos, let lasting = planned.action.disturbance { disturb(lasting: lasting) }
        switch planned.action {
        case .crash(let victims, let loss, let downtime):
            crashHosts(victims, loss, downtime, planned.salt)
        case .backUp(let hosts): for host in hosts where mayInject(host) { backUp(host) }
        case .restore(let hosts, let downtime): restore(hosts, downtime)
        case .reseed(let future): reseed(future)
        case .restart, .ambush, .stumble, .pause, .slowNode, .drain, .slowDisk, .stallDisk,
            .failSync, .fillDisk, .misdirect, .rot, .jump, .wipe:
            if let host = planned.action.hosts.first, mayInject(host) {
                inject(host, planned, number)
            }
        case .partition, .oneWay, .cut, .clog, .resetLink, .heal, .rule, .candidates, .transfer,
            .resetClient, .unreachable, .order:
            if phase == .chaos { injectNetworkFault(planned, number) }
        }
    }

    private func mayInject(_ host: Int) -> Bool {
        hosts.indices.contains(host) && (phase == .chaos || !hosts[host].isCore)
    }

    /// Reseeds the stream that decides the details of the host's next faults.
    private mutating func salt(_ host: Int, _ salt: UInt32) {
        hosts[host].faultStream = Stream.plannedFault(salt).prng(streamSeed)
    }

    // MARK: Network

    private mutating func injectNetworkFault(_ planned: PlannedFault, _ number: Int) {
        switch planned.action {
        case .partition(_, let noticed, let lasting):
            cut(planned, .partition, noticed, lasting, number)
        case .oneWay(_, _, let noticed, let lasting):
            cut(planned, .oneWayPartition, noticed, lasting, number)
        case .cut(_, _, _, let noticed, let lasting):
            cut(planned, .partialPartition, noticed, lasting, number)
        case .clog(let from, let to, let lasting):
            guard isPair(from, to) else { return }
            statistics.count(.linkClogged)
            note { _ in "\(planned.action)" }
            let end = now + lasting.nanoseconds
            network.update(from, to) { $0.cloggedUntil = end }
        case .resetLink(let a, let b, let within):
            guard isPair(a, b) else { return }
            statistics.count(.linkReset)
            note { _ in "\(planned.action)" }
            closeLink(a, b, detectedWithin: within)
        case .heal:
            healPaths()
            rules.removeAll()
            candidates = nil
        case .rule(let rule):
            rules.append(ActiveRule(rule, number, at: now))
        case .candidates(let only, let lasting):
            candidates = only
            candidatesUntil = lasting.map { now + $0.nanoseconds } ?? .max
        case .resetClient(let client):
            guard clients.indices.contains(client) else { return }
            guard let host = hosts.indices.first(where: { hosts[$0].connected[client] != 0 })
            else { return }
            statistics.count(.clientReset)
            dropClient(client, host, code: 0, within: .milliseconds(100))
        case .unreachable(let host, let lasting):
            guard hosts.indices.contains(host) else { return }
            statistics.count(.clientUnreachable)
            hosts[host].unreachableUntil = now + lasting.nanoseconds
            for client in clients.indices where hosts[host].connected[client] != 0 {
                dropClient(client, host, code: 0, within: .seconds(1))
            }
        case .order(let client, let order):
            if client < options.load.scripted { stepClient(client, .order(order)) }
        case .transfer(let target): transfer(target)
        default: break
        }
    }

    private func isPair(_ a: Int, _ b: Int) -> Bool {
        a != b && hosts.indices.contains(a) && hosts.indices.contains(b)
    }

    private mutating func cut(
        _ planned: PlannedFault, _ fault: Fault, _ noticed: Bool, _ lasting: Interval?,
        _ number: Int
    ) {
        let paths = planned.action.paths(among: hosts.count)
        guard hosts.count > 1 else { return }
        statistics.count(fault)
        note { _ in "\(planned.action)" }
        for (from, to) in paths { network.update(from, to) { $0.cuts += 1 } }
        if noticed { closeCutLinks() }
        if let lasting {
            push(.heal, after: lasting, payload: UInt32(number), epoch: cutEpoch)
        }
    }

    private mutating func closeCutLinks() {
        for a in hosts.indices {
            for b in hosts.indices where a < b && !network.isUncut(a, b) {
                closeLink(a, b, detectedWithin: .seconds(1))
            }
        }
    }

    // MARK: Hosts

    private mutating func crashHosts(
        _ victims: [Int], _ loss: Loss, _ downtime: Interval?, _ number: UInt32
    ) {
        let hit = victims.filter { mayInject($0) && hosts[$0].status == .up }
        guard !hit.isEmpty else { return }
        statistics.count(victims.count > 1 ? .crashOfAll : .crash)
        for host in hit {
            salt(host, number &+ UInt32(host) &* 10_007)
            hosts[host].downtime = downtime
            crashAndRestart(host, loss)
        }
    }

    private mutating func inject(_ host: Int, _ planned: PlannedFault, _ number: Int) {
        let isUp = hosts[host].status == .up
        switch planned.action {
        case .restart: start(host)
        case .stumble(_, let loss, let downtime):
            salt(host, planned.salt)
            hosts[host].stumble = Stumble(loss: loss, downtime: downtime)
        case .ambush(_, let kind, let after, let last, let loss, let downtime) where isUp:
            salt(host, planned.salt)
            hosts[host].downtime = downtime
            hosts[host].ambush = Ambush(kind: kind, remaining: after, last: last, loss: loss)
        case .pause(_, let lasting) where isUp:
            statistics.count(.pause)
            note { _ in "\(planned.action)" }
            hosts[host].busyUntil = max(hosts[host].busyUntil, now + lasting.nanoseconds)
        case .slowNode(_, let step, let lasting) where isUp:
            statistics.count(.slowNode)
            hosts[host].stepCost = step.nanoseconds
            hosts[host].slowedBy = number
            push(.heal, after: lasting, payload: UInt32(number), epoch: cutEpoch)
        case .drain(_, let downtime) where isUp:
            hosts[host].downtime = downtime
            arrive(.drain, host)
        case .slowDisk(_, let factor, let lasting):
            statistics.count(.diskSlow)
            hosts[host].diskFactor = Int64(factor)
            hosts[host].diskSlowedBy = number
            push(.heal, after: lasting, payload: UInt32(number), epoch: cutEpoch)
        case .stallDisk(_, let lasting):
            statistics.count(.diskStall)
            hosts[host].diskStalledUntil = now + lasting.nanoseconds
            note { _ in "\(planned.action)" }
        case .failSync(_, let downtime): failNextWrite(.syncFailed, planned, host, downtime)
        case .fillDisk(_, let downtime):
            failNextWrite(.diskFull, planned, host, downtime)
            // The disk may still be full when the node restarts.
            hosts[host].images.fullUntil = now + 2 * (downtime ?? .zero).nanoseconds
        case .misdirect:
            if mayDamage(host) { failNextWrite(.writeMisdirected, planned, host, nil) }
        case .rot(_, let tail):
            salt(host, planned.salt)
            if tail { hosts[host].hasPendingTailRot = true } else { rot(host) }
        case .jump(_, let by): if phase == .chaos { jump(host, by) }
        case .wipe(_, let downtime): wipe(host, downtime)
        default: break
        }
    }

    /// Asks every node that considers itself the leader to transfer leadership, as an operator
    /// would.
    private mutating func transfer(_ target: Int?) {
        if let target, !hosts.indices.contains(target) { return }
        for host in hosts.indices
        where hosts[host].status == .up && nodes[host].raft.role == .leader {
            arrive(.transfer, host, payload: target.map { UInt32($0) + 1 } ?? 0)
        }
    }

    private mutating func failNextWrite(
        _ fault: Fault, _ planned: PlannedFault, _ host: Int, _ downtime: Interval?
    ) {
        salt(host, planned.salt)
        if fault != .writeMisdirected { hosts[host].downtime = downtime }
        hosts[host].nextWriteFault = fault
    }

    private mutating func rot(_ host: Int) {
        guard mayDamage(host), let target = verifiedFile(host, logOnly: false) else { return }
        var prng = hosts[host].faultStream
        if prng.chance(1, in: 2), hosts[host].images.rot(from: &prng) {
            hosts[host].faultStream = prng
            hosts[host].isDamaged = true
            statistics.count(.bitRot)
            return note { "\($0.hosts[host].id): a bit of an image rots" }
        }
        let isCorrupted = hosts[host].disk.rot(target.name, below: target.limit, from: &prng)
        hosts[host].faultStream = prng
        guard isCorrupted else { return }
        hosts[host].isDamaged = true
        statistics.count(.bitRot)
        note { "\($0.hosts[host].id): a bit of \(target.name) rots" }
    }

    private mutating func jump(_ host: Int, _ by: Interval) {
        statistics.count(.wallJump)
        hosts[host].clock.wallOffset += by.nanoseconds
        note { "\($0.hosts[host].id)'s wall clock jumps by \(by.milliseconds) ms" }
        if hosts[host].status == .up { arrive(.wallClock, host) }
    }

    /// Empties the data directory and starts the node again.
    private mutating func wipe(_ host: Int, _ downtime: Interval?) {
        // An acknowledgement in flight may still commit an entry, so everything on this disk must
        // already be committed.
        guard mayDamage(host), nodes[host].raft.durableIndex <= checkers.lastCommitted else {
            return
        }
        statistics.count(.wiped)
        emptyDirectory(host, downtime: downtime)
    }

    /// Empties the data directory. With a `downtime` of nil, the node stays down.
    mutating func emptyDirectory(_ host: Int, downtime: Interval?) {
        crash(host, .nothing)
        note { "\($0.hosts[host].id)'s directory is emptied" }
        hosts[host].isWiped = true
        hosts[host].disk = Disk()
        // The backup belongs to the old directory, which had another node ID.
        hosts[host].backup = nil
        let lost = hosts[host].images
        hosts[host].images = ImageFiles()
        hosts[host].images.lost = lost.lost.union(lost.files.map(\.key.text))
        hosts[host].incarnation = Incarnation(hosts[host].incarnation.rawValue &* 5 &+ 1)
        if let downtime { push(.restart, after: downtime, host: host) }
    }

    /// Copies the data directory if no write is in progress, so that the copy has everything that
    /// the node acknowledged.
    private mutating func backUp(_ host: Int) {
        guard hosts[host].status == .up, !hosts[host].storage.isWriting, !hosts[host].isDamaged
        else { return }
        var disk = hosts[host].disk
        _ = disk.crash(.nothing, from: &hosts[host].faultStream)
        hosts[host].backup = DiskBackup(disk, nodes[host].raft)
    }

    /// Replaces data directories by their older copies.
    ///
    /// Restoring one host is harmless. If several hosts lose data, no protocol can keep its
    /// guarantees, so only the `contradiction` check stays enabled.
    private mutating func restore(_ restored: [Int], _ downtime: Interval?) {
        let hit = restored.filter { mayInject($0) && hosts[$0].backup != nil }
        guard !hit.isEmpty, hit.count > 1 || mayRestore(hit[0]) else { return }
        if hit.count > 1 { checkers.muteAll() }
        for host in hit {
            guard let backup = hosts[host].backup else { continue }
            crash(host, .nothing)
            statistics.count(.setBack)
            note { "\($0.hosts[host].id)'s directory is as it was" }
            // The identity file stays, because it counts the starts and must never go back.
            let name = "identity"
            let identity = hosts[host].disk.read(name) ?? []
            hosts[host].disk = backup.disk
            hosts[host].disk.perform(.truncate(name, length: 0))
            hosts[host].disk.perform(.append(name, identity))
            hosts[host].disk.perform(.sync(name))
            hosts[host].backup = nil
            hosts[host].wasRestored = true
            checkers.diskRolledBack(hosts[host].id)
            if let downtime { push(.restart, after: downtime, host: host) }
        }
    }

    /// True if the node's disk can safely be restored from its backup: a majority of other nodes
    /// has its whole log on disk, and it has not voted or changed its term since the backup.
    private func mayRestore(_ host: Int) -> Bool {
        guard let backup = hosts[host].backup, hosts[host].status == .up, !hosts[host].isDamaged,
            !hosts[host].isWiped
        else { return false }
        let raft = nodes[host].raft
        let holders = hosts.indices.count { other in
            other != host && !hosts[other].isDamaged && !hosts[other].isWiped
                && hosts[other].status == .up
                && nodes[other].raft.durableIndex >= raft.log.lastIndex
                && nodes[other].raft.log.matches(raft.log.last)
        }
        return holders > hosts.count / 2 && backup.term == raft.term && backup.vote == raft.vote
    }

    // MARK: Healing

    /// Ends a fault whose duration has elapsed.
    mutating func heal(_ event: Scheduled) {
        let number = Int(event.payload)
        switch plan.faults[number].action {
        case .partition, .oneWay, .cut:
            guard event.epoch == cutEpoch else { return }
            for (from, to) in plan.faults[number].action.paths(among: hosts.count) {
                network.update(from, to) { $0.cuts -= 1 }
            }
        case .slowNode(let host, _, _):
            if hosts[host].slowedBy == number { hosts[host].stepCost = 0 }
        case .slowDisk(let host, _, _):
            if hosts[host].diskSlowedBy == number { hosts[host].diskFactor = 1 }
        default: break
        }
    }

    /// Ends all cuts.
    mutating func healPaths() {
        cutEpoch &+= 1
        for a in hosts.indices {
            for b in hosts.indices where a != b { network.update(a, b) { $0.cuts = 0 } }
        }
    }

    // MARK: Rules

    /// What the plan's rules do with a message; nil if none applies.
    mutating func rule(
        on message: PeerMessage, _ from: Int, _ to: Int
    ) -> MessageRule.Effect? {
        if let candidates, now < candidatesUntil, !candidates.contains(from),
            MessageKind.preVoteRequest.matches(message)
                || MessageKind.voteRequest.matches(message)
        {
            return .drop
        }
        for position in rules.indices where rules[position].applies(message, from, to, now) {
            let number = rules[position].number
            while ruleMatches.count <= number { ruleMatches.append(0) }
            ruleMatches[number] += 1
            guard rules[position].remainingSkips == 0 else {
                rules[position].remainingSkips -= 1
                continue
            }
            rules[position].remaining -= 1
            return rules[position].rule.effect
        }
        return nil
    }
}

/// A message rule that is in effect.
struct ActiveRule: Sendable {
    let rule: MessageRule
    /// The index in the plan of the fault that created it.
    let number: Int
    let until: Int64
    /// The number of matching messages to skip before it applies.
    var remainingSkips: Int
    /// How many more messages it applies to.
    var remaining: Int

    init(_ rule: MessageRule, _ number: Int, at now: Int64) {
        self.rule = rule
        self.number = number
        until = rule.lasting.map { now + $0.nanoseconds } ?? .max
        remainingSkips = rule.skip
        remaining = rule.count ?? .max
    }

    func applies(_ message: PeerMessage, _ from: Int, _ to: Int, _ now: Int64) -> Bool {
        remaining > 0 && now < until && (rule.from ?? from) == from && (rule.to ?? to) == to
            && rule.kind.matches(message)
    }
}

extension FaultAction {
    /// The directed paths between hosts that this action cuts.
    func paths(among count: Int) -> [(from: Int, to: Int)] {
        var paths: [(from: Int, to: Int)] = []
        func add(_ from: Int, _ to: Int) {
            if from != to, from < count, to < count { paths.append((from, to)) }
        }
        switch self {
        case .partition(let side, _, _):
            for a in 0..<count {
                for b in 0..<count where side.contains(a) != side.contains(b) { add(a, b) }
            }
        case .oneWay(let host, let incoming, _, _):
            for peer in 0..<count { incoming ? add(peer, host) : add(host, peer) }
        case .cut(let a, let b, let bothWays, _, _):
            add(a, b)
            if bothWays { add(b, a) }
        default: break
        }
        return paths
    }
}
