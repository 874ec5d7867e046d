import ProgramKit
import Protocols
import SimNet

/// The arguments of `run`.
struct RunArguments {
    var settings = RunSettings()
    var seeds: Range<UInt64> = 0..<1_000
    /// Only the seeds whose options, as a failure prints them, contain all these strings.
    var filters: [String] = []
    /// Only the seeds that have all these subjects.
    var subjects: [String] = []
    var jobs = coreCount
    var json = false
    var stats = false
    var keepGoing = false
    /// The wall-clock time limit, if any.
    var timeLimit: Interval?
    /// After at least this many seeds, the run fails if a mark, fault or checker was never hit.
    var requireAll: Int?
    /// The directory for the HTML reports of failed runs.
    var report: String?

    init() {}

    init(_ arguments: inout Arguments) throws(UsageError) {
        while let option = arguments.next() {
            switch option {
            case "--seeds": seeds = try arguments.seeds(of: option)
            case "--with": filters += try arguments.list(of: option)
            case "--subject": subjects += try arguments.list(of: option)
            case "--jobs": jobs = try arguments.jobs()
            case "--json": json = true
            case "--stats": stats = true
            case "--pairs": settings.recordsPairs = true
            case "--keep-going": keepGoing = true
            case "--wall": timeLimit = try arguments.duration(of: option)
            case "--require-all":
                requireAll = try arguments.number(of: option, in: 1...1_000_000_000)
            case "--report": report = try arguments.value(of: option)
            default: try settings.parseOption(option, &arguments)
            }
        }
        if report != nil { try settings.requireOneCluster() }
        if settings.recordsPairs, json || settings.mix == .clusters {
            throw UsageError("--pairs cannot be combined with --json or --mix clusters")
        }
        guard filters.isEmpty || settings.mix != .clusters else {
            throw UsageError("--with cannot be combined with --mix clusters")
        }
        try checkSubjects()
        guard seeds.prefix(100_000).contains(where: selects) else {
            throw UsageError(
                "--with \(filters.joined(separator: ",")): found no seed with these options; "
                    + "'replay' prints the options of a seed")
        }
    }

    private func checkSubjects() throws(UsageError) {
        let known = Subject.all.filter { $0.mixes.contains(settings.mix) }.map(\.name)
        for name in subjects where !known.contains(name) {
            throw UsageError(
                "--subject \(name): with --mix \(settings.mix.rawValue), give one of \(joinedNames(known))"
            )
        }
        guard seeds.prefix(100_000).contains(where: hasSubjects) else {
            throw UsageError(
                "--subject \(subjects.joined(separator: ",")): found no such seed in the range; "
                    + "a seed has one subject of clients, and one or two of faults")
        }
    }

    private func hasSubjects(_ seed: UInt64) -> Bool {
        subjects.isEmpty
            || subjects.allSatisfy(Subject.of(seed: seed, in: settings.mix).map(\.name).contains)
    }

    func selects(_ seed: UInt64) -> Bool {
        guard hasSubjects(seed) else { return false }
        guard !filters.isEmpty else { return true }
        let options = "\(Options.draw(mix: settings.mix, seed: seed, duration: settings.duration))"
        return filters.allSatisfy { options.contains($0) }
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
        print(jsonLine(total, wall: wall, settings: arguments.settings))
    } else {
        if arguments.stats { printStatistics(total, wall: wall) }
        if arguments.settings.recordsPairs { printPairs(total.pairs) }
        // With --keep-going, failures were already printed as they occurred.
        if !arguments.keepGoing { total.failures.forEach(printFailure) }
        printOutcome(total, wall: wall, arguments.settings)
    }
    if let directory = arguments.report {
        guard writeReports(of: total.failures, arguments.settings, into: directory) else {
            return 2
        }
    }
    let code = exitCode(total.failures)
    if code == 0, Interrupt.wasReceived { return 130 }
    guard code == 0, let minSeeds = arguments.requireAll, total.seeds >= minSeeds,
        unhit(total, arguments.settings).contains(where: { !$0.missing.isEmpty })
    else { return code }
    if !arguments.json { printUnhit(total, arguments.settings) }
    return 6
}
