import ProgramKit
import SimNet

@preconcurrency import Glibc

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
        var reproduced: String
    }

    private let program: SelfExecutable
    private let bugs: [PlantedBug]

    /// Selects the bugs given with `--bugs`, or else all that name a search.
    init(_ arguments: inout Arguments) throws(UsageError) {
        var numbers: [Int] = []
        while let option = arguments.next() {
            guard option == "--bugs" else { throw .unknown(option) }
            numbers += try arguments.numbers(of: option, in: 1...9_999)
        }
        let chosen = try Plant.find(numbers)
        program = try SelfExecutable()
        bugs = numbers.isEmpty ? Plant.bugs.filter { !$0.explore.isEmpty } : chosen
    }

    /// Prints a table. Returns 0 if every bug was found and reproduced.
    func run() -> Int32 {
        var failures: [Int] = []
        print("<!-- table: searches -->")
        print("| No. | Bug | Search | Seen by | Actions | States | Seconds | Reproduced |")
        print("|---|---|---|---|---|---|---|---|")
        for bug in bugs {
            let searches =
                bug.explore.isEmpty
                ? ExploreConfiguration.named.map(\.name)
                : bug.explore.split(separator: " ").map(String.init)
            var finding: Finding?
            for search in searches where finding == nil { finding = find(for: bug, search) }
            guard let finding else {
                failures.append(bug.number)
                print("| \(bug.number) | \(bug.title) | | **nobody** | | | | |")
                continue
            }
            if finding.reproduced != "yes" { failures.append(bug.number) }
            print(
                "| \(bug.number) | \(bug.title) | \(finding.search) | \(finding.checker) "
                    + "| \(finding.length) | \(finding.states) | \(finding.seconds) "
                    + "| \(finding.reproduced) |")
        }
        print("<!-- end of table -->")
        print("\n\(bugs.count - failures.count) of \(bugs.count) bugs found and reproduced")
        guard failures.isEmpty else {
            print("failed: \(failures.map { "\($0)" }.joined(separator: ", "))")
            return 1
        }
        return 0
    }

    private func find(for bug: PlantedBug, _ search: String) -> Finding? {
        let path = "/tmp/parley-explore-\(getpid())-\(bug.number).scenario"
        defer { unlink(path) }
        let lines = program.run("explore \(search) --plant \(bug.number) --json --out '\(path)'")
        guard let line = lines.last(where: { $0.hasPrefix("{") }),
            let checker = SelfExecutable.field("checker", of: line)
        else { return nil }
        func field(_ name: String) -> String { SelfExecutable.field(name, of: line) ?? "" }
        return Finding(
            search: search, checker: checker, states: field("states"), length: field("length"),
            seconds: field("wall_seconds"), reproduced: verify(bug, path, checker))
    }

    /// Replays the counterexample. It must fail the same way with the bug, and pass without it.
    private func verify(_ bug: PlantedBug, _ path: String, _ checker: String) -> String {
        let withBug = program.run("run-scenario '\(path)' --plant \(bug.number)")
        let isSame =
            checker == "precondition"
            ? withBug.contains { $0.hasPrefix("crashed: a machine trapped") }
            : withBug.contains { $0.hasPrefix("\(path): as expected") }
        guard isSame else { return "not with the bug" }
        let withoutBug = program.run("run-scenario '\(path)'")
        let passedLine = "NOT AS EXPECTED: expected violation \(checker), and it held"
        return withoutBug.contains(passedLine) ? "yes" : "without the bug, too"
    }
}
