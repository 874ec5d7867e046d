/// An operator's mistake, made in a copy of a world that has converged.
///
/// A directory that has gone back in time breaks the assumptions of the other checkers, so the run
/// itself must not see it. The trial has the run's disks, links and history, but no clients and no
/// other faults. It judges only what the operator and the other members can observe.
struct MistakeTrial {
    enum End: Error {
        /// The cluster has not reached the situation in which the mistake is to be judged.
        case abandoned
        case violated(Violation)
    }

    var world: World
    var prng: Prng
    /// The hosts of the voters, in random order.
    private(set) var members: [Int] = []
    /// How many promises were put to the test.
    var judged = 0

    /// How long the operator waits for anything.
    static let timeout = Interval.seconds(20)

    init(_ world: World) {
        self.world = world
        prng = world.stepFailures.prng
    }

    /// Ends all faults, and waits until each of at least three voters is ready.
    mutating func begin() throws(End) {
        world.isolateFromRun()
        for voter in world.voters.ids {
            guard let host = world.simNodes.firstIndex(where: { $0.id == voter && !$0.isWiped }),
                !world.simNodes[host].isDamaged, !world.simNodes[host].packs.needsOtherCopies
            else { throw .abandoned }
            members.insert(host, at: prng.int(in: 0..<members.count + 1))
            world.environment.hosts[host].isCore = true
            world.environment.hosts[host].staysDown = false
        }
        guard members.count >= 3 else { throw .abandoned }
        world.environment.stopFaults()
        let members = members
        let voters = world.voters.ids
        try wait { world in members.allSatisfy(world.isServing) }
        guard world.voters.ids == voters else { throw .abandoned }
    }

    /// Kills a node's process, or cuts its power, and starts it again.
    mutating func restart(_ host: Int) {
        world.crash(host, prng.chance(1, in: 2) ? .power : .nothing)
        world.start(host)
    }

    /// Runs until the condition holds after an event; false if the time is over first.
    mutating func run(for time: Interval, until isDone: (World, Scheduled) -> Bool) -> Bool {
        let end = world.now + time.nanoseconds
        while world.now < end, let event = world.environment.nextEvent() {
            if [.nemesis, .liveness, .checkConverged].contains(event.kind) { continue }
            world.process(event)
            if isDone(world, event) { return true }
        }
        return false
    }

    mutating func wait(until isDone: (World) -> Bool) throws(End) {
        guard run(for: Self.timeout, until: { world, _ in isDone(world) }) else { throw .abandoned }
    }

    mutating func require(_ holds: Bool, _ fault: String) throws(End) {
        judged += 1
        if !holds { throw .violated(Violation(RecoveryChecker.name, fault)) }
    }
}

extension World {
    /// Makes each mistake in a trial of its own.
    mutating func tryMistakes() throws(Violation) {
        guard options.makesMistakes, remoteClusters == nil, recovery == nil else { return }
        try perform { (trial) throws(MistakeTrial.End) in try trial.startOutdatedCopy() }
        try perform { (trial) throws(MistakeTrial.End) in try trial.dropMemberLists() }
    }

    private mutating func perform(
        _ mistake: (inout MistakeTrial) throws(MistakeTrial.End) -> Void
    ) throws(Violation) {
        var trial = MistakeTrial(self)
        defer { mistakeChecks += trial.judged }
        do throws(MistakeTrial.End) {
            try trial.begin()
            try mistake(&trial)
        } catch {
            guard case .violated(let violation) = error else { return }
            trace = trial.world.trace
            throw violation
        }
    }

    fileprivate mutating func isolateFromRun() {
        phase = .settling
        checkers.muteForTrial()
        recorder = nil
        costs = nil
        pairs = nil
        // The operator's own connections belong to no simulated client.
        clientNetwork.abandon(in: &environment)
    }

    /// The node runs, and tells a load balancer that it is ready.
    func isServing(_ host: Int) -> Bool {
        environment.hosts[host].status == .up && nodes[host].isReady
    }
}
