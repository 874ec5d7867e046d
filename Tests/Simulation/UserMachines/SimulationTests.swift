import SimEngine
import TestTiers
import Testing

@testable import SimHost

/// Every 20 ms, sends the next number to each peer and appends a byte to a file. It notes each
/// fault that it observes.
private struct Pinger: HostMachine {
    typealias Message = Int

    var observed: FaultKinds = []
    /// How many bytes of the file are known to be written.
    var written: Int
    var deadline: Instant?
    private let peers: [NodeID]
    private let syncs: Bool
    private var sent: [NodeID: Int] = [:]
    private var received: [NodeID: [Int]] = [:]
    private var writingSince: Instant?

    init(_ start: HostStart) { self.init(start, syncs: true) }

    init(_ start: HostStart, syncs: Bool) {
        (peers, self.syncs, deadline) = (start.peers, syncs, start.now)
        written = start.files["log"]?.count ?? 0
    }

    mutating func step(
        _ event: HostEvent<Int, Never>, at now: Instant,
        into out: inout Outbox<HostEffect<Int, Never>>
    ) {
        switch event {
        case .tick:
            if now - deadline! > .milliseconds(100) { observed.insert(.pauses) }
            deadline = now + .milliseconds(20)
            for peer in peers where sent[peer] != nil {
                sent[peer]! += 1
                out.emit(.send(to: peer, sent[peer]!))
            }
            guard writingSince == nil else { return }
            writingSince = now
            let create: [FileOperation] = written == 0 ? [.create("log"), .syncDirectory] : []
            out.emit(
                .disk(create + [.append("log", [1])] + (syncs ? [.sync("log")] : []), token: 0))
        case .diskDone:
            if now - writingSince! > .milliseconds(100) { observed.insert(.slowDisks) }
            writingSince = nil
            written += 1
        case .message(let peer, let number):
            if received[peer]?.contains(number) == true {
                observed.insert(.duplication)
            } else if number < received[peer]?.last ?? 0 {
                observed.insert(.delays)
            } else if let last = received[peer]?.last, number > last + 1 {
                observed.insert(.messageLoss)
            }
            received[peer, default: []].append(number)
        case .linkUp(let peer): sent[peer] = sent[peer] ?? 0
        case .linkDown: observed.insert(.partitions)
        case .start: break
        }
    }
}

/// Does one thing wrong in its first step.
private struct Careless: HostMachine {
    typealias Message = Int
    enum Mistake: CaseIterable {
        case storedDictionary, temporaryDictionary, unseededRandom
        case appendsToMissingFile, sendsToItself, neverSleeps, refusesToStart
        case halts, overwritesTooMuch, usesLongName
    }
    struct Refusal: Error {}

    var deadline: Instant?
    var haltReason: String?
    private var mistake = Mistake.storedDictionary
    private let id: NodeID
    private var table = Dictionary(uniqueKeysWithValues: (0..<8).map { ($0, $0) })

    init(_ start: HostStart) { id = start.id }

    init(_ start: HostStart, _ mistake: Mistake) throws {
        self.init(start)
        self.mistake = mistake
        if mistake == .refusesToStart { throw Refusal() }
    }

    mutating func step(
        _ event: HostEvent<Int, Never>, at now: Instant,
        into out: inout Outbox<HostEffect<Int, Never>>
    ) {
        guard case .linkUp(let peer) = event else { return }
        switch mistake {
        case .storedDictionary: for (key, _) in table { out.emit(.send(to: peer, key)) }
        case .temporaryDictionary:
            // The allocator can give one dictionary the same address in both copies by chance.
            for size in [4, 8, 16, 32] {
                for (key, _) in Dictionary(grouping: 0..<size, by: { $0 }) {
                    out.emit(.send(to: peer, key))
                }
            }
        case .unseededRandom: table[0] = Int.random(in: 0...Int.max)
        case .appendsToMissingFile: out.emit(.disk([.append("log", [1])], token: 0))
        case .sendsToItself: out.emit(.send(to: id, 0))
        case .neverSleeps: deadline = now
        case .refusesToStart: break
        case .halts: haltReason = "no more"
        case .overwritesTooMuch:
            let bytes = [UInt8](repeating: 0, count: 513)
            out.emit(.disk([.create("state"), .overwrite("state", bytes)], token: 0))
        case .usesLongName: out.emit(.disk([.create(String(repeating: "a", count: 256))], token: 0))
        }
    }
}

