import SimCore

/// The names of the properties that every simulation checks.
enum BuiltInProperty {
    static let determinism = "determinism"
    static let linearizability = "linearizability"
    static let undecided = "decidable history"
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
        /// The call of each request, by its ID minus 1; nil once it is answered.
        var requests: [Int?] = []
    }

    private(set) var simulation: Simulation<M>
    var environment: Environment
    private(set) var hosts: [SimulatedHost<M>] = []
    var processes: [Process]
    var clients: [ClientState] = []
    var calls: [ClientCall<M.Request, M.Response>] = []
    /// Counts invocations and responses, to order them.
    var historyLength = 0
    var responses = Pool<M.Response?>(empty: nil)
    /// How often each invariant was evaluated.
    private(set) var exercised: [Int]
    private(set) var checkedResponses = 0
    var twins: Twins<M>?
    var log: RunLog?

    private var messages = Pool<M.Message?>(empty: nil)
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
        exercised = Array(repeating: 0, count: simulation.invariants.count)
        seeds = (0..<scenario.hosts).map { Stream.cluster($0).prng(scenario.seed) }
        openGoals = simulation.goals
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
        startClients()
        while let event = environment.nextEvent() {
            process(event)
            log?.inspect(environment)
        }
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
            log?.started(host, label: simulation.makeLabel?(machine), at: environment.now)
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
        log?.crashed(host, loss, at: environment.now)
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
        case .peerMessage:
            let message = messages.take(event.payload)
            let arrives = environment.canReceive(event)
            log?.timeline.finish(
                slot: event.payload, arrives ? .arrived : .linkClosed, at: environment.now)
            if arrives, let message {
                step(host, .message(from: NodeID(index: Int(event.other)), message))
            }
        case .logWritten: if environment.isWriteDue(event) { performWrite(host) }
        case .persisted:
            if event.epoch == environment.hosts[host].processEpoch { completeWrite(host) }
        case .clientWake: onClientWake(event)
        case .clientRequest: onRequest(event)
        case .clientMessage: onResponse(event)
        case .liveness: settle()
        case .checkConverged: checkGoals()
        default: preconditionFailure("\(event.kind) is never scheduled")
        }
    }

    mutating func discard(_ event: Scheduled) {
        guard event.kind == .peerMessage else { return }
        _ = messages.take(event.payload)
        log?.timeline.finish(slot: event.payload, .receiverDown, at: environment.now)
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
        if surviving == nil { environment.scheduleTick(host) } else { crashMidStep(host) }
    }

    private func isStep(_ kind: StepKind, _ effects: [M.Effect]) -> Bool {
        switch ScriptedFault.Step(kind) {
        case .anyStep: true
        case .write: effects.contains { if case .disk = $0 { true } else { false } }
        case .response: effects.contains { if case .respond = $0 { true } else { false } }
        }
    }

    private mutating func send(_ message: M.Message, from: Int, to peer: NodeID) {
        let to = Int(peer.rawValue) - 1
        guard hosts.indices.contains(to), to != from else {
            return fail(
                BuiltInProperty.effects, "\(hosts[from].id) sends to \(peer), which is not a peer")
        }
        guard let epoch = environment.sendingEpoch(from, to) else {
            log?.lost(message, from, to, .linkClosed, at: environment.now)
            return
        }
        func post(at time: Int64, isCopy: Bool) {
            let slot = messages.put(message)
            environment.push(
                .peerMessage, at: time, host: to, other: from, payload: slot, epoch: epoch)
            log?.sent(message, from, to, slot: slot, isCopy: isCopy, at: environment.now)
        }
        switch environment.send(from, to) {
        case .lost:
            let isCut = environment.network.paths[environment.network.path(from, to)].isCut
            log?.lost(message, from, to, isCut ? .cut : .lost, at: environment.now)
        case .arrives(let time): post(at: time, isCopy: false)
        case .arrivesTwice(let first, let second):
            post(at: first, isCopy: false)
            post(at: second, isCopy: true)
        }
    }

    // MARK: Disk

    private mutating func submit(_ write: Write, _ host: Int) {
        for operation in write.operations {
            guard let problem = processes[host].files.apply(operation) else { continue }
            return fail(
                BuiltInProperty.effects,
                "\(hosts[host].id) cannot perform \(RunLog.text(operation)): \(problem)")
        }
        processes[host].writes.append(write)
        let number = processes[host].completed + UInt64(processes[host].writes.count)
        log?.timeline.write(
            host, token: number, RunLog.text(write.operations), at: environment.now)
        if processes[host].writes.count == processes[host].performed + 1 { scheduleWrite(host) }
    }

    private mutating func scheduleWrite(_ host: Int) {
        let time = environment.now + environment.diskDelay(host)
        environment.push(
            .logWritten, at: time, host: host, epoch: environment.hosts[host].processEpoch)
    }

    private mutating func performWrite(_ host: Int) {
        for operation in processes[host].writes[processes[host].performed].operations {
            environment.hosts[host].disk.perform(operation)
        }
        processes[host].performed += 1
        if processes[host].performed < processes[host].writes.count { scheduleWrite(host) }
        arrive(.persisted, host)
    }

    private mutating func completeWrite(_ host: Int) {
        let write = processes[host].writes.removeFirst()
        processes[host].performed -= 1
        processes[host].completed += 1
        log?.timeline.written(host, token: processes[host].completed, at: environment.now)
        step(host, .diskDone(token: write.token))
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
            exercised[index] += 1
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
            if isLate || openGoals.isEmpty { return finish() }
        }
        environment.push(.checkConverged, after: .milliseconds(100))
    }

    private mutating func finish() {
        switch simulation.model?.check(calls) {
        case .found(let responses): checkedResponses = responses
        case .impossible(let index):
            let call = calls[index]
            fail(
                BuiltInProperty.linearizability,
                "No order of the requests explains client \(call.client), operation "
                    + "\(call.number): \(hosts[call.host].id) answered "
                    + "\(RunLog.text(call.request)) with \(call.response.map(RunLog.text) ?? "").")
            log?.endTrace(atCall: index)
        case .undecided(let unknown):
            fail(
                BuiltInProperty.undecided,
                "The history of \(calls.count) requests, \(unknown) of them with an unknown "
                    + "outcome, may or may not be linearizable. Use fewer clients, a shorter "
                    + "duration, a longer timeout, or a higher searchLimit.")
        case nil: break
        }
        if let goal = openGoals.first {
            fail(
                goal.name,
                "The goal is not reached \(simulation.settleLimit.text) after the faults ended.")
        }
        if environment.verdict == nil { environment.verdict = .held }
    }
}

extension NodeID {
    /// The ID of the host with this index in an `Environment`.
    init(index: Int) { self.init(UInt32(index + 1)) }
}
