import ProgramKit
import Protocols
import SimNet

/// The path that this program was invoked with, quoted for the shell, for use in printed commands.
let program = shellQuoted(CommandLine.arguments[0])

func shellQuoted(_ word: String) -> String {
    let isSafe = word.allSatisfy {
        $0.isASCII && ($0.isLetter || $0.isNumber || "/._-+,".contains($0))
    }
    return isSafe ? word : "'\(word.replacing("'", with: #"'\''"#))'"
}

/// The command that replays a seed with a trace.
func replayCommand(_ seed: UInt64, _ settings: RunSettings) -> String {
    "\(program) replay \(seed)\(settings.options) --trace -"
}

func printFailure(_ run: RunResult) {
    print("seed \(run.seed) failed after \(decimal(run.simulated)) simulated seconds")
    printViolation(run.verdict.checker, run.verdict.failureMessage)
    if !run.options.subjects.isEmpty { print("  subject: \(joinedNames(run.options.subjects))") }
    print("  options: \(run.options)")
    print("  commit:  \(buildCommit)")
}

func printViolation(_ checker: String, _ message: String) {
    if let promise = Promises.sentence(of: checker) { print("  promise: \(promise)") }
    let text = ReadableText.of(message)
    // A stall lists all remaining work, nodes and clients.
    let parts = FailureExcerpt.stallPeriod(in: text) == nil ? [] : text.split(separator: "; ")
    print("  saw:     \(parts.first.map(String.init) ?? text)")
    for part in parts.dropFirst() { print("           \(Trace.readable(String(part)))") }
    if let (actual, expected) = FailureExcerpt.difference(in: message) {
        print("  it was:  \(actual)")
        print("  and not: \(expected)")
    }
    print("  checker: \(checker)")
}

/// Prints the events that concern the failure of a seed, and the commands that replay it.
func explain(_ run: RunResult, _ settings: RunSettings) {
    let replay = replayCommand(run.seed, settings)
    if settings.mix == .clusters {
        explain(run, byRepeating: settings.clusters(run.seed), replay: replay)
    } else {
        explain(run, byRepeating: settings.world(run.seed), replay: replay)
    }
}

func printShrinkCommand(_ seed: UInt64, _ settings: RunSettings) {
    if settings.isShrinkable {
        print("To reduce it to a minimal failing run:")
        print("  \(program) shrink \(seed)\(settings.options)")
    }
    print("The options and the trace are explained in docs/Simulation.md#read-a-failure.")
}

/// Prints how many seeds passed or failed, and explains the first failure.
func printOutcome(_ batch: BatchResult, wall: Double, _ settings: RunSettings) {
    let seeds = "\(batch.seeds) seed\(batch.seeds == 1 ? "" : "s")"
    guard let first = batch.failures.first else {
        print("\(seeds) passed in \(duration(wall))")
        return
    }
    print(
        "\n\(batch.failures.count) of \(seeds) failed in \(duration(wall)). The first is seed \(first.seed)."
    )
    explain(first, settings)
    printShrinkCommand(first.seed, settings)
}

/// Formats wall-clock time, such as "0.4 s", "75 s" or "12 minutes".
func duration(_ seconds: Double) -> String {
    switch seconds {
    case ..<10: "\(decimal(.milliseconds(max(1, Int64(seconds * 10)) * 100)).dropLast(2)) s"
    case ..<180: "\(Int(seconds)) s"
    default: "\(Int(seconds / 60)) minutes"
    }
}

extension Verdict {
    /// The checker that failed, or empty if the run passed.
    var checker: String {
        switch self {
        case .held: ""
        case .violated(let violation): violation.checker
        case .stuck: "liveness"
        }
    }

    var failureMessage: String {
        switch self {
        case .held: ""
        case .violated(let violation): violation.message
        case .stuck(let reason): reason
        }
    }
}

/// The exit code for a set of runs. A safety violation (1) takes precedence over a liveness failure
/// (3).
func exitCode(_ runs: [RunResult]) -> Int32 {
    var code: Int32 = 0
    for run in runs {
        switch run.verdict {
        case .held: break
        case .violated: return 1
        case .stuck: code = 3
        }
    }
    return code
}

/// How often each fault, checker, mark and kind of message was hit.
private func counts(_ statistics: Statistics) -> [(kind: String, counts: [(String, UInt64)])] {
    [
        ("faults", Fault.allCases.map { ("\($0)", statistics.faults[Int($0.rawValue)]) }),
        ("checkers", statistics.checkers.map { ($0.name, $0.count) }),
        ("marks", Mark.allCases.map { ("\($0)", statistics.marks[Int($0.rawValue)]) }),
        ("requests", statistics.requests.map { ($0.name, $0.count) }),
        ("responses", statistics.responses.map { ($0.name, $0.count) }),
        ("errors", statistics.errors.map { ($0.name, $0.count) }),
        ("inputs", statistics.nodeEvents.map { ($0.name, $0.count) }),
    ]
}