/// A counter in the memory of each host. It refuses zero, and does not answer negative amounts.
private struct LocalCounter: HostMachine {
    typealias Message = Never
    typealias Request = Int
    typealias Response = Int?
    var value = 0

    init(_ start: HostStart) {}

    mutating func step(
        _ event: HostEvent<Never, Int>, at now: Instant,
        into out: inout Outbox<HostEffect<Never, Int?>>
    ) {
        guard case .request(let id, let amount) = event else { return }
        value += amount
        if amount >= 0 { out.emit(.respond(to: id, amount == 0 ? nil : value)) }
    }
}

/// Remembers when it started, and has a timer for the next day.
private struct Sleeper: HostMachine {
    typealias Message = Never
    let startedAt: Instant
    var deadline: Instant? { startedAt + .seconds(86_400) }

    init(_ start: HostStart) { startedAt = start.now }

    func step(
        _ event: HostEvent<Never, Never>, at now: Instant,
        into out: inout Outbox<HostEffect<Never, Never>>
    ) {}
}

@Suite struct SimulationTests {
    private let pingers = Simulation<Pinger>(hosts: 2).duration(.seconds(1))

    private func failure<M>(_ simulation: Simulation<M>, seeds: Range<UInt64> = 0..<100) throws
        -> SimulationFailure
    {
        try #require(throws: SimulationFailure.self) { try simulation.check(seeds: seeds) }
    }

    private func durability(syncs: Bool) -> Simulation<Pinger> {
        Simulation(hosts: 2) { Pinger($0, syncs: syncs) }
            .duration(.seconds(1))
            .always("durable", when: { $0.contains { $0.history.count > 1 } }) { hosts in
                hosts.allSatisfy { host in
                    host.history.allSatisfy { $0.written <= host.machine.written }
                }
            }
    }

    // MARK: Faults

    @Test(
        "each kind of fault reaches the machine",
        arguments: [
            FaultKinds.messageLoss, .duplication, .delays, .partitions, .pauses, .slowDisks,
        ])
    func faultsStrike(kind: FaultKinds) throws {
        let simulation = pingers.faults(kind)
            .always("unaffected") { !$0.contains { $0.machine.observed.contains(kind) } }
        let failure = try failure(simulation)
        #expect(failure.property == "unaffected")
        #expect(failure.background == kind.intersection(.continuous))
        #expect(failure.script.count == (failure.background.isEmpty ? 1 : 0))
    }

    @Test("without faults a machine observes none, and the result counts none")
    func noFaults() throws {
        let result = try pingers.faults([])
            .always("unaffected") { $0.allSatisfy { $0.isUp && $0.machine.observed.isEmpty } }
            .check(seeds: 0..<5)
        #expect(result.seeds == 5 && result.steps > 1_000)
        #expect(result.faults.isEmpty && result.warnings.isEmpty)
    }

    @Test("clocks run at different rates only with clock drift", arguments: [true, false])
    func clockDrift(isOn: Bool) {
        let simulation = pingers.faults(isOn ? .clockDrift : [])
        let drifts = (0..<5).flatMap { seed in
            HostRun(simulation, HostScenario(simulation, seed: seed)).environment.hosts
                .map(\.clock.drift)
        }
        #expect(drifts.contains { $0 != 0 } == isOn)
    }

    @Test("seeds enable different subsets of the faults, and repeat exactly")
    func swarm() throws {
        let results = try (0..<8).map { try pingers.check(seeds: [$0]) }
        #expect(Set(results.map(\.faults.keys)).count > 4)
        #expect(try pingers.check(seeds: [3]) == results[3])
    }

