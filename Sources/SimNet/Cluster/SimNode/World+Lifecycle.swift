// The life cycle of a node: it starts, handles events, and goes down.
// Creates `nodes[host]`, changes the host's disk, `simNodes` entry, checkers and client
// connections, and dispatches the scheduled events. May fail the run.
extension World: Driver {
    // MARK: Start and stop

    /// Starts a node from the contents of its disk.
    package mutating func start(_ host: Int) {
        guard environment.canStart(host) else { return }
        announceStep(host, "starts")
        guard let recovered = recover(host) else { return }
        if environment.stumble(host, during: recovered.operations) { return }
        if interruptsStart(host, during: recovered.operations) { return }
        guard writeAtStart(recovered.operations, host) else { return }
        checkRecovery(recovered, host)
        if recovered.tornTail { statistics.count(mark: .tornTailCut) }
        note { "\($0.simNodes[host].id) starts, boot \(recovered.boot.rawValue)" }
        if recovered.boot > Boot(1) { statistics.count(.restart) }

        let reading = environment.boot(host)
        simNodes[host].start(from: recovered, logBatchBytes: options.logBatchBytes)
        hostCheckers[host].forgetProcess()
        let isRollingOut = options.rolloutAt > .zero && now >= options.rolloutAt.nanoseconds
        if options.upgrades,
            phase == .settling || isRollingOut
                || environment.hosts[host].tickStream.chance(1, in: 3)
        {
            simNodes[host].version = NodeConfiguration.newestVersion
        }
        if probe != nil {
            probe?.inputs.append(.started(host, recovered.boot, recovered.durable))
        } else {
            makeNode(host, recovered, reading)
        }
    }

    /// Creates the node of a host that has just started.
    private mutating func makeNode(_ host: Int, _ recovered: RecoveryResult, _ reading: Instant) {
        do throws(StartRefusal) {
            nodes[host] = try Node(
                configuration(host, recovered), durable: recovered.durable, now: reading)
        } catch {
            refuse(host, "\(error)")
            return
        }
        environment.hosts[host].deadline = nodes[host].deadline
        if !startsElsewhere(host, from: recovered.durable) { checkStart(host, recovered.durable) }
        simNodes[host].didCreateNode(isInRepair: nodes[host].base.raft.isInRepair)
        if nodes[host].base.raft.isInRepair {
            note { "\($0.simNodes[host].id)'s log may lack what it acknowledged" }
        }
        push(.wallSecond, host: host, epoch: environment.hosts[host].processEpoch)
        environment.scheduleTick(host)
        guard options.managesSpace else { return }
        scheduleBackup(host)
        beginMeasuring(host, compactedThrough: recovered.compactedThrough)
    }

    private mutating func checkStart(_ host: Int, _ durable: DurableState) {
        let id = simNodes[host].id
        checkers.committedDurable.willStart(id, isDamaged: simNodes[host].isDamaged)
        checkers.started(id, from: durable)
        checkers.rollback.started(
            id, supporting: simNodes[host].version, at: Instant(nanoseconds: now))
        do throws(Violation) { try checkers.restarted(id, nodes[host]) } catch { fail(error) }
    }

    /// The members in a host's settings. After a restore, all nodes have their first names again.
    private func configuredMembers(_ host: Int) -> [NodeID] {
        simNodes.indices.map {
            recovery == nil || $0 == host ? simNodes[$0].id : NodeID(UInt32($0 + 1))
        }
    }

    private func configuration(_ host: Int, _ recovered: RecoveryResult) -> NodeConfiguration {
        var configuration = simNodes[host].configuration(
            recovered, members: configuredMembers(host), options, streamSeed: environment.streamSeed
        )
        if let remoteClusters { configuration.federation = remoteClusters.configuration }
        return configuration
    }

    /// Recovers the data directory; nil if the node refuses it, or crashes while it formats it.
    private mutating func recover(_ host: Int) -> RecoveryResult? {
        do throws(RecoveryError) {
            if let found = try open(host) { return found }
            let steps = DataDirectory.format(
                incarnation: simNodes[host].incarnation, node: simNodes[host].id)
            if interruptsStart(host, during: steps) { return nil }
            guard writeAtStart(steps, host) else { return nil }
            return try open(host)
        } catch {
            if case .corrupt(let file, let length, .shortened) = error,
                environment.hosts[host].disk.read(file)?.count != length
            {
                fail(
                    DirectoryChecker.name,
                    "\(simNodes[host].id) misjudges a length: \(error.description)")
            }
            refuse(host, error.description)
            return nil
        }
    }