/// The output of `--json`.
func jsonLine(_ batch: BatchResult, wall: Double, settings: RunSettings) -> String {
    let statistics = batch.statistics
    let simulated = Interval(nanoseconds: batch.simulatedNanoseconds)
    var fields: JSONFields = [
        "seeds": batch.seeds, "failed": batch.failures.count, "events": statistics.events,
        "simulated_seconds": JSONLiteral(decimal(simulated)),
        "wall_seconds": JSONLiteral(decimal(wall)),
        "events_per_second": rate(statistics.events, wall), "digest": hex(batch.digest.value),
        "mix": settings.mix.rawValue, "undecided_histories": statistics.undecidedHistories,
        "commands": statistics.commands,
    ]
    if let first = batch.failures.first {
        fields += ["first_failed_seed": first.seed, "checker": first.verdict.checker]
    }
    for (kind, counts) in counts(statistics) { fields += [kind: JSONFields(counts)] }
    fields += ["unhit": JSONFields(unhit(batch, settings))]
    return fields.line
}

private func column(_ text: String) -> String {
    String(repeating: " ", count: max(2, 14 - text.count)) + text
}

/// The output of `--stats`.
func printStatistics(_ batch: BatchResult, wall: Double) {
    print("events: \(batch.statistics.events), \(rate(batch.statistics.events, wall)) per second")
    print("commands: \(batch.statistics.commands)")
    print("digest: \(hex(batch.digest.value))")
    print("undecided histories: \(batch.statistics.undecidedHistories)")
    printSubjects(batch.subjects)
    print("mechanisms:\n" + column("on") + column("acted in") + column("of seeds"))
    for row in batch.statistics.mechanisms {
        let cells = ["\(row.on * 100 / max(row.applies, 1))%", "\(row.acted)", "\(row.applies)"]
        print(cells.map(column).joined() + "  \(row.name)")
    }
    for (all, seeds) in zip(counts(batch.statistics), counts(batch.seedCounts)) {
        print(
            "\(all.kind):"
                + (seeds.counts.isEmpty ? "" : "\n" + column("times") + column("in seeds")))
        for (index, (name, count)) in all.counts.enumerated() {
            let reason =
                count == 0
                ? MessageCounts.exemption(of: name, in: all.kind, isFederated: false) : nil
            let cells = [count] + (seeds.counts.isEmpty ? [] : [seeds.counts[index].1])
            print(
                cells.map { column("\($0)") }.joined() + "  \(name)"
                    + (reason.map { " (\($0))" } ?? ""))
        }
    }
}

private func printSubjects(_ coverage: SubjectCoverage) {
    print(
        "subjects:\n" + column("seeds") + column("events each")
            + "  and the seeds that reach each fact")
    for row in coverage.rows where row.seeds > 0 {
        let facts = zip(row.subject.facts, row.reached).map { "\($0) \($1)" }
        let cells = ["\(row.seeds)", "\(row.events / UInt64(row.seeds))"]
        print(cells.map(column).joined() + "  \(row.subject.name): \(joinedNames(facts))")
    }
}

/// The faults, checkers, marks and kinds of messages that no seed hit, except for messages that
/// none can. Federation counts only with `--mix clusters`, since a single cluster cannot reach it.
func unhit(_ batch: BatchResult, _ settings: RunSettings) -> [(name: String, missing: [String])] {
    let federation = Mark.clusterFailed.rawValue...Mark.federationRejoined.rawValue
    let names = Mark.allCases.filter { federation.contains($0.rawValue) }.map { "\($0)" }
    return batch.statistics.unhit.map { kind in
        let isFederated = settings.mix == .clusters
        let missing = kind.missing.filter { name in
            guard kind.name != "marks" else { return isFederated || !names.contains(name) }
            return MessageCounts.exemption(of: name, in: kind.name, isFederated: isFederated) == nil
        }
        return (kind.name, missing)
    }
}

func printUnhit(_ batch: BatchResult, _ settings: RunSettings) {
    for kind in unhit(batch, settings) where !kind.missing.isEmpty {
        print("\(kind.name) that no seed hit: \(kind.missing.joined(separator: ", "))")
    }
}

/// Events per second.
func rate(_ events: UInt64, _ wall: Double) -> Int64 { Int64(Double(events) / max(wall, 1e-6)) }

/// Formats seconds with three decimals.
func decimal(_ seconds: Double) -> String {
    decimal(Interval(nanoseconds: Int64(seconds * 1e9)))
}

/// Formats an interval as seconds with three decimals.
func decimal(_ interval: Interval) -> String {
    let milliseconds = interval.milliseconds
    let fraction = String(milliseconds % 1_000)
    return "\(milliseconds / 1_000)." + String(repeating: "0", count: 3 - fraction.count) + fraction
}

/// Formats a value as 16 hexadecimal digits.
func hex(_ value: UInt64) -> String { String(hex: value, width: 16) }
