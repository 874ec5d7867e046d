import Console
@preconcurrency import Glibc
import Protocols
import SimNet

/// An ablation study: disables faults and checkers one at a time, to show which bugs need each.
///
/// A fault is *suspected* if more than half of the seeds that kill a bug pass without it. It is
/// *needed* if repeating the searches from the same starts without it takes at least `factor` times
/// as many seeds in total. Faults that can substitute for each other are also disabled as a group,
/// unless one of them is needed by itself.
struct KillAblation: Sendable {
    private let arguments: KillMatrixArguments
    private let bugs: [PlantedBug]
    private let hunter: Hunter

    static let factor: UInt64 = 4

    /// One kind of fault, or a group of them.
    private struct Part: Sendable {
        var name: String
        var faults: [Fault]

        func holds(_ name: String) -> Bool { faults.contains { "\($0)" == name } }
    }

    /// The results for one bug.
    struct Study: Sendable {
        var hunt: Hunt
        /// By fault set: the number of kills in which it was injected, and the number that need it.
        var struck: [String: Int] = [:]
        var decisive: [String: Int] = [:]
        /// The fault sets that are needed. If the bug was never found without one, `missedWithin`
        /// is the number of seeds searched.
        var needs: [(part: String, never: UInt64?)] = []
        /// The result of each search with the bug's main checker disabled.
        var others: [Hunter.Kill?] = []
        /// The seed limit for each of those searches.
        var otherLimit: UInt64 = 0
    }

    private static let parts: [Part] =
        Fault.allCases.filter { !$0.isConsequence }.map { Part(name: "\($0)", faults: [$0]) }
        + Fault.groups.map { Part(name: $0.name, faults: $0.faults) }

    init(_ arguments: KillMatrixArguments, _ bugs: [PlantedBug]) throws(UsageError) {
        self.arguments = arguments
        self.bugs = bugs
        hunter = try Hunter(jobs: 1)
    }

    /// Prints three tables, and returns the numbers of the bugs that survived.
    func run() -> [Int] {
        let studies = inParallel(bugs.count, jobs: arguments.jobs) { place in
            let begun = seconds()
            let study = self.study(bugs[place])
            fputs("bug \(bugs[place].number): \(Int(seconds() - begun)) s\n", stderr)
            return study
        }
        printBugs(studies)
        printFaults(studies)
        printCheckers(studies)
        return zip(bugs, studies).filter { $1.hunt.kills.isEmpty }.map(\.0.number)
    }

    // MARK: One bug

    private func study(_ bug: PlantedBug) -> Study {
        var study = Study(hunt: Hunt(bug, arguments, hunter))
        guard !study.hunt.kills.isEmpty else { return study }
        for kill in study.hunt.kills { suspect(kill, &study) }
        for part in Self.parts {
            guard let count = study.decisive[part.name], count * 2 > study.hunt.kills.count else {
                continue
            }
            // A group is trivially needed if one of its faults is.
            guard !study.needs.contains(where: { need in part.holds(need.part) }) else { continue }
            confirm(part, &study)
        }
        replaceChecker(&study)
        return study
    }

    /// Reruns the kill's seed without each fault set, and counts those without which it passes.
    private func suspect(_ kill: Hunter.Kill, _ study: inout Study) {
        let seeds = kill.seed..<kill.seed + 1
        let struck = hunter.failure(study.hunt.setting, seeds)?.faults ?? Fault.allCases
        for part in Self.parts {
            let here = part.faults.filter(struck.contains)
            guard !here.isEmpty else { continue }
            study.struck[part.name, default: 0] += 1
            // If only one fault of a group was injected, the group is equivalent to that fault.
            let isKnown = part.faults.count > 1 && here.count == 1
            if isKnown, study.decisive["\(here[0])", default: 0] == 0 { continue }
            if hunter.failure(without(part, study), seeds) == nil {
                study.decisive[part.name, default: 0] += 1
            }
        }
    }

    private func without(_ part: Part, _ study: Study) -> Setting {
        var setting = study.hunt.setting
        for fault in part.faults { setting.ablation.leaveOut(fault) }
        return setting
    }

