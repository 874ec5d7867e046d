import ProgramKit
import SimNet

/// `replay SEED`: reruns one seed and prints the result.
struct ReplayCommand {
    private var settings = RunSettings()
    private let seed: UInt64
    private var trace = TraceOptions()
    /// The path of the HTML report.
    private var report: String?

    init(_ arguments: inout Arguments) throws(UsageError) {
        var seed: UInt64?
        while let option = arguments.next() {
            if try trace.parse(option, &arguments) { continue }
            switch option {
            case "--report": report = try arguments.value(of: option)
            case _ where !option.hasPrefix("-"):
                guard seed == nil, let number = UInt64(option) else {
                    throw UsageError("'\(option)': expected one seed number")
                }
                seed = number
            default: try settings.parseOption(option, &arguments)
            }
        }
        guard let seed else { throw UsageError("give the seed to replay") }
        if report != nil { try settings.requireOneCluster() }
        self.seed = seed
    }

    /// Returns the exit code.
    func run() -> Int32 {
        CrashGuard.install(
            command: "\(program) replay", options: settings.options, repetition: settings.repetition
        )
        CrashGuard.setCurrentSeed(seed)
        if settings.mix == .clusters {
            var clusters = settings.clusters(seed)
            guard writeTrace(of: &clusters, to: trace.path, trace.filter) else {
                return reportWriteFailure(trace.path ?? "")
            }
            return printResult(of: clusters.run())
        }
        var world = settings.world(seed)
        if report != nil { world.beginRecording() }
        guard writeTrace(of: &world, to: trace.path, trace.filter) else {
            return reportWriteFailure(trace.path ?? "")
        }
        let code = printResult(of: world.run())
        guard let report else { return code }
        return writeReport(of: world, replayCommand(seed, settings), to: report) ? code : 2
    }

    /// For a seed that is known to trap.
    func explainTrap() {
        let replay = replayCommand(seed, settings)
        if settings.mix == .clusters {
            repeatUntilTrap(settings.clusters(seed), replay: replay)
        } else {
            repeatUntilTrap(settings.world(seed), replay: replay)
        }
        printShrinkCommand(seed, settings)
    }

    /// Returns the exit code for the result.
    private func printResult(of result: RunResult) -> Int32 {
        if result.verdict == .held {
            print("seed \(seed) held for \(decimal(result.simulated)) simulated seconds")
            print("  subject: \(joinedNames(result.options.subjects))")
            print("  options: \(result.options)")
            print("  events:  \(result.statistics.events)")
        } else {
            printFailure(result)
        }
        print("  digest:  \(hex(result.digest))")
        // A reader who asked for the trace has just seen the events.
        if result.verdict != .held {
            if trace.path != "-" { explain(result, settings) }
            printShrinkCommand(seed, settings)
        }
        return exitCode([result])
    }
}
