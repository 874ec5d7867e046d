import ProgramKit
import SimNet

@preconcurrency import Glibc

// `parley-sim explore`: runs a bounded search, prints the result and writes any counterexample.

let exploreUsage = """
    usage: parley-sim explore [--list]
           parley-sim explore NAME [--json] [--out FILE] [--memory MIB] [--plant N] [--start N]
                              [--liveness N] [--without CHECKER,...] [--no-symmetry] [bounds]
           parley-sim explore-matrix [--bugs 7,12]

    explore searches all event orders of a few members, breadth first, and writes the shortest
    path to a violation as a step-by-step scenario, which run-scenario replays. The search
    is bounded: --timeouts, --proposals, --duplicates, --drops, --crashes, --heartbeats
    and --snapshots limit how often each event may occur on one path. Paths that exceed --term,
    --flight (messages in flight) or --depth are pruned and counted.

    Without NAME, lists the searches. --start N uses only the Nth initial state. From every state,
    the cluster must recover once faults stop; --liveness N checks one state in N (0: none).
    explore-matrix needs a build with planted bugs. It enables each in turn, runs the search
    named in the bug's file, and replays the counterexample with and without the bug.
    --json prints only one JSON object. --memory limits the state tables (default 2048 MiB).
    """

/// Runs a search, or lists all searches with their bounds.
func explore(_ commandLine: inout Arguments) throws(UsageError) -> Int32 {
    if let arguments = try ExploreArguments(&commandLine) { return explore(arguments) }
    for configuration in ExploreConfiguration.named {
        print("\(configuration.name): \(summary(configuration))")
    }
    return 0
}

/// Runs a search, prints the result, and returns the exit code.
private func explore(_ arguments: ExploreArguments) -> Int32 {
    let configuration = arguments.configuration
    if !arguments.json { print("\(configuration.name): \(summary(configuration))") }
    TrapGuard.install()
    let start = seconds()
    let statusLine = StatusLine()
    var search = Explorer(configuration) { state, action in TrapGuard.recordStep(state, action) }
    let result = search.run(trap: arguments.trapped) { counts in
        let speed = rate(UInt64(counts.states), seconds() - start)
        statusLine.show(
            "\(counts.states) states, level \(counts.depth), \(speed) per second, "
                + "\(counts.memory >> 20) MiB")
        return true
    }
    statusLine.clear()
    let wall = max(seconds() - start, 0.001)
    if !arguments.json { printResult(result, arguments, wall) }
    if let steps = result.steps {
        guard write(steps, of: result, arguments) else { return 2 }
    }
    if arguments.json { print(jsonLine(result, arguments, wall)) }
    return exitCode(result)
}

private func printResult(_ result: ExploreResult, _ arguments: ExploreArguments, _ wall: Double) {
    let configuration = arguments.configuration
    let counts = result.counts
    print(
        "\(result.stopReason.rawValue): \(counts.states) states, \(counts.transitions) transitions, "
            + "\(counts.depth) levels in \(decimal(wall)) s: "
            + "\(Int(Double(counts.states) / wall)) states per second")
    print(
        "  \(counts.members) states of single members, \(counts.messages) messages, "
            + "\(counts.steps) steps of machines, \(counts.memory >> 20) MiB")
    print(
        "  pruned: \(counts.prunedByInFlight) actions by the bound of "
            + "\(configuration.bounds.inFlight) messages in flight, \(counts.prunedByTerm) by the "
            + "bound of term \(configuration.bounds.term)")
    let sample = configuration.livenessSample
    print(
        sample == 0
            ? "  liveness: not checked"
            : "  liveness: \(counts.livenessChecks) states checked, "
                + (sample == 1
                    ? "all that were reached" : "one in \(sample), by fingerprint"))
    if let violation = result.violation {
        print("  checker: \(violation.checker)")
        print("  saw:     \(violation.message)")
        print("  the initial state and the shortest path, \(result.length) actions:")
        for line in result.story { print("    \(line)") }
        print("  rerun:   \(program) explore \(configuration.name)\(arguments.options)")
    }
}

/// Writes the counterexample and, unless `--json` is given, warns if replaying it gives a different
/// result. Returns false if the file cannot be written.
private func write(
    _ steps: Steps, of result: ExploreResult, _ arguments: ExploreArguments
) -> Bool {
    var steps = steps
    steps.comments = [
        "\(result.violation?.checker ?? ""): \(result.violation?.message ?? "")",
        "from: parley-sim explore \(arguments.configuration.name)\(arguments.options)",
    ]
    guard Files.write(steps.text, to: arguments.path) else {
        _ = reportWriteFailure(arguments.path)
        return false
    }
    guard !arguments.json else { return true }
    let plant = arguments.plant > 0 ? " --plant \(arguments.plant)" : ""
    print("  steps:   \(program) run-scenario \(arguments.path)\(plant)")
    // Replaying a trap would crash this process.
    guard result.violation?.checker != "precondition" else { return true }
    let run = StepsRun(steps)
    if let unmetExpectation = run.unmetExpectation {
        print("  BUT replaying the steps gives: \(unmetExpectation)")
    }
    return true
}

private func exitCode(_ result: ExploreResult) -> Int32 {
    switch result.stopReason {
    case .complete, .deepest: return 0
    case .memory, .stopped: return 5
    case .violated: break
    }
    switch result.violation?.checker {
    case ExploreChecker.liveness.rawValue: return 3
    case "precondition": return 4
    default: return 1
    }
}

private func summary(_ configuration: ExploreConfiguration) -> String {
    let bounds = configuration.bounds
    let budgets = ExploreArguments.budgets.map { ($0.name, bounds[keyPath: $0.bound]) }
    return "\(configuration.members) members, \(configuration.starts.count) start"
        + (configuration.starts.count == 1 ? "" : "s")
        + ", terms to \(bounds.term), \(bounds.inFlight) messages in flight, depth \(bounds.depth)"
        + budgets.filter { $0.1 > 0 }.map { ", \($0.0) \($0.1)" }.joined()
        + (configuration.isSymmetric ? "" : ", no symmetry")
}

private func jsonLine(
    _ result: ExploreResult, _ arguments: ExploreArguments, _ wall: Double
) -> String {
    let counts = result.counts
    let configuration = arguments.configuration
    var fields: JSONFields = [
        "name": configuration.name, "ending": result.stopReason.rawValue, "states": counts.states,
        "transitions": counts.transitions, "depth": counts.depth,
        "cut_by_flight": counts.prunedByInFlight, "cut_by_term": counts.prunedByTerm,
        "healed": counts.livenessChecks, "liveness_sample": configuration.livenessSample,
        "memory_bytes": counts.memory, "wall_seconds": JSONLiteral(decimal(wall)),
        "states_per_second": Int(Double(counts.states) / wall),
    ]
    if arguments.plant > 0 { fields += ["plant": arguments.plant] }
    if let violation = result.violation {
        fields += ["checker": violation.checker, "length": result.length, "file": arguments.path]
    }
    return fields.line
}
