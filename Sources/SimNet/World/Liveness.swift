// The end of a run: the faults stop for a majority, which must then serve and converge.
extension World {
    /// Begins the liveness phase: the faults stop for the core and continue for the other hosts.
    mutating func beginSettling() {
        phase = .settling
        chooseCore()
        rules.removeAll()
        candidates = nil
        note { "the faults stop for \($0.coreIDs)" }
        environment.healPaths()
        // A write that hangs on a stalled disk does not complete earlier.
        let stalled = environment.hosts.map(\.diskStalledUntil).max() ?? 0
        for host in hosts.indices where !environment.hosts[host].isCore { applyCondition(host) }
        for host in hosts.indices where environment.hosts[host].isCore { clearFaults(host) }
        for host in hosts.indices {
            for connection in hosts[host].vanishedConnections {
                push(
                    .clientGone, host: host, other: Int(connection.slot),
                    epoch: connection.generation)
            }
        }
        environment.quietCorePaths()
        for host in hosts.indices where !environment.hosts[host].isCore {
            hosts[host].unreachableUntil = .max
            for client in clients.indices where hosts[host].connected[client] != 0 {
                dropClient(client, host, code: 0, within: .milliseconds(50))
            }
        }
        beginRecovery(stalledUntil: stalled)
        for client in clients.indices where verdict == nil && takesPart(client) {
            stepClient(client, .quiesce)
        }
        push(.checkConverged, after: .milliseconds(100))
    }

    /// The nodes for which the faults stop.
    var coreIDs: [NodeID] {
        hosts.indices.filter { environment.hosts[$0].isCore }.map { hosts[$0].id }
    }

    /// Chooses the core: the undamaged hosts that the plan names, extended to at least a majority.
    ///
    /// Until every node has the first membership on disk, the core is all undamaged hosts, because
    /// the first start needs all members.
    private mutating func chooseCore() {
        let undamaged = hosts.indices.filter {
            !hosts[$0].isDamaged && !hosts[$0].isWiped && environment.hosts[$0].status != .lost
        }
        // After removals, fewer hosts may be left.
        let majority = min(hosts.count / 2 + 1, undamaged.count)
        // A log with a damaged tail is soon repaired if all other members are available.
        let repairing = hosts.indices.filter {
            hosts[$0].isTailDamaged && environment.hosts[$0].status == .up
                && nodes[$0].raft.isInRepair
        }
        if !repairing.isEmpty, undamaged.count + repairing.count == hosts.count {
            for host in hosts.indices { environment.hosts[host].isCore = true }
            return
        }
        var core = Array(undamaged)
        if isBootstrapped, let wanted = plan.finalPhase.core {
            core = undamaged.filter { wanted.contains($0) }
            let others = undamaged.filter { !wanted.contains($0) }
            core += others.prefix(max(0, majority - core.count))
        }
        // During a membership change, a majority may need other voters.
        if !core.allSatisfy({ isMajority(core, of: nodes[$0].raft.quorum.voters) }) {
            core = undamaged
        }
        // The only good copy of a block may be outside the core.
        if core.contains(where: { !hosts[$0].packs.unreadable.isEmpty }) { core = undamaged }
        // An upload resumes only from its safe bytes. If a host of the core has lost its copy, the
        // only other one may be outside the core.
        for id in core.flatMap({ hosts[$0].images.lost })
        where undamaged.contains(where: { nodes[$0].state.images[id]?.isComplete == false }) {
            core = undamaged
        }
        for host in hosts.indices { environment.hosts[host].isCore = core.contains(host) }
    }

    /// True if no majority is left, because members were removed while others were damaged.
    var hasLostQuorum: Bool {
        let core = hosts.indices.filter { environment.hosts[$0].isCore }
        return core.isEmpty
            || !core.allSatisfy { isMajority(core, of: nodes[$0].raft.quorum.voters) }
    }

