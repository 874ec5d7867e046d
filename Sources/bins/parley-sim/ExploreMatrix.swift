import Console
@preconcurrency import Glibc
import Protocols
import SimNet

/// Enables each planted bug in turn, and reports which exhaustive search finds it and at what cost.
///
/// Each search runs in a child process, because a bug may cause a trap. The counterexample is then
/// replayed with and without the bug.
struct ExploreMatrix {
    private struct Finding {
        var search: String
        var checker: String
        var states: String
        var length: String
        var seconds: String
        var repeated: String
    }

    private let program: OwnProgram
    private let bugs: [PlantedBug]

    /// Selects the bugs given with `--bugs`, or else all that name a search.
    init(_ words: inout Arguments) throws(UsageError) {
        var numbers: [Int] = []
        while let option = words.next() {
            guard option == "--bugs" else { throw .unknown(option) }
            numbers += try words.numbers(of: option, in: 1...9_999)
        }
        let chosen = try Plant.chosen(numbers)
        program = try OwnProgram()
        bugs = numbers.isEmpty ? Plant.bugs.filter { !$0.explore.isEmpty } : chosen
    }

    /// Prints a table. Returns 0 if every bug was found and reproduced.
    func run() -> Int32 {
        var failures: [Int] = []
        print("<!-- table: searches -->")
        print("| No. | Bug | Search | Seen by | Actions | States | Seconds | Repeated |")
        print("|---|---|---|---|---|---|---|---|")
        for bug in bugs {
            let searches =
                bug.explore.isEmpty
                ? ExploreConfiguration.named.map(\.name)
                : bug.explore.split(separator: " ").map(String.init)
            var finding: Finding?
            for search in searches where finding == nil { finding = look(for: bug, search) }
            guard let finding else {
                failures.append(bug.number)
                print("| \(bug.number) | \(bug.title) | | **nobody** | | | | |")
                continue
            }
            if finding.repeated != "yes" { failures.append(bug.number) }
            print(
                "| \(bug.number) | \(bug.title) | \(finding.search) | \(finding.checker) "
                    + "| \(finding.length) | \(finding.states) | \(finding.seconds) "
                    + "| \(finding.repeated) |")
        }
        print("<!-- end of table -->")
        print("\n\(bugs.count - failures.count) of \(bugs.count) bugs found and repeated")
        guard failures.isEmpty else {
            print("not: \(failures.map { "\($0)" }.joined(separator: ", "))")
            return 1
        }
        return 0
    }

    private func look(for bug: PlantedBug, _ search: String) -> Finding? {
        let path = "/tmp/parley-explore-\(getpid())-\(bug.number).scenario"
        defer { unlink(path) }
        let lines = program.run("explore \(search) --plant \(bug.number) --json --out '\(path)'")
        guard let line = lines.last(where: { $0.hasPrefix("{") }),
            let checker = OwnProgram.field("checker", of: line)
        else { return nil }
        func field(_ name: String) -> String { OwnProgram.field(name, of: line) ?? "" }
        return Finding(
            search: search, checker: checker, states: field("states"), length: field("length"),
            seconds: field("wall_seconds"), repeated: verify(bug, path, checker))
    }

    /// Replays the counterexample. It must fail the same way with the bug, and pass without it.
    private func verify(_ bug: PlantedBug, _ path: String, _ checker: String) -> String {
        let with = program.run("run-scenario '\(path)' --plant \(bug.number)")
        let isSame =
            checker == "precondition"
            ? with.contains { $0.hasPrefix("crashed: a machine trapped") }
            : with.contains { $0.hasPrefix("\(path): as expected") }
        guard isSame else { return "not with the bug" }
        let without = program.run("run-scenario '\(path)'")
        let held = "NOT AS EXPECTED: expected violation \(checker), and it held"
        return without.contains(held) ? "yes" : "without the bug, too"
    }
}
