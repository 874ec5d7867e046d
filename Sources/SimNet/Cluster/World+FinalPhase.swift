// The end of a run: the faults stop for a majority, which must then finish its remaining work.
// Changes `phase`, `progress`, `verdict` and which hosts are `isCore`. Clears faults, cuts off or
// crashes hosts, and quiesces or removes the clients.
extension World {
    /// Begins the final phase: the faults stop for the healthy majority and continue for the other
    /// hosts.
    mutating func beginSettling() {
        phase = .settling
        if let members = finishRecovery() { recovery?.finalMembers = members }
        chooseCore()
        rules.removeAll()
        note { "the faults stop for \($0.coreIDs)" }
        environment.healPaths()
        for host in simNodes.indices where !environment.hosts[host].isCore { applyCondition(host) }
        for host in simNodes.indices where environment.hosts[host].isCore { clearFaults(host) }
        for host in simNodes.indices {
            for connection in clientNetwork.ports[host].vanishedConnections {
                push(
                    .clientGone, host: host, other: Int(connection.slot),
                    epoch: connection.generation)
            }
        }
        environment.quietCorePaths()
        for host in simNodes.indices where !environment.hosts[host].isCore {
            clientNetwork.ports[host].unreachableUntil = .max
            clientNetwork.dropAll(at: host, within: .milliseconds(50), in: &environment)
        }
        for client in clients.indices where verdict == nil && takesPart(client) {
            stepClient(client, .quiesce)
        }
        push(.checkConverged, after: .milliseconds(100))
    }

    /// Chooses the healthy majority ("core"): the undamaged hosts that the plan names, extended to at
    /// least a majority.
    ///
    /// Until every node has the first membership on disk, it consists of all undamaged hosts, because
    /// the first start needs all members.
    private mutating func chooseCore() {
        let undamaged = undamagedHosts
        // After removals, fewer hosts may be left.
        let majority = min(simNodes.count / 2 + 1, undamaged.count)
        // A log with a damaged tail is soon repaired if all other members are available.
        let repairing = simNodes.indices.filter {
            simNodes[$0].isTailDamaged && environment.hosts[$0].status == .up
                && nodes[$0].base.raft.isInRepair
        }
        if !repairing.isEmpty, undamaged.count + repairing.count == simNodes.count {
            for host in simNodes.indices { environment.hosts[host].isCore = true }
            return
        }
        var core = Array(undamaged)
        if isBootstrapped, let wanted = plan.finalPhase.core {
            core = undamaged.filter { wanted.contains($0) }
            let others = undamaged.filter { !wanted.contains($0) }
            core += others.prefix(max(0, majority - core.count))
        }
        // During a membership change, a majority may need other voters.
        let isChanging = undamaged.contains {
            nodes[$0].base.raft.role == .leader
                && (nodes[$0].base.maintenance.membership.voterChange != nil
                    || !isMajority(core, of: nodes[$0].base.raft.quorum.voters))
        }
        if isChanging
            || !core.allSatisfy({ isMajority(core, of: nodes[$0].base.raft.quorum.voters) })
        {
            core = undamaged
        }
        // The only good copy of a block may be outside the healthy majority.
        if core.contains(where: { simNodes[$0].packs.needsOtherCopies }) { core = undamaged }
        // An upload resumes only from its safe bytes. If a host of the healthy majority has lost its
        // copy, the only other one may be on a host outside it.
        for id in core.flatMap({ simNodes[$0].images.lost })
        where undamaged.contains(where: { nodes[$0].base.state.images[id]?.isComplete == false }) {
            core = undamaged
        }
        for host in simNodes.indices { environment.hosts[host].isCore = core.contains(host) }
    }

    /// A change of the voters may rely on a member that is outside the healthy majority ("core") but
    /// still responds. The faults then stop for that one too.
    private mutating func extendCoreIfNeeded() {
        guard !environment.hosts.allSatisfy(\.isCore), hasLostQuorum else { return }
        for host in undamagedHosts
        where !environment.hosts[host].isCore && plan.finalPhase.condition(of: host) == .connected {
            environment.hosts[host].isCore = true
            clearFaults(host)
            environment.quietCorePaths()
        }
    }

