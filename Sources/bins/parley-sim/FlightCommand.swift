import Console
@preconcurrency import Glibc
import Protocols
import SimCodecs
import SimNet

/// `branch --recording`: simulates possible futures of a recorded cluster from one moment on.
struct FlightCommand {
    static let usage = """
        usage: parley-sim branch --recording DIR --recording DIR ... [--at TIME] [--futures 20]
                                 [--future N [--trace -|FILE]] [--for 30s] [--mix NAME]

        With --recording it takes the recordings of all members of a cluster that ran on one machine,
        stops each node at one moment (TIME after the first at which all were recorded; the last if
        none is given), breaks all connections there, and lets simulated clients and faults go on
        from it, differently in each future. The checkers know what the nodes held.
        """

    private var paths: [String] = []
    /// The moment to branch at, relative to the first moment that all recordings cover.
    private var at: Interval?
    private var futures: Range<UInt64> = 0..<20
    private var trace: String?
    private var setting = Setting(duration: .seconds(30))

    /// Whether the arguments of `branch` select this command.
    static func isMeant(_ words: Arguments) -> Bool { words.rest.contains("--recording") }

    init(_ words: inout Arguments) throws(UsageError) {
        while let option = words.next() {
            switch option {
            case "--recording": paths.append(try words.value(of: option))
            case "--at": at = try words.time(of: option)
            case "--futures":
                futures = 0..<UInt64(try words.number(of: option, in: 1...1_000_000))
            case "--future":
                let number = UInt64(try words.number(of: option, in: 0...Int.max - 1))
                futures = number..<number + 1
            case "--trace": trace = try words.value(of: option)
            default: try setting.take(option, &words)
            }
        }
        guard trace == nil || futures.count == 1 else {
            throw UsageError("--trace goes with one --future")
        }
    }

    /// Runs the futures and returns the exit code.
    consuming func run() throws(UsageError) -> Int32 {
        let moments: [FlightNode]
        do throws(FlightError) {
            moments = try load()
        } catch {
            fputs("parley-sim: \(error.message)\n", stderr)
            return error.code
        }
        describe(moments)
        var failures = 0
        var code: Int32 = 0
        var events: UInt64 = 0
        let start = seconds()
        CrashGuard.arm(command: "\(program) branch\(recordings) --future", options: options)
        for future in futures {
            CrashGuard.enter(future)
            defer { CrashGuard.enter(nil) }
            let result: RunResult
            do throws(Violation) {
                result = try live(future, moments)
            } catch {
                print(
                    "the nodes contradict one another at this moment: \(error.checker): "
                        + error.message)
                return 1
            }
            events += result.statistics.events
            guard result.verdict != .held else { continue }
            failures += 1
            code = max(code, exitCode([result]))
            print("future \(future) FAILED: \(result.verdict)")
            print("  options: \(result.options)")
            print("  look:    \(command(future))")
        }
        let wall = Int((seconds() - start) * 1_000)
        print(
            "\(futures.count) future(s) of \(setting.duration.milliseconds / 1_000) s, "
                + "\(futures.count - failures) held, \(failures) failed; \(events) events in "
                + "\(wall) ms")
        return code
    }

    private func live(_ future: UInt64, _ moments: [FlightNode]) throws(Violation) -> RunResult {
        var world = try World.continuing(
            moments, seed: future, mix: setting.mix, duration: setting.duration,
            codecs: chatCodecs)
        _ = writeTrace(of: &world, to: trace)
        return world.run()
    }

    private func command(_ future: UInt64) -> String {
        "\(program) branch\(recordings) --future \(future)\(options)"
    }

    private var recordings: String { paths.map { " --recording '\($0)'" }.joined() }

    /// The options that follow the future's number in a replay command.
    private var options: String {
        var text = " --trace -"
        // Pin the moment: the default moves if the nodes are still running and recording.
        if let at { text += " --at \(at.nanoseconds)ns" }
        // `settings.options` omits 60 s as the default, but this command's default is 30 s.
        if setting.duration == .seconds(60) { text += " --for 60s" }
        return text + setting.options
    }

    // MARK: Loading recordings

    private struct FlightError: Error {
        let message: String
        /// The exit code; 2 for bad arguments.
        let code: Int32

        init(_ message: String, code: Int32 = 1) { (self.message, self.code) = (message, code) }
    }

    /// One recording of a node, and the time that it covers.
    private struct Span {
        var recording: Recording
        var began: Instant
        var last: Instant
    }

