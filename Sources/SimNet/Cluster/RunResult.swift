/// The input and the outcome of one run.
public struct RunResult: Equatable, Sendable {
    public var seed: UInt64
    public var options: Options
    public var verdict: Verdict
    /// Virtual time at the end.
    public var simulated: Interval
    /// The rolling fingerprint of all events and effects.
    public var digest: UInt64
    /// Counts of steps, faults, marks and comparisons.
    public var statistics: Statistics
    /// Empty unless the world recorded pairs.
    package var pairs = PairCoverage()

    package init(
        seed: UInt64, options: Options, verdict: Verdict, simulated: Interval, digest: UInt64,
        statistics: Statistics
    ) {
        self.seed = seed
        self.options = options
        self.verdict = verdict
        self.simulated = simulated
        self.digest = digest
        self.statistics = statistics
    }
}

/// The outcome of many runs.
public struct BatchResult: Sendable {
    /// How many seeds were run.
    public var seeds = 0
    /// The failed runs, in order of seed.
    public var failures: [RunResult] = []
    /// Virtual time of all runs together, in nanoseconds.
    public var simulatedNanoseconds: Int64 = 0
    /// The fingerprints of all runs, combined in order of seed.
    public var digest = Digest()
    /// The sum of all runs' statistics.
    public var statistics = Statistics()
    /// Like `statistics`, but its faults, marks and checkers count each run at most once.
    package var seedCounts = Statistics()
    package var pairs = PairCoverage()
    package var subjects = SubjectCoverage()

    public init() {}

    /// Adds one run; runs must be added in order of seed.
    public mutating func add(_ run: RunResult) {
        seeds += 1
        simulatedNanoseconds += run.simulated.nanoseconds
        digest.combine(run.digest)
        statistics.add(run.statistics)
        var hits = Statistics()
        hits.faults = run.statistics.faults.map { min($0, 1) }
        hits.marks = run.statistics.marks.map { min($0, 1) }
        hits.checkers = run.statistics.checkers.map {
            .init(name: $0.name, count: min($0.count, 1))
        }
        seedCounts.add(hits)
        pairs.add(run.pairs)
        subjects.add(run)
        if run.verdict != .held { failures.append(run) }
    }
}
