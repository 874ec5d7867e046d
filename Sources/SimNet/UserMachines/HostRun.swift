import SimEngine

/// The names of the properties that every simulation checks.
enum BuiltInProperty {
    static let determinism = "determinism"
    static let linearizability = "linearizability"
    static let undecided = "decidable history"
    static let responsiveness = "responsiveness"
    static let encoding = "message encoding"
    static let start = "start"
    static let halt = "halt"
    static let effects = "valid effects"
}

/// One run of a simulation: drives an `Environment` with the user's machines.
struct HostRun<M: HostMachine>: Driver {
    /// A `disk` effect that has not been reported as done.
    struct Write {
        var operations: [FileOperation]
        var token: UInt64
    }

    /// What a host keeps for its machine, and loses in a crash.
    struct Process {
        /// All writes that the machine has not seen complete, oldest first.
        var writes: [Write] = []
        /// How many of them the disk has performed.
        var performed = 0
        /// How many writes the machine has seen complete.
        var completed: UInt64 = 0
        /// The files as they will be after all writes.
        var files = FileLengths()
        /// The call of each request, by its ID minus 1.
        var requests: [Int] = []
    }

    private(set) var simulation: Simulation<M>
    var environment: Environment
    private(set) var hosts: [SimulatedHost<M>] = []
    var processes: [Process]
    var clients: [ClientState]
    var calls: [ClientCall<M.Request, M.Response>] = []
    /// Counts invocations and responses, to order them.
    var historyLength = 0
    /// When the clients stop sending probes, their requests after the faults; nil before they have begun.
    var probeDeadline: Int64?
    /// Whether a probe has been served, and not just refused.
    var isServing = false
    var messages = Pool<M.Message?>(empty: nil)
    /// Nil unless messages outlive their links.
    var stale: StaleMessages<M.Message>?
    /// For each host, the fault that waits for its next write.
    var diskFaults: [PlannedFault?]
    /// Ends the run with this violation when the response to this call arrives.
    var badResponse: (call: Int, violation: Violation)?
    var coverage: Coverage
    var twins: Twins<M>?
    var log: RunLog?

    private var outbox = Outbox<M.Effect>()
    private var seeds: [Prng]
    private var openGoals: [Simulation<M>.Property]
    private var settleDeadline: Int64 = 0

    init(
        _ simulation: Simulation<M>, _ scenario: HostScenario, checksDeterminism: Bool = false,
        records: Bool = false
    ) {
        self.simulation = simulation
        environment = Environment(
            seed: scenario.seed, options: scenario.options, plan: scenario.plan)
        processes = Array(repeating: Process(), count: scenario.hosts)
        diskFaults = Array(repeating: nil, count: scenario.hosts)
        coverage = Coverage(simulation)
        seeds = (0..<scenario.hosts).map { Stream.cluster($0).prng(scenario.seed) }
        openGoals = simulation.goals
        clients = simulation.clients.indices.map { ClientState($0, scenario) }
        if scenario.background.contains(.staleMessages) {
            stale = StaleMessages(prng: Stream.cuts.prng(scenario.seed))
        }
        if checksDeterminism { twins = Twins() }
        if records { log = RunLog(hosts: scenario.hosts) }
        for host in environment.hosts where host.clock.drift != 0 {
            environment.statistics.count(.clockDrift)
        }
        environment.push(.liveness, after: scenario.faultDuration)
    }

    /// The failure of a finished run, if any.
    var violation: Violation? {
        switch environment.verdict {
        case .violated(let violation) where violation.checker == "endless":
            Violation(violation.checker, endlessMessage)
        case .violated(let violation): violation
        case .stuck(let reason): Violation("progress", reason)
        case .held, nil: nil
        }
    }

    private var endlessMessage: String {
        let overdue = hosts.first { $0.isUp && $0.machine.deadline ?? .distantFuture <= $0.now }
        return "Simulated time hardly advances. "
            + (overdue.map {
                "The deadline of \($0.id) is still in the past after `.tick`: move it, or set it to nil."
            } ?? "The machines answer each other without a pause.")
    }

    mutating func run() {
        // All machines exist before the first step, so that invariants see every host.
        for host in processes.indices { guard createMachine(host) else { return } }
        for host in processes.indices { step(host, .start) }
        environment.scheduleNextFault()
        for client in clients.indices { pause(client) }
        while let event = environment.nextEvent() {
            process(event)
            log?.inspect(environment)
        }
        coverage.statistics = environment.statistics
    }

    mutating func fail(_ property: String, _ message: String) {
        if environment.verdict == nil {
            environment.verdict = .violated(Violation(property, message))
        }
    }

    // MARK: Starts and crashes

