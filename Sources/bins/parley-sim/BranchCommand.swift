import ProgramKit
import Protocols
import SimCodecs
import SimNet

@preconcurrency import Glibc

/// `branch`: runs seeds up to a rare moment, runs several futures from copies of that state, and
/// writes the first failure as a scenario.
///
/// Each seed runs with its futures in a worker process, so a future that traps is found like any
/// other failure. The outcome does not depend on the number of workers.
struct BranchCommand {
    private let brancher: Brancher
    /// The seeds to branch from. With a scenario file, only that scenario's seed.
    private var seeds: Range<UInt64> = 0..<100
    private var scenario: Scenario?
    private var settings = RunSettings()
    /// The output file for a failing future. The default name contains the seed.
    private var path: String?
    private var jobs = coreCount
    private var json = false

    init(_ arguments: inout Arguments) throws(UsageError) {
        let validPoints = "\(joinedNames(BranchPoint.named.map(\.name))), or a mark's name"
        var points: [BranchPoint] = []
        var futures = [8]
        var perRun = 1
        var within: Interval?
        var range: Range<UInt64>?
        while let argument = arguments.next() {
            switch argument {
            case "--at":
                for name in try arguments.list(of: argument) {
                    guard let point = BranchPoint(name) else {
                        throw UsageError("--at \(name): give \(validPoints)")
                    }
                    points.append(point)
                }
            case "--seeds": range = try arguments.seeds(of: argument)
            case "--futures": futures = try arguments.numbers(of: argument, in: 1...1_000_000)
            case "--per-run": perRun = try arguments.number(of: argument, in: 1...1_000_000)
            case "--within": within = try arguments.duration(of: argument)
            case "--out": path = try arguments.value(of: argument)
            case "--jobs": jobs = try arguments.jobs()
            case "--json": json = true
            case "--for", "--mix", "--plant":
                try settings.parseOption(argument, &arguments)
            case _ where argument.hasPrefix("--"): throw .unknown(argument)
            default:
                guard scenario == nil else { throw UsageError("give one scenario file") }
                scenario = try parseFile(readText(of: argument), argument, Scenario.parse)
            }
        }
        guard !points.isEmpty else { throw UsageError("--at is missing: give \(validPoints)") }
        try settings.requireOneCluster()
        guard scenario == nil || range == nil else {
            throw UsageError("give one scenario file or --seeds, not both")
        }
        brancher = Brancher(points: points, futures: futures, perRun: perRun, within: within)
        if let range { seeds = range }
        if let scenario { seeds = scenario.seed..<scenario.seed + 1 }
    }

    /// A worker's result for one seed. It is sent as lines: the counts, the checker, the
    /// description, an empty line, and the scenario.
    private struct Report {
        /// The number of futures, the number of events, their digest, then the moments found at
        /// each level.
        let counts: [UInt64]
        /// The checker that failed, or nil if all futures passed.
        var checker: String?
        /// The lines that describe the failure to the user.
        var description: [String]
        /// The failing future as a scenario.
        var scenarioText: String

        init(_ answer: String) {
            let lines = answer.split(separator: "\n", omittingEmptySubsequences: false)
                .map(String.init)
            counts = lines[0].split(separator: " ").map { UInt64($0) ?? 0 }
            checker = lines.count > 1 && !lines[1].isEmpty ? lines[1] : nil
            description = lines.dropFirst(2).prefix { !$0.isEmpty }.map { $0 }
            scenarioText = lines.drop { !$0.isEmpty }.dropFirst().joined(separator: "\n")
        }
    }

    /// Returns the exit code.
    func run() throws(UsageError) -> Int32 {
        let start = seconds()
        let pool = WorkerPool(jobs: jobs) { work, note in explore(work, note) }
        defer { pool.close() }
        let statusLine = StatusLine()
        var total = Brancher.Outcome(levels: brancher.points.count)
        var failed: (seed: UInt64, report: Report)?
        var trapped: UInt64?
        pool.work { number in
            number < seeds.count ? "\(seeds.lowerBound + UInt64(number))" : nil
        } onReply: { number, reply in
            let seed = seeds.lowerBound + UInt64(number)
            guard let answer = reply.answer else {
                trapped = seed
                return false
            }
            let report = Report(answer)
            add(report, to: &total)
            statusLine.show(
                "\(total.runs) of \(seeds.count) runs, "
                    + "\(total.moments.map { "\($0)" }.joined(separator: "+")) moments, "
                    + "\(total.futures) futures, \(rate(UInt64(total.futures), seconds() - start)) per second"
            )
            if report.checker != nil { failed = (seed, report) }
            return failed == nil
        }
        if let trapped {
            // Rerun the seed with a note before each future: the last note describes the future
            // that traps. The steps of that future are not counted.
            pool.work {
                $0 == 0 ? "\(trapped) verbose" : nil
            } onReply: { _, reply in
                guard let note = reply.notes.last else { return false }
                var report = Report(note)
                report.checker = "precondition"
                report.description = describe(trapped, "precondition", "a machine trapped")
                report.scenarioText = "# a machine traps\n" + report.scenarioText
                add(report, to: &total)
                failed = (trapped, report)
                return false
            }
        }
        statusLine.clear()
        let wall = seconds() - start
        guard let failed else {
            print(
                json
                    ? jsonLine(total, wall)
                    : "no failure in \(total.futures) futures of \(total.moments.last ?? 0) moments in "
                        + "\(total.runs) runs (\(duration(wall)))")
            return 0
        }
        return try reportFailure(failed.seed, failed.report, total, wall)
    }