    /// The node refuses its directory. The run fails unless a fault damaged it.
    private mutating func refuse(_ host: Int, _ reason: String) {
        note { "\($0.simNodes[host].id) refuses to start: \(reason)" }
        environment.hosts[host].status = .lost
        guard !simNodes[host].isDamaged else {
            statistics.count(.recoveryRefused)
            statistics.count(mark: .recoveryRefused)
            return
        }
        fail(
            DirectoryChecker.name,
            "\(simNodes[host].id) refuses a directory that no fault damaged: \(reason)")
    }

    private mutating func open(_ host: Int) throws(RecoveryError) -> RecoveryResult? {
        let (recovered, corrupted) = try simNodes[host].recover(
            on: environment.hosts[host], lostTail: lostTail(host),
            segmentBytes: options.segmentBytes)
        // Faults damage only content that recovery must verify.
        if let corrupted {
            fail(
                DirectoryChecker.name,
                "\(simNodes[host].id) starts although \(corrupted) is damaged")
        }
        return recovered
    }

    /// The operator's policy for starting a node whose log has a damaged tail.
    ///
    /// In the final phase, the members that could return the lost entries may be gone, so the operator
    /// accepts the loss. That is safe after a mere crash, which loses nothing acknowledged. A host with
    /// damaged data asks the members in any phase; it is not part of the healthy majority.
    private func lostTail(_ host: Int) -> LostTailPolicy {
        if simNodes.count == 1 { return .refuse }
        let mayWait = phase == .chaos || environment.hosts.allSatisfy(\.isCore)
        return mayWait || simNodes[host].isDamaged ? .repairFromPeers : .accept
    }

    package mutating func willCrash(_ host: Int, _ loss: Loss) -> [[FileOperation]] {
        note { "\($0.simNodes[host].id) crashes\(loss.isPowerLoss ? ", power lost" : "")" }
        if simNodes[host].storage.isWriting {
            moments.crashesBeforeSync += 1
            moments.host = host
        }
        if simNodes[host].storage.isSavingSnapshot { moments.crashesOverSnapshot += 1 }
        return simNodes[host].storage.writesInProgress(
            loss, on: environment.hosts[host].disk, at: now)
    }

    package mutating func didCrash(_ host: Int, _ loss: Loss) {
        isCalm = false
        remoteClusters?.crashedHosts.append(host)
        crashImageFiles(host, loss)
        rotTailIfPending(host)
        simNodes[host].didCrash()
        hostCheckers[host].forgetProcess()
        clientNetwork.dropAll(at: host, within: .milliseconds(200), in: &environment)
        clientNetwork.ports[host].reset()
        if isInFirstCluster(host) { checkers.crashed(simNodes[host].id) }
        crashedElsewhere(host)
    }

    // MARK: Events

    package mutating func tick(_ host: Int) { step(host, .tick) }

    package mutating func linkChanged(_ host: Int, peer: Int, isUp: Bool) {
        step(host, isUp ? .peerUp(simNodes[peer].id) : .peerDown(simNodes[peer].id))
    }

    package mutating func didClosePath(_ from: Int, _ to: Int) {
        recorder?.close(from, to, at: environment.now)
    }

    /// Frees the payload of an event that is lost.
    package mutating func discard(_ event: Scheduled) {
        switch event.kind {
        case .peerMessage:
            recorder?.finish(slot: event.payload, .receiverDown, at: environment.now)
            _ = messages.take(event.payload)
        case .peerBytes: _ = segments.take(event.payload)
        case .clientBytes: _ = clientNetwork.takeBytes(event)
        case .clientRequest: _ = clientNetwork.takeRequest(event)
        case .clientConnect: clientNetwork.refuse(event, in: &environment)
        case .remoteCall: _ = remoteEvents.take(event.payload)
        default: break
        }
    }

    package mutating func handle(_ event: Scheduled) {
        let host = Int(event.host)
        switch event.kind {
        case .peerFlush: flushPeer(host, Int(event.other), event.epoch)
        case .logWritten: onLogWritten(host, event)
        case .snapshotWritten: onSnapshotWritten(host, event)
        case .filesRead: onFilesRead(host, event)
        case .measureDisk: onMeasureDisk(host, event)
        case .backup: onBackup(host, event)
        case .wallSecond: onWallSecond(host, event)
        case .clientOpened, .clientMessage, .serverBytes, .clientClosed, .clientWake, .clientDrain:
            onClientEvent(event)
        case .liveness:
            beginSettling()
            if options.disks.endFull { fillAllDisks() }
        case .checkConverged: checkConverged()
        case .peerMessage, .peerBytes, .persisted, .snapshotSaved, .clientConnect, .clientRequest,
            .clientBytes, .clientGone, .backlog, .edgeTick, .wallClock, .drain, .transfer,
            .remoteCall, .imageFile, .messageBatch, .storageResult:
            handle(event, host)
        case .tick, .peerUp, .peerDown, .wake, .linkConnect, .nemesis, .restart, .heal, .ambush,
            .endIsolation:
            preconditionFailure("\(event.kind) is for the environment")
        }
    }

