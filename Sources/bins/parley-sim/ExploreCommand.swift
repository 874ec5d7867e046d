import Console
@preconcurrency import Glibc
import Protocols
import SimNet

let exploreUsage = """
    usage: parley-sim explore [--list]
           parley-sim explore NAME [--json] [--out FILE] [--memory MIB] [--plant N] [--start N]
                              [--liveness N] [--without CHECKER,...] [--no-symmetry] [bounds]
           parley-sim explore-matrix [--bugs 7,12]

    explore tries everything that can happen to a few members, breadth first, and writes the
    shortest way to what must never be as a scenario of steps, which run-scenario repeats. What
    it tries is bounded: --timeouts, --proposals, --duplicates, --drops, --crashes, --heartbeats
    and --snapshots say how often each may happen on one path; what goes beyond --term,
    --flight (messages in flight) or --depth is cut off and counted.

    Without NAME it lists the searches. --start N takes one of several beginnings alone. Every
    state is healed, and must then elect and serve; --liveness N heals one state of N (0: none).
    explore-matrix plants one bug after the other, in a build that carries them, lets the search
    that the bug's file names find it, and repeats what was found with the bug and without it.
    --json prints one JSON object and nothing else. --memory bounds the tables: 2048 MiB by default.
    """

/// Runs a search, or lists all searches with their bounds.
func explore(_ words: inout Arguments) throws(UsageError) -> Int32 {
    if let arguments = try ExploreArguments(&words) { return explore(arguments) }
    for configuration in ExploreConfiguration.named {
        print("\(configuration.name): \(summary(configuration))")
    }
    return 0
}

/// Runs a search, prints the result, and returns the exit code.
private func explore(_ arguments: ExploreArguments) -> Int32 {
    let configuration = arguments.configuration
    if !arguments.isTerse { print("\(configuration.name): \(summary(configuration))") }
    TrapGuard.arm()
    let begun = seconds()
    let line = StatusLine()
    var search = Explorer(configuration) { state, action in TrapGuard.note(state, action) }
    let result = search.run(trap: arguments.trapped) { counts in
        let speed = rate(UInt64(counts.states), seconds() - begun)
        line.show(
            "\(counts.states) states, level \(counts.depth), \(speed) a second, "
                + "\(counts.memory >> 20) MiB")
        return true
    }
    line.clear()
    let wall = max(seconds() - begun, 0.001)
    if !arguments.isTerse { tell(result, arguments, wall) }
    if let steps = result.steps {
        guard write(steps, of: result, arguments) else { return 2 }
    }
    if arguments.isTerse { print(jsonLine(result, arguments, wall)) }
    return exitCode(result)
}

private func tell(_ result: ExploreResult, _ arguments: ExploreArguments, _ wall: Double) {
    let configuration = arguments.configuration
    let counts = result.counts
    print(
        "\(result.ending.rawValue): \(counts.states) states, \(counts.transitions) transitions, "
            + "\(counts.depth) levels in \(decimal(wall)) s: "
            + "\(Int(Double(counts.states) / wall)) states a second")
    print(
        "  \(counts.members) states of single members, \(counts.messages) messages, "
            + "\(counts.steps) steps of machines, \(counts.memory >> 20) MiB")
    print(
        "  cut off: \(counts.cutByFlight) actions by the bound of "
            + "\(configuration.bounds.flight) messages in flight, \(counts.cutByTerm) by the "
            + "bound of term \(configuration.bounds.term)")
    let sample = configuration.livenessSample
    print(
        sample == 0
            ? "  liveness: not looked at"
            : "  liveness: \(counts.healed) states healed, "
                + (sample == 1
                    ? "all that were met" : "one of \(sample), by their fingerprints"))
    if let violation = result.violation {
        print("  checker: \(violation.checker)")
        print("  saw:     \(violation.message)")
        print("  the start, and the shortest way there, \(result.length) actions:")
        for line in result.story { print("    \(line)") }
        print("  again:   \(program) explore \(configuration.name)\(arguments.options)")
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
        _ = cannotWrite(arguments.path)
        return false
    }
    guard !arguments.isTerse else { return true }
    let plant = arguments.plant > 0 ? " --plant \(arguments.plant)" : ""
    print("  steps:   \(program) run-scenario \(arguments.path)\(plant)")
    // Replaying a trap would crash this process.
    guard result.violation?.checker != "precondition" else { return true }
    let run = StepsRun(steps)
    if let disappointment = run.disappointment { print("  BUT the steps show: \(disappointment)") }
    return true
}

private func exitCode(_ result: ExploreResult) -> Int32 {
    switch result.ending {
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
        + ", terms to \(bounds.term), \(bounds.flight) messages in flight, depth \(bounds.depth)"
        + budgets.filter { $0.1 > 0 }.map { ", \($0.0) \($0.1)" }.joined()
        + (configuration.isSymmetric ? "" : ", no symmetry")
}

private func jsonLine(
    _ result: ExploreResult, _ arguments: ExploreArguments, _ wall: Double
) -> String {
    let (counts, configuration) = (result.counts, arguments.configuration)
    var fields: JSONFields = [
        "name": configuration.name, "ending": result.ending.rawValue, "states": counts.states,
        "transitions": counts.transitions, "depth": counts.depth,
        "cut_by_flight": counts.cutByFlight, "cut_by_term": counts.cutByTerm,
        "healed": counts.healed, "liveness_sample": configuration.livenessSample,
        "memory_bytes": counts.memory, "wall_seconds": JSONLiteral(decimal(wall)),
        "states_per_second": Int(Double(counts.states) / wall),
    ]
    if arguments.plant > 0 { fields += ["plant": arguments.plant] }
    if let violation = result.violation {
        fields += ["checker": violation.checker, "length": result.length, "file": arguments.path]
    }
    return fields.line
}
