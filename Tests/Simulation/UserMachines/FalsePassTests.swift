import TestTiers
import Testing

@testable import SimHost

/// A register in a file of each host, which is correct only if there is one host. A response is the
/// value after the request, or nil for a refusal.
private struct Register: HostMachine {
    typealias Message = Never
    typealias Response = Int?
    typealias Effect = HostEffect<Never, Int?>
    enum Request: Equatable {
        case read
        case write(Int)
    }
    enum Bug { case skipsSync, hangsAfterRestart, refusesAfterRestart, changesItsAnswer }

    private(set) var value: Int
    private var responses: [Effect] = []
    private var bug: Bug?
    private let hasRestarted: Bool

    init(_ start: HostStart) {
        value = start.files["value"].flatMap { try? Int(decoding: $0) } ?? 0
        hasRestarted = start.files["value"] != nil
    }

    mutating func step(
        _ event: HostEvent<Never, Request>, at now: Instant, into out: inout Outbox<Effect>
    ) {
        switch event {
        case .request(let id, let request):
            if hasRestarted, bug == .hangsAfterRestart { return }
            if hasRestarted, bug == .refusesAfterRestart { return out.emit(.respond(to: id, nil)) }
            if case .write(let new) = request { value = new }
            responses.append(.respond(to: id, value))
            let operations: [FileOperation] = [
                .create("new"), .append("new", value.encoded()), .sync("new"),
                .rename(from: "new", to: "value"),
            ]
            out.emit(.disk(operations + (bug == .skipsSync ? [] : [.syncDirectory]), token: 0))
        case .diskDone:
            guard case .respond(let id, let response) = responses.removeFirst() else { return }
            out.emit(.respond(to: id, response))
            out.emit(.respond(to: id, bug == .changesItsAnswer ? -1 : response))
        default: break
        }
    }

    static func simulation(hosts: Int = 1, _ bug: Bug? = nil) -> Simulation<Register> {
        Simulation(hosts: hosts) {
            var register = Register($0)
            register.bug = bug
            return register
        }
    }
}

extension Simulation<Register> {
    fileprivate func writer(timeout: Interval = .seconds(1)) -> Self {
        clients(1, timeout: timeout) { _, _, operation in .write(operation + 1) }
    }

    fileprivate func readers(timeout: Interval = .seconds(1)) -> Self {
        clients(2, timeout: timeout) { _ in .read }
    }

    fileprivate func checked() -> Self {
        linearizable(initial: 0, ignoring: { $0 == nil }) { value, request in
            if case .write(let new) = request { value = new }
            return value
        }
    }
}

/// Sends a greeting to each peer, and keeps the one that it receives.
private struct Greeter: HostMachine {
    /// Its decoder refuses "secret", and drops spaces.
    struct Message: Wire {
        var text: String

        init(_ text: String) { self.text = text }
        func write(to writer: inout ByteWriter) { writer.write(text) }
        init(from reader: inout ByteReader) throws(DecodeError) {
            text = try reader.string()
            guard text != "secret" else { throw .malformed }
            if text.utf8.count < 100 { text.removeAll { $0 == " " } }
        }
    }

    var greeting = ""
    var waitsForLink = true
    var received: String?
    private let peer: NodeID

    init(_ start: HostStart) { peer = start.peers[0] }

    mutating func step(
        _ event: HostEvent<Message, Never>, at now: Instant,
        into out: inout Outbox<HostEffect<Message, Never>>
    ) {
        if case .message(_, let message) = event { received = message.text }
        if event == (waitsForLink ? .linkUp(peer) : .start) {
            out.emit(.send(to: peer, Message(greeting)))
        }
    }

    static func simulation(_ greeting: String, waitsForLink: Bool = true) -> Simulation<Greeter> {
        Simulation(hosts: 2) {
            var greeter = Greeter($0)
            (greeter.greeting, greeter.waitsForLink) = (greeting, waitsForLink)
            return greeter
        }
        .faults([]).always("no space arrives") { $0[0].machine.received != "a b" }
    }
}

