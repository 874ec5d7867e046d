import ProgramKit
import SimFuzzers
import SimNet

@preconcurrency import Glibc

/// A mechanical change to a machine, which is compiled into this build and enabled at run time.
struct MutantSite: Sendable {
    var number: Int
    /// The file and line.
    var location: String
    var change: String
}

/// Runs each mutant on seeds that reach it, and reports whether a checker objects.
///
/// A survey without mutants finds those seeds. Runs happen in worker processes, because a mutant
/// may trap or never return.
struct MutantsCommand {
    private var sites = MutantSwitch.sites
    private var surveyCount = 600
    private var limit = 100
    private var jobs = coreCount

    /// The mixes of consecutive runs. Some code runs only in a mix of its own.
    private static let mixes: [Mix] =
        (0..<40).map {
            $0 % 8 == 3 ? .clusters : $0 % 10 == 6 ? .bytes : $0 % 20 == 9 ? .members : .swarm
        } + [.rare]
    /// A run that needs more CPU time than this has hung.
    private static let timeoutSeconds = 30

    private struct SurveyRun {
        var number: Int
        var digest: String
        var reached: [Int]
    }

    /// In the order of the report.
    private enum Outcome: String, CaseIterable {
        case caught
        /// The mutant changed what a node did, and every checker accepted that.
        case unnoticed
        /// The mutant was reached, but all events and effects stayed the same.
        case noEffect = "no effect"
        case neverReached = "never reached"
    }

    init(_ arguments: inout Arguments) throws(UsageError) {
        while let option = arguments.next() {
            switch option {
            case "--mutants":
                let numbers = try arguments.numbers(of: option, in: 1...999_999)
                sites = try numbers.map { (number) throws(UsageError) in try Self.site(number) }
            case "--survey": surveyCount = try arguments.number(of: option, in: 1...1_000_000)
            case "--limit": limit = try arguments.number(of: option, in: 1...1_000_000)
            case "--jobs": jobs = try arguments.jobs()
            default: throw .unknown(option)
            }
        }
        if sites.isEmpty { _ = try Self.site(1) }
    }

    /// Throws if this build has no such mutant.
    static func site(_ number: Int) throws(UsageError) -> MutantSite {
        if let site = MutantSwitch.sites.first(where: { $0.number == number }) { return site }
        throw UsageError(
            MutantSwitch.sites.isEmpty
                ? "this program has no mutants; 'make mutants' builds one that has them"
                : "there is no mutant \(number)")
    }

    /// Survivors are a worklist and no failure, so the exit code is 0.
    func run() -> Int32 {
        let start = seconds()
        let pool = WorkerPool(jobs: jobs, handler: Self.work)
        defer { pool.close() }
        let survey = survey(pool)
        let runs = sites.map { site in
            survey.filter { $0.reached.contains(site.number) }.prefix(limit)
        }
        var outcomes: [Outcome] = []
        pool.work { index in
            guard index < sites.count else { return nil }
            return Self.job(sites[index].number, runs[index].map(\.number))
        } onReply: { index, reply in
            let (outcome, detail) = Self.judge(reply, runs[index])
            let site = sites[index]
            outcomes.append(outcome)
            print(
                "\(site.number)\t\(outcome.rawValue)\t\(site.location)\t\(site.change)\t\(detail)")
            return true
        }
        let counts = Outcome.allCases.map { kind in
            "\(outcomes.count { $0 == kind }) \(kind.rawValue)"
        }
        print("\n\(sites.count) mutants in \(duration(seconds() - start)): \(joinedNames(counts))")
        print("Caught: \(rate(outcomes.count { $0 == .caught }))")
        print("Replay with a mutant: \(program) replay SEED --mix NAME --mutant N")
        return 0
    }

    private func rate(_ count: Int) -> String {
        "\(count) of \(sites.count) (\((100 * count + sites.count / 2) / sites.count)%)"
    }

    /// The runs that pass without a mutant.
    private func survey(_ pool: WorkerPool) -> [SurveyRun] {
        var runs: [SurveyRun] = []
        pool.work {
            $0 < surveyCount ? Self.job(0, [$0]) : nil
        } onReply: { number, reply in
            if reply.answer == "", let words = reply.notes.first?.split(separator: " ") {
                let reached = words.dropFirst().compactMap { Int($0) }
                runs.append(SurveyRun(number: number, digest: String(words[0]), reached: reached))
            } else {
                print("\(Self.describe(number)) fails without a mutant, and is left out")
            }
            return true
        }
        return runs
    }

    private static func judge(
        _ reply: WorkerPool.Reply, _ runs: ArraySlice<SurveyRun>
    ) -> (Outcome, detail: String) {
        guard !runs.isEmpty else { return (.neverReached, "") }
        let passed = reply.notes.count
        if reply.answer != "", let failed = runs.dropFirst(passed).first {
            let checker = reply.answer ?? "a trap or hang"
            return (.caught, "\(checker) in run \(passed + 1): \(describe(failed.number))")
        }
        let changed = zip(runs, reply.notes).filter { !$1.hasPrefix($0.digest + " ") }
        guard let first = changed.first else { return (.noEffect, "\(passed) runs") }
        return (
            .unnoticed,
            "\(changed.count) of \(passed) runs differ, first \(describe(first.0.number))"
        )
    }

    private static func describe(_ run: Int) -> String {
        let settings = settings(run)
        return "seed \(run) of \(settings.fuzzers.isEmpty ? settings.mix.rawValue : "fuzz")"
    }

    /// Every tenth run is one of the fuzzers.
    private static func settings(_ run: Int) -> RunSettings {
        RunSettings(mix: mixes[run % mixes.count], fuzzers: run % 10 == 4 ? Fuzzer.allCases : [])
    }

    // MARK: Workers

    private static func job(_ mutant: Int, _ runs: [Int]) -> String {
        ([mutant] + runs).map { "\($0)" }.joined(separator: " ")
    }

    /// Performs a job's runs until one fails, and answers with its checker, or else with nothing.
    /// Notes the digest and the reached mutants of each run that passes.
    private static func work(_ job: String, note: (String) -> Void) -> String {
        let numbers = job.split(separator: " ").compactMap { Int($0) }
        MutantSwitch.select(numbers[0])
        // A mutant may allocate in an endless loop.
        var memory = rlimit(rlim_cur: 4 << 30, rlim_max: 4 << 30)
        setrlimit(__rlimit_resource_t(RLIMIT_AS.rawValue), &memory)
        for run in numbers.dropFirst() {
            var timer = itimerval()
            timer.it_value.tv_sec = timeoutSeconds
            setitimer(__itimer_which_t(ITIMER_VIRTUAL.rawValue), &timer, nil)
            let result = settings(run).run(UInt64(run))
            let reached = MutantSwitch.takeReached().map { "\($0)" }
            guard result.verdict == .held else { return result.verdict.checker }
            note("\(result.digest) " + reached.joined(separator: " "))
        }
        return ""
    }
}
