/// The arguments of `run`.
struct RunArguments {
    var settings = RunSettings()
    var seeds: Range<UInt64> = 0..<1_000
    /// Only the seeds whose options, as a failure prints them, contain all these strings.
    var filters: [String] = []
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
        guard seeds.prefix(100_000).contains(where: selects) else {
            throw UsageError(
                "--with \(filters.joined(separator: ",")): found no seed with these options; "
                    + "'replay' prints the options of a seed")
        }
    }

    func selects(_ seed: UInt64) -> Bool {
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