    mutating func start(_ host: Int) {
        guard environment.canStart(host), createMachine(host) else { return }
        environment.statistics.count(.restart)
        step(host, .start)
    }

    private mutating func createMachine(_ host: Int) -> Bool {
        let id = NodeID(index: host)
        var start = HostStart(
            id: id, peers: processes.indices.filter { $0 != host }.map(NodeID.init(index:)),
            seed: seeds[host].next(), now: environment.boot(host))
        for name in environment.hosts[host].disk.listing {
            start.files[name] = environment.hosts[host].disk.read(name)
        }
        processes[host].files = FileLengths(start.files)
        do {
            let machine = try simulation.makeMachine(start)
            if host == hosts.count {
                hosts.append(SimulatedHost(id: id, machine: machine))
            } else {
                hosts[host].earlier.append(hosts[host].machine)
                hosts[host].machine = machine
                hosts[host].isUp = true
            }
            try twins?.create(host, start, simulation.makeMachine)
            log?.started(
                host, on: environment.hosts[host].disk, label: simulation.makeLabel?(machine),
                at: environment.now)
            return true
        } catch {
            fail(BuiltInProperty.start, "\(id) cannot start: \(error)")
            return false
        }
    }

    mutating func willCrash(_ host: Int, _ loss: Loss) -> [[FileOperation]] {
        let process = processes[host]
        return process.writes.dropFirst(process.performed).prefix(1).map(\.operations)
    }

    mutating func didCrash(_ host: Int, _ loss: Loss) {
        hosts[host].isUp = false
        processes[host] = Process()
        if loss.isPowerLoss { restartClock(host) }
        log?.crashed(host, loss, leaving: environment.hosts[host].disk, at: environment.now)
        disconnectClients(of: host)
        checkInvariants { "after \(NodeID(index: host)) crashed" }
    }

    /// After a reboot, the monotonic clock has nothing to do with its earlier readings.
    private mutating func restartClock(_ host: Int) {
        let clock = environment.hosts[host].clock
        var prng = Stream.clusters.prng(UInt64(clock.monotonic(at: environment.now).nanoseconds))
        environment.hosts[host].clock = HostClock(
            drift: clock.drift, offset: Int64(prng.below(1 << 50)), wallOffset: clock.wallOffset)
        environment.hosts[host].lastNow = .zero
    }

    mutating func didInject(_ action: FaultAction) {
        log?.note("\(action)", at: environment.now)
    }

    // MARK: Events

    mutating func tick(_ host: Int) { step(host, .tick) }

    mutating func linkChanged(_ host: Int, peer: Int, isUp: Bool) {
        step(host, isUp ? .linkUp(NodeID(index: peer)) : .linkDown(NodeID(index: peer)))
    }

    mutating func handle(_ event: Scheduled) {
        let host = Int(event.host)
        switch event.kind {
        case .peerMessage: onMessage(event)
        case .logWritten: if environment.isWriteDue(event) { performWrite(host) }
        case .persisted:
            if event.epoch == environment.hosts[host].processEpoch { completeWrite(host) }
        case .clientWake: onClientWake(event)
        case .clientRequest: onRequest(event)
        case .clientMessage: onResponse(event)
        case .liveness: settle()
        case .checkConverged:
            if let probeDeadline { checkProbes(until: probeDeadline) } else { checkGoals() }
        default: preconditionFailure("\(event.kind) is never scheduled")
        }
    }

    // MARK: Steps

    mutating func step(_ host: Int, _ event: M.Event) {
        guard environment.verdict == nil else { return }
        let now = environment.beginStep(host)
        outbox.removeAll()
        hosts[host].machine.step(event, at: now, into: &outbox)
        environment.hosts[host].deadline = hosts[host].machine.deadline
        let effects = outbox.effects
        log?.stepped(
            host, event, effects, label: simulation.makeLabel?(hosts[host].machine),
            at: environment.now)
        let number = environment.statistics.events
        func location() -> String {
            "step \(number), in which \(NodeID(index: host)) handles \(RunLog.text(event))"
        }
        if let difference = twins?.step(host, event, at: now, effects, hosts[host].machine) {
            return fail(
                BuiltInProperty.determinism,
                "Two copies of the machine first differ at \(location()): \(difference)")
        }
        if let reason = hosts[host].machine.haltReason {
            return fail(BuiltInProperty.halt, "The machine halts at \(location()): \(reason)")
        }
        checkInvariants { "after \(location())" }
        perform(effects, host)
    }