    private var undamagedHosts: [Int] {
        simNodes.indices.filter {
            !simNodes[$0].isDamaged && !simNodes[$0].isWiped
                && environment.hosts[$0].status != .lost
                && recovery?.finalMembers?.contains($0) != false
        }
    }

    private mutating func applyCondition(_ host: Int) {
        let condition = plan.finalPhase.condition(of: host)
        isCalm = false
        note { "\($0.simNodes[host].id) stays \(condition)" }
        switch condition {
        case .down:
            crash(host, .nothing)
            environment.hosts[host].staysDown = true
        case .cutOff, .heardOnly, .hearsOnly:
            for peer in simNodes.indices where peer != host {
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
        clientNetwork.ports[host].unreachableUntil = 0
        environment.clearFaults(host)
        simNodes[host].nextWriteFault = nil
        simNodes[host].images.capacity = .max
        returnImageVolume(host)
        let waitsForOthers =
            nodes[host].base.raft.isInRepair && !environment.hosts.allSatisfy(\.isCore)
        let isOld = simNodes[host].version < NodeConfiguration.newestVersion
        if simNodes[host].isUndersized || waitsForOthers || isOld {
            // The operator restarts the node with higher limits, with `--accept-loss`, or with the
            // new binary.
            simNodes[host].isUndersized = false
            crash(host, .nothing)
        }
        environment.resume(host)
    }

    /// Ends the run when the healthy majority has no work left, or makes no progress with it.
    mutating func checkConverged() {
        guard phase == .settling || phase == .leaving else { return }
        if phase == .settling { extendCoreIfNeeded() }
        guard phase == .leaving || now >= options.duration.nanoseconds else {
            return push(.checkConverged, after: .milliseconds(20))
        }
        let work = phase == .leaving ? pollLeftovers() : LivenessChecker(self).remainingWork
        // A world of several clusters continues until all of them have converged.
        if work.isEmpty, remoteClusters == nil {
            return phase == .leaving ? endLeaving() : finish(coreHosts)
        }
        guard progress.isStalled(work, at: Instant(nanoseconds: now)) else {
            // Upkeep does not fall into step with this period.
            return push(.checkConverged, after: .milliseconds(phase == .leaving ? 170 : 20))
        }
        phase = .finished
        verdict = LivenessChecker(self).verdict(onStalled: work)
    }

    /// The hosts of the healthy majority ("core") if they have no work left; otherwise nil.
    package var convergedCore: [Int]? {
        phase == .settling && LivenessChecker(self).remainingWork.isEmpty ? coreHosts : nil
    }

    /// Compares the states of `core`, the healthy majority, and ends the run.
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
            fail(
                "convergence", "\(core.map { simNodes[$0].id }) applied the same entries and differ"
            )
            return
        }
        do throws(Violation) {
            try checkImages(on: core)
            try checkers.checkAnswers(clients)
            guard recovery?.hasLaterClusters != true else { return }
            try checkers.finished(loaded)
            try checkers.checkMemberships(clients, core.map { nodes[$0] })
            try tryMistakes()
            if options.leaves, remoteClusters == nil { beginLeaving() }
        } catch {
            fail(error)
        }
    }

    /// The last phase of some runs: all clients leave, and the nodes must free everything that belonged
    /// to them.
    private mutating func beginLeaving() {
        phase = .leaving
        progress = ProgressChecker(period: options.stallPeriod)
        note { _ in "all clients leave" }
        clientNetwork.removeClients(in: &environment)
        // All sessions must expire first, also those of nodes that are gone.
        let lifetime = max(options.state.clientSessionLife, options.state.nodeSessionLife)
        push(.checkConverged, after: lifetime + .seconds(2))
    }

    private mutating func endLeaving() {
        leftoverChecker.passed()
        phase = .finished
        verdict = .held
    }

    /// Ends a run whose nodes cannot converge any more, through no fault of theirs.
    mutating func finishEarly() {
        phase = .finished
        do throws(Violation) { try checkers.checkAnswers(clients) } catch { fail(error) }
        if verdict == nil { verdict = .held }
    }

}
