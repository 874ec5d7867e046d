import ProgramKit
import Protocols
import SimCodecs
import SimNet

@preconcurrency import Glibc

/// `shrink`: reduces a failing run to a minimal one that still fails, and writes it as a scenario.
///
/// Candidates run in worker processes, so a run that traps can be shrunk like any other.
struct ShrinkCommand {
    private let scenario: Scenario
    /// The output file.
    private let path: String
    private var settings = RunSettings()
    private var limit = 5_000
    private var seedsPerStep = 4
    private var jobs = coreCount
    private var json = false

    init(_ arguments: inout Arguments) throws(UsageError) {
        var operands: [String] = []
        var path: String?
        var expectations: [Scenario.Expectation] = []
        while let argument = arguments.next() {
            switch argument {
            case "--out": path = try arguments.value(of: argument)
            case "--keep":
                let text = try arguments.value(of: argument)
                do throws(ScenarioError) {
                    expectations += try Scenario.parse("expect \(text)").expectations
                } catch {
                    throw UsageError("--keep \(text): \(error.message)")
                }
            case "--limit": limit = try arguments.number(of: argument, in: 1...Int.max)
            case "--tries": seedsPerStep = try arguments.number(of: argument, in: 1...Int.max)
            case "--jobs": jobs = try arguments.jobs()
            case "--json": json = true
            case "--for", "--mix", "--plant":
                try settings.parseOption(argument, &arguments)
            case _ where argument.hasPrefix("--"): throw .unknown(argument)
            default: operands.append(argument)
            }
        }
        guard operands.count == 1 else {
            throw UsageError("give one seed or one scenario file to shrink")
        }
        var scenario: Scenario
        if let seed = UInt64(operands[0]) {
            try settings.requireOneCluster()
            scenario = Scenario(seed: seed, mix: settings.mix, duration: settings.duration)
            scenario.comments = ["shrunk from seed \(seed)\(settings.options)"]
            self.path = path ?? "seed-\(seed).scenario"
        } else {
            scenario = try parseFile(readText(of: operands[0]), operands[0], Scenario.parse)
            let file = operands[0].split(separator: "/").last ?? ""
            self.path = path ?? "\(file.prefix { $0 != "." })-small.scenario"
        }
        scenario.expectations += expectations
        self.scenario = scenario
    }

    /// A comment that asks a worker for the orders of a scenario, instead of its trial.
    private static let transcription = "# transcribe this run\n"

    /// Returns the exit code.
    func run() throws(UsageError) -> Int32 {
        let start = seconds()
        // After Ctrl-C, the result is the smallest run so far. The workers inherit the handler, so
        // the signal does not kill them.
        Interrupt.installHandler()
        let pool = WorkerPool(jobs: jobs) { text, note in
            // An invalid candidate does not reproduce the failure.
            guard let scenario = try? Scenario.parse(text) else { return "0 0 0 held" }
            guard text.hasPrefix(Self.transcription) else {
                return Trial(of: scenario, codecs: chatCodecs).line
            }
            scenario.transcribe(codecs: chatCodecs) { note($0.text) }
            return ""
        }
        // Where the original run traps. A candidate that traps elsewhere shows another bug.
        var trap: String?
        defer { pool.close() }
        let statusLine = StatusLine()
        let shrinker = Shrinker(
            scenario, limit: limit, tries: seedsPerStep,
            trying: {
                Interrupt.wasReceived
                    ? [] : ShrinkCommand.trials(of: $0, until: $1, &trap, in: pool)
            },
            report: { progress in
                statusLine.show(
                    "\(progress.pass): \(progress.runs) runs, \(progress.strikes) faults,"
                        + " \(progress.lines) lines")
            })
        guard var shrinker else {
            throw UsageError(
                "that run passes and has no other expectation: there is nothing to shrink")
        }
        shrinker.transcribe = { Self.orders(of: $0, in: pool) }
        var shrunk = shrinker.run()
        statusLine.clear()
        let comments = Self.comments(on: shrunk, keeping: shrinker.property)
        shrunk.comments += comments.filter { !scenario.comments.contains($0) }
        let wall = seconds() - start
        print(json ? jsonLine(shrinker, shrunk, wall: wall) : shrunk.text)
        guard Files.write(shrunk.text, to: path) else {
            throw UsageError("\(path) cannot be written")
        }
        if json { return 0 }
        print(
            "\(scenario.length) lines became \(shrunk.length), in \(shrinker.runs) runs "
                + "(\(duration(wall))). To run the result:")
        print("  \(program) run-scenario \(path)\(settings.plantOption)")
        return 0
    }

