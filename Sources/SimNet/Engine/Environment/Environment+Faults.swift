// Injects the plan's faults, each at its time, and heals them.
extension Environment {
    package mutating func scheduleNextFault() {
        guard injectedFaults < plan.faults.count else { return }
        push(
            .nemesis, at: max(now, plan.faults[injectedFaults].at.nanoseconds),
            payload: UInt32(injectedFaults), epoch: planEpoch)
    }

    package func mayInject(_ host: Int) -> Bool {
        hosts.indices.contains(host) && (phase == .chaos || !hosts[host].isCore)
    }

    /// Reseeds the stream that decides the details of the host's next faults.
    package mutating func salt(_ host: Int, _ salt: UInt32) {
        hosts[host].faultStream = Stream.plannedFault(salt).prng(streamSeed)
    }

    fileprivate func isPair(_ a: Int, _ b: Int) -> Bool {
        a != b && hosts.indices.contains(a) && hosts.indices.contains(b)
    }

    /// Cuts a host off from all others, who do not notice it. Unlike a planned partition, it can
    /// follow an event.
    package mutating func isolate(_ host: Int, for time: Interval) {
        statistics.count(.partition)
        changeCuts(around: host, by: 1)
        push(.endIsolation, after: time, host: host, epoch: cutEpoch)
    }

    mutating func endIsolation(_ event: Scheduled) {
        if event.epoch == cutEpoch { changeCuts(around: Int(event.host), by: -1) }
    }

    private mutating func changeCuts(around host: Int, by change: Int) {
        for other in hosts.indices where other != host {
            network.update(host, other) { $0.cuts += change }
            network.update(other, host) { $0.cuts += change }
        }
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
    package mutating func healPaths() {
        cutEpoch &+= 1
        for a in hosts.indices {
            for b in hosts.indices where a != b { network.update(a, b) { $0.cuts = 0 } }
        }
    }

    /// Stops the faults for the hosts of the healthy majority, and starts those that are down.
    package mutating func stopFaults() {
        phase = .settling
        healPaths()
        for host in hosts.indices where hosts[host].isCore {
            clearFaults(host)
            resume(host)
        }
        quietCorePaths()
    }

    /// Ends the faults that slow a host down or wait to crash it.
    package mutating func clearFaults(_ host: Int) {
        hosts[host].ambush = nil
        hosts[host].stepCost = 0
        hosts[host].diskFactor = 1
        hosts[host].diskStalledUntil = min(hosts[host].diskStalledUntil, now)
    }

    /// Ends the pause of a host, and starts it if it is down.
    package mutating func resume(_ host: Int) {
        if hosts[host].busyUntil > now {
            hosts[host].busyUntil = now
            push(.wake, host: host)
        }
        if hosts[host].status == .down { push(.restart, host: host) }
    }

    /// Ends clogs and random faults on the paths between the hosts of the healthy majority ("core").
    package mutating func quietCorePaths() {
        for a in hosts.indices where hosts[a].isCore {
            for b in hosts.indices where a != b && hosts[b].isCore {
                network.update(a, b) {
                    $0.isQuiet = true
                    $0.cloggedUntil = 0
                }
            }
        }
    }
}

extension Driver {
    /// Injects the fault that is due. In the final phase, faults hit only hosts outside the healthy
    /// majority.
    mutating func onPlannedFault(_ event: Scheduled) {
        guard event.epoch == environment.planEpoch, environment.phase != .finished else { return }
        let number = Int(event.payload)
        environment.injectedFaults = number + 1
        environment.scheduleNextFault()
        let planned = environment.plan.faults[number]
        willInject(planned, number)
        switch planned.action {
        case .crash(let victims, let loss, let downtime):
            crashHosts(victims, loss, downtime, planned.salt)
        case .restart, .ambush, .stumble, .pause, .slowNode, .slowDisk, .stallDisk:
            if let host = planned.action.hosts.first, environment.mayInject(host) {
                inject(host, planned, number)
            }
        case .partition, .oneWay, .cut, .clog, .resetLink, .heal:
            if environment.phase == .chaos { injectNetworkFault(planned, number) }
        case .rule, .candidates, .resetClient, .unreachable, .order, .drain, .transfer, .failSync,
            .fillDisk, .misdirect, .rot, .jump, .backUp, .restore, .wipe, .reseed, .damagePacks,
            .recovery:
            break
        }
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
            guard environment.isPair(from, to) else { return }
            environment.statistics.count(.linkClogged)
            didInject(planned.action)
            let end = environment.now + lasting.nanoseconds
            environment.network.update(from, to) { $0.cloggedUntil = end }
        case .resetLink(let a, let b, let within):
            guard environment.isPair(a, b) else { return }
            environment.statistics.count(.linkReset)
            didInject(planned.action)
            closeLink(a, b, detectedWithin: within)
        case .heal: environment.healPaths()
        default: break
        }
    }

