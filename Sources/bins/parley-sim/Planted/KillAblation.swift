import ProgramKit
import SimNet

@preconcurrency import Glibc

/// An ablation study: disables faults and checkers one at a time, to show which bugs need each.
///
/// A fault is *suspected* if more than half of the seeds that kill a bug pass without it. It is
/// *needed* if repeating the searches from the same starts without it takes at least `factor` times
/// as many seeds in total. Faults that can substitute for each other are also disabled as a group,
/// unless one of them is needed by itself.
struct KillAblation: Sendable {
    private let arguments: KillMatrixArguments
    private let bugs: [PlantedBug]
    private let searcher: SeedSearcher

    static let factor: UInt64 = 4

    /// One kind of fault, or a group of them.
    private struct FaultSet: Sendable {
        var name: String
        var faults: [Fault]

        func contains(_ name: String) -> Bool { faults.contains { "\($0)" == name } }
    }

    /// The results for one bug.
    struct Study: Sendable {
        var search: BugSearch
        /// By fault set: the number of kills in which it was injected, and the number that need it.
        var injected: [String: Int] = [:]
        var decisive: [String: Int] = [:]
        /// The fault sets that are needed. If the bug was never found without one, `missedWithin`
        /// is the number of seeds searched.
        var needs: [(faultSet: String, missedWithin: UInt64?)] = []
        /// The result of each search with the bug's main checker disabled.
        var fallbacks: [SeedSearcher.Kill?] = []
        /// The seed limit for each of those searches.
        var fallbackLimit: UInt64 = 0
    }

    private static let faultSets: [FaultSet] =
        Fault.allCases.filter { !$0.isConsequence }.map { FaultSet(name: "\($0)", faults: [$0]) }
        + Fault.groups.map { FaultSet(name: $0.name, faults: $0.faults) }

    init(_ arguments: KillMatrixArguments, _ bugs: [PlantedBug]) throws(UsageError) {
        self.arguments = arguments
        self.bugs = bugs
        searcher = try SeedSearcher(jobs: 1)
    }

    /// Prints three tables, and returns the numbers of the bugs that survived.
    func run() -> [Int] {
        let studies = parallelMap(bugs.count, jobs: arguments.jobs) { index in
            let start = seconds()
            let study = self.study(bugs[index])
            fputs("bug \(bugs[index].number): \(Int(seconds() - start)) s\n", stderr)
            return study
        }
        printBugs(studies)
        printFaults(studies)
        printCheckers(studies)
        return zip(bugs, studies).filter { $1.search.kills.isEmpty }.map(\.0.number)
    }

    // MARK: One bug

    private func study(_ bug: PlantedBug) -> Study {
        var study = Study(search: BugSearch(bug, arguments, searcher))
        guard !study.search.kills.isEmpty else { return study }
        for kill in study.search.kills { findSuspects(kill, &study) }
        for faultSet in Self.faultSets {
            guard let count = study.decisive[faultSet.name], count * 2 > study.search.kills.count
            else {
                continue
            }
            // A group is trivially needed if one of its faults is.
            guard !study.needs.contains(where: { need in faultSet.contains(need.faultSet) }) else {
                continue
            }
            confirm(faultSet, &study)
        }
        searchWithoutMainChecker(&study)
        return study
    }

    /// Reruns the kill's seed without each fault set, and counts those without which it passes.
    private func findSuspects(_ kill: SeedSearcher.Kill, _ study: inout Study) {
        let seeds = kill.seed..<kill.seed + 1
        let injected = searcher.firstFailure(study.search.settings, seeds)?.faults ?? Fault.allCases
        for faultSet in Self.faultSets {
            let present = faultSet.faults.filter(injected.contains)
            guard !present.isEmpty else { continue }
            study.injected[faultSet.name, default: 0] += 1
            // If only one fault of a group was injected, the group is equivalent to that fault.
            let isSingleFault = faultSet.faults.count > 1 && present.count == 1
            if isSingleFault, study.decisive["\(present[0])", default: 0] == 0 { continue }
            if searcher.firstFailure(without(faultSet, study), seeds) == nil {
                study.decisive[faultSet.name, default: 0] += 1
            }
        }
    }

    private func without(_ faultSet: FaultSet, _ study: Study) -> RunSettings {
        var settings = study.search.settings
        for fault in faultSet.faults { settings.ablation.leaveOut(fault) }
        return settings
    }

