import Glibc
import LiveCodecs
import LiveLoop
import LiveRoutes
import ProgramKit
import SimNet

/// The options of `parley-bench check`.
struct CheckOptions: BenchOptions {
    var urls: [WebSocketURL] = []
    var httpEndpoints: [Endpoint] = []
    var seconds = 30
    var seed = Int(monotonicNanoseconds())

    static let usage = """
        Usage: parley-bench check --url ws://HOST:PORT [--url ...] --http HOST:PORT [options]

        Runs the simulator's clients for chat, registers, locks, queues, the cache and batches
        against real nodes, while you kill, pause, partition or replace them. The simulator's
        checkers verify every response and, at the end, the state of one node.

          --url URL        a node's WebSocket URL; repeat for each node
          --http ADDR      comma-separated HTTP addresses of nodes; one provides the
                           backup for the final check
          --seconds S      duration (default 30); SIGINT ends the load early
          --seed N         random seed of the clients (default: from the clock)

        Exit codes: 0 no violation; 1 a violation, or the nodes do not recover within a minute of
        the end; 2 bad arguments.
        """

    static var table: [BenchOption<Self>] {
        [
            .urls("--url", \.urls),
            .endpoints("--http", \.httpEndpoints),
            .number("--seconds", \.seconds, in: 1...86_400),
            .number("--seed", \.seed, in: 0...Int.max),
        ]
    }

    func validate() throws(UsageError) {
        guard !urls.isEmpty, !httpEndpoints.isEmpty else {
            throw UsageError("--url and --http are required")
        }
    }
}

/// Runs the simulator's clients and checkers against real nodes.
///
/// All clients share one thread, so the checkers observe events in an order in which they really
/// happened.
final class CheckRun: LoadGenerator {
    let loop = Loop()
    let options: CheckOptions
    let reader = JSONReader(maximumBytes: 16 << 20)
    private let startedAt: Instant
    private var clients: [CheckClient] = []
    private var checkers = Checkers()
    private(set) var failure: String?
    private var isClosing = false
    private var answers = 0
    var reconnects = 0

    init(_ options: CheckOptions) {
        self.options = options
        startedAt = loop.now
        let seed = UInt64(options.seed)
        let nodes = options.urls.indices.map { NodeID(UInt32($0 + 1)) }
        // The tag must not contain a space, because a message's ID ends at the first one.
        let tag = "check-\(String(seed, radix: 36))"
        clients = Workload.live(nodes: nodes, tag: tag, seed: seed).enumerated().map {
            CheckClient(self, ClientID($0), $1)
        }
    }

    /// The time since the start of the run, since simulated clients expect a clock that starts at
    /// zero.
    var now: Instant { .zero + (loop.now - startedAt) }

    func run() -> Bool {
        guard let version = clusterVersion() else {
            fail("no node at --http reports its cluster version")
            return printSummary()
        }
        checkers.serves(atVersion: version)
        let time = Interval.seconds(Int64(options.seconds))
        let ticker = Timer(loop: loop)
        ticker.start(milliseconds: 1_000, repeating: 1_000) { [unowned self] in printProgress() }
        loop.onSignal(SIGINT) { [unowned self] in isClosing = true }
        for client in clients { client.step(.wake) }
        while failure == nil, !isClosing, now < .zero + time { loop.runOnce() }
        isClosing = true
        let deadline = now + .seconds(60)
        for client in clients { client.step(.quiesce) }
        while failure == nil, now < deadline, !clients.allSatisfy(\.machine.isSatisfied) {
            loop.runOnce()
        }
        if let unfinished = clients.first(where: { !$0.machine.isSatisfied }), failure == nil {
            failure = "after a minute without faults: \(unfinished.machine.statusDescription)"
        }
        for client in clients { client.close() }
        ticker.close()
        checkFinalState()
        return printSummary()
    }

    /// The highest that a node reports, because a node may be behind.
    private func clusterVersion() -> UInt32? {
        options.httpEndpoints.compactMap { endpoint -> UInt32? in
            guard
                let response = try? HTTPClient(endpoint).request(
                    "GET", "/cluster", within: .seconds(5)),
                (try? reader.parse(response.body)) != nil,
                let version = reader.int64("cluster_version")
            else { return nil }
            return UInt32(clamping: version)
        }.max()
    }