    /// Repeats the searches without a fault set, until it is clear whether the set is needed.
    private func confirm(_ part: Part, _ study: inout Study) {
        let usual = study.hunt.catches.reduce(0) { $0 + ($1?.seeds ?? arguments.limit) }
        let most = max(Self.factor * usual, 40)
        var left = most
        var found: UInt64 = 0
        for start in study.hunt.catches.indices {
            let first = UInt64(start) * KillMatrixArguments.stride
            let limit = min(left, KillMatrixArguments.stride)
            let kill = hunter.search(without(part, study), from: first, limit: limit)
            left -= min(left, kill?.seeds ?? limit)
            if left == 0 {
                study.needs.append((part.name, found > 0 ? nil : most))
                return
            }
            if kill != nil { found += 1 }
            // Two kills at no more than the usual number of seeds per kill: the search is unlikely
            // to take `factor` times as long in the end.
            let starts = UInt64(study.hunt.catches.count)
            if found > 1, (most - left) * starts <= found * usual { return }
        }
    }

    /// Repeats the searches without the checker that caught the bug most often.
    private func replaceChecker(_ study: inout Study) {
        var setting = study.hunt.setting
        let seeds = study.hunt.kills.map(\.seeds).sorted()
        study.otherLimit = min(arguments.limit, max(100, 10 * seeds[seeds.count / 2]))
        guard setting.ablation.leaveOut(checker: study.hunt.checkers[0].name) else { return }
        for start in study.hunt.catches.indices {
            study.others.append(
                hunter.search(
                    setting, from: UInt64(start) * KillMatrixArguments.stride,
                    limit: study.otherLimit))
        }
    }

    // MARK: Tables

    private func printBugs(_ studies: [Study]) {
        let rows = zip(bugs, studies).map { bug, study in
            let needs = study.needs.map { $0.never == nil ? $0.part : "**\($0.part)**" }
            return [
                "\(bug.number)", bug.title, study.hunt.cells(arguments),
                needs.isEmpty ? "no single one" : names(needs), standIns(study),
            ]
        }
        printTable(
            "bugs",
            "No. | Bug | Caught by | Median seeds | Worst | Needs | Without its first checker",
            rows)
    }

    private func standIns(_ study: Study) -> String {
        guard !study.others.isEmpty else { return "" }
        let kills = study.others.compactMap { $0 }
        guard !kills.isEmpty else {
            return "nobody in \(UInt64(study.others.count) * study.otherLimit)"
        }
        let names = Hunt.updateCounts(kills.map(\.checker)).map { "\($0.name) \($0.count)" }
        let seeds = study.others.map { $0?.seeds ?? .max }.sorted()
        let median = seeds[seeds.count / 2]
        return names.joined(separator: ", ") + ", median "
            + (median == .max ? "over \(study.otherLimit)" : "\(median)")
    }

    private func printFaults(_ studies: [Study]) {
        let rows = Self.parts.map { part in
            let struck = studies.reduce(0) { $0 + $1.struck[part.name, default: 0] }
            let decisive = studies.reduce(0) { $0 + $1.decisive[part.name, default: 0] }
            let needed = zip(bugs, studies).compactMap { bug, study in
                study.needs.first { $0.part == part.name }.map {
                    $0.never == nil ? "\(bug.number)" : "**\(bug.number)**"
                }
            }
            let name =
                part.faults.count == 1
                ? part.name : "*\(part.name)*: \(names(part.faults.map { "\($0)" }))"
            return [name, "\(struck)", "\(decisive)", names(needed)]
        }
        printTable(
            "faults", "Left out | Struck in kills | Decisive there | Bugs that need it", rows)
    }

    private func printCheckers(_ studies: [Study]) {
        let rows = (Checkers.names + ["precondition"]).map { name in
            var first: [String] = []
            var alone: [String] = []
            var standsIn: [String] = []
            for (bug, study) in zip(bugs, studies) {
                let names = study.hunt.checkers.map(\.name)
                if names.contains(name) { first.append("\(bug.number)") }
                let others = study.others.compactMap { $0?.checker }
                if names.first == name, !study.others.isEmpty, others.isEmpty {
                    alone.append("\(bug.number)")
                }
                if others.contains(name), !names.contains(name) { standsIn.append("\(bug.number)") }
            }
            return ["`\(name)`", names(first), names(alone), names(standsIn)]
        }
        printTable("checkers", "Checker | Catches first | Alone | Stands in for another", rows)
    }
}

/// Prints a Markdown table between the markers that `scripts/plant.py` looks for.
private func printTable(_ mark: String, _ head: String, _ rows: [[String]]) {
    print("<!-- table: \(mark) -->\n| \(head) |")
    print("|" + String(repeating: "---|", count: head.split(separator: "|").count))
    for row in rows { print("| \(row.joined(separator: " | ")) |") }
    print("<!-- end of table -->")
}