    /// A leader counts a member as reachable for `electionUpper` after its last response. If node3 of
    /// three falls silent when the core is chosen, node1 may still remove node2, and then needs node3.
    private mutating func recordUntimelyRemoval() {
        let start = max(options.duration - options.settling, .zero)
        // The margin covers clock drift, responses in flight and the period of this check.
        let end = start + options.raft.electionUpper + .milliseconds(100)
        guard now <= end.nanoseconds, !environment.hosts.allSatisfy(\.isCore) else { return }
        hasUntimelyRemoval = hasLostQuorum
    }

    private func isMajority(_ core: [Int], of voters: [NodeID]) -> Bool {
        let present = core.count { voters.contains(hosts[$0].id) }
        return present > voters.count / 2
    }

    private mutating func applyCondition(_ host: Int) {
        let condition = plan.finalPhase.condition(of: host)
        note { "\($0.hosts[host].id) stays \(condition)" }
        switch condition {
        case .down:
            crash(host, .nothing)
            environment.hosts[host].staysDown = true
        case .cutOff, .heardOnly, .hearsOnly:
            for peer in hosts.indices where peer != host {
                if condition != .heardOnly {
                    environment.network.update(host, peer) { $0.isCut = true }
                }
                if condition != .hearsOnly {
                    environment.network.update(peer, host) { $0.isCut = true }
                }
            }
        case .connected: break
        }
    }

    private mutating func clearFaults(_ host: Int) {
        hosts[host].unreachableUntil = 0
        environment.clearFaults(host)
        hosts[host].nextWriteFault = nil
        let waitsForOthers = nodes[host].raft.isInRepair && !environment.hosts.allSatisfy(\.isCore)
        let isOld = hosts[host].version < NodeConfiguration.newestVersion
        if hosts[host].isUndersized || waitsForOthers || isOld {
            // The operator restarts the node with higher limits, with `--accept-loss`, or with the
            // new binary.
            hosts[host].isUndersized = false
            crash(host, .nothing)
        }
        environment.resume(host)
    }

    /// Ends the run when the core has served and converged, or when its time is over.
    mutating func checkConverged() {
        if phase == .leaving { return checkLeftovers() }
        guard phase == .settling else { return }
        recordUntimelyRemoval()
        let core = now >= options.duration.nanoseconds ? convergedCore : nil
        // A world of several clusters continues until all of them have converged.
        if let core, remoteClusters == nil { return finish(core) }
        let start = max(options.duration - options.settling, .zero)
        let overtime = now - (start + options.livenessBound).nanoseconds
        guard core == nil, overtime > 0, overtime > timeToMoveBlocks.nanoseconds else {
            return push(.checkConverged, after: .milliseconds(20))
        }
        phase = .finished
        // Only the loss of disks or an untimely removal excuses the loss of the quorum.
        let hasLostDisk = hosts.indices.contains {
            hosts[$0].isDamaged || hosts[$0].isWiped || environment.hosts[$0].status == .lost
        }
        verdict =
            checkers.isMuted("liveness") || hasLostQuorum && (hasLostDisk || hasUntimelyRemoval)
            ? .held : .stuck(explainStuck())
    }

    /// The nodes of the core, if they have served all clients, applied the same entries and have no
    /// pending commands; otherwise nil.
    package var convergedCore: [Int]? {
        let core = hosts.indices.filter { environment.hosts[$0].isCore }
        let isServed = clients.indices.allSatisfy {
            !takesPart($0) || clients[$0].isSatisfied || isAheadOfCluster($0)
        }
        let isConverged = core.allSatisfy {
            environment.hosts[$0].status == .up && nodes[$0].pendingCount == 0
                && nodes[$0].state.applied == nodes[core[0]].state.applied
                && nodes[$0].raft.commitIndex == nodes[core[0]].raft.commitIndex
        }
        // Until a leader has committed an entry, restarted nodes stay at their snapshots, which may
        // happen to be equal.
        let isCurrent = core.contains {
            nodes[$0].raft.leader != nil && nodes[$0].state.applied.term == nodes[$0].raft.term
        }
        return phase == .settling && isServed && isConverged && isCurrent && !hasLostQuorum
            && missingImages(core).isEmpty && overdueRemovals(core).isEmpty
            && openChores(core).isEmpty
            ? core : nil
    }