    private func printProgress() {
        Output.error(
            "\(column("\((now - .zero).milliseconds / 1_000)", 4)) s  \(column("\(answers)", 7)) answers  "
                + "\(column("\(reconnects)", 4)) reconnects"
                + (isClosing ? "  waiting for all clients to finish" : ""))
    }

    /// Passes a client's observation to the checkers.
    func record(_ observation: Observation, of client: ClientID) {
        switch observation {
        case .returned, .acknowledged: answers += 1
        default: break
        }
        do throws(Violation) {
            try checkers.observed(client, observation, at: now)
        } catch {
            fail("\(error.checker): \(error.message)")
        }
    }

    func fail(_ message: String) {
        if failure == nil { failure = message }
    }

    /// Checks the clients' observations against a backup of a node's state.
    private func checkFinalState() {
        guard failure == nil else { return }
        for endpoint in options.httpEndpoints {
            guard
                let response = try? HTTPClient(endpoint).request(
                    "GET", "/backup", within: .seconds(30)),
                response.status == .ok
            else { continue }
            var backup = Backup()
            do {
                try backup.add(sections: response.body)
                try checkers.checkAnswers(clients.map(\.machine))
                try checkers.finished(try backup.state(), of: NodeID(1))
            } catch let violation as Violation {
                fail("\(violation.checker): \(violation.message)")
            } catch {
                fail("the backup of \(endpoint) cannot be read: \(error)")
            }
            return
        }
        fail("no node returned a backup for the final check")
    }

    private func printSummary() -> Bool {
        let used = checkers.exercised.filter { $0.count > 0 }
        for checker in used { Output.error("\(column("\(checker.count)", 9)) \(checker.name)") }
        if let failure { Output.error("parley-bench check: \(failure)") }
        var fields: JSONFields = [
            "ok": failure == nil, "operations": answers, "reconnects": reconnects,
        ]
        fields += JSONFields(used.map { ($0.name, $0.count) })
        Output.line(fields.line)
        return failure == nil
    }
}

/// Drives one simulated client over a real connection.
final class CheckClient: WebSocketClientHandler {
    private unowned let run: CheckRun
    private let id: ClientID
    private(set) var machine: SimClient
    private var socket: WebSocketClient?
    /// The node that it is connecting or connected to.
    private var node = NodeID(1)
    private let timer: Timer

    init(_ run: CheckRun, _ id: ClientID, _ machine: SimClient) {
        self.run = run
        self.id = id
        self.machine = machine
        timer = Timer(loop: run.loop)
    }

    func step(_ event: ClientEvent) {
        var out = Outbox<ClientEffect>()
        let deadline = machine.step(event, at: run.now, into: &out)
        for effect in out.effects { perform(effect) }
        timer.stop()
        guard let deadline else { return }
        let wait = max(.zero, deadline - run.now)
        // Round up, or the timer would fire early and have to be restarted.
        timer.start(milliseconds: (wait.nanoseconds + 999_999) / 1_000_000) { [unowned self] in
            step(.wake)
        }
    }

    private func perform(_ effect: ClientEffect) {
        switch effect {
        case .connect(let node):
            self.node = node
            socket = WebSocketClient(
                loop: run.loop, url: run.options.urls[Int(node.number) - 1],
                timeoutMilliseconds: 2_000,
                handler: self)
        case .disconnect: disconnect()
        case .request(let request): socket?.send(request)
        case .pauseReading: break
        case .record(let observation): run.record(observation, of: id)
        }
    }

    private func disconnect() {
        let old = socket
        socket = nil
        old?.abandon("the client fails over to another node")
    }

    func close() {
        timer.close()
        disconnect()
    }

    // MARK: Connection

    func webSocketOpened(_ client: WebSocketClient) {
        guard client === socket else { return }
        step(.connected(node))
    }

    func webSocket(_ client: WebSocketClient, received text: [UInt8]) {
        guard client === socket else { return }
        do {
            step(.message(try ChatJSON.message(parsing: text, with: run.reader)))
        } catch {
            run.fail("client \(id.rawValue) cannot read \(String(decoding: text, as: UTF8.self))")
        }
    }

    func webSocket(_ client: WebSocketClient, ended end: WebSocketEnd) {
        guard client === socket else { return }
        socket = nil
        run.reconnects += 1
        var code: UInt16?
        if case .closed(let reason, _) = end { code = reason.rawValue }
        step(.disconnected(code: code))
    }
}