    private func add(_ report: Report, to total: inout Brancher.Outcome) {
        total.runs += 1
        total.futures += Int(report.counts[0])
        total.events += report.counts[1]
        total.digest.combine(report.counts[2])
        for level in total.moments.indices { total.moments[level] += Int(report.counts[3 + level]) }
    }

    // MARK: In a worker

    private func explore(_ work: String, _ note: @escaping (String) -> Void) -> String {
        let fields = work.split(separator: " ")
        guard let seed = UInt64(fields[0]) else { preconditionFailure("'\(work)' is not a seed") }
        // A short seed may end before the time.
        let isTimed = brancher.points.contains { if case .time = $0 { true } else { false } }
        let world = scenario?.world(codecs: chatCodecs) ?? settings.world(seed, isLong: isTimed)
        let beforeFuture = { (scenario: Scenario, outcome: Brancher.Outcome) in
            note([counts(outcome), "", scenario.text].joined(separator: "\n"))
        }
        let outcome = brancher.run(world, about: fields.count > 1 ? beforeFuture : nil)
        guard case (var scenario, let result)? = outcome.failure else { return counts(outcome) }
        let verdict = result.verdict
        if case .stuck = verdict {
            scenario.expectations = [.stuck]
        } else {
            scenario.expectations = [.violation(verdict.checker)]
        }
        let description = describe(
            seed, verdict.checker, verdict.failureMessage, after: result.simulated,
            options: "\(world.options)",
            digest: result.digest)
        return ([counts(outcome), verdict.checker] + description + ["", scenario.text])
            .joined(separator: "\n")
    }

    private func counts(_ outcome: Brancher.Outcome) -> String {
        let counts = [UInt64(outcome.futures), outcome.events, outcome.digest.value]
        return (counts + outcome.moments.map(UInt64.init)).map { "\($0)" }.joined(separator: " ")
    }

    /// After a trap, the time, options and digest are unknown.
    private func describe(
        _ seed: UInt64, _ checker: String, _ message: String, after: Interval? = nil,
        options: String? = nil, digest: UInt64? = nil
    ) -> [String] {
        [
            "seed \(seed) failed in a future"
                + (after.map { " after \(decimal($0)) simulated seconds" } ?? ""),
            options.map { "  options: \($0)" }, "  commit:  \(buildCommit)",
            "  checker: \(checker)", "  saw:     \(ReadableText.of(message))",
            digest.map { "  digest:  \(hex($0))" },
        ].compactMap { $0 }
    }

    // MARK: Reports

    private func reportFailure(
        _ seed: UInt64, _ failed: Report, _ total: Brancher.Outcome, _ wall: Double
    ) throws(UsageError) -> Int32 {
        let path = path ?? "branch-\(seed).scenario"
        let isWritten = Files.write(failed.scenarioText, to: path)
        let checker = failed.checker ?? ""
        if json {
            let failure: JSONFields = ["first_failed_seed": seed, "checker": checker, "file": path]
            print(jsonLine(total, wall, failure))
        } else {
            for line in failed.description { print(line) }
            if !isWritten { print(failed.scenarioText) }
            print("  replay:  \(program) run-scenario \(path)\(settings.plantOption)")
            print("  shrink:  \(program) shrink \(path)\(settings.plantOption)")
        }
        if !isWritten { fputs("parley-sim: \(path) cannot be written\n", stderr) }
        switch checker {
        case "precondition": return 4
        case "liveness": return 3
        default: return 1
        }
    }

    private func jsonLine(
        _ total: Brancher.Outcome, _ wall: Double, _ failure: JSONFields? = nil
    ) -> String {
        var fields: JSONFields = [
            "seeds": total.runs, "failed": failure == nil ? 0 : 1,
            "moments": JSONLiteral("\(total.moments)"), "futures": total.futures,
            "events": total.events,
            "wall_seconds": JSONLiteral(decimal(wall)),
            "events_per_second": rate(total.events, wall),
            "digest": hex(total.digest.value), "mix": settings.mix.rawValue,
        ]
        if let failure { fields += failure }
        return fields.line
    }
}
