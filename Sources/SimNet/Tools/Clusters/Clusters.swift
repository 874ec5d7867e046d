/// Several federated clusters on one clock, driven by one seed.
///
/// ## Overview
/// Each cluster is a `World` of its own, with its hosts, disks, faults, clients and checkers. The
/// cluster with the earliest event runs next. `ClusterCalls` carries calls between clusters; it
/// loses, delays and duplicates some of them, and cuts clusters off from each other for a while.
///
/// ## Function
/// Each cluster has its own checkers, and `ClusterCheckers` compares the clusters. When the faults
/// have stopped, all clusters must agree on their rooms.
public struct Clusters: Sendable {
    /// The seed of all random choices.
    public let seed: UInt64
    /// The clusters, in order of name.
    private(set) var worlds: [World]
    public let names: [ClusterName]
    /// How the run ended; nil before it has.
    public private(set) var verdict: Verdict?
    /// The calls in flight between clusters.
    var calls: ClusterCalls
    /// In some runs, a further peer of all clusters.
    private var erraticPeer: ErraticPeer?
    private var checkers: ClusterCheckers
    private var now: Int64 = 0
    private let muted: [String]
    private var trace: [String]?
    /// When to check next whether all clusters agree.
    private var nextCheck: Int64
    private var progress: ProgressChecker

    /// Creates two or three clusters from a seed.
    public init(
        seed: UInt64, duration: Interval = .seconds(60), ablation: Ablation = Ablation()
    ) {
        self.seed = seed
        muted = ablation.checkers
        var prng = Stream.clusters.prng(seed)
        let count = prng.int(in: 2..<4)
        let names = (0..<count).map { ClusterName(["amber", "birch", "cedar"][$0]) }
        let timeouts = Clusters.timeouts(&prng)
        let hasErraticPeer = prng.chance(2, in: 3)
        let hasIdleUsers = prng.chance(2, in: 3)
        var settling = Interval.zero
        worlds = (0..<count).map { index in
            var stream = Stream.cluster(index).prng(seed)
            let seed = stream.next()
            var options = Options.draw(mix: .clusters, seed: seed, duration: duration)
            options.leaveOut(ablation)
            options.load.only = []
            // A guest who waits for a history in tiny pages would be removed as idle each time, and
            // its mirror with it.
            if hasIdleUsers {
                options.limits.joinHistory = NodeLimits().joinHistory
            } else {
                options.limits.inactivityTimeout = .zero
            }
            settling = options.settling
            var federation = timeouts
            federation.name = names[index]
            federation.peers = names.filter { $0 != names[index] }
            if hasErraticPeer { federation.peers.append(ErraticPeer.name) }
            let nodes = (1...options.nodes).map { NodeID(UInt32($0)) }
            // Rooms have the same names in all clusters, so a client that looks for one may find
            // any of them.
            let hasUpdates = options.load.hasChatUpdates
            var guests = (0..<(hasUpdates ? 3 : stream.int(in: 3..<5))).map { number in
                Workload.guest(
                    number, "\(names[index].text)\(number)", in: ["garden", "harbour", "market"],
                    nodes,
                    erratic: number == 2 ? .init(isFederated: true, usesUpdates: hasUpdates) : nil,
                    stream: stream.split())
            }
            if hasUpdates {
                guests += Workload.followerAndBackend(
                    from: guests.count, of: names[index].text, nodes, &stream)
            }
            return World(
                seed: seed, options: options, plan: Plan.draw(options, seed: seed),
                guests: guests, remoteClusters: RemoteClusters(federation))
        }
        self.names = names
        let faultsStopAt = max(duration - settling, .zero).nanoseconds
        calls = ClusterCalls(seed: seed, clusters: count, faultsStopAt: faultsStopAt)
        if hasErraticPeer {
            erraticPeer = ErraticPeer(
                clusters: count, faultsStopAt: faultsStopAt, prng: prng.split())
        }
        checkers = ClusterCheckers(names, limits: worlds.map(\.options.state))
        checkers.isClosed = worlds.map(\.options.load.tokens)
        nextCheck = duration.nanoseconds
        progress = ProgressChecker(period: worlds[0].options.stallPeriod)
    }