    @Test("each seed draws its duration, unless one is set or the faults are scripted")
    func durations() {
        func durations(_ simulation: Simulation<Pinger>) -> Set<Interval> {
            Set((0..<50).map { HostScenario(simulation, seed: $0).faultDuration })
        }
        let drawn = durations(Simulation(hosts: 2))
        #expect(drawn.count > 3 && drawn.max() == .seconds(3))
        #expect(durations(pingers) == [.seconds(1)])
        #expect(durations(Simulation(hosts: 2).script([])) == [.seconds(3)])
    }

    @Test(
        "a failed write stops the host, which keeps what it has synced",
        arguments: [(FaultKinds.diskErrors, "syncFailed"), (.fullDisks, "diskFull")])
    func failedWrites(kind: FaultKinds, name: String) throws {
        #expect(FaultKinds.all.isDisjoint(with: kind))
        let result = try durability(syncs: true).faults(kind).check(seeds: 0..<10)
        #expect(result.faults.keys == [name] && result.warnings == [])
    }

    @Test("a disk error may lose unsynced writes, and the trace says which")
    func diskErrorLosesWrites() throws {
        let found = try failure(durability(syncs: false).faults(.diskErrors))
        #expect(found.script.count == 1 && found.script[0].description.hasPrefix(".failDisk"))
        #expect(found.description.contains("cannot append 1 bytes to log: input/output error"))
        #expect(found.description.contains(/crashes; loses the last \d+ of \d+ bytes of log/))
    }

    @Test("a scripted crash strikes at its time, and the host is seen as down")
    func scriptedCrash() throws {
        let simulation = pingers.script([.crash(2, at: .milliseconds(300), for: .milliseconds(100))]
        )
        #expect(try simulation.check(seeds: 0..<2).faults["crash"] == 2)
        let failure = try failure(simulation.always("up") { $0[1].isUp })
        #expect(failure.message == "The invariant does not hold after node2 crashed.")
        #expect(failure.trace.last?.contains("node2 crashes, power lost") == true)
    }

    @Test("a clock survives the crash of a process, but not a power loss")
    func clockRestarts() throws {
        let simulation = Simulation<Sleeper>(hosts: 15).duration(.seconds(1))
            .always("monotonic") { $0[0].history[0].startedAt <= $0[0].machine.startedAt }
        let second = Interval.seconds(1)
        try simulation.script([.crash(1, at: second / 2, for: second / 4, losing: .nothing)])
            .check(seeds: 0..<10)
        let reboot = simulation.script([.crash(1, at: second / 2, for: second / 4)])
        #expect(try failure(reboot).property == "monotonic")
    }

    @Test("invariants see a paused host, whose clock runs on")
    func pausedHost() throws {
        let simulation = pingers.script([.pause(1, at: .milliseconds(100), for: .milliseconds(500))]
        )
        func isLate(_ host: SimulatedHost<Pinger>) -> Bool {
            host.now - host.machine.deadline! > .milliseconds(300)
        }
        let found = try failure(simulation.always("in time") { !$0.contains(where: isLate) })
        #expect(found.property == "in time" && found.script.count == 1)
        #expect(found.description.contains(/Earlier faults and labels:\n.*pause node1/))
        let seen = simulation.always("only while paused", when: { $0[0].isPaused }) {
            !isLate($0[1])
        }
        #expect(try seen.check(seeds: [0]).warnings == [])
    }

    @Test("the time for goals begins when a stalled disk completes its write")
    func settlesAfterStall() throws {
        try pingers.script([.stallDisk(1, at: .milliseconds(10), for: .seconds(5))])
            .duration(.seconds(1), settle: .seconds(2))
            .eventually("written") { $0[0].machine.written > 5 }
            .check(seeds: [0])
    }

