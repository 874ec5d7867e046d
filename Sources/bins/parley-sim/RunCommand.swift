import Console
import Protocols
import SimNet

/// The arguments of `run`.
struct RunArguments {
    var setting = Setting()
    var seeds: Range<UInt64> = 0..<1_000
    var jobs = cores
    var json = false
    var stats = false
    var keepGoing = false
    /// The wall-clock time limit, if any.
    var wall: Interval?
    /// After at least this many seeds, the run fails if a mark, fault or checker was never hit.
    var requireAll: Int?
    /// The directory for the HTML reports of failed runs.
    var report: String?

    init(_ words: inout Arguments) throws(UsageError) {
        while let option = words.next() {
            switch option {
            case "--seeds": seeds = try words.seeds(of: option)
            case "--jobs": jobs = try words.jobs()
            case "--json": json = true
            case "--stats": stats = true
            case "--keep-going": keepGoing = true
            case "--wall": wall = try words.time(of: option)
            case "--require-all": requireAll = try words.number(of: option, in: 1...1_000_000_000)
            case "--report": report = try words.value(of: option)
            default: try setting.take(option, &words)
            }
        }
        if report != nil { try setting.requireOneCluster() }
    }
}

/// Runs a range of seeds and returns the exit code.
func run(_ arguments: RunArguments) -> Int32 {
    let start = seconds()
    let runner = Runner(arguments)
    runner.run()
    let wall = seconds() - start
    let total = runner.total
    if arguments.json {
        print(jsonLine(total, wall: wall, setting: arguments.setting))
    } else {
        if arguments.stats { printStatistics(total, wall: wall) }
        // With --keep-going, failures were already printed as they occurred.
        if !arguments.keepGoing { total.failures.forEach(printFailure) }
        printOutcome(total, wall: wall, arguments.setting)
    }
    if let directory = arguments.report {
        guard writeReports(of: total.failures, arguments.setting, into: directory) else { return 2 }
    }
    let code = exitCode(total.failures)
    if code == 0, Interrupt.hasCome { return 130 }
    guard code == 0, let least = arguments.requireAll, total.seeds >= least,
        unhit(total, arguments.setting).contains(where: { !$0.missing.isEmpty })
    else { return code }
    if !arguments.json { printUnhit(total, arguments.setting) }
    return 6
}
