import ProgramKit
import Protocols
import SimCodecs
import SimNet

@preconcurrency import Glibc

/// `branch --recording`: simulates possible futures of a recorded cluster from one moment on.
struct BranchRecordingCommand {
    static let usage = """
        usage: parley-sim branch --recording DIR --recording DIR ... [--at TIME] [--futures 20]
                                 [--future N [--trace -|FILE]] [--for 30s] [--mix NAME]

        With --recording, loads the recordings of all members of a cluster that ran on one host and
        replays them up to one moment: TIME after the first that all recordings cover, by default
        the last. It then breaks all connections and continues with simulated clients and faults,
        which differ in each future. The checkers start from the nodes' recorded state.
        """

    private var paths: [String] = []
    /// The moment to branch at, relative to the first moment that all recordings cover.
    private var at: Interval?
    private var futures: Range<UInt64> = 0..<20
    private var trace: String?
    private var settings = RunSettings(duration: .seconds(30))

    /// Whether the arguments of `branch` select this command.
    static func matches(_ arguments: Arguments) -> Bool {
        arguments.remaining.contains("--recording")
    }

    init(_ arguments: inout Arguments) throws(UsageError) {
        while let option = arguments.next() {
            switch option {
            case "--recording": paths.append(try arguments.value(of: option))
            case "--at": at = try arguments.duration(of: option)
            case "--futures":
                futures = 0..<UInt64(try arguments.number(of: option, in: 1...1_000_000))
            case "--future":
                let number = UInt64(try arguments.number(of: option, in: 0...Int.max - 1))
                futures = number..<number + 1
            case "--trace": trace = try arguments.value(of: option)
            default: try settings.parseOption(option, &arguments)
            }
        }
        guard trace == nil || futures.count == 1 else {
            throw UsageError("--trace needs a single --future")
        }
    }

