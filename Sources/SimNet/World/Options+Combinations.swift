// Runs in which features meet on the same objects.
extension Options {
    mutating func drawCombinations(from prng: inout Prng) {
        guard mix != .clusters else { return }
        if !load.changesMembers, prng.chance(1, in: 4) { drawHotSpot(from: &prng) }
        load.combinesRequests = prng.chance(load.hasHotSpot ? 7 : 4, in: 8)
        if upgrades { drawUpgrade(from: &prng) }
        guard [.swarm, .network, .members, .bytes].contains(mix), nodes > 1 else { return }
        if prng.chance(1, in: load.hasHotSpot ? 2 : 6) {
            drawLag(from: &prng)
        } else if mix != .network, prng.chance(1, in: 10) {
            load.replacementAt = .milliseconds(Int64(prng.int(in: 4_000..<12_000)))
        }
    }

    /// Most real upgrades start from the previous release, and new commands then meet its data.
    private mutating func drawUpgrade(from prng: inout Prng) {
        if prng.chance(1, in: 2) { upgradesFrom = NodeConfiguration.newestVersion - 1 }
        guard prng.chance(1, in: 2) else { return }
        rolloutAt = .milliseconds(Int64(prng.int(in: 3_000..<12_000))) * load.stretch
    }

    /// In a quarter of the runs that have rooms or queues, and more often if the state gets full.
    mutating func drawSources(from prng: inout Prng) {
        let related: [ClientKind] = [.chat, .guests, .service(Queues.number)]
        guard mix != .clusters, load.focus.isEmpty || load.focus.contains(where: related.contains),
            prng.chance(1, in: load.hasGreedyCaller ? 2 : 4)
        else { return }
        (load.usesSources, load.hasChatUpdates) = (true, true)
    }

    /// Adds one or two clients that store much to three runs of ten.
    mutating func drawApplications(from prng: inout Prng) {
        guard mix != .clusters, !load.hasGreedyCaller, prng.chance(3, in: 10) else { return }
        for _ in 0..<prng.pick([1, 1, 1, 2]) {
            let bytes = 1 << prng.int(in: 11..<16)
            switch prng.below(5) {
            case 0, 1: load.archiveBytes = bytes
            case 2: load.streamBytes = bytes
            default: load.backlogBytes = bytes
            }
        }
        // With tiny parts, one snapshot of so much data would take most of the run.
        limits.snapshotPartBytes = max(limits.snapshotPartBytes, 512)
    }

    /// Turns a few runs into those of a full cluster, whose limit no operator raises.
    mutating func drawPipelines(from prng: inout Prng) {
        guard mix == .swarm, !bytes, !disks.areSmall, !load.hasGreedyCaller,
            load.lagPeriod + load.replacementAt == .zero, prng.chance(1, in: 25)
        else { return }
        (load.pipelines, limits.stateBytes) = (prng.int(in: 1..<4), prng.int(in: 24..<48) << 10)
        (undersizedStateBytes, state.jobBlockBytes) = (0, Self.unreachedJobBlockBytes)
        limits.snapshotPartBytes = max(limits.snapshotPartBytes, 512)
    }

    var keysOutlastRun: Bool { state.idempotencyKeyLife > (duration + settling) * 2 }

    /// Queues and rooms have the most features, so they get the most runs.
    private mutating func drawHotSpot(from prng: inout Prng) {
        (load.hasHotSpot, load.hasChatUpdates) = (true, true)
        let queues = ClientKind.service(Queues.number)
        let kinds: [ClientKind] = [
            queues, queues, queues, queues, .chat, .chat, .service(Locks.number),
            .service(Cache.number),
        ]
        load.focus = [prng.pick(kinds)]
        if prng.chance(1, in: 8) { load.focus.append(.service(Members.number)) }
        if prng.chance(2, in: 3) { (load.hasBursts, jitter) = (true, .microseconds(4)) }
    }

    private mutating func drawLag(from prng: inout Prng) {
        load.lagPeriod = .milliseconds(Int64(prng.int(in: 2_000..<5_000)))
        if prng.chance(1, in: 5) { load.tokens = true }
        raft.trailingBytes = 0
        limits.snapshotLogBytes = BallastWorkload.minBytes
        limits.snapshotPartBytes = max(limits.snapshotPartBytes, 2_048)
        // A node that reloads would lose its clients, and the other two would reject the ballast.
        limits.restoreBytes = NodeLimits().restoreBytes
        limits.pendingBytes = NodeLimits().pendingBytes
        raft.uncommittedBytes = RaftConfiguration().uncommittedBytes
    }
}

extension World {
    /// The host that a client reaches when it dials `host`, as if through a skewed load balancer.
    ///
    /// A hot spot draws most clients to one node, where their commands share entries, and so does a
    /// learner. If that node lags, half of them must be elsewhere, to make the changes that it
    /// misses.
    mutating func route(_ client: Int, dialing host: Int) -> Int {
        let lags = options.load.lagPeriod > .zero
        let isLearner =
            options.load.replacementAt > .zero
            && nodes[Load.busyHost].learners.contains(hosts[Load.busyHost].id)
        guard lags || isLearner || options.load.hasHotSpot, phase == .chaos,
            client >= options.load.scripted
        else { return host }
        let elsewhere = host == Load.busyHost ? hosts.count - 1 : host
        if clients[client].user == BallastWorkload.user { return elsewhere }
        guard clientLinks[client].prng.chance(2, in: 3) else { return host }
        // Services alternate between clients, so odd and even numbers would separate them.
        let isElsewhere = lags && (client - options.load.scripted).nonzeroBitCount % 2 == 1
        return isElsewhere ? elsewhere : Load.busyHost
    }
}