    private mutating func perform(_ effects: [M.Effect], _ host: Int) {
        coverage.effects += effects.count
        var surviving: SurvivingEffects?
        if let kind = environment.hosts[host].ambush?.kind, isStep(kind, effects) {
            surviving = environment.triggerAmbush(host, effects: effects.count)
        }
        for (position, effect) in effects.enumerated() {
            switch effect {
            case .send(let peer, let message):
                if surviving?.includes(position, isWrite: false) == false { continue }
                send(message, from: host, to: peer)
            case .respond(let request, let response):
                if surviving?.includes(position, isWrite: false) == false { continue }
                respond(host, request, response)
            case .disk(let operations, let token):
                guard accept(operations, host) else { return }
                // Only the first write can have begun when the host crashes.
                if surviving != nil, processes[host].writes.count > processes[host].performed {
                    continue
                }
                if surviving?.includes(position, isWrite: true) == false {
                    submit(Write(operations: [], token: token), host)
                } else {
                    submit(Write(operations: operations, token: token), host)
                }
            }
        }
        guard surviving == nil else { return crashMidStep(host) }
        environment.scheduleTick(host)
        if stale != nil { releaseStaleMessages(to: host) }
    }

    private func isStep(_ kind: StepKind, _ effects: [M.Effect]) -> Bool {
        switch ScriptedFault.Step(kind) {
        case .anyStep: true
        case .write: effects.contains { if case .disk = $0 { true } else { false } }
        case .send: effects.contains { if case .send = $0 { true } else { false } }
        case .broadcast: effects.count { if case .send = $0 { true } else { false } } > 1
        case .response: effects.contains { if case .respond = $0 { true } else { false } }
        }
    }

    // MARK: Properties

    private mutating func readClocks() {
        for host in hosts.indices {
            hosts[host].now = environment.hosts[host].clock.monotonic(at: environment.now)
            hosts[host].isPaused =
                hosts[host].isUp && environment.hosts[host].busyUntil > environment.now
        }
    }

    private mutating func checkInvariants(_ location: () -> String) {
        readClocks()
        for (index, invariant) in simulation.invariants.enumerated() {
            guard invariant.premise?(hosts) ?? true else { continue }
            coverage.invariants[index] += 1
            if !invariant.condition(hosts) {
                return fail(invariant.name, "The invariant does not hold \(location()).")
            }
        }
    }

    private mutating func settle() {
        log?.note("the faults end", at: environment.now)
        // Messages and writes that a clog or a stall has already delayed stay delayed.
        let delays =
            environment.hosts.map(\.diskStalledUntil)
            + environment.network.paths.map(\.earliestArrival)
        environment.stopFaults()
        settleDeadline = delays.reduce(environment.now, max) + simulation.settleLimit.nanoseconds
        environment.push(.checkConverged, after: min(.seconds(1), simulation.settleLimit))
    }

    private mutating func checkGoals() {
        let isLate = environment.now >= settleDeadline
        if isLate || clients.allSatisfy({ $0.call == nil }) && hosts.allSatisfy(\.isUp) {
            readClocks()
            let hosts = hosts
            openGoals.removeAll { $0.condition(hosts) }
            if openGoals.isEmpty, !clients.isEmpty {
                // Not before the goals, because a request could set a stuck machine going again.
                startProbes()
            } else if isLate || openGoals.isEmpty {
                return finish()
            }
        }
        environment.push(.checkConverged, after: .milliseconds(100))
    }

    private mutating func checkProbes(until deadline: Int64) {
        let isBusy = clients.contains { $0.call != nil || $0.script?.isEmpty == false }
        guard isBusy || unresponsiveness != nil, environment.now < deadline else { return finish() }
        environment.push(.checkConverged, after: .milliseconds(100))
    }

    private mutating func finish() {
        for (index, model) in simulation.models.enumerated() where environment.verdict == nil {
            switch model.check(calls) {
            case .found(let responses): coverage.models[index] = responses
            case .impossible:
                fail(
                    BuiltInProperty.linearizability,
                    "No order of the requests explains the history.")
            case .undecided(let unknown):
                fail(
                    BuiltInProperty.undecided,
                    "The history of \(calls.count) requests, \(unknown) of them with an unknown "
                        + "outcome, may or may not be linearizable. Use fewer clients, a shorter "
                        + "duration, a longer timeout, or a higher searchLimit.")
            }
        }
        if let goal = openGoals.first {
            fail(
                goal.name,
                "The goal is not reached \(simulation.settleLimit.text) after the faults ended.")
        }
        if probeDeadline != nil, retriesProbes, let problem = unresponsiveness {
            if simulation.requiresResponses { fail(BuiltInProperty.responsiveness, problem) }
            coverage.unresponsiveness = "In seed \(environment.seed), \(problem)"
        }
        if environment.verdict == nil { environment.verdict = .held }
    }
}

extension NodeID {
    /// The ID of the host with this index in an `Environment`.
    init(index: Int) { self.init(UInt32(index + 1)) }
}