    /// Members that are marked for removal and could be removed, but are still present.
    private func overdueRemovals(_ core: [Int]) -> [String] {
        guard !checkers.isMuted(MembershipChecker.name),
            let leader = core.first(where: { nodes[$0].raft.role == .leader })
        else { return [] }
        switch nodes[leader].memberObstacle {
        case .learner?, .majority?: return []
        case .images?, nil:
            return nodes[leader].leavers.map { "\($0) is marked for removal but still a member" }
        }
    }

    /// Complete images that a node of the core lacks although it could fetch them, and other work
    /// on image files that is left to do.
    private func missingImages(_ core: [Int]) -> [String] {
        guard !checkers.isMuted(ImageChecker.name) else { return [] }
        let members = core.filter { nodes[$0].members.contains(hosts[$0].id) }
        let missing = members.map { nodes[$0].state.images.missing(at: hosts[$0].id) }
        return unfinishedImageWork(on: members)
            + zip(members, missing).flatMap { host, ids in
                ids.filter { id in
                    // The only good copies may be on nodes that never return.
                    !missing.allSatisfy { $0.contains(id) } || !hosts.contains { $0.hasLost(id) }
                }.map { "\(hosts[host].id) lacks image \($0)" }
            }
    }

    /// True for a client whose service needs an upgrade of members that never return.
    private func isAheadOfCluster(_ client: Int) -> Bool {
        guard !environment.hosts.allSatisfy(\.isCore),
            let host = hosts.indices.first(where: { environment.hosts[$0].isCore })
        else { return false }
        let since =
            switch clients[client] {
            case .service(let user): user.requiredVersion
            case .images: Images.since
            case .chat: UInt32(0)
            }
        return since > nodes[host].state.clusterVersion
    }

    /// Compares the states of the core and ends the run.
    package mutating func finish(_ core: [Int]) {
        phase = .finished
        // A muted checker sets no verdict, and without one the run would never end.
        defer { if verdict == nil, phase == .finished { verdict = .held } }
        var digests: [UInt64] = []
        let loaded = core.map(loadedNode)
        for node in loaded {
            var digest = Digest()
            node.state.digest(into: &digest)
            digests.append(digest.value)
        }
        digests.forEach { digest.combine($0) }
        guard digests.allSatisfy({ $0 == digests[0] }) else {
            fail("convergence", "\(core.map { hosts[$0].id }) applied the same entries and differ")
            return
        }
        do throws(Violation) {
            try checkImages(on: core)
            try checkers.checkAnswers(clients)
            try checkers.finished(loaded)
            try checkers.checkMemberships(clients, core.map { nodes[$0] })
            if options.leaves, remoteClusters == nil { beginLeaving() }
        } catch {
            fail(error)
        }
    }

    /// The state of all nodes and waiting clients, which explains why a run is stuck.
    private func explainStuck() -> String {
        var lines: [String] = []
        for host in hosts.indices {
            let raft = nodes[host].raft
            let leader = raft.leader.map(\.description) ?? "nobody"
            lines.append(
                "\(hosts[host].id)\(environment.hosts[host].isCore ? "" : " (not core)") is"
                    + " \(environment.hosts[host].status) and \(raft.role) in term \(raft.term.rawValue) under"
                    + " \(leader), log to \(raft.log.lastIndex.rawValue), durable to"
                    + " \(raft.durableIndex.rawValue), commit \(raft.commitIndex.rawValue), applied"
                    + " \(nodes[host].state.applied.index.rawValue)")
        }
        let core = hosts.indices.filter { environment.hosts[$0].isCore }
        lines += missingImages(core) + overdueRemovals(core) + openChores(core)
        if options.disks.areSmall { lines += core.map(describeDisk) }
        let waiting = clients.indices.filter { takesPart($0) && !clients[$0].isSatisfied }
        for client in waiting {
            lines.append("client \(client) waits for \(clients[client].statusDescription)")
        }
        return lines.joined(separator: "; ")
    }
}
