import ProgramKit
import SimNet

/// Prints the table of costs, or compares it with a file.
struct CostsCommand {
    static let usage = """
        usage: parley-sim costs [FILE] [--plant N]

        Prints the latency, messages, syncs, written bytes and ticks of fixed runs without faults.
        With the file of an earlier table, fails if a figure has changed by more than a tenth.
        """

    private var earlier: String?

    init(_ arguments: inout Arguments) throws(UsageError) {
        var settings = RunSettings()
        while let word = arguments.next() {
            switch word {
            case "--plant": try settings.parseOption(word, &arguments)
            case _ where word.hasPrefix("-") || earlier != nil: throw .unknown(word)
            default: earlier = try readText(of: word)
            }
        }
    }

    /// Returns the exit code.
    func run() -> Int32 {
        CrashGuard.install(command: "\(program) costs")
        let problems: [String]
        do {
            let table = try CostTable()
            for line in table.lines { print(line) }
            problems = earlier.map(table.differences) ?? []
        } catch {
            problems = [error.message]
        }
        for line in problems { print("NOT AS EXPECTED: \(line)") }
        return problems.isEmpty ? 0 : 1
    }
}