    /// Draws short timeouts, so that clusters fail and recover within a run.
    private static func timeouts(_ prng: inout Prng) -> FederationConfiguration {
        func draw(_ lower: Int, _ upper: Int) -> Interval {
            .milliseconds(Int64(prng.int(in: lower..<upper)))
        }
        var timeouts = FederationConfiguration()
        timeouts.heartbeatInterval = draw(500, 2_000)
        timeouts.heartbeatTimeout = draw(300, 1_000)
        timeouts.callTimeout = draw(500, 2_000)
        timeouts.listTimeout = draw(300, 1_000)
        timeouts.voteTimeout = draw(500, 3_000)
        timeouts.retryPause = draw(100, 400)
        return timeouts
    }

    // MARK: Running

    /// Runs to the end.
    public mutating func run() -> RunResult {
        while advance() {}
        return result
    }

    /// The outcome of the run. Call it when the run is over.
    var result: RunResult {
        var statistics = Statistics()
        var digest = Digest()
        digest.combine(calls.digest.value)
        for world in worlds {
            let result = world.result
            statistics.add(result.statistics)
            digest.combine(result.digest)
        }
        var exercised = checkers.exercised
        exercised[1] += worlds.reduce(0) { $0 + $1.checkers.deletionsExercised }
        for (name, count) in zip(ClusterCheckers.names, exercised) {
            statistics.checkers.append(Statistics.Count(name: name, count: UInt64(count)))
        }
        for (name, count) in checkers.observationCounts { statistics.add(count, to: name) }
        return RunResult(
            seed: seed, options: worlds[0].options, verdict: verdict ?? .held,
            simulated: Interval(nanoseconds: now), digest: digest.value, statistics: statistics)
    }

    /// Processes the earliest event of all clusters; false when the run is over.
    public mutating func advance() -> Bool {
        guard verdict == nil else { return false }
        var index: Int?
        var time = min(calls.nextTime ?? .max, erraticPeer?.nextTime ?? .max, nextCheck)
        for number in worlds.indices {
            guard let next = worlds[number].environment.schedule.nextTime, next < time else {
                continue
            }
            time = next
            index = number
        }
        now = time
        if let index {
            let isOver = !worlds[index].advance()
            collectOutput(from: index)
            if isOver, verdict == nil { end(index) }
        } else if erraticPeer?.nextTime == time {
            sendErraticCall()
        } else if calls.nextTime.map({ $0 <= nextCheck }) ?? false {
            handleCallEvent()
        } else {
            checkAgreement()
        }
        return verdict == nil
    }

    private mutating func end(_ index: Int) {
        switch worlds[index].environment.verdict {
        case .violated(let violation):
            fail(Violation(violation.checker, "cluster \(names[index]): \(violation.message)"))
        case .stuck(let why): verdict = .stuck("cluster \(names[index]): \(why)")
        case .held, nil: preconditionFailure("a cluster stopped on its own")
        }
    }

    private mutating func fail(_ violation: Violation) {
        guard !muted.contains(violation.checker) else { return }
        if verdict == nil { verdict = .violated(violation) }
        trace?.append(Trace.readable("VIOLATION \(violation.checker): \(violation.message)"))
    }

    /// Passes the output of one cluster's event to the checkers, and forwards its calls.
    private mutating func collectOutput(from index: Int) {
        guard let output = worlds[index].remoteClusters, !output.isEmpty else {
            return collectTrace(index)
        }
        worlds[index].remoteClusters = RemoteClusters(output.configuration)
        do throws(Violation) {
            for host in output.steppedHosts
            where !checkers.hasApplied(
                worlds[index].nodes[host].base.state.applied.index, of: index)
            {
                try checkers.applied(index, worlds[index].loadedNode(host).state)
            }
            for room in output.deletedRooms { try checkers.checkDeleted(index, room) }
            for (client, what) in output.observations {
                try checkers.observed(
                    ClientID(index * 16 + client), what, at: Instant(nanoseconds: now))
            }
            for case (_, _, .call(_, _, let call, _)) in output.effects {
                try checkers.checkCall(index, call)
            }
            for case (_, _, .reply(_, .chat(.answer(let answer)))) in output.effects {
                try checkers.checkAnswer(index, answer)
            }
        } catch {
            fail(error)
        }
        collectTrace(index)
        for host in output.crashedHosts { calls.crashed(index, host, at: now) }
        for (host, processEpoch, effect) in output.effects {
            switch effect {
            case .call(let id, let name, let call, let context):
                let caller = ClusterCalls.Caller(
                    cluster: index, host: host, processEpoch: processEpoch, id: id)
                guard let to = names.firstIndex(of: name) else {
                    if let (result, delay) = erraticPeer?.answer(call, context, at: now) {
                        worlds[index].post(
                            .called(id, result), to: host, processEpoch: processEpoch,
                            at: now + delay.nanoseconds)
                    }
                    continue
                }
                calls.send(
                    ClusterCalls.Envelope(caller: caller, to: to, call: call, context: context),
                    at: now)
            case .reply(let caller, .chat(.answer(let answer))):
                worlds[index].post(
                    .disconnected(caller), to: host, processEpoch: processEpoch, at: now)
                calls.answer(caller, answer, at: now)
            case .close(let caller, _): calls.closed(caller, at: now)
            default: break
            }
        }
    }