    /// Replays every node up to the same moment.
    private mutating func load() throws(FlightError) -> [FlightNode] {
        var spans: [[Span]] = []
        for path in paths { spans.append(try self.spans(at: path)) }
        let moment = try moment(spans)
        var flights: [FlightNode] = []
        for (path, all) in zip(paths, spans) {
            guard let span = all.first(where: { $0.began <= moment && moment <= $0.last }) else {
                throw FlightError(
                    "\(path) has no node at this moment: it was down, or not recorded")
            }
            flights.append(try flight(span.recording, until: moment))
        }
        return try sorted(flights)
    }

    private func spans(at path: String) throws(FlightError) -> [Span] {
        var spans: [Span] = []
        for found in Recording.all(at: path) {
            var began: Instant?
            var last: Instant?
            try read(found) { item throws(ReplayError) in
                switch item {
                case .configuration(_, let time): began = time
                case .event(_, let time, _): last = time
                default: break
                }
                return true
            }
            if let began, let last {
                spans.append(Span(recording: found, began: began, last: last))
            }
        }
        guard !spans.isEmpty else {
            throw FlightError("no recording (*.rec) of a node at \(path)", code: 2)
        }
        return spans
    }

    /// The moment to branch at, on the monotonic clock that all nodes on one host share.
    private mutating func moment(_ spans: [[Span]]) throws(FlightError) -> Instant {
        let end = spans.map { $0[$0.count - 1].last }.min()!
        let start = spans.map { $0.map(\.began).min()! }.max()!
        let at = at ?? end - start
        self.at = at
        guard start + at <= end else {
            throw FlightError(
                "--at: all nodes were recorded for \((end - start).milliseconds) ms", code: 2)
        }
        return start + at
    }

    private func flight(
        _ found: Recording, until moment: Instant
    ) throws(FlightError) -> FlightNode {
        var flight = FlightNode()
        try read(found) { item throws(ReplayError) in
            if case .event(_, let time, _) = item, time > moment { return false }
            try flight.take(item)
            return true
        }
        guard let node = flight.replay.node, node.halted == nil else {
            throw FlightError("\(found.name): the node has stopped at this moment")
        }
        return flight
    }

    /// Passes each record to `body` until it returns false.
    private func read(
        _ found: Recording,
        _ take: (RecordedItem) throws(ReplayError) -> Bool
    ) throws(FlightError) {
        var reader = RecordingReader()
        for path in found.paths {
            guard let bytes = Files.content(of: path) else {
                throw FlightError("\(path) cannot be read", code: 2)
            }
            do {
                try reader.open(part: bytes)
                while let item = try reader.next() {
                    guard try take(item) else { return }
                }
            } catch {
                throw FlightError("\(path): \(error)")
            }
        }
    }

    /// Sorts the nodes by ID, and checks that they are exactly the members of one cluster.
    private func sorted(_ flights: [FlightNode]) throws(FlightError) -> [FlightNode] {
        let sorted = flights.sorted {
            $0.replay.node!.configuration.id < $1.replay.node!.configuration.id
        }
        let nodes = sorted.map { $0.replay.node! }
        let ids = nodes.map(\.configuration.id)
        for node in nodes {
            let members = node.configuration.members
            guard members == ids else {
                throw FlightError(
                    "\(node.configuration.id) has the members "
                        + "\(members.map { "\($0)" }.joined(separator: " ")); give one recording of each",
                    code: 2)
            }
            guard node.cluster == nodes[0].cluster else {
                throw FlightError("the recordings are of two clusters", code: 2)
            }
        }
        guard ids == (1...ids.count).map({ NodeID(UInt32($0)) }) else {
            throw FlightError("the simulated world wants members numbered from 1", code: 2)
        }
        return sorted
    }

    private func describe(_ flights: [FlightNode]) {
        for flight in flights {
            guard let node = flight.replay.node else { continue }
            let raft = node.raft
            print(
                "\(node.configuration.id) boot \(node.configuration.boot.rawValue), event "
                    + "\(flight.replay.steps), \(RecordingTrace.time(flight.now - flight.replay.began)) s "
                    + "after its start: \(raft.role) in term \(raft.term.rawValue), log to "
                    + "\(raft.log.lastIndex.rawValue), durable \(raft.durableIndex.rawValue), "
                    + "committed \(raft.commitIndex.rawValue); \(flight.underWay) write(s) under way"
            )
        }
    }
}
