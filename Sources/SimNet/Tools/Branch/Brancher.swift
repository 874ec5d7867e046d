/// Runs worlds up to a rare moment, copies them there, and tries many futures of each copy.
///
/// ## Overview
/// With plain seeds, the cost of reaching two rare events in a row is the product of their costs.
/// Here the path to the first event is run only once, and each future costs only the rest of the
/// run, so the costs add up instead (multilevel splitting: Villen-Altamirano, "RESTART", 1991).
///
/// ## Function
/// A future has its own random streams and its own mix of faults, as if another seed had drawn
/// them. The cluster, its timeouts and its limits stay those of the seed. Up to three faults come
/// soon after the moment, half of them at the node where it occurred. Rare moments are short, so
/// the delay is log-uniform from 50 microseconds to 6 seconds.
///
/// Each future is a plan with a `reseed` at the moment, so a failure can be written as an ordinary
/// scenario.
public struct Brancher: Sendable {
    /// The moments, in order.
    public let points: [BranchPoint]
    /// How many futures to try at a moment of each level.
    public let futures: [Int]
    /// The maximum number of moments per level at which one run is branched.
    public let perRun: Int
    /// The time in which a future must reach the next moment; nil to run each future to its end.
    public let within: Interval?

    /// The outcome of one or more runs.
    public struct Outcome: Sendable {
        /// Runs begun: seeds, or scenarios.
        public var runs = 0
        /// Moments at which futures were tried, by level.
        public var moments: [Int]
        /// Futures tried.
        public var futures = 0
        /// Steps of nodes. A shared past is counted once.
        public var events: UInt64 = 0
        /// The fingerprints of all finished runs, in order.
        public var digest = Digest()
        /// The first failure.
        public var failure: (scenario: Scenario, result: RunResult)?

        public init(levels: Int) { moments = Array(repeating: 0, count: levels) }
    }

    /// Requires at least one moment and one future. The last number in `futures` also applies to
    /// all further levels.
    public init(
        points: [BranchPoint], futures: [Int], perRun: Int = 1, within: Interval? = nil
    ) {
        precondition(!points.isEmpty && perRun > 0, "a branch needs a moment")
        precondition(!futures.isEmpty && futures.allSatisfy { $0 > 0 }, "a branch needs a future")
        self.points = points
        self.futures = points.indices.map { futures[min($0, futures.count - 1)] }
        self.perRun = perRun
        self.within = within
    }

    /// Runs one world with its branches; stops at the first failure.
    ///
    /// `about` receives each scenario before it runs, with the outcome so far, so that the caller
    /// can identify a future that crashes the program. It is slow; pass nil if you do not need it.
    public func run(
        _ world: World, about: ((Scenario, Outcome) -> Void)? = nil
    ) -> Outcome {
        var outcome = Outcome(levels: points.count)
        outcome.runs = 1
        var world = world
        about?(world.scenario, outcome)
        explore(&world, level: 0, path: world.seed, about, into: &outcome)
        return outcome
    }

    /// Runs a world to its end and branches on the way.
    private func explore(
        _ world: inout World, level: Int, path: UInt64, _ about: ((Scenario, Outcome) -> Void)?,
        into outcome: inout Outcome
    ) {
        var countedEvents = world.environment.statistics.events
        var used: UInt64 = 0
        while level < points.count, used < perRun {
            // The first moment may come at any time of the run.
            let timeLimit = level > 0 ? within : nil
            let end = timeLimit.map { world.environment.now + $0.nanoseconds } ?? .max
            let isReached = advance(&world, to: points[level], until: end)
            outcome.events += world.environment.statistics.events - countedEvents
            countedEvents = world.environment.statistics.events
            if !isReached, world.environment.now >= end, world.environment.verdict == nil { return }
            guard isReached else { break }
            used += 1
            outcome.moments[level] += 1
            for future in 1...UInt64(futures[level]) {
                // A short number that is different on each path.
                var number = Prng(seed: path ^ future << 40 ^ used << 56)
                let name = number.next() >> 32
                var copy = world
                copy.branch(into: name)
                outcome.futures += 1
                about?(copy.scenario, outcome)
                explore(&copy, level: level + 1, path: name, about, into: &outcome)
                if outcome.failure != nil { return }
            }
            about?(world.scenario, outcome)
        }
        let result = world.run()
        outcome.events += world.environment.statistics.events - countedEvents
        outcome.digest.combine(result.digest)
        if result.verdict != .held { outcome.failure = (world.scenario, result) }
    }

    private func advance(
        _ world: inout World, to point: BranchPoint, until end: Int64
    ) -> Bool {
        let count = point.count(in: world)
        while world.advance() {
            guard world.environment.phase == .chaos, world.environment.now < end else {
                return false
            }
            if point.count(in: world) > count { return true }
        }
        return false
    }
}

extension World {
    /// Switches to another future, with other random streams and other faults from now on.
    public mutating func branch(into future: UInt64) {
        // Pick a time without other events, so that the order of events is unambiguous.
        var at = Interval(nanoseconds: (now / 1_000 + 1) * 1_000)
        while environment.schedule.isDue(at: at.nanoseconds) { at = at + .microseconds(1) }
        let fresh = Plan.future(
            future, of: options, seed: seed, after: at, at: moments.host)
        plan.faults.removeSubrange(environment.injectedFaults...)
        plan.faults.append(PlannedFault(at: at, .reseed(future)))
        plan.faults += fresh.faults
        plan.finalPhase = fresh.finalPhase
        environment.planEpoch &+= 1
        environment.scheduleNextFault()
    }

    /// The scenario that repeats this run from its beginning.
    public var scenario: Scenario {
        var scenario = Scenario()
        scenario.seed = seed
        scenario.options = options.asWritten
        scenario.plan = plan
        return scenario
    }
}

extension Plan {
    /// Draws the faults of a future: those of another seed, and a few soon after the moment.
    static func future(
        _ future: UInt64, of options: Options, seed: UInt64, after at: Interval, at host: Int
    ) -> Plan {
        let futureSeed = seed ^ future &* 0xD134_2543_DE82_EF95
        var drawn = options
        // The options of a scenario have no mix, so its futures use `swarm`.
        drawn.mix = options.mix == .calm ? .swarm : options.mix
        func draw(_ seed: UInt64) -> Options {
            .draw(mix: drawn.mix, seed: seed, duration: options.duration, pace: options.load.pace)
        }
        var other = draw(futureSeed)
        // Many subjects script their faults, and a future takes only the random ones.
        if other.meanIntervals.allSatisfy({ $0 == .zero }) { other = draw(~futureSeed) }
        // Restores suit only the clients and faults of their own subject.
        other[.backupRestored] = .zero
        if options[.backupRestored] == .zero { drawn.meanIntervals = other.meanIntervals }
        drawn.pause = other.pause
        drawn.downtime = other.downtime
        drawn.cut = other.cut
        drawn.diskStall = other.diskStall
        var plan = Plan.draw(drawn, seed: futureSeed, after: at + .microseconds(1))
        plan.faults =
            drawSoon(drawn.faultOptions, seed: futureSeed, after: at, at: host) + plan.faults
        plan.faults = plan.faults.enumerated().sorted {
            ($0.element.at, $0.offset) < ($1.element.at, $1.offset)
        }.map(\.element)
        return plan
    }
}
