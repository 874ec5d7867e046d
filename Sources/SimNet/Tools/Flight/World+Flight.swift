// A world that continues from live nodes.
extension World {
    /// Creates a world that continues from recorded nodes, all at one moment. From there on, the
    /// network, disks and clients are simulated, with the faults that the seed draws.
    ///
    /// This is a possible future of the live cluster: at that moment, all connections break,
    /// messages in flight are lost, and new clients connect. The nodes must be all the members of
    /// one cluster, numbered from 1. They must form a consistent cut: no node may have received a
    /// message that another has not sent yet. Throws if the nodes contradict each other.
    public static func continuing(
        _ recordedNodes: [FlightNode], seed: UInt64, mix: Mix, duration: Interval,
        codecs: ByteCodecs? = nil
    ) throws(Violation) -> World {
        let live = recordedNodes.compactMap { $0.replay.node }
        precondition(
            !live.isEmpty && live.count == recordedNodes.count,
            "every recording must contain a node")
        var options = Options.draw(mix: mix, seed: seed, duration: duration, pace: 1)
        options.nodes = live.count
        options.raft = live[0].configuration.raft
        options.state = live[0].configuration.state
        options.limits = live[0].configuration.limits
        options.undersizedStateBytes = 0
        options.undersizedRoomLimit = 0
        options.undersizedMemberLimit = 0
        options.upgrades = false
        if live[0].configuration.access != .closed {
            options.load.tokens = false
            options.load.hasGreedyCaller = false
        }
        options.rolloutAt = .zero
        options.load.replacementAt = .zero
        options[.backupRestored] = .zero
        options.segmentBytes = LogWriter.defaultSegmentLimit
        // The new clients do not know the older messages, so they use other rooms.
        options.load.rooms = "future"
        // Followers and backends would use all rooms that they find.
        options.load.hasChatUpdates = false
        // The recorded cluster may be too old for bulks, and has its own snapshot limits.
        options.load.combinesRequests = false
        options.load.lagPeriod = .zero
        options.load.archiveBytes = 0
        options.load.streamBytes = 0
        options.load.backlogBytes = 0
        options.load.fillBytes = 0
        options.load.pipelines = 0
        var world = World(seed: seed, options: options, codecs: codecs)
        world.environment.schedule = Schedule()
        world.connectionNames.clientCount = 0
        world.isCalm = false
        world.lastInheritedGeneration = recordedNodes.map(\.newestGeneration).max() ?? 0
        for host in recordedNodes.indices { world.adopt(recordedNodes[host], live[host], host) }
        try world.checkers.adopt(
            recordedNodes.indices.map {
                (world.hosts[$0].id, world.nodes[$0], recordedNodes[$0].log.hardState)
            },
            clusterTime: recordedNodes.map(\.latestClusterTime).max() ?? .zero)
        world.resume()
        return world
    }

    private mutating func adopt(_ recorded: FlightNode, _ node: Node, _ host: Int) {
        let configuration = node.configuration
        precondition(configuration.id == hosts[host].id, "the members are numbered from 1")
        let wall = recorded.wall.map {
            $0.time.milliseconds * 1_000_000 + (recorded.now - $0.at).nanoseconds
        }
        environment.hosts[host].clock = HostClock(
            drift: environment.hosts[host].clock.drift, offset: recorded.now.nanoseconds,
            wallOffset: wall ?? environment.hosts[host].clock.wallOffset)
        hosts[host].incarnation = configuration.incarnation
        hosts[host].boot = configuration.boot
        hosts[host].version = configuration.versions.upperBound
        environment.hosts[host].status = .up
        environment.hosts[host].processEpoch = 1
        environment.hosts[host].lastNow = recorded.now
        let directory = recorded.directory(segmentBytes: options.segmentBytes)
        environment.hosts[host].disk = directory.disk
        hosts[host].storage.writer = directory.writer
        nodes[host] = node
        for (write, token) in recorded.writes { persist(write, token, host) }
        for (snapshot, token) in recorded.snapshots { save(snapshot, token, host) }
        checkers.setWrittenLog(recorded.writtenLog, of: configuration.id)
        for request in recorded.requests { perform(request, host) }
        for block in recorded.blocks { checkers.blocks.add(block) }
        for request in recorded.blockRequests { perform(.blocks(request), host) }
        adoptImageDirectory(of: host, pending: recorded.imageSteps)
        for result in recorded.partResults { stepWithoutSending(host, .storage(result)) }
        // All connections break. Whatever the nodes send in response is lost.
        for connection in recorded.connections {
            stepWithoutSending(host, .disconnected(connection))
        }
        for peer in recorded.peers { stepWithoutSending(host, .peerDown(peer)) }
        // Simulated service clients cannot verify data that real clients have stored, so they are
        // disabled.
        guard node.state.services.otherByteCount > 0 else { return }
        for client in clients.indices {
            if case .service = clients[client] { clientLinks[client].isMuted = true }
        }
    }

    private mutating func stepWithoutSending(_ host: Int, _ event: NodeEvent) {
        var out = Outbox<NodeEffect>()
        nodes[host].step(event, at: environment.hosts[host].lastNow, into: &out)
        for effect in out.effects {
            switch effect {
            case .persist(let write, let token):
                checkers.record(write, of: hosts[host].id)
                persist(write, token, host)
            case .storage(let request): perform(request, host)
            case .saveSnapshot(let snapshot, let token): save(snapshot, token, host)
            case .send, .compactLog, .reply, .deliver, .close, .note, .halt, .call,
                .abandonCall, .imageFile:
                break
            }
        }
    }

    private mutating func resume() {
        for host in hosts.indices {
            environment.hosts[host].deadline = nodes[host].deadline
            push(.wallSecond, host: host, epoch: environment.hosts[host].processEpoch)
            environment.scheduleTick(host)
            // Only a measurement ends the program that fills a disk.
            if options.limits.logTailBytes > 0, options[.diskFull] > .zero {
                push(.measureDisk, host: host, epoch: environment.hosts[host].processEpoch)
            }
            for peer in hosts.indices where peer > host {
                environment.scheduleConnect(
                    host, peer, after: environment.draw(link: host, peer, .zero, .milliseconds(50)))
            }
        }
        for client in clients.indices {
            clientLinks[client].epoch = lastInheritedGeneration
            clientLinks[client].scheduledWake = .distantFuture
            scheduleClientWake(client, clients[client].deadline)
        }
        environment.scheduleNextFault()
        push(.liveness, after: max(options.duration - options.settling, .zero))
    }
}
