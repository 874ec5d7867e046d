import Console
import Protocols
import SimCodecs
import SimNet

/// `run-scenario`: runs scenario files and reports whether their expectations were met.
struct ScenarioCommand {
    private var paths: [String] = []
    private var setting = Setting()
    private var trace: String?
    private var report: String?
    private var from = Interval.zero
    private var until = Interval.seconds(1_000_000)

    init(_ words: inout Arguments) throws(UsageError) {
        while let word = words.next() {
            switch word {
            case "--trace": trace = try words.value(of: word)
            case "--report": report = try words.value(of: word)
            case "--from": from = try words.time(of: word)
            case "--until": until = try words.time(of: word)
            case "--plant": try setting.take(word, &words)
            case _ where word.hasPrefix("--"): throw .unknown(word)
            default: paths.append(word)
            }
        }
        guard !paths.isEmpty else { throw UsageError("say which scenario files to run") }
    }

    /// Runs every file and returns the highest exit code.
    func run() throws(UsageError) -> Int32 {
        var code: Int32 = 0
        for path in paths { code = max(code, try run(path)) }
        return code
    }

    private func run(_ path: String) throws(UsageError) -> Int32 {
        let text = try content(of: path)
        if Steps.isSteps(text) { return run(try parsed(text, path, Steps.parse), path) }
        let command = "\(program) run-scenario \(path)\(setting.options)"
        let scenario = try parsed(text, path, Scenario.parse)
        var run = ScenarioRun(scenario, codecs: chatCodecs)
        CrashGuard.arm(command: command)
        CrashGuard.enter(scenario.seed)
        if report != nil { run.beginRecording() }
        let wanted = from.nanoseconds...until.nanoseconds
        guard writeTrace(of: &run, to: trace, where: { wanted.contains($0.world.now) }) else {
            throw UsageError("\(trace ?? "") cannot be written")
        }
        let result = run.run()
        CrashGuard.enter(nil)
        if let report, !writeReport(of: run.world, "\(command) --trace -", to: report) { return 2 }
        for line in run.story { print(line) }
        for line in run.disappointments { print("NOT AS EXPECTED: \(line)") }
        print(
            "\(path): \(run.disappointments.isEmpty ? "as expected" : "not as expected"),"
                + " digest \(hex(result.digest))")
        if run.disappointments.isEmpty { return 0 }
        return result.verdict == .held ? 1 : max(1, exitCode([result]))
    }

    /// Runs a step-by-step scenario. Returns 0 if it went as expected, 3 on a liveness failure, and
    /// 1 otherwise.
    private func run(_ steps: Steps, _ path: String) -> Int32 {
        CrashGuard.arm(command: "\(program) run-scenario \(path)")
        CrashGuard.enter(0)
        let run = StepsRun(steps)
        CrashGuard.enter(nil)
        for line in run.story { print(line) }
        if let disappointment = run.disappointment { print("NOT AS EXPECTED: \(disappointment)") }
        let isAsExpected = run.disappointment == nil
        print(
            "\(path): \(isAsExpected ? "as expected" : "not as expected"), \(steps.count) steps, "
                + "\(run.passedOver) passed over, digest \(hex(run.digest))")
        if isAsExpected { return 0 }
        return run.violation?.checker == ExploreChecker.liveness.rawValue ? 3 : 1
    }
}

/// Parses a file's content, and reports a syntax error as a usage error that names the file.
func parsed<Result>(
    _ text: String, _ path: String, _ parse: (String) throws(ScenarioError) -> Result
) throws(UsageError) -> Result {
    do throws(ScenarioError) {
        return try parse(text)
    } catch {
        throw UsageError("\(path): \(error)")
    }
}

/// Throws if the file is unreadable or blank.
func content(of path: String) throws(UsageError) -> String {
    let text = try Files.text(of: path)
    guard text.contains(where: { !$0.isWhitespace }) else { throw UsageError("\(path) is empty") }
    return text
}