    @Test("a scripted fault prints as the expression that creates it")
    func scriptText() {
        let (t, d) = (Interval.milliseconds(5), Interval.seconds(2))
        let faults: [(ScriptedFault, String)] = [
            (.crash(1, 2, at: t), ".crash(1, 2, at: T)"),
            (
                .crash(1, at: t, for: d, losing: .someUnsynced, variant: 3),
                ".crash(1, at: T, for: D, losing: .someUnsynced, variant: 3)"
            ),
            (
                .crash(1, during: .write, skipping: 2, after: t, for: d, losing: .nothing),
                ".crash(1, during: .write, skipping: 2, after: T, for: D, losing: .nothing)"
            ),
            (.pause(2, at: t, for: d), ".pause(2, at: T, for: D)"),
            (.slowHost(2, step: t, at: t, for: d), ".slowHost(2, step: T, at: T, for: D)"),
            (
                .partition([1, 3], at: t, for: d, closesLinks: true),
                ".partition([1, 3], at: T, for: D, closesLinks: true)"
            ),
            (.cut(from: 1, at: t), ".cut(from: 1, at: T)"),
            (.cut(to: 1, at: t), ".cut(to: 1, at: T)"),
            (
                .cut(from: 1, to: 2, bothWays: true, at: t),
                ".cut(from: 1, to: 2, bothWays: true, at: T)"
            ),
            (.clog(from: 2, to: 1, at: t, for: d), ".clog(from: 2, to: 1, at: T, for: D)"),
            (
                .resetLink(1, 2, at: t, noticedWithin: d),
                ".resetLink(1, 2, at: T, noticedWithin: D)"
            ),
            (.slowDisk(1, factor: 9, at: t, for: d), ".slowDisk(1, factor: 9, at: T, for: D)"),
            (.stallDisk(1, at: t, for: d), ".stallDisk(1, at: T, for: D)"),
            (.crash(1, during: .send, after: t), ".crash(1, during: .send, after: T)"),
            (.crash(1, during: .broadcast, after: t), ".crash(1, during: .broadcast, after: T)"),
            (.failDisk(1, after: t, variant: 2), ".failDisk(1, after: T, variant: 2)"),
            (.fillDisk(1, after: t, for: d), ".fillDisk(1, after: T, for: D)"),
        ]
        for (fault, text) in faults {
            let expected = text.replacing(": T", with: ": .milliseconds(5)")
                .replacing(": D", with: ": .seconds(2)")
            #expect(fault.description == expected)
        }
    }

    // MARK: Properties

    @Test("a missing sync is found across a restart, and its shrunk scenario repeats the run")
    func shrunkScenarioRepeats() throws {
        #expect(try durability(syncs: true).faults(.crashes).check(seeds: 0..<10).warnings == [])
        let found = try failure(durability(syncs: false))
        #expect(found.property == "durable")
        #expect(found.script.count == 1)
        let pasted = durability(syncs: false).script(found.script, background: found.background)
            .duration(found.duration)
        var run = HostRun(pasted, HostScenario(pasted, seed: found.seed), records: true)
        run.run()
        #expect(run.log?.lines == found.trace)
        for part in ["Seed \(found.seed)", "\"durable\"", "\(found.script[0]),", found.trace.last!]
        {
            #expect(found.description.contains(part))
        }
    }