/// Asks its peer a question every 20 ms. It matches answers by a number that starts again after a
/// restart and, if it is careful, by the process that has asked.
private struct Asker: HostMachine {
    enum Message: Equatable {
        case question(Int, process: UInt64)
        case answer(Int, process: UInt64)
    }

    let start: HostStart
    var isCareful = false
    var deadline: Instant?
    var hasTakenStaleAnswer = false
    /// The sender of the last question, and how long after this start it arrived.
    var lastAsker: UInt64?
    var lastAskedAfter = Interval.zero
    private var number = 0

    init(_ start: HostStart) { (self.start, deadline) = (start, start.now) }

    mutating func step(
        _ event: HostEvent<Message, Never>, at now: Instant,
        into out: inout Outbox<HostEffect<Message, Never>>
    ) {
        switch event {
        case .tick:
            (number, deadline) = (number + 1, now + .milliseconds(20))
            out.emit(.send(to: start.peers[0], .question(number, process: start.seed)))
        case .message(let peer, .question(let number, let process)):
            (lastAsker, lastAskedAfter) = (process, now - start.now)
            out.emit(.send(to: peer, .answer(number, process: process)))
        case .message(_, .answer(number, let process)) where process == start.seed || !isCareful:
            if process != start.seed { hasTakenStaleAnswer = true }
        default: break
        }
    }

    static func simulation(isCareful: Bool) -> Simulation<Asker> {
        Simulation(hosts: 2) {
            var asker = Asker($0)
            asker.isCareful = isCareful
            return asker
        }
        .always("answers are fresh") { !$0.contains { $0.machine.hasTakenStaleAnswer } }
    }
}

/// Broken machines that a simulation must report, each beside a correct one.
@Suite struct FalsePassTests {
    private let restart: [ScriptedFault] = [.crash(1, at: .seconds(1), for: .milliseconds(10))]

    private func failure<M>(_ simulation: Simulation<M>, seeds: Range<UInt64> = 0..<100) throws
        -> SimulationFailure
    {
        try #require(throws: SimulationFailure.self) { try simulation.check(seeds: seeds) }
    }

    // MARK: Clients and models

