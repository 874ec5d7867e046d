import ProgramKit
import SimCodecs
import SimNet

/// `run-scenario`: runs scenario files and reports whether their expectations were met.
struct ScenarioCommand {
    private var paths: [String] = []
    private var settings = RunSettings()
    private var trace = TraceOptions()
    private var report: String?

    init(_ arguments: inout Arguments) throws(UsageError) {
        while let argument = arguments.next() {
            if try trace.parse(argument, &arguments) { continue }
            switch argument {
            case "--report": report = try arguments.value(of: argument)
            case "--plant": try settings.parseOption(argument, &arguments)
            case _ where argument.hasPrefix("--"): throw .unknown(argument)
            default: paths.append(argument)
            }
        }
        guard !paths.isEmpty else { throw UsageError("give at least one scenario file") }
    }

    /// Runs every file and returns the highest exit code.
    func run() throws(UsageError) -> Int32 {
        var code: Int32 = 0
        for path in paths { code = max(code, try run(path)) }
        return code
    }

    private func run(_ path: String) throws(UsageError) -> Int32 {
        let text = try readText(of: path)
        if Steps.isSteps(text) { return run(try parseFile(text, path, Steps.parse), path) }
        let command = "\(program) run-scenario \(path)\(settings.options)"
        let scenario = try parseFile(text, path, Scenario.parse)
        var run = ScenarioRun(scenario, codecs: chatCodecs)
        CrashGuard.install(
            command: command, repetition: ["run-scenario", path] + settings.repetition.dropFirst())
        CrashGuard.setCurrentSeed(scenario.seed)
        if report != nil { run.beginRecording() }
        guard writeTrace(of: &run, to: trace.path, trace.filter) else {
            throw UsageError("\(trace.path ?? "") cannot be written")
        }
        // A trace has already taken the run to its end.
        let result = trace.path == nil ? run.run() : run.world.result
        CrashGuard.setCurrentSeed(nil)
        if let report, !writeReport(of: run.world, "\(command) --trace -", to: report) { return 2 }
        for line in run.story { print(withReadableViolation(line)) }
        if result.verdict != .held {
            printViolation(result.verdict.checker, result.verdict.failureMessage)
            if trace.path != "-" {
                let repetition = ScenarioRun(scenario, codecs: chatCodecs)
                explain(result, byRepeating: repetition, replay: "\(command) --trace -")
            }
            printShrinkCommand(path)
        }
        for line in run.unmetExpectations {
            print("NOT AS EXPECTED: \(withReadableViolation(line))")
        }
        print(
            "\(path): \(run.unmetExpectations.isEmpty ? "as expected" : "not as expected"),"
                + " digest \(hex(result.digest))")
        if run.unmetExpectations.isEmpty { return 0 }
        return result.verdict == .held ? 1 : max(1, exitCode([result]))
    }

    /// For one scenario that is known to trap.
    func explainTrap() throws(UsageError) {
        let scenario = try parseFile(readText(of: paths[0]), paths[0], Scenario.parse)
        repeatUntilTrap(
            ScenarioRun(scenario, codecs: chatCodecs),
            replay: "\(program) run-scenario \(paths[0])\(settings.options) --trace -")
        printShrinkCommand(paths[0])
    }

    private func printShrinkCommand(_ path: String) {
        print("To reduce it to a minimal failing run:")
        print("  \(program) shrink \(path)\(settings.options)")
    }

    private func withReadableViolation(_ line: String) -> String {
        line.contains("violated ") ? Trace.readable(line) : line
    }

    /// Runs a step-by-step scenario. Returns 0 if it went as expected, 3 on a liveness failure, and
    /// 1 otherwise.
    private func run(_ steps: Steps, _ path: String) -> Int32 {
        CrashGuard.install(command: "\(program) run-scenario \(path)")
        CrashGuard.setCurrentSeed(0)
        let run = StepsRun(steps)
        CrashGuard.setCurrentSeed(nil)
        for line in run.story { print(line) }
        if let violation = run.violation { printViolation(violation.checker, violation.message) }
        if let unmetExpectation = run.unmetExpectation {
            print("NOT AS EXPECTED: \(unmetExpectation)")
        }
        let isAsExpected = run.unmetExpectation == nil
        print(
            "\(path): \(isAsExpected ? "as expected" : "not as expected"), \(steps.count) steps, "
                + "\(run.skippedCount) skipped, digest \(hex(run.digest))")
        if isAsExpected { return 0 }
        return run.violation?.checker == ExploreChecker.liveness.rawValue ? 3 : 1
    }
}

/// Parses a file's content, and reports a syntax error as a usage error that names the file.
func parseFile<Result>(
    _ text: String, _ path: String, _ parse: (String) throws(ScenarioError) -> Result
) throws(UsageError) -> Result {
    do throws(ScenarioError) {
        return try parse(text)
    } catch {
        throw UsageError("\(path): \(error)")
    }
}

/// Throws if the file is unreadable or blank.
func readText(of path: String) throws(UsageError) -> String {
    let text = try Files.text(of: path)
    guard text.contains(where: { !$0.isWhitespace }) else { throw UsageError("\(path) is empty") }
    return text
}