    private static func comments(on shrunk: Scenario, keeping property: String) -> [String] {
        var comments: [String] = []
        if property == "trap" { comments.append("Until the bug is fixed, a machine traps.") }
        if Checkers.names.contains(property) {
            comments.append("Until the bug is fixed, the checker '\(property)' fails.")
        }
        if shrunk.hasDrawnClients {
            comments.append("It needs drawn clients, so a change to a workload changes this run.")
        }
        return comments
    }

    /// What the drawn clients of the scenario do until it ends or traps.
    private static func orders(of scenario: Scenario, in pool: WorkerPool) -> [PlannedFault] {
        var lines = ["nodes \(scenario.options.nodes)"]
        pool.work {
            $0 == 0 ? transcription + scenario.text : nil
        } onReply: { _, reply in
            lines += reply.notes
            return false
        }
        return (try? Scenario.parse(lines.joined(separator: "\n")))?.plan.faults ?? []
    }

    private func jsonLine(_ shrinker: Shrinker, _ shrunk: Scenario, wall: Double) -> String {
        let drawn = max(Workload.maxClients, shrunk.options.load.crowd)
        let clients = shrunk.options.load.only?.count ?? drawn
        let fields: JSONFields = [
            "kept": shrinker.property, "lines_before": scenario.length, "lines": shrunk.length,
            "strikes_before": scenario.plan.faults.count, "strikes": shrunk.plan.faults.count,
            "nodes": shrunk.options.nodes, "clients": clients + shrunk.options.load.scripted,
            "for": shrunk.options.duration.text, "runs": shrinker.runs, "events": shrinker.events,
            "wall_seconds": JSONLiteral(decimal(wall)), "file": path,
        ]
        return fields.line
    }

    /// Runs the candidates, and returns their trials up to and including the first wanted one.
    private static func trials(
        of candidates: [Scenario], until isWanted: (Trial) -> Bool, _ trap: inout String?,
        in pool: WorkerPool
    ) -> [Trial] {
        var trials: [Trial] = []
        pool.work { number in
            number < candidates.count ? candidates[number].text : nil
        } onReply: { _, reply in
            var trial = reply.answer.map(Trial.init(line:)) ?? .trap
            trap = trap ?? reply.trap
            if trial == .trap, reply.trap != trap { trial.ending = .held }
            trials.append(trial)
            return !isWanted(trial)
        }
        return trials
    }
}

extension Trial {
    /// The encoding that a worker sends to the parent.
    fileprivate var line: String {
        let end =
            switch ending {
            case .held: "held"
            case .violated(let checker): "violated \(checker)"
            case .stuck: "stuck"
            case .trapped: "trapped"
            }
        return "\(isAsExpected ? 1 : 0) \(at.nanoseconds) \(events) \(end)"
    }

    fileprivate init(line: String) {
        let fields = line.split(separator: " ").map(String.init)
        guard fields.count >= 4, let at = Int64(fields[1]), let events = UInt64(fields[2]) else {
            preconditionFailure("malformed reply from a worker: '\(line)'")
        }
        let ending: Ending =
            switch fields[3] {
            case "held": .held
            case "violated": .violated(fields[4])
            case "stuck": .stuck
            default: .trapped
            }
        self.init(
            ending: ending, isAsExpected: fields[0] == "1", at: Interval(nanoseconds: at),
            events: events)
    }
}