    private mutating func handle(_ event: Scheduled, _ host: Int) {
        let other = Int(event.other)
        if event.kind == .persisted || event.kind == .snapshotSaved { sendDiskUsage(host) }
        switch event.kind {
        case .peerMessage:
            let message = messages.take(event.payload)
            let isCurrent = environment.canReceive(event)
            recorder?.finish(
                slot: event.payload, isCurrent ? .arrived : .linkClosed, at: environment.now)
            if isCurrent {
                step(host, .peer(simNodes[other].id, message))
                forge(other, host)
                if !options.failingSteps.isEmpty { interruptTransfer(of: message, other, host) }
            }
        case .peerBytes:
            let bytes = segments.take(event.payload)
            if environment.canReceive(event) {
                receive(bytes, from: other, at: host)
            }
        case .persisted where event.epoch == environment.hosts[host].processEpoch:
            step(
                host,
                .persisted(
                    PersistToken(boot: simNodes[host].boot, sequence: UInt64(event.payload))))
        case .snapshotSaved where event.epoch == environment.hosts[host].processEpoch:
            step(
                host,
                .snapshotSaved(
                    PersistToken(boot: simNodes[host].boot, sequence: UInt64(event.payload))))
        case .persisted, .snapshotSaved: break
        case .clientConnect, .clientRequest, .clientBytes, .clientGone, .backlog, .edgeTick:
            handleClient(event, host, other)
        case .wallClock where event.epoch == environment.hosts[host].processEpoch:
            sendWallClock(host)
            if options.reportsPauses { sendRareEvents(host) }
        case .wallClock: break
        case .drain where event.epoch == environment.hosts[host].processEpoch:
            statistics.count(.drain)
            step(host, .drain)
        case .drain: break
        case .transfer where event.epoch == environment.hosts[host].processEpoch:
            statistics.count(.transfer)
            step(host, .transfer(event.payload == 0 ? nil : simNodes[Int(event.payload) - 1].id))
        case .transfer: break
        case .remoteCall: receiveFromCluster(event, host)
        case .imageFile where event.epoch == environment.hosts[host].processEpoch:
            if event.other == 0 { onImageFile(host) } else { onImageDigest(host) }
        case .messageBatch where event.epoch == environment.hosts[host].processEpoch:
            onMessageBatch(host)
        case .storageResult where event.epoch == environment.hosts[host].processEpoch:
            onStorageResult(host)
        case .imageFile, .messageBatch, .storageResult: break
        default: preconditionFailure("\(event.kind) is not for a host")
        }
    }

    // MARK: Clocks

    mutating func onWallSecond(_ host: Int, _ event: Scheduled) {
        guard event.epoch == environment.hosts[host].processEpoch,
            environment.hosts[host].status == .up
        else { return }
        push(.wallSecond, after: .seconds(1), host: host, epoch: event.epoch)
        if !imageClients.isEmpty { inspectImages() }
        checkRetention(host)
        if options.makesMistakes { takeDiskImage(host) }
        arrive(.wallClock, host)
    }

    /// Sometimes sends the files of the time zones in use, or an operator's order to found a cluster,
    /// which a member of one must ignore.
    private mutating func sendRareEvents(_ host: Int) {
        let chance = UInt64(min(options.load.pace, 4))
        guard stepFailures.prng.chance(chance, in: 8), nodes[host].isReady else { return }
        if stepFailures.prng.chance(1, in: 8) { return step(host, .found) }
        let used = nodes[host].base.state.services.state(of: Queues.self)?.schedules.all
            .map { $0.value.definition.timing.zone?.name }
        for zone in SimTimeZone.all where used?.contains(zone.name) == true {
            // A file that is being replaced may be cut short.
            let cut = stepFailures.prng.chance(1, in: 8) ? stepFailures.prng.int(in: 1..<99) : 0
            step(host, .timeZone(zone.name, tzif: zone.file.dropLast(cut)))
        }
    }

    /// Sends the node the wall-clock time, if it has changed.
    mutating func sendWallClock(_ host: Int) {
        let wall = environment.hosts[host].clock.wall(at: now)
        if simNodes[host].updateWallClock(wall) { step(host, .wallClock(wall)) }
    }
}
