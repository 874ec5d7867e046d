import SimEngine

/// What the runs of a simulation covered, when none of them failed.
public struct SimulationResult: Equatable, Sendable, CustomStringConvertible {
    /// How many seeds were run.
    public internal(set) var seeds = 0
    /// The steps of all machines.
    public internal(set) var steps = 0
    /// How many requests the clients sent.
    public internal(set) var requests = 0
    /// How many of them were answered in time.
    public internal(set) var responses = 0
    /// How often each kind of fault took effect, by a name such as "crash" or "messageLost".
    public internal(set) var faults = SortedMap<String, Int>()
    /// Checks that passed only because they were never exercised, and signs of a broken machine.
    public internal(set) var warnings: [String] = []

    public var description: String {
        "\(seeds) seeds passed: \(steps) steps, \(faults.values.reduce(0, +)) faults, "
            + "\(responses) of \(requests) requests answered"
            + warnings.map { "\nwarning: \($0)" }.joined()
    }
}

/// A run in which a property failed, shrunk to the fewest faults that were found to break it.
public struct SimulationFailure: Error, CustomStringConvertible {
    public let seed: UInt64
    /// The name of the invariant or goal, or of a built-in check such as "determinism" or
    /// "linearizability".
    public let property: String
    /// When and how it failed.
    public let message: String
    /// The shrunk faults. Together with `background`, `duration` and `seed`, they repeat the run.
    public let script: [ScriptedFault]
    public let background: FaultKinds
    public let duration: Interval
    /// The shrunk requests of a linearizability failure; nil if the run has all drawn ones.
    public let requests: [ScriptedRequest]?
    /// One line for each step and fault of the shrunk run, up to the failure.
    public let trace: [String]
    /// The HTML report of the shrunk run; nil if none was written.
    public package(set) var reportPath: String?

    private let source: [String]
    private let drawnFaults: Int
    private let report: ReportData?
    /// The last faults and changes of labels before the lines that are shown in full.
    private let earlier: [String]
    private static let shownLines = 25

    init(
        _ violation: Violation, _ scenario: HostScenario, drawnFaults: Int, trace: [String],
        milestones: [Int], report: ReportData?
    ) {
        seed = scenario.seed
        property = violation.checker
        message = violation.message
        script = scenario.script ?? []
        background = scenario.background
        duration = scenario.faultDuration
        source = scenario.source
        requests = scenario.requests
        self.drawnFaults = drawnFaults
        self.trace = trace
        earlier = milestones.filter { $0 < trace.count - Self.shownLines }.suffix(12).map {
            trace[$0]
        }
        self.report = report
    }

    /// Renders the HTML report from the page's template.
    package func reportPage(template: [UInt8]) -> [UInt8]? {
        var report = report
        return report?.page(template: template)
    }

    public var description: String {
        var lines = ["Seed \(seed) violates \"\(property)\".", message]
        // A machine that is not deterministic fails without any fault.
        if property != BuiltInProperty.determinism {
            lines += ["", "Scenario, with \(script.count) of \(drawnFaults) faults left:"]
            lines += source.map { "    " + $0 }
        }
        if !earlier.isEmpty {
            lines += ["", "Earlier faults and labels:"] + earlier.map { "    " + $0 }
        }
        lines += ["", "End of the trace:"] + trace.suffix(Self.shownLines).map { "    " + $0 }
        lines += ["", "Replay: SIM_SEED=\(seed) swift test"]
        if let reportPath { lines.append("Report: \(reportPath)") }
        return lines.joined(separator: "\n")
    }
}