    /// Runs the futures and returns the exit code.
    consuming func run() throws(UsageError) -> Int32 {
        let recordedNodes: [FlightNode]
        do throws(LoadError) {
            recordedNodes = try load()
        } catch {
            fputs("parley-sim: \(error.message)\n", stderr)
            return error.code
        }
        printNodes(recordedNodes)
        var failures = 0
        var code: Int32 = 0
        var events: UInt64 = 0
        let start = seconds()
        CrashGuard.install(
            command: "\(program) branch\(recordingOptions) --future", options: options)
        for future in futures {
            CrashGuard.setCurrentSeed(future)
            defer { CrashGuard.setCurrentSeed(nil) }
            let result: RunResult
            do throws(Violation) {
                result = try runFuture(future, recordedNodes)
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
            print("  inspect: \(command(future))")
        }
        let wall = Int((seconds() - start) * 1_000)
        print(
            "\(futures.count) future(s) of \(settings.duration.milliseconds / 1_000) s, "
                + "\(futures.count - failures) held, \(failures) failed; \(events) events in "
                + "\(wall) ms")
        return code
    }

    private func runFuture(_ future: UInt64, _ recordedNodes: [FlightNode]) throws(Violation)
        -> RunResult
    {
        var world = try World.continuing(
            recordedNodes, seed: future, mix: settings.mix, duration: settings.duration,
            codecs: chatCodecs)
        _ = writeTrace(of: &world, to: trace)
        return world.run()
    }

    private func command(_ future: UInt64) -> String {
        "\(program) branch\(recordingOptions) --future \(future)\(options)"
    }

    private var recordingOptions: String { paths.map { " --recording '\($0)'" }.joined() }

    /// The options that follow the future's number in a replay command.
    private var options: String {
        var text = " --trace -"
        // Pin the moment: the default moves if the nodes are still running and recording.
        if let at { text += " --at \(at.nanoseconds)ns" }
        // `settings.options` omits 60 s as the default, but this command's default is 30 s.
        if settings.duration == .seconds(60) { text += " --for 60s" }
        return text + settings.options
    }

    // MARK: Loading recordings

    private struct LoadError: Error {
        let message: String
        /// The exit code; 2 for bad arguments.
        let code: Int32

        init(_ message: String, code: Int32 = 1) {
            self.message = message
            self.code = code
        }
    }

    /// One recording of a node, and the time that it covers.
    private struct Span {
        var recording: Recording
        var startedAt: Instant
        var endedAt: Instant
    }

    /// Replays every node up to the same moment.
    private mutating func load() throws(LoadError) -> [FlightNode] {
        var spans: [[Span]] = []
        for path in paths { spans.append(try self.spans(at: path)) }
        let moment = try moment(spans)
        var recordedNodes: [FlightNode] = []
        for (path, nodeSpans) in zip(paths, spans) {
            guard
                let span = nodeSpans.first(where: { $0.startedAt <= moment && moment <= $0.endedAt }
                )
            else {
                throw LoadError(
                    "\(path) does not cover this moment: the node was down or not recording")
            }
            recordedNodes.append(try recordedNode(span.recording, until: moment))
        }
        return try sorted(recordedNodes)
    }

    private func spans(at path: String) throws(LoadError) -> [Span] {
        var spans: [Span] = []
        for recording in Recording.all(at: path) {
            var startedAt: Instant?
            var endedAt: Instant?
            try read(recording) { item throws(ReplayError) in
                switch item {
                case .configuration(_, let time): startedAt = time
                case .event(_, let time, _): endedAt = time
                default: break
                }
                return true
            }
            if let startedAt, let endedAt {
                spans.append(Span(recording: recording, startedAt: startedAt, endedAt: endedAt))
            }
        }
        guard !spans.isEmpty else {
            throw LoadError("no recording (*.rec) of a node at \(path)", code: 2)
        }
        return spans
    }

    /// The moment to branch at, on the monotonic clock that all nodes on one host share.
    private mutating func moment(_ spans: [[Span]]) throws(LoadError) -> Instant {
        let end = spans.map { $0[$0.count - 1].endedAt }.min()!
        let start = spans.map { $0.map(\.startedAt).min()! }.max()!
        let at = at ?? end - start
        self.at = at
        guard start + at <= end else {
            throw LoadError(
                "--at: all nodes were recorded for \((end - start).milliseconds) ms", code: 2)
        }
        return start + at
    }

    private func recordedNode(
        _ recording: Recording, until moment: Instant
    ) throws(LoadError) -> FlightNode {
        var recordedNode = FlightNode()
        try read(recording) { item throws(ReplayError) in
            if case .event(_, let time, _) = item, time > moment { return false }
            try recordedNode.take(item)
            return true
        }
        guard let node = recordedNode.replay.node, node.halted == nil else {
            throw LoadError("\(recording.name): the node has stopped at this moment")
        }
        return recordedNode
    }

    /// Passes each record to `body` until it returns false.
    private func read(
        _ recording: Recording,
        _ body: (RecordedItem) throws(ReplayError) -> Bool
    ) throws(LoadError) {
        var reader = RecordingReader()
        for path in recording.paths {
            guard let bytes = Files.contents(of: path) else {
                throw LoadError("\(path) cannot be read", code: 2)
            }
            do {
                try reader.open(part: bytes)
                while let item = try reader.next() {
                    guard try body(item) else { return }
                }
            } catch {
                throw LoadError("\(path): \(error)")
            }
        }
    }

    /// Sorts the nodes by ID, and checks that they are exactly the members of one cluster.
    private func sorted(_ recordedNodes: [FlightNode]) throws(LoadError) -> [FlightNode] {
        let sorted = recordedNodes.sorted {
            $0.replay.node!.configuration.id < $1.replay.node!.configuration.id
        }
        let nodes = sorted.map { $0.replay.node! }
        let ids = nodes.map(\.configuration.id)
        for node in nodes {
            let members = node.configuration.members
            guard members == ids else {
                throw LoadError(
                    "\(node.configuration.id) has the members "
                        + "\(members.map { "\($0)" }.joined(separator: " ")); give one recording of each",
                    code: 2)
            }
            guard node.cluster == nodes[0].cluster else {
                throw LoadError("the recordings are from different clusters", code: 2)
            }
        }
        guard ids == (1...ids.count).map({ NodeID(UInt32($0)) }) else {
            throw LoadError(
                "the simulator needs members that are numbered consecutively from 1", code: 2)
        }
        return sorted
    }

    private func printNodes(_ recordedNodes: [FlightNode]) {
        for recordedNode in recordedNodes {
            guard let node = recordedNode.replay.node else { continue }
            let raft = node.raft
            print(
                "\(node.configuration.id) boot \(node.configuration.boot.rawValue), event "
                    + "\(recordedNode.replay.steps), \(RecordingTrace.time(recordedNode.now - recordedNode.replay.startedAt)) s "
                    + "after its start: \(raft.role) in term \(raft.term.rawValue), log to "
                    + "\(raft.log.lastIndex.rawValue), durable \(raft.durableIndex.rawValue), "
                    + "committed \(raft.commitIndex.rawValue); \(recordedNode.pendingWrites) write(s) pending"
            )
        }
    }
}