    /// Handles the next event of `calls`.
    private mutating func handleCallEvent() {
        switch calls.next(at: now, worlds) {
        case .deliverCall(let envelope, let caller, let host):
            post(
                .call(envelope.call, envelope.context), from: names[envelope.caller.cluster],
                on: caller, to: envelope.to, host: host)
        case .deliverResult(let caller, let result):
            worlds[caller.cluster].post(
                .called(caller.id, result), to: caller.host, processEpoch: caller.processEpoch,
                at: now)
        case .trace(let text): trace?.append("\(Trace.time(now)) \(text)")
        case .nothing: break
        }
    }

    /// The erratic peer calls a random node.
    private mutating func sendErraticCall() {
        guard let sent = erraticPeer?.nextCall(to: worlds, at: now) else { return }
        if case .forwardMessage(let room, _, let content, _) = sent.call {
            checkers.submitted(content, to: room, at: Instant(nanoseconds: now))
        }
        post(
            .call(sent.call, sent.context), from: ErraticPeer.name, on: sent.connection,
            to: sent.cluster, host: sent.host)
    }

    /// A call arrives at a node on a new connection, with a token if its cluster is closed.
    private mutating func post(
        _ call: ChatRequest, from peer: ClusterName, on connection: ConnectionID, to cluster: Int,
        host: Int
    ) {
        var events = [NodeEvent.connected(connection), .request(connection, .chat(call))]
        if checkers.isClosed[cluster] {
            events.insert(.access(connection, PeerTokens.token(of: peer), lasts: false), at: 1)
        }
        let processEpoch = worlds[cluster].environment.hosts[host].processEpoch
        for event in events {
            worlds[cluster].post(event, to: host, processEpoch: processEpoch, at: now)
        }
    }

    /// Checks whether all clusters have served their clients and agree on their rooms.
    private mutating func checkAgreement() {
        nextCheck = now + Interval.milliseconds(50).nanoseconds
        let cores = worlds.map(\.convergedCore)
        let isServed = cores.allSatisfy { $0 != nil }
        // A cluster that has missed calls of a full outbox may keep guests or mirrors of their rooms.
        let disagreement =
            checkers.disagreement(except: worlds.flatMap(\.checkers.roomsWithDroppedCalls))
        guard isServed else { return }
        if let disagreement {
            let work = [RemainingWork("disagreements", 1, checker: "federation")]
            guard progress.isStalled(work, at: Instant(nanoseconds: now)) else { return }
            fail(Violation("federation", disagreement))
            return verdict = verdict ?? .held
        }
        for (index, core) in cores.enumerated() {
            worlds[index].finish(core ?? [])
            if worlds[index].environment.verdict != .held { end(index) }
        }
        do throws(Violation) { try checkers.finished() } catch { fail(error) }
        if verdict == nil { verdict = .held }
    }

    // MARK: Trace

    /// Enables tracing; `takeTrace` returns the lines.
    public mutating func beginTrace() {
        trace = []
        for index in worlds.indices { worlds[index].beginTrace() }
        for index in worlds.indices { collectTrace(index) }
    }

    /// See `World.observeSteps`.
    package mutating func observeSteps(_ observer: @escaping @Sendable (String) -> Void) {
        for index in worlds.indices {
            let name = names[index]
            worlds[index].observeSteps { observer("\(name) \($0)") }
        }
    }

    /// The lines of the trace since the last call. Lines of a cluster begin with its name.
    public mutating func takeTrace() -> [String] {
        guard let lines = trace else { return [] }
        trace = []
        return lines
    }

    private mutating func collectTrace(_ index: Int) {
        guard trace != nil else { return }
        trace? += worlds[index].takeTrace().map { "\(names[index]) \($0)" }
    }
}

extension Statistics {
    /// Adds a checker's comparisons across clusters to those within each cluster.
    fileprivate mutating func add(_ count: Int, to checker: String) {
        guard let index = checkers.firstIndex(where: { $0.name == checker }) else { return }
        checkers[index].count += UInt64(count)
    }
}
