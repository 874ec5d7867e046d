import Console
@preconcurrency import Glibc
import Protocols
import SimCodecs
import SimNet

/// `shrink`: reduces a failing run to a minimal one that still fails, and writes it as a scenario.
///
/// Candidates run in worker processes, so a run that traps can be shrunk like any other.
struct ShrinkCommand {
    private let scenario: Scenario
    /// The output file.
    private let path: String
    private var setting = Setting()
    private var limit = 5_000
    private var tries = 4
    private var jobs = cores
    private var json = false

    init(_ words: inout Arguments) throws(UsageError) {
        var given: [String] = []
        var path: String?
        var kept: [Scenario.Expectation] = []
        while let word = words.next() {
            switch word {
            case "--out": path = try words.value(of: word)
            case "--keep":
                let text = try words.value(of: word)
                do throws(ScenarioError) {
                    kept += try Scenario.parse("expect \(text)").expectations
                } catch {
                    throw UsageError("--keep \(text): \(error.message)")
                }
            case "--limit": limit = try words.number(of: word, in: 1...Int.max)
            case "--tries": tries = try words.number(of: word, in: 1...Int.max)
            case "--jobs": jobs = try words.jobs()
            case "--json": json = true
            case "--for", "--mix", "--plant": try setting.take(word, &words)
            case _ where word.hasPrefix("--"): throw .unknown(word)
            default: given.append(word)
            }
        }
        guard given.count == 1 else {
            throw UsageError("say which seed, or which scenario file, to shrink")
        }
        var scenario: Scenario
        if let seed = UInt64(given[0]) {
            try setting.requireOneCluster()
            scenario = Scenario(seed: seed, mix: setting.mix, duration: setting.duration)
            scenario.comments = ["shrunk from seed \(seed)\(setting.options)"]
            self.path = path ?? "seed-\(seed).scenario"
        } else {
            scenario = try parsed(content(of: given[0]), given[0], Scenario.parse)
            let file = given[0].split(separator: "/").last ?? ""
            self.path = path ?? "\(file.prefix { $0 != "." })-small.scenario"
        }
        scenario.expectations += kept
        self.scenario = scenario
    }

    /// Returns the exit code.
    func run() throws(UsageError) -> Int32 {
        let begun = seconds()
        // After Ctrl-C, the result is the smallest run so far. The workers inherit the handler, so
        // the signal does not kill them.
        Interrupt.expect()
        let pool = WorkerPool(jobs: jobs) { text, _ in
            // An invalid candidate does not reproduce the failure.
            guard let scenario = try? Scenario.parse(text) else { return "0 0 0 held" }
            return Trial(of: scenario, codecs: chatCodecs).line
        }
        defer { pool.close() }
        let line = StatusLine()
        let shrinker = Shrinker(
            scenario, limit: limit, tries: tries,
            trying: {
                Interrupt.hasCome ? [] : ShrinkCommand.trials(of: $0, until: $1, in: pool)
            },
            report: { progress in
                line.show(
                    "\(progress.pass): \(progress.runs) runs, \(progress.strikes) faults,"
                        + " \(progress.lines) lines")
            })
        guard var shrinker else {
            throw UsageError("that run holds and expects nothing else: there is nothing to shrink")
        }
        var small = shrinker.run()
        line.clear()
        if shrinker.property == "trap" { small.comments.append("a machine traps") }
        let wall = seconds() - begun
        print(json ? jsonLine(shrinker, small, wall: wall) : small.text)
        guard Files.write(small.text, to: path) else {
            throw UsageError("\(path) cannot be written")
        }
        if json { return 0 }
        print(
            "\(scenario.length) lines became \(small.length), in \(shrinker.runs) runs "
                + "(\(duration(wall))). To run them:")
        print("  \(program) run-scenario \(path)\(setting.plantOption)")
        return 0
    }

    private func jsonLine(_ shrinker: Shrinker, _ small: Scenario, wall: Double) -> String {
        let drawn = max(Workload.mostClients, small.options.load.crowd)
        let clients = small.options.load.only?.count ?? drawn
        let fields: JSONFields = [
            "kept": shrinker.property, "lines_before": scenario.length, "lines": small.length,
            "strikes_before": scenario.plan.strikes.count, "strikes": small.plan.strikes.count,
            "nodes": small.options.nodes, "clients": clients + small.options.load.scripted,
            "for": small.options.duration.text, "runs": shrinker.runs, "events": shrinker.events,
            "wall_seconds": JSONLiteral(decimal(wall)), "file": path,
        ]
        return fields.line
    }

    /// Runs the candidates, and returns their trials up to and including the first wanted one.
    static func trials(
        of candidates: [Scenario], until isWanted: (Trial) -> Bool, in pool: WorkerPool
    ) -> [Trial] {
        var trials: [Trial] = []
        pool.work { number in
            number < candidates.count ? candidates[number].text : nil
        } take: { _, reply in
            let trial = reply.answer.map(Trial.init(line:)) ?? .trap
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
        let words = line.split(separator: " ").map(String.init)
        guard words.count >= 4, let at = Int64(words[1]), let events = UInt64(words[2]) else {
            preconditionFailure("a worker answers '\(line)'")
        }
        let ending: Ending =
            switch words[3] {
            case "held": .held
            case "violated": .violated(words[4])
            case "stuck": .stuck
            default: .trapped
            }
        self.init(
            ending: ending, isAsExpected: words[0] == "1", at: Interval(nanoseconds: at),
            events: events)
    }
}
