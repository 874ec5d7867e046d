/// Makes a run as small as possible while it still has its property: the same checker fires, the
/// run is stuck, the program crashes, or the scenario's other expectations come true.
///
/// ## Overview
/// The shrinker removes faults by delta debugging (Zeller, Hildebrandt, "Simplifying and isolating
/// failure-inducing input", 2002). Then it resets options to their defaults, removes nodes and
/// clients, and cuts operations and time. One pass may enable another, so they repeat until none
/// makes progress.
///
/// Then it replaces the drawn clients by the requests that they send, and removes those like faults.
/// So the result stays the same test when a workload changes.
///
/// Each candidate runs with a few seeds, because every removal shifts the timing a little, and a
/// bug that needs a certain moment could be missed with one seed. If the result is still long and
/// runs are left, the shrinker repeats its passes with more seeds.
///
/// ## Function
/// The shrinker chooses the candidates and decides which one to keep. A closure runs them, one
/// after the other or several at once, in this process or in others. Equal scenarios, limits and
/// trials give equal results, whatever the number of processes.
public struct Shrinker {
    /// The progress so far.
    public struct Progress: Equatable, Sendable {
        /// The name of the current pass.
        public var pass: String
        /// Runs made so far.
        public var runs: Int
        /// The number of planned faults in the smallest scenario so far.
        public var strikes: Int
        /// The lines of the smallest scenario so far, without comments.
        public var lines: Int
    }

    /// Runs the candidates in order. Returns their trials up to the first wanted one, or all of
    /// them if there is none.
    public typealias Tries = (_ candidates: [Scenario], _ isWanted: (Trial) -> Bool) -> [Trial]

    /// The smallest scenario so far that has the property.
    public internal(set) var best: Scenario
    /// The property to keep: a checker's name, `liveness`, `trap`, or the expectations.
    public let property: String
    /// Runs made so far.
    public internal(set) var runs = 0
    /// The total number of node steps in these runs.
    public internal(set) var events: UInt64 = 0
    /// The maximum number of runs.
    public let limit: Int
    /// How many seeds to try for each candidate.
    public internal(set) var tries: Int

    /// Runs `Scenario.transcribe`. Without it, the drawn clients stay.
    package var transcribe: ((Scenario) -> [PlannedFault])?

    let tryAll: Tries
    let report: (Progress) -> Void
    let keepsTrap: Bool
    package var pass = ""
    /// The virtual time at which the best scenario shows the property.
    package var failsAt: Interval

    /// A result of at most this many lines is not shrunk with more seeds.
    static let shortEnough = 10
    /// How many seeds to try for each large reduction, in the first and in the second round.
    static let seedsPerRound = [12, 48]
    /// The maximum number of seeds to try for each small step.
    static let maxSeeds = 12

    /// Returns nil if there is no property to keep, because the run holds and no other expectation
    /// comes true.
    public init?(
        _ scenario: Scenario, limit: Int = 5_000, tries: Int = 4, trying tryAll: @escaping Tries,
        report: @escaping (Progress) -> Void = { _ in }
    ) {
        self.limit = limit
        self.tries = tries
        self.tryAll = tryAll
        self.report = report
        guard let trial = tryAll([scenario], { _ in true }).first else { return nil }
        best = scenario
        failsAt = trial.at
        keepsTrap = trial.ending == .trapped
        switch trial.ending {
        case .trapped:
            // A process that crashed cannot report when it failed.
            best.expectations = []
            failsAt = best.options.duration + best.options.stallPeriod
            property = "trap"
        case _ where trial.isAsExpected && scenario.expectations.contains { $0 != .held }:
            property = scenario.expectations.map(\.text).joined(separator: ", ")
        case .held: return nil
        case .violated(let checker):
            best.expectations = [.violation(checker)]
            property = checker
        case .stuck:
            best.expectations = [.stuck]
            property = "liveness"
        }
    }

    /// Shrinks until nothing more can be removed, or until the limit of runs is reached.
    ///
    /// The result does not expect the failure, so it is a test that passes once the bug is fixed.
    public mutating func run() -> Scenario {
        cutTime()
        shrinkFaults()
        // Explicit requests are easier to remove once there are few, and few options that affect them.
        resetOptions()
        dropNodes()
        dropClients()
        cutTime()
        let isExplicit = makeClientsExplicit()
        runPasses()
        if !isExplicit, makeClientsExplicit() { runPasses() }
        // A long run has many chances to fail, so a shorter one needs more seeds.
        for seeds in Shrinker.seedsPerRound where best.length > Shrinker.shortEnough {
            while best.length > Shrinker.shortEnough, tryLargeReductions(seeds) { runPasses() }
            let usual = tries
            tries = min(seeds, Shrinker.maxSeeds)
            runPasses()
            tries = usual
        }
        if makeClientsExplicit() { runPasses() }
        simplifyFaults()
        shrinkFaults()
        var test = best
        test.expectations.removeAll { $0 == best.expectedVerdict }
        return test
    }

    private mutating func runPasses() {
        var before: Scenario
        repeat {
            before = best
            shrinkFaults()
            resetOptions()
            dropNodes()
            dropClients()
            simplifyOrders()
            cutTime()
            closeGaps()
        } while best != before && runs < limit
    }

    /// Tries large reductions, with many seeds; true if a candidate was kept.
    private mutating func tryLargeReductions(_ seeds: Int) -> Bool {
        pass = "leaps"
        let usual = tries
        tries = seeds
        defer { tries = usual }
        for candidate in largeReductions where runs < limit {
            if tryCandidate(candidate) { return true }
        }
        return false
    }

    // MARK: Trying

    /// Runs a candidate with a few seeds, and keeps it if it still has the property.
    package mutating func tryCandidate(_ candidate: Scenario) -> Bool {
        guard candidate != best, runs < limit else { return false }
        let candidates = (0..<min(tries, limit - runs)).map { attempt in
            var candidate = candidate
            candidate.seed = best.seed &+ UInt64(attempt)
            return candidate
        }
        let wanted = { [keepsTrap] (trial: Trial) in
            keepsTrap ? trial.ending == .trapped : trial.isAsExpected
        }
        let trials = tryAll(candidates, wanted)
        runs += trials.count
        for trial in trials { events += trial.events }
        defer {
            report(
                Progress(
                    pass: pass, runs: runs, strikes: best.plan.faults.count, lines: best.length))
        }
        guard let last = trials.last, wanted(last) else { return false }
        best = candidates[trials.count - 1]
        if !keepsTrap { failsAt = last.at }
        return true
    }
}

extension Scenario {
    /// Lines without comments.
    public var length: Int { lines.count - comments.count }
}
