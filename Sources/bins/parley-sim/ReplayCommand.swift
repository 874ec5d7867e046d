import Console
import Protocols
import SimNet

/// `replay SEED`: reruns one seed and prints the result.
struct ReplayCommand {
    private var setting = Setting()
    private let seed: UInt64
    /// The path of the trace; `-` is standard output.
    private var trace: String?
    /// The path of the HTML report.
    private var report: String?

    init(_ words: inout Arguments) throws(UsageError) {
        var seed: UInt64?
        while let option = words.next() {
            switch option {
            case "--trace": trace = try words.value(of: option)
            case "--report": report = try words.value(of: option)
            case _ where !option.hasPrefix("-"):
                guard seed == nil, let number = UInt64(option) else {
                    throw UsageError("'\(option)': give one seed, a number")
                }
                seed = number
            default: try setting.take(option, &words)
            }
        }
        guard let seed else { throw UsageError("say which seed to replay") }
        if report != nil { try setting.requireOneCluster() }
        self.seed = seed
    }

    /// Returns the exit code.
    func run() -> Int32 {
        CrashGuard.arm(command: "\(program) replay", options: setting.options)
        CrashGuard.enter(seed)
        if setting.mix == .clusters {
            var clusters = setting.clusters(seed)
            guard writeTrace(of: &clusters, to: trace) else { return cannotWrite(trace ?? "") }
            return tell(of: clusters.run())
        }
        var world = setting.world(seed)
        if report != nil { world.beginRecording() }
        guard writeTrace(of: &world, to: trace) else { return cannotWrite(trace ?? "") }
        let code = tell(of: world.run())
        guard let report else { return code }
        return writeReport(of: world, replayCommand(seed, setting), to: report) ? code : 2
    }

    /// Returns the exit code for the result.
    private func tell(of result: RunResult) -> Int32 {
        if result.verdict == .held {
            print("seed \(seed) held for \(decimal(result.simulated)) simulated seconds")
            print("  options: \(result.options)")
            print("  events:  \(result.statistics.events)")
        } else {
            printFailure(result)
        }
        print("  digest:  \(hex(result.digest))")
        if result.verdict != .held, setting.isShrinkable {
            print("To make it the smallest run that still fails:")
            print("  \(program) shrink \(seed)\(setting.options)")
        }
        return exitCode([result])
    }
}
