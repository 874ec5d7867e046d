// The life cycle of a host: it starts, handles events, is busy or paused, and goes down.
extension World {
    // MARK: Start and stop

    /// Starts a node from the contents of its disk.
    mutating func start(_ host: Int) {
        guard hosts[host].status == .down, !hosts[host].staysDown else { return }
        guard let recovered = recover(host) else { return }
        if let stumble = hosts[host].stumble {
            hosts[host].stumble = nil
            if phase == .chaos {
                let count = hosts[host].faultStream.int(in: 0..<recovered.operations.count + 1)
                recovered.operations.prefix(count).forEach { hosts[host].disk.perform($0) }
                statistics.count(.crash)
                loseUnsynced(host, stumble.loss)
                push(.restart, after: stumble.downtime, host: host)
                return
            }
        }
        for operation in recovered.operations { hosts[host].disk.perform(operation) }
        if let name = hosts[host].disk.listing.first(where: { DataFile(name: $0) == .temporary }) {
            fail(World.leftovers, "\(hosts[host].id) starts and keeps \(name)")
        }
        if recovered.tornTail { statistics.count(mark: .tornTailCut) }
        note { "\($0.hosts[host].id) starts, boot \(recovered.boot.rawValue)" }
        if recovered.boot > Boot(1) { statistics.count(.restart) }

        hosts[host].status = .up
        hosts[host].processEpoch &+= 1
        hosts[host].boot = recovered.boot
        hosts[host].busyUntil = 0
        hosts[host].storage = HostStorage()
        hosts[host].storage.writer = recovered.writer
        hosts[host].scheduledTick = .distantFuture
        hosts[host].lastWall = WallTime(milliseconds: .min)
        hosts[host].ambush = nil
        hosts[host].nextWriteFault = nil
        let reading = max(hosts[host].clock.monotonic(at: now), hosts[host].lastNow)
        hosts[host].lastNow = reading
        if options.upgrades, phase == .settling || hosts[host].tickStream.chance(1, in: 3) {
            hosts[host].version = NodeConfiguration.newestVersion
        }
        for peer in hosts.indices where peer != host {
            let delay = draw(link: host, peer, .microseconds(100), .milliseconds(50))
            scheduleConnect(host, peer, after: delay)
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
                configuration(host, recovered.identity), durable: recovered.durable, now: reading)
        } catch {
            refuse(host, "\(error)")
            return
        }
        hosts[host].deadline = nodes[host].deadline
        // The node started, so at most the tail of the log was damaged, and recovery has truncated
        // it.
        hosts[host].isDamaged = hosts[host].isDamaged && nodes[host].raft.isInRepair
        hosts[host].isTailDamaged = hosts[host].isDamaged
        if nodes[host].raft.isInRepair {
            note { "\($0.hosts[host].id)'s log may lack what it acknowledged" }
        }
        do throws(Violation) {
            try withUnsafePointer(to: nodes[host]) { (node) throws(Violation) in
                try checkers.restarted(hosts[host].id, NodeRef(pointer: node))
            }
        } catch {
            fail(error)
        }
        push(.wallSecond, host: host, epoch: hosts[host].processEpoch)
        scheduleTick(host)
        disturb()
    }

    private func configuration(_ host: Int, _ identity: DirectoryIdentity) -> NodeConfiguration {
        var configuration = NodeConfiguration(
            id: hosts[host].id, members: hosts.map(\.id), incarnation: identity.incarnation,
            boot: identity.boot,
            seed: streamSeed &* 31 &+ UInt64(host) &+ UInt64(identity.boot.rawValue) &* 977
                &+ UInt64(hosts[host].id.rawValue >> 16) &* 7_919)
        configuration.raft = options.raft
        configuration.state = options.state
        configuration.limits = options.limits
        if options.load.tokens { configuration.access = .closed }
        if options.load.hasGreedyCaller {
            configuration.limits.stateBytes = Options.greedyStateBytes
        }
        configuration.limits.history = options.historyLimits(host)
        if hosts[host].isUndersized {
            if options.undersizedStateBytes > 0 {
                configuration.limits.stateBytes = options.undersizedStateBytes
            }
            configuration.limits.roomLimit = options.undersizedRoomLimit
            configuration.limits.memberLimit = options.undersizedMemberLimit
        }
        configuration.versions = NodeConfiguration.oldestVersion...hosts[host].version
        configuration.hasImages = !hosts[host].images.files.isEmpty
        if let remoteClusters { configuration.federation = remoteClusters.configuration }
        return configuration
    }

    /// Recovers the data directory; nil if the node refuses it.
    private mutating func recover(_ host: Int) -> RecoveryResult? {
        do throws(RecoveryError) {
            if let found = try open(host) { return found }
            let steps = DataDirectory.format(
                incarnation: hosts[host].incarnation, node: hosts[host].id)
            for step in steps { hosts[host].disk.perform(step) }
            return try open(host)
        } catch {
            refuse(host, error.description)
            return nil
        }
    }

    /// The node refuses its directory. The run fails unless a fault damaged it.
    private mutating func refuse(_ host: Int, _ reason: String) {
        note { "\($0.hosts[host].id) refuses to start: \(reason)" }
        hosts[host].status = .lost
        guard !hosts[host].isDamaged else {
            statistics.count(.recoveryRefused)
            statistics.count(mark: .recoveryRefused)
            return
        }
        fail("recovery", "\(hosts[host].id) refuses a directory that no fault damaged: \(reason)")
    }

    private mutating func open(_ host: Int) throws(RecoveryError) -> RecoveryResult? {
        let disk = hosts[host].disk
        var corrupted: String?
        let recovered = try DataDirectory.recover(
            names: disk.listing, node: hosts[host].id, segmentLimit: options.segmentBytes,
            machine: hosts[host].machine, lostTail: lostTail(host)
        ) { name in
            if disk.isCorrupted(name) { corrupted = name }
            return disk.read(name)
        }
        // Faults damage only content that recovery must verify.
        if let corrupted {
            fail("recovery", "\(hosts[host].id) starts although \(corrupted) is damaged")
        }
        return recovered
    }

    /// The operator's policy for starting a node whose log has a damaged tail.
    ///
    /// In the liveness phase, the members that could return the lost entries may be gone, so the
    /// operator accepts the loss. That is safe after a mere crash, which loses nothing
    /// acknowledged. A host with damaged data asks the members in any phase; it is not part of the
    /// core.
    private func lostTail(_ host: Int) -> LostTailPolicy {
        if hosts.count == 1 { return .refuse }
        let mayWait = phase == .chaos || hosts.allSatisfy(\.isCore)
        return mayWait || hosts[host].isDamaged ? .repairFromPeers : .accept
    }

    /// Kills the process, whatever it is doing.
    mutating func crash(_ host: Int, _ loss: Loss) {
        guard hosts[host].status == .up else { return }
        let powerLoss = loss == .power || loss == .unsynced
        note { "\($0.hosts[host].id) crashes\(powerLoss ? ", power lost" : "")" }
        if hosts[host].storage.isWriting {
            moments.crashesBeforeSync += 1
            moments.host = host
        }
        if hosts[host].storage.isSavingSnapshot { moments.crashesOverSnapshot += 1 }
        hosts[host].status = .down
        if powerLoss { hosts[host].machine = MachineBoot(hosts[host].machine.rawValue + 1) }
        hosts[host].processEpoch &+= 1
        disturb()
        remoteClusters?.crashedHosts.append(host)
        for position in hosts[host].inboxHandled..<hosts[host].inbox.count {
            discard(hosts[host].inbox[position])
        }
        hosts[host].inbox.removeAll(keepingCapacity: true)
        hosts[host].inboxHandled = 0
        applyPartialWrites(host, loss)
        loseUnsynced(host, loss)
        loseImageOperations(host)
        if hosts[host].hasPendingTailRot, let writer = hosts[host].storage.writer {
            rotTail(host, writer)
        }
        hosts[host].storage = HostStorage()
        network.forget(host)
        for peer in hosts.indices where peer != host {
            recorder?.close(peer, host, at: now)
            // The kernel resets the connections of a dead process immediately. Peers detect a power
            // loss only after a while.
            let silence: Interval = powerLoss ? .milliseconds(1_500) : .milliseconds(5)
            closeLink(host, peer, detectedWithin: draw(link: host, peer, .zero, silence))
        }
        hosts[host].vanishedConnections = []
        hosts[host].http = [:]
        hosts[host].lateBatch = nil
        for client in clients.indices where hosts[host].connected[client] != 0 {
            dropClient(client, host, code: 0, within: .milliseconds(200))
            hosts[host].connected[client] = 0
        }
        checkers.crashed(hosts[host].id)
    }

    /// Applies a crash to the data that was not durable.
    private mutating func loseUnsynced(_ host: Int, _ loss: Loss) {
        var prng = hosts[host].faultStream
        for fault in hosts[host].disk.crash(loss, excluding: options.ablation, from: &prng) {
            statistics.count(fault)
        }
        hosts[host].faultStream = prng
    }

    /// Crashes a host and, unless it stays down, starts it again after its downtime.
    mutating func crashAndRestart(_ host: Int, _ loss: Loss) {
        crash(host, loss)
        guard hosts[host].status == .down, let downtime = hosts[host].downtime else { return }
        if hosts[host].isCore || phase == .chaos || hosts[host].faultStream.chance(1, in: 2) {
            push(.restart, after: downtime, host: host)
        }
    }

    // MARK: Events

    /// Delivers an event to a host now.
    mutating func arrive(_ kind: ScheduledKind, _ host: Int, payload: UInt32 = 0) {
        arrive(
            Scheduled(
                time: now, kind: kind, host: UInt8(host), payload: payload,
                epoch: hosts[host].processEpoch)
        )
    }

    /// Delivers an event that is due. The host handles it, queues it in its inbox, or drops it if
    /// it is down.
    mutating func arrive(_ event: Scheduled) {
        let host = Int(event.host)
        guard hosts[host].status == .up else {
            discard(event)
            return
        }
        if hosts[host].busyUntil > now || hosts[host].inboxHandled < hosts[host].inbox.count {
            hosts[host].inbox.append(event)
            scheduleWake(host)
            return
        }
        handle(event, host)
    }

    /// Handles the next event in the inbox.
    mutating func wake(_ host: Int) {
        hosts[host].isWakeScheduled = false
        guard hosts[host].status == .up else { return }
        guard hosts[host].inboxHandled < hosts[host].inbox.count else { return }
        guard hosts[host].busyUntil <= now else {
            scheduleWake(host)
            return
        }
        let event = hosts[host].inbox[hosts[host].inboxHandled]
        hosts[host].inboxHandled += 1
        if hosts[host].inboxHandled == hosts[host].inbox.count {
            hosts[host].inbox.removeAll(keepingCapacity: true)
            hosts[host].inboxHandled = 0
        }
        handle(event, host)
        if hosts[host].inboxHandled < hosts[host].inbox.count { scheduleWake(host) }
    }

    private mutating func scheduleWake(_ host: Int) {
        guard !hosts[host].isWakeScheduled else { return }
        hosts[host].isWakeScheduled = true
        push(.wake, at: max(now, hosts[host].busyUntil), host: host)
    }

    /// Frees the payload of an event that is lost.
    private mutating func discard(_ event: Scheduled) {
        switch event.kind {
        case .peerMessage:
            recorder?.finish(slot: event.payload, .receiverDown, at: now)
            _ = messages.take(event.payload)
        case .peerBytes, .clientBytes: _ = segments.take(event.payload)
        case .clientRequest: _ = requests.take(event.payload)
        case .clientConnect: refuseClient(event)
        case .remoteCall: _ = remoteEvents.take(event.payload)
        default: break
        }
    }

    private mutating func handle(_ event: Scheduled, _ host: Int) {
        let other = Int(event.other)
        switch event.kind {
        case .tick:
            guard event.epoch == hosts[host].tickEpoch else { return }
            hosts[host].scheduledTick = .distantFuture
            let reading = max(hosts[host].clock.monotonic(at: now), hosts[host].lastNow)
            if let deadline = hosts[host].deadline, deadline <= reading {
                step(host, .tick)
            } else {
                scheduleTick(host)
            }
        case .peerUp where event.payload == hosts[host].processEpoch:
            learnUp(host, other, event.epoch)
        case .peerDown where event.payload == hosts[host].processEpoch:
            learnDown(host, other, event.epoch)
        case .peerUp, .peerDown: break
        case .peerMessage:
            let message = messages.take(event.payload)
            let isCurrent = network.canReceive(host, other, event.epoch)
            recorder?.finish(slot: event.payload, isCurrent ? .arrived : .linkClosed, at: now)
            if isCurrent {
                step(host, .peer(hosts[other].id, message))
                forge(other, host)
            }
        case .peerBytes:
            let bytes = segments.take(event.payload)
            if network.canReceive(host, other, event.epoch) {
                receive(bytes, from: other, at: host)
            }
        case .persisted where event.epoch == hosts[host].processEpoch:
            step(
                host,
                .persisted(
                    PersistToken(boot: hosts[host].boot, sequence: UInt64(event.payload))))
        case .snapshotSaved where event.epoch == hosts[host].processEpoch:
            step(
                host,
                .snapshotSaved(
                    PersistToken(boot: hosts[host].boot, sequence: UInt64(event.payload))))
        case .persisted, .snapshotSaved: break
        case .clientConnect, .clientRequest, .clientBytes, .clientGone, .backlog, .edgeTick:
            handleClient(event, host, other)
        case .wallClock where event.epoch == hosts[host].processEpoch: sendWallClock(host)
        case .wallClock: break
        case .drain where event.epoch == hosts[host].processEpoch:
            statistics.count(.drain)
            checkers.calm.startedDraining(hosts[host].id)
            checkers.calm.transferRequested(at: Instant(nanoseconds: now))
            step(host, .drain)
        case .drain: break
        case .transfer where event.epoch == hosts[host].processEpoch:
            statistics.count(.transfer)
            checkers.calm.transferRequested(at: Instant(nanoseconds: now))
            step(host, .transfer(event.payload == 0 ? nil : hosts[Int(event.payload) - 1].id))
        case .transfer: break
        case .remoteCall: receiveFromCluster(event, host)
        case .imageFile where event.epoch == hosts[host].processEpoch: onImageFile(host)
        case .messageBatch where event.epoch == hosts[host].processEpoch: onMessageBatch(host)
        case .imageFile, .messageBatch: break
        default: preconditionFailure("\(event.kind) is not for a host")
        }
    }

    // MARK: Clocks

    /// Schedules a tick for the node's deadline, unless an early enough one is already scheduled.
    package mutating func scheduleTick(_ host: Int) {
        guard let deadline = hosts[host].deadline, deadline < hosts[host].scheduledTick else {
            return
        }
        hosts[host].scheduledTick = deadline
        hosts[host].tickEpoch &+= 1
        var time = now
        if deadline > hosts[host].lastNow {
            let lateness = hosts[host].tickStream.below(
                UInt64(options.tickLateness.nanoseconds) + 1)
            time = max(now, hosts[host].clock.world(of: deadline)) + Int64(lateness)
        } else if hosts[host].tickStream.next() & 1 == 0 {
            time += Int64(hosts[host].tickStream.below(20_000))
        }
        push(.tick, at: time, host: host, epoch: hosts[host].tickEpoch)
    }

    mutating func onWallSecond(_ host: Int, _ event: Scheduled) {
        guard event.epoch == hosts[host].processEpoch, hosts[host].status == .up else { return }
        push(.wallSecond, after: .seconds(1), host: host, epoch: event.epoch)
        arrive(.wallClock, host)
    }

    /// Sends the node the wall-clock time, if it has changed.
    mutating func sendWallClock(_ host: Int) {
        let wall = hosts[host].clock.wall(at: now)
        guard wall != hosts[host].lastWall else { return }
        hosts[host].lastWall = wall
        step(host, .wallClock(wall))
    }
}
