import ProgramKit
import SimFuzzers
import SimNet

/// Runs the fuzzers of single components over a range of seeds.
struct FuzzCommand {
    static let usage = """
        usage: parley-sim fuzz [NAME...] [options]

        Feeds unusual input to single components, until a seed fails. Without a name, it runs all:
          \(joinedNames(Fuzzer.allCases.map(\.rawValue)))

          --seeds A..<B     seeds to run (default 0..<1000); also A...B or a single seed
          --jobs N          parallel jobs (default: one per core)
          --json            print only one JSON object
          --plant, --mutant, --without-checker    as for run
        """

    private var run = RunArguments()

    init(_ arguments: inout Arguments) throws(UsageError) {
        while let word = arguments.next() {
            switch word {
            case "--seeds": run.seeds = try arguments.seeds(of: word)
            case "--jobs": run.jobs = try arguments.jobs()
            case "--json": run.json = true
            case "--plant", "--mutant", "--without-checker":
                try run.settings.parseOption(word, &arguments)
            case _ where word.hasPrefix("-"): throw .unknown(word)
            default:
                guard let fuzzer = Fuzzer(rawValue: word) else {
                    throw UsageError(
                        "\(word): give some of \(joinedNames(Fuzzer.allCases.map(\.rawValue)))")
                }
                run.settings.fuzzers.append(fuzzer)
            }
        }
        if run.settings.fuzzers.isEmpty { run.settings.fuzzers = Fuzzer.allCases }
    }

    /// Returns the exit code.
    func perform() -> Int32 {
        let names = run.settings.fuzzers.map(\.rawValue).joined(separator: " ")
        let command = "\(program) fuzz \(names) --seeds"
        let start = seconds()
        let runner = Runner(run)
        runner.run(replayCommand: command)
        let total = runner.total
        let wall = seconds() - start
        if run.json {
            var fields: JSONFields = ["seeds": total.seeds, "failed": total.failures.count]
            if let first = total.failures.first {
                fields += ["first_failed_seed": first.seed, "checker": first.verdict.checker]
            }
            print(fields.line)
        } else if let first = total.failures.first {
            print("seed \(first.seed) failed")
            print("  commit:  \(buildCommit)")
            print("  checker: \(first.verdict.checker)")
            print("  saw:     \(ReadableText.of(first.verdict.failureMessage))")
            print("\nTo repeat it:\n  \(command) \(first.seed)\(run.settings.options)")
        } else {
            print("\(total.seeds) seed\(total.seeds == 1 ? "" : "s") passed in \(duration(wall))")
        }
        return total.failures.isEmpty && Interrupt.wasReceived ? 130 : exitCode(total.failures)
    }
}