    /// Repeats the searches without a fault set, until it is clear whether the set is needed.
    private func confirm(_ faultSet: FaultSet, _ study: inout Study) {
        let baselineSeeds = study.search.results.reduce(0) { $0 + ($1?.seeds ?? arguments.limit) }
        let budget = max(Self.factor * baselineSeeds, 40)
        var remaining = budget
        var found: UInt64 = 0
        for start in study.search.results.indices {
            let first = UInt64(start) * arguments.stride
            let limit = min(remaining, arguments.stride)
            let kill = searcher.search(without(faultSet, study), from: first, limit: limit)
            remaining -= min(remaining, kill?.seeds ?? limit)
            if remaining == 0 {
                study.needs.append((faultSet.name, found > 0 ? nil : budget))
                return
            }
            if kill != nil { found += 1 }
            // Two kills at no more than the usual number of seeds per kill: the search is unlikely
            // to take `factor` times as long in the end.
            let starts = UInt64(study.search.results.count)
            if found > 1, (budget - remaining) * starts <= found * baselineSeeds { return }
        }
    }

    /// Repeats the searches without the checker that caught the bug most often.
    private func searchWithoutMainChecker(_ study: inout Study) {
        var settings = study.search.settings
        let seeds = study.search.kills.map(\.seeds).sorted()
        study.fallbackLimit = min(arguments.limit, max(100, 10 * seeds[seeds.count / 2]))
        guard settings.ablation.leaveOut(checker: study.search.checkers[0].name) else { return }
        for start in study.search.results.indices {
            study.fallbacks.append(
                searcher.search(
                    settings, from: UInt64(start) * arguments.stride,
                    limit: study.fallbackLimit))
        }
    }

    // MARK: Tables

    private func printBugs(_ studies: [Study]) {
        let rows = zip(bugs, studies).map { bug, study in
            let needs = study.needs.map {
                $0.missedWithin == nil ? $0.faultSet : "**\($0.faultSet)**"
            }
            return [
                "\(bug.number)", bug.title, study.search.cells(arguments),
                needs.isEmpty ? "no single one" : joinedNames(needs), fallbackSummary(study),
            ]
        }
        printTable(
            "bugs",
            "No. | Bug | Caught by | Median seeds | Worst | Needs | Without its first checker",
            rows)
    }

    private func fallbackSummary(_ study: Study) -> String {
        guard !study.fallbacks.isEmpty else { return "" }
        let kills = study.fallbacks.compactMap { $0 }
        guard !kills.isEmpty else {
            return "nobody in \(UInt64(study.fallbacks.count) * study.fallbackLimit)"
        }
        let names = BugSearch.countOccurrences(kills.map(\.checker)).map {
            "\($0.name) \($0.count)"
        }
        let seeds = study.fallbacks.map { $0?.seeds ?? .max }.sorted()
        let median = seeds[seeds.count / 2]
        return names.joined(separator: ", ") + ", median "
            + (median == .max ? "over \(study.fallbackLimit)" : "\(median)")
    }

    private func printFaults(_ studies: [Study]) {
        let rows = Self.faultSets.map { faultSet in
            let injected = studies.reduce(0) { $0 + $1.injected[faultSet.name, default: 0] }
            let decisive = studies.reduce(0) { $0 + $1.decisive[faultSet.name, default: 0] }
            let needed = zip(bugs, studies).compactMap { bug, study in
                study.needs.first { $0.faultSet == faultSet.name }.map {
                    $0.missedWithin == nil ? "\(bug.number)" : "**\(bug.number)**"
                }
            }
            let name =
                faultSet.faults.count == 1
                ? faultSet.name
                : "*\(faultSet.name)*: \(joinedNames(faultSet.faults.map { "\($0)" }))"
            return [name, "\(injected)", "\(decisive)", joinedNames(needed)]
        }
        printTable(
            "faults", "Left out | Injected in kills | Decisive in kills | Bugs that need it", rows)
    }

    private func printCheckers(_ studies: [Study]) {
        let rows = (Checkers.names + ["precondition"]).map { name in
            var first: [String] = []
            var alone: [String] = []
            var fallbackFor: [String] = []
            for (bug, study) in zip(bugs, studies) {
                let names = study.search.checkers.map(\.name)
                if names.contains(name) { first.append("\(bug.number)") }
                let fallbacks = study.fallbacks.compactMap { $0?.checker }
                if names.first == name, !study.fallbacks.isEmpty, fallbacks.isEmpty {
                    alone.append("\(bug.number)")
                }
                if fallbacks.contains(name), !names.contains(name) {
                    fallbackFor.append("\(bug.number)")
                }
            }
            return ["`\(name)`", joinedNames(first), joinedNames(alone), joinedNames(fallbackFor)]
        }
        printTable(
            "checkers", "Checker | Catches first | Catches alone | Catches as a fallback", rows)
    }
}

/// Prints a Markdown table between the markers that `scripts/simulation/plant.py` looks for.
private func printTable(_ name: String, _ header: String, _ rows: [[String]]) {
    print("<!-- table: \(name) -->\n| \(header) |")
    print("|" + String(repeating: "---|", count: header.split(separator: "|").count))
    for row in rows { print("| \(row.joined(separator: " | ")) |") }
    print("<!-- end of table -->")
}
