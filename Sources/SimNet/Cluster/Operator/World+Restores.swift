// The operator who takes backups and restores them.
// Changes `recovery` and the final phase's plan, and sets wall clocks. Replacing a directory
// crashes the node and resets its disk, checkers and client port.
extension World {
    mutating func perform(_ step: RecoveryStep) {
        guard phase == .chaos, !options.ablation.excludes(.backupRestored) else { return }
        beginRecoveryChecks()
        guard let recovery else { return }
        switch step {
        case .backUp(let host, let name):
            guard let state = backupState(of: host) else { return }
            note { _ in "\(FaultAction.name(host)) is backed up at \(state.applied.index.rawValue)"
            }
            self.recovery?.backups.append((name, state))
        case .restore(let name, let restored, let founders, let downtime):
            guard let backup = recovery.backups.lastIndex(where: { $0.name == name }) else {
                return
            }
            for host in restored {
                restore(backup, on: host, founders: founders?.sorted(), downtime: downtime)
            }
        case .empty(let emptied, let downtime):
            for host in emptied where mayEmpty(host) {
                replaceDirectory(of: host, by: .empty, downtime: downtime)
            }
        case .create(let host):
            if recovery.checker.directories[host].origin != .empty { self.step(host, .found) }
        }
    }

    /// The operator can start again from a backup, but never from nothing.
    private func mayEmpty(_ host: Int) -> Bool {
        recovery?.backups.isEmpty == false
            && simNodes.indices.contains { $0 != host && !simNodes[$0].isWiped }
    }

    // MARK: Backups

    /// What `parley backup` gets from a running node, or `parley restore` from the directory of one
    /// that is down; nil if that fails.
    private func backupState(of host: Int) -> ReplicatedState? {
        guard !simNodes[host].isWiped else { return nil }
        if environment.hosts[host].status == .up {
            return nodes[host].isReady ? nodes[host].state : nil
        }
        let disk = environment.hosts[host].disk
        let empty = ReplicatedState(
            limits: options.state, checkpointEntries: options.limits.checkpointEntries)
        var store = MemoryBlockStore()
        guard let found = try? DataDirectory.recover(names: disk.listing, read: { disk.read($0) }),
            var replay = try? BackupReplay(found.durable, from: empty),
            (try? replay.run(with: &store)) != nil
        else { return nil }
        return replay.state
    }

    // MARK: Directories

    private mutating func restore(
        _ backup: Int, on host: Int, founders: [Int]?, downtime: Interval?
    ) {
        guard let state = recovery?.backups[backup].state else { return }
        if statistics.faults[Int(Fault.backupRestored.rawValue)] == 0 { synchronizeClocks() }
        statistics.count(.backupRestored)
        let founders = founders ?? Array(simNodes.indices)
        // Two backups of the same state are the same backup.
        let first = recovery?.backups.firstIndex {
            $0.state.applied == state.applied && $0.state.rollingDigest == state.rollingDigest
        }
        replaceDirectory(
            of: host, by: .restored(backup: first ?? backup, founders: founders), downtime: downtime
        )
        let ids = founders.map { NodeID(UInt32($0 + 1)) }
        environment.hosts[host].disk.format(
            simNodes[host], restoring: state.restoredAsNewCluster(by: ids, images: []),
            segmentBytes: options.segmentBytes)
    }

    /// The hosts' wall clocks are seconds apart, which is more than the time between two simulated
    /// restores. Real ones take longer than real clocks differ.
    private mutating func synchronizeClocks() {
        let latest = environment.hosts.map(\.clock.wallOffset).max() ?? 0
        for host in simNodes.indices {
            let old = exchange(&environment.hosts[host].clock.wallOffset, with: latest)
            checkers.calendar.jumped(simNodes[host].id, by: Interval(nanoseconds: latest - old))
        }
    }

    /// Stops the node, and gives the host an empty disk and the name that it has in the settings.
    private mutating func replaceDirectory(
        of host: Int, by origin: RecoveryChecker.Origin, downtime: Interval?
    ) {
        crash(host, .nothing)
        note { "\($0.simNodes[host].id) gets a new directory: \(origin)" }
        recovery?.checker.replaceDirectory(of: host, by: origin)
        simNodes[host].replaceDirectory(staysEmpty: origin == .empty, options, in: &environment)
        hostCheckers[host] = HostCheckers()
        clientNetwork.ports[host].reset()
        clientNetwork.ports[host].unreachableUntil = 0
        environment.hosts[host].status = .down
        if let downtime { push(.restart, after: downtime, host: host) }
    }

    // MARK: The final phase

    /// Returns the hosts that must serve at the end. If the mistakes have left no such hosts, the
    /// operator first restores the last backup on all.
    mutating func finishRecovery() -> [Int]? {
        guard let recovery, recovery.hasLaterClusters || simNodes.contains(where: \.isReplaced)
        else {
            return nil
        }
        for cluster in recovery.checker.clusters.indices.reversed() {
            let members = simNodes.indices.filter {
                recovery.checker.directories[$0].cluster == cluster && !simNodes[$0].isWiped
            }
            if mustServe(recovery.checker.clusters[cluster], members) { return members }
        }
        if !recovery.checker.isRestoreComplete, let last = recovery.backups.indices.last {
            note { _ in "the operator restores the last backup on all nodes" }
            for host in simNodes.indices { restore(last, on: host, founders: nil, downtime: nil) }
        }
        // A founding needs all of them.
        plan.finalPhase.core = nil
        return Array(simNodes.indices)
    }

    /// True if the cluster has served, and a quorum of its directories is left.
    private func mustServe(_ cluster: RecoveryChecker.Cluster, _ members: [Int]) -> Bool {
        let newest = members.max { nodes[$0].raft.commitIndex < nodes[$1].raft.commitIndex }
        guard cluster.hasServed, let voters = newest.map({ nodes[$0].raft.quorum.voters }) else {
            return false
        }
        return isMajority(members, of: voters) && !(cluster.mayWithdraw && voters.count == 1)
    }
}

extension Disk {
    /// Writes a directory as `Restorer` does.
    fileprivate mutating func format(
        _ node: SimNode, restoring state: ReplicatedState, segmentBytes: Int
    ) {
        func perform(_ operations: [FileOperation]) {
            for operation in operations { self.perform(operation) }
        }
        perform(DataDirectory.format(incarnation: node.incarnation, node: node.id))
        let disk = self
        guard
            let opened = try? DataDirectory.recover(
                names: disk.listing, segmentLimit: segmentBytes, read: { disk.read($0) })
        else { preconditionFailure("a formatted directory must be recoverable") }
        perform(opened.operations)
        var writer = opened.writer
        let snapshot = Snapshot(point: state.applied, chunks: state.snapshotChunks())
        let token = PersistToken(boot: opened.boot, sequence: 1)
        for case .job(let job) in writer.plan(saving: snapshot, token) {
            perform(Array(job))
            _ = writer.finished(job.completion)
        }
        let start = LogWrite(
            hardState: HardState(term: state.applied.term), startAfter: state.applied)
        perform(writer.append([start]) + writer.syncOperations)
        writer.synced(through: writer.end)
        perform(writer.seal() + writer.syncOperations)
    }
}