    @Test("an invariant whose premise never held gives a warning")
    func unexercisedInvariant() throws {
        let result = try durability(syncs: false).faults([]).check(seeds: 0..<2)
        #expect(
            result.warnings == [
                "The invariant \"durable\" was never exercised: its premise never held."
            ])
    }

    @Test("a scripted fault after the end of the faults gives a warning")
    func lateFault() throws {
        let result = try pingers.script([.crash(1, at: .seconds(5))])
            .always("up") { $0[0].isUp }.check(seeds: [0])
        #expect(
            result.warnings == [".crash(1, at: .seconds(5)) never strikes: the faults end at 1s."])
    }

    @Test("a goal may take until the limit, with all hosts restarted")
    func goals() throws {
        let simulation = pingers.script([.crash(1, at: .zero)])
            .eventually("busy") { $0.allSatisfy { $0.machine.written > 100 } }
        try simulation.check(seeds: [0])
        let failure = try failure(simulation.duration(.seconds(1), settle: .milliseconds(500)))
        #expect(failure.property == "busy")
    }

    @Test(
        "nondeterminism is reported with the first step that differs",
        arguments: [0, 1, 2])
    func nondeterminism(index: Int) throws {
        let simulation = Simulation(hosts: 2) { try Careless($0, Careless.Mistake.allCases[index]) }
        let failure = try failure(simulation.faults([]), seeds: 0..<1)
        #expect(failure.property == "determinism")
        #expect(failure.message.contains(/first differ at step [34], in which node. handles link/))
    }

    @Test(
        "a machine that breaks the host's contract fails the run", .long,
        arguments: [
            (3, "does not exist"), (4, "not a peer"), (5, "deadline of node"), (6, "cannot start"),
            (7, "no more"), (8, "atomically"), (9, "longer than 255"),
        ])
    func brokenContract(index: Int, text: String) throws {
        let simulation = Simulation(hosts: 2) { try Careless($0, Careless.Mistake.allCases[index]) }
        #expect(try failure(simulation.faults([]).duration(.zero)).message.contains(text))
    }

    @Test("values are described without the qualifiers that reflection adds")
    func descriptions() {
        let value: (Careless.Mistake, String) = (.neverSleeps, "A.b")
        #expect(RunLog.text(value) == "(neverSleeps, \"A.b\")")
    }

    // MARK: Clients

    private func counters(_ hosts: Int, amounts: Range<Int> = -1..<9, searchLimit: Int = 500_000)
        -> Simulation<LocalCounter>
    {
        Simulation<LocalCounter>(hosts: hosts).faults([.pauses]).duration(.seconds(1))
            .clients(3, timeout: .milliseconds(200)) { $0.int(in: amounts) }
            .linearizable(initial: 0, ignoring: { $0 == nil }, searchLimit: searchLimit) {
                $0 += $1
                return $0
            }
    }

    @Test("one counter is linearizable, with refusals and requests that take effect unanswered")
    func linearizable() throws {
        let result = try counters(1).check(seeds: 0..<20)
        #expect(result.responses > 200 && result.requests > result.responses)
        #expect(result.warnings == [])
    }

    @Test("two separate counters are not linearizable")
    func notLinearizable() throws {
        let failure = try failure(counters(2, amounts: 1..<9))
        #expect(failure.property == "linearizability")
        #expect(failure.script == [])
    }

    @Test("a history that is too large to decide fails, and one without responses gives a warning")
    func undecided() throws {
        #expect(try failure(counters(1, searchLimit: 1)).property == "decidable history")
        #expect(try counters(1, amounts: -2..<0).check(seeds: 0..<5).warnings.count == 1)
    }

    @Test("the search agrees with trying every order")
    func searchIsExact() {
        typealias Call = ClientCall<Int, Int>
        // A register that returns its old value.
        let model = SequentialModel<Int, Int, Int>(
            initial: 0, isIgnored: { _ in false }, isUnknown: { _ in false },
            apply: { state, value in
                defer { state = value }
                return state
            })
        func hasOrder(_ calls: [Call], _ state: Int) -> Bool {
            calls.allSatisfy { $0.response == nil }
                || calls.indices.contains { index in
                    var rest = calls
                    let call = rest.remove(at: index)
                    return !rest.contains { $0.returned < call.invoked }
                        && call.response ?? state == state && hasOrder(rest, call.request)
                }
        }
        var prng = Prng(seed: 1)
        var found = 0
        for _ in 0..<1_000 {
            let calls = (0..<6).map { index in
                var call = Call(
                    client: 0, number: 0, host: 0, request: prng.int(in: 0..<3), invoked: index * 2)
                if prng.chance(2, in: 3) {
                    call.returned = call.invoked + 1 + 2 * prng.int(in: 0..<4)
                    call.response = prng.int(in: 0..<3)
                }
                return call
            }
            let all = Linearization.found(responses: calls.count { $0.response != nil })
            let isFound = model.check(calls, limit: 100_000) == all
            #expect(isFound == hasOrder(calls, 0))
            if isFound { found += 1 }
        }
        #expect((100..<900).contains(found))
    }
}
