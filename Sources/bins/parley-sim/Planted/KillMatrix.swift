import ProgramKit
import SimNet

/// The arguments of `kill-matrix`.
struct KillMatrixArguments {
    /// The bugs to plant. When empty, all that seeds should find.
    var bugs: [Int] = []
    /// How many seeds a bug may survive from each start.
    var limit: UInt64 = 6_000
    /// The number of searches per bug. Their first seeds are `stride` apart.
    var starts: UInt64 = 7
    var stride: UInt64 { max(limit, 10_000) }
    var ablates = false
    var settings = RunSettings()
    var jobs = coreCount

    init(_ arguments: inout Arguments) throws(UsageError) {
        while let option = arguments.next() {
            switch option {
            case "--bugs": bugs += try arguments.numbers(of: option, in: 1...9_999)
            case "--limit": limit = UInt64(try arguments.number(of: option, in: 1...1_000_000))
            case "--ablate": ablates = true
            case "--starts": starts = UInt64(try arguments.number(of: option, in: 1...101))
            case "--jobs": jobs = try arguments.jobs()
            default: try settings.parseOption(option, &arguments)
            }
        }
    }
}

/// Enables each planted bug in turn, and reports which checker caught it after how many seeds.
struct KillMatrix {
    private let arguments: KillMatrixArguments
    private let bugs: [PlantedBug]

    init(_ arguments: KillMatrixArguments) throws(UsageError) {
        self.arguments = arguments
        let chosen = try Plant.find(arguments.bugs)
        bugs = (arguments.bugs.isEmpty ? Plant.bugs.filter(\.missed.isEmpty) : chosen).filter(
            \.hasChecker)
    }

    /// Prints one table, or three with `--ablate`. Returns 0 if every bug was caught, and in
    /// the first case by a checker that its file names.
    func run() throws(UsageError) -> Int32 {
        let start = seconds()
        let survivors: [Int]
        if arguments.ablates {
            survivors = try KillAblation(arguments, bugs).run()
        } else {
            survivors = try table()
        }
        print(
            "\n\(bugs.count - survivors.count) of \(bugs.count) bugs caught in \(duration(seconds() - start))"
        )
        guard survivors.isEmpty else {
            print("not caught: \(survivors.map { "\($0)" }.joined(separator: ", "))")
            return 1
        }
        return 0
    }

    private func table() throws(UsageError) -> [Int] {
        let searcher = try SeedSearcher(jobs: arguments.jobs)
        var survivors: [Int] = []
        print("<!-- table: bugs -->")
        print("| No. | Bug | Caught by | Median seeds | Worst |")
        print("|---|---|---|---|---|")
        for bug in bugs {
            let search = BugSearch(bug, arguments, searcher)
            let isConfirmed = search.confirms(bug, limit: arguments.limit, searcher)
            if !isConfirmed { survivors.append(bug.number) }
            let remark = isConfirmed ? "" : " **(not by \(bug.expect))**"
            print("| \(bug.number) | \(bug.title)\(remark) | \(search.cells(arguments)) |")
        }
        print("<!-- end of table -->")
        return survivors
    }
}

/// The searches for one bug, one from each start.
struct BugSearch: Sendable {
    /// The settings with the bug enabled and the mix that it needs.
    let settings: RunSettings
    /// The result from each start; nil if that search found nothing.
    private(set) var results: [SeedSearcher.Kill?] = []

    /// Searches from each start, and gives up if the first three searches find nothing.
    init(_ bug: PlantedBug, _ arguments: KillMatrixArguments, _ searcher: SeedSearcher) {
        var settings = arguments.settings
        if settings.mix == .swarm { settings.mix = Mix(rawValue: bug.mix) ?? .swarm }
        // A fuzzer takes no options of a run.
        if !bug.fuzz.isEmpty { settings = RunSettings() }
        settings.plant = bug.number
        self.settings = settings
        for start in 0..<arguments.starts {
            results.append(
                searcher.search(settings, from: start * arguments.stride, limit: arguments.limit))
            if results.count == 3, kills.isEmpty { break }
        }
    }

    var kills: [SeedSearcher.Kill] { results.compactMap { $0 } }

    /// Whether a checker that the bug's file names catches it. If others were quicker, searches
    /// again without them.
    func confirms(_ bug: PlantedBug, limit: UInt64, _ searcher: SeedSearcher) -> Bool {
        let expected = bug.expect.split(separator: ",").map { String($0.trimmingPrefix(" ")) }
        func isExpected(_ kill: SeedSearcher.Kill) -> Bool {
            expected == ["any"] || expected.contains(kill.checker)
        }
        if kills.contains(where: isExpected) { return true }
        guard var kill = kills.first else { return false }
        var settings = settings
        let end = kill.seed + limit
        while !isExpected(kill) {
            // A trap cannot be ignored, so the search continues with the next seed.
            let isNew = !settings.ablation.checkers.contains(kill.checker)
            let next =
                kill.seed + (isNew && settings.ablation.leaveOut(checker: kill.checker) ? 0 : 1)
            guard let found = searcher.search(settings, from: next, limit: end - next) else {
                return false
            }
            kill = found
        }
        return true
    }

    /// The checkers that caught the bug, with their counts, most frequent first.
    var checkers: [(name: String, count: Int)] { BugSearch.countOccurrences(kills.map(\.checker)) }

    /// Most frequent first; ties keep the order of first occurrence.
    static func countOccurrences(_ values: [String]) -> [(name: String, count: Int)] {
        var counts: [(name: String, count: Int)] = []
        for value in values {
            if let index = counts.firstIndex(where: { $0.name == value }) {
                counts[index].count += 1
            } else {
                counts.append((value, 1))
            }
        }
        return counts.enumerated().sorted {
            ($1.element.count, $0.offset) < ($0.element.count, $1.offset)
        }.map(\.element)
    }

    /// Table cells: the checkers, the median number of seeds, and the maximum.
    func cells(_ arguments: KillMatrixArguments) -> String {
        let names = checkers.map { "\($0.name) \($0.count)" }.joined(separator: ", ")
        let seeds = results.map { $0?.seeds ?? .max }.sorted()
        func number(_ value: UInt64) -> String {
            value == .max ? "over \(arguments.limit)" : "\(value)"
        }
        return "\(names.isEmpty ? "**nobody**" : names) | \(number(seeds[seeds.count / 2])) | "
            + "\(number(seeds[seeds.count - 1]))"
            + (settings.mix == .swarm ? "" : " (--mix \(settings.mix.rawValue))")
    }
}