    @Test("a goal that needs more requests than a short run has passes, with a warning")
    func goalNeedsRequests() throws {
        let simulation = Register.simulation().faults([]).writer()
            .eventually("ten values are stored") { $0[0].machine.value >= 10 }
        let warnings = try simulation.check(seeds: 0..<30).warnings
        #expect(warnings.count == 1 && warnings[0].contains("only in a long run"))
        #expect(throws: SimulationFailure.self) {
            try simulation.duration(.milliseconds(100)).check(seeds: 0..<30)
        }
    }

    @Test("the clients of several calls add up")
    func clientsAddUp() throws {
        let split = Register.simulation(hosts: 2).writer().readers().checked()
        #expect(try failure(split).property == "linearizability")
        let single = Register.simulation().writer().readers().checked().responsive()
        #expect(try single.check(seeds: 0..<30).warnings == [])
    }

    @Test("each model checks the whole history", arguments: [true, false])
    func modelsAddUp(isStrictFirst: Bool) throws {
        func simulation(hosts: Int) -> Simulation<Register> {
            let base = Register.simulation(hosts: hosts).writer().readers().faults([])
            let lax = (isStrictFirst ? base.checked() : base)
                .linearizable(initial: 0, unknown: { _ in true }) { _, _ in nil }
            return isStrictFirst ? lax : lax.checked()
        }
        #expect(try failure(simulation(hosts: 2)).property == "linearizability")
        let warnings = try simulation(hosts: 1).check(seeds: 0..<3).warnings
        #expect(warnings.count == 1 && warnings[0].hasSuffix("by model \(isStrictFirst ? 2 : 1)."))
    }

    @Test("a request generator gets the number of its client and of its operation")
    func generatorArguments() {
        let simulation = Register.simulation().readers().script([])
            .clients(2) { _, client, operation in .write(client * 1_000 + operation) }
        var run = HostRun(simulation, HostScenario(simulation, seed: 0))
        run.run()
        let requests = run.calls.filter { $0.client == 3 }.map(\.request)
        #expect(requests.count > 10 && requests == requests.indices.map { .write(3_000 + $0) })
    }

    @Test("a response after the client's timeout is checked")
    func lateResponses() throws {
        func simulation(hosts: Int) -> Simulation<Register> {
            Register.simulation(hosts: hosts).faults([]).checked()
                .writer(timeout: .microseconds(1)).readers(timeout: .microseconds(1))
        }
        #expect(try failure(simulation(hosts: 2)).property == "linearizability")
        #expect(try simulation(hosts: 1).check(seeds: 0..<5).responses == 0)
    }

    @Test("a second response fails the run only if it differs")
    func secondResponse() throws {
        let found = try failure(Register.simulation(.changesItsAnswer).readers().checked())
        #expect(
            found.message
                == "node1 answers request #1 with Optional(-1), after it has answered with Optional(0)."
        )
        #expect(try Register.simulation().readers().checked().check(seeds: 0..<10).warnings == [])
    }

    // MARK: After the faults

    @Test(
        "a host that does not serve after a restart gives a warning, or fails if it must be responsive",
        arguments: [
            (true, "node1 answers no request of client 0 after the faults end."),
            (false, "every request is refused after the faults end."),
        ])
    func unresponsive(hangs: Bool, problem: String) throws {
        let simulation = Register.simulation(hangs ? .hangsAfterRestart : .refusesAfterRestart)
            .writer().checked().script(restart)
        #expect(
            try simulation.check(seeds: 4..<6).warnings
                == ["In seed 4, \(problem) Add .responsive() to see the trace."])
        let found = try failure(simulation.responsive())
        #expect(found.property == "responsiveness" && found.message == problem)
        #expect(found.script.count == 1)
        let correct = Register.simulation().writer().checked().script(restart).responsive()
        #expect(try correct.check(seeds: 0..<5).warnings == [])
    }

    @Test("the responses of other hosts do not hide one that hangs")
    func oneHostHangs() throws {
        let simulation = Register.simulation(hosts: 3, .hangsAfterRestart).writer().responsive()
        #expect(try failure(simulation.script(restart)).message.hasPrefix("node1 answers no"))
    }

    // MARK: Messages

    @Test("a message that a live host would drop fails the run", .long)
    func droppedMessages() throws {
        let undecodable = try failure(Greeter.simulation("secret"))
        #expect(undecodable.property == "message encoding")
        #expect(undecodable.message.contains("cannot be decoded: malformed"))
        // The length takes four bytes, and the format one.
        let largest = String(repeating: "a", count: (8 << 20) - 5)
        #expect(try Greeter.simulation(largest).check(seeds: [0]).warnings == [])
        #expect(try failure(Greeter.simulation(largest + "a")).message.contains("8388608 bytes"))
    }

    @Test("a machine receives what the decoder returns")
    func alteredMessage() throws {
        #expect(
            try Greeter.simulation("a b").check(seeds: [0]).warnings
                == ["A message changed when it was encoded and decoded."])
    }

    @Test("an answer to an earlier process arrives only with stale messages")
    func staleAnswers() throws {
        let (careless, faults) = (
            Asker.simulation(isCareful: false), FaultKinds([.crashes, .staleMessages])
        )
        let found = try failure(careless.faults(faults))
        #expect(found.background == .staleMessages && !found.script.isEmpty)
        #expect(found.description.contains("stale "))
        try careless.check(seeds: 0..<50)
        #expect(
            try Asker.simulation(isCareful: true).faults(faults).check(seeds: 0..<50).warnings == []
        )
    }

    @Test("as on a live host, a paused receiver may read a message after its sender has restarted")
    func messageOfDeadProcess() throws {
        let simulation = Simulation<Asker>(hosts: 2)
            .script([
                .pause(2, at: .milliseconds(100), for: .milliseconds(500)),
                .crash(1, at: .milliseconds(200), for: .milliseconds(10), losing: .nothing),
            ])
            .always("the sender lives", when: { $0[1].machine.lastAskedAfter > .milliseconds(500) })
        {
            $0[1].machine.lastAsker == $0[0].machine.start.seed
        }
        #expect(try failure(simulation).property == "the sender lives")
    }

    // MARK: Runs that check nothing

    @Test("a run that checks nothing says so")
    func warnings() throws {
        func warnings<M>(_ simulation: Simulation<M>) throws -> [String] {
            try simulation.check(seeds: 0..<3).warnings
        }
        let register = Register.simulation().faults([])
        #expect(
            try warnings(register.writer())
                == ["No property was checked: add always, eventually or linearizable."])
        #expect(
            try warnings(register.responsive()) == [
                "Responsiveness was never exercised: no client tested it.",
                "No machine ever sent, wrote or answered anything.",
            ])
        #expect(
            try warnings(register.writer().checked().faults(.partitions))
                == ["No fault ever took effect."])
        #expect(
            try warnings(Greeter.simulation("hello", waitsForLink: false))
                == ["No message ever arrived. Those sent before linkUp are dropped."])
    }

    // MARK: Reports

    @Test("a linearizability failure keeps few requests, ends at the bad response, and repeats")
    func shrunkHistory() throws {
        let simulation = Register.simulation(.skipsSync).writer().readers().checked().script(
            restart)
        let found = try failure(simulation)
        let requests = try #require(found.requests)
        try #require(requests.count == 2)
        let (write, read) = (requests[0], requests[1])
        let value = write.number + 1
        let bad = "client \(read.client), operation \(read.number)"
        let lines = found.message.split(separator: "\n")
        try #require(lines.count == 5)
        #expect(lines[0].hasSuffix("explains \(bad): node1 answered read with Optional(0)."))
        #expect(lines[1] == "Legal responses: Optional(\(value))")
        #expect(
            lines[3].hasSuffix("operation \(write.number): write(\(value)) => Optional(\(value))"))
        #expect(lines[4].hasSuffix("\(bad): read => Optional(0)"))
        #expect(found.trace.last?.hasSuffix("\(bad): read => Optional(0)") == true)
        #expect(found.description.contains("node1 crashes, power lost; loses the file value"))
        #expect(found.description.contains("\(read),"))

        let pasted = simulation.script(found.script).duration(found.duration)
        let seeds = found.seed..<found.seed + 1
        #expect(try failure(pasted, seeds: seeds).property == "linearizability")
        #expect(try failure(pasted.requests(requests), seeds: seeds).trace == found.trace)
    }

    @Test(
        "a conflict names the first bad response, the calls that rule it out, and legal responses")
    func conflict() {
        // A request of 0 reads, and any other writes.
        let model = SequentialModel<Int, Int, Int>(
            initial: 0, isIgnored: { _ in false }, isUnknown: { _ in false },
            apply: { state, request in
                if request != 0 { state = request }
                return state
            })
        let history: [(request: Int, response: Int?)] = [
            (0, 0), (1, 1), (0, 1), (2, 2), (3, nil), (0, 1), (0, 9),
        ]
        let calls = history.enumerated().map { index, call in
            ClientCall<Int, Int>(
                client: 0, number: index, host: 0, request: call.request, invoked: index * 2,
                returned: call.response == nil ? .max : index * 2 + 1, response: call.response)
        }
        let conflict = model.conflict(in: calls, limit: 1_000)
        #expect(conflict.call == 5 && conflict.others == [2, 3] && conflict.legal == [2, 3])
    }
}