    private mutating func cut(
        _ planned: PlannedFault, _ fault: Fault, _ noticed: Bool, _ lasting: Interval?,
        _ number: Int
    ) {
        let paths = planned.action.paths(among: environment.hosts.count)
        guard environment.hosts.count > 1 else { return }
        environment.statistics.count(fault)
        didInject(planned.action)
        for (from, to) in paths { environment.network.update(from, to) { $0.cuts += 1 } }
        if noticed { closeCutLinks() }
        if let lasting {
            environment.push(
                .heal, after: lasting, payload: UInt32(number), epoch: environment.cutEpoch)
        }
    }

    private mutating func closeCutLinks() {
        for a in environment.hosts.indices {
            for b in environment.hosts.indices where a < b && !environment.network.isUncut(a, b) {
                closeLink(a, b, detectedWithin: .seconds(1))
            }
        }
    }

    // MARK: Hosts

    private mutating func crashHosts(
        _ victims: [Int], _ loss: Loss, _ downtime: Interval?, _ number: UInt32
    ) {
        let hit = victims.filter {
            environment.mayInject($0) && environment.hosts[$0].status == .up
        }
        guard !hit.isEmpty else { return }
        environment.statistics.count(victims.count > 1 ? .crashOfAll : .crash)
        for host in hit {
            environment.salt(host, number &+ UInt32(host) &* 10_007)
            environment.hosts[host].downtime = downtime
            crashAndRestart(host, loss)
        }
    }

    private mutating func inject(_ host: Int, _ planned: PlannedFault, _ number: Int) {
        let isUp = environment.hosts[host].status == .up
        switch planned.action {
        case .restart: start(host)
        case .stumble(_, let loss, let downtime):
            environment.salt(host, planned.salt)
            environment.hosts[host].stumble = Stumble(loss: loss, downtime: downtime)
        case .ambush(_, let kind, let after, let last, let loss, let downtime) where isUp:
            environment.salt(host, planned.salt)
            environment.hosts[host].downtime = downtime
            environment.hosts[host].ambush = Ambush(
                kind: kind, remaining: after, last: last, loss: loss)
        case .pause(_, let lasting) where isUp:
            environment.statistics.count(.pause)
            didInject(planned.action)
            environment.hosts[host].busyUntil = max(
                environment.hosts[host].busyUntil, environment.now + lasting.nanoseconds)
        case .slowNode(_, let step, let lasting) where isUp:
            environment.statistics.count(.slowNode)
            environment.hosts[host].stepCost = step.nanoseconds
            environment.hosts[host].slowedBy = number
            environment.push(
                .heal, after: lasting, payload: UInt32(number), epoch: environment.cutEpoch)
        case .slowDisk(_, let factor, let lasting):
            environment.statistics.count(.diskSlow)
            environment.hosts[host].diskFactor = Int64(factor)
            environment.hosts[host].diskSlowedBy = number
            environment.push(
                .heal, after: lasting, payload: UInt32(number), epoch: environment.cutEpoch)
        case .stallDisk(_, let lasting):
            environment.statistics.count(.diskStall)
            environment.hosts[host].diskStalledUntil = environment.now + lasting.nanoseconds
            didInject(planned.action)
        default: break
        }
    }
}
