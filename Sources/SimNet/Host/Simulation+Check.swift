import SimCore

extension Simulation {
    /// Runs the seeds in order, and throws the first failure after shrinking it.
    ///
    /// Unlike `run`, it reads no environment variable, prints nothing and writes no report.
    @discardableResult
    public func check(seeds: some Sequence<UInt64>) throws(SimulationFailure) -> SimulationResult {
        var result = SimulationResult()
        var statistics = Statistics()
        var exercised = Array(repeating: 0, count: invariants.count)
        var checkedResponses = 0
        for seed in seeds {
            let scenario = HostScenario(self, seed: seed)
            // The check more than doubles the cost of a run.
            let checksDeterminism = result.seeds < 16 || result.seeds % 64 == 0
            var run = HostRun(self, scenario, checksDeterminism: checksDeterminism)
            run.run()
            if let violation = run.violation { throw explain(violation, of: run, scenario) }
            result.seeds += 1
            result.requests += run.calls.count
            result.responses += run.calls.count { $0.response != nil }
            statistics.add(run.environment.statistics)
            for index in exercised.indices { exercised[index] += run.exercised[index] }
            checkedResponses += run.checkedResponses
        }
        if result.seeds == 0 { result.warnings.append("No seed was run.") }
        result.steps = Int(statistics.events)
        for (fault, count) in zip(Fault.allCases, statistics.faults)
        where count > 0 && !fault.isConsequence {
            result.faults["\(fault)"] = Int(count)
        }
        for (invariant, count) in zip(invariants, exercised) where count == 0 {
            result.warnings.append(
                "The invariant \"\(invariant.name)\" was never exercised: its premise never held.")
        }
        if model != nil, checkedResponses == 0 {
            result.warnings.append("Linearizability was never exercised: no response was checked.")
        } else if clients != nil, result.responses == 0 {
            result.warnings.append("No request was ever answered.")
        }
        for fault in scriptedFaults ?? [] where fault.planned.at >= faultDuration {
            result.warnings.append(
                "\(fault) never strikes: the faults end at \(faultDuration.text).")
        }
        return result
    }

    /// Shrinks a failed run, and repeats it for its trace and report.
    private func explain(_ violation: Violation, of failed: HostRun<M>, _ scenario: HostScenario)
        -> SimulationFailure
    {
        var violation = violation
        var shrinker = HostShrinker(
            simulation: self, property: violation.checker, best: scenario,
            failsAt: Interval(nanoseconds: failed.environment.now))
        // Shrinking relies on determinism, and an undecided history is too slow to repeat often.
        if ![BuiltInProperty.determinism, BuiltInProperty.undecided].contains(violation.checker) {
            // Until nothing changes, so that the printed scenario does not shrink further.
            var before: HostScenario
            repeat {
                before = shrinker.best
                shrinker.shrink()
            } while shrinker.best != before
        }
        var run = failed
        // A machine that is not deterministic may need several attempts to fail again.
        for _ in 0..<8 {
            run = HostRun(self, shrinker.best, checksDeterminism: true, records: true)
            run.run()
            if run.violation != nil { break }
        }
        if let repeated = run.violation {
            violation = repeated
        } else if violation.checker != BuiltInProperty.determinism {
            violation = Violation(
                BuiltInProperty.determinism,
                "\"\(violation.checker)\" failed, but held when the run was repeated. Look for "
                    + "state that outlives a run. The failure was: \(violation.message)")
        }
        return SimulationFailure(
            violation, shrinker.best, drawnFaults: scenario.plan.faults.count,
            trace: run.log?.lines ?? [], milestones: run.log?.milestones ?? [],
            report: run.report(violation, shrinker.best))
    }
}

extension HostRun {
    /// The data for the HTML report; nil if the run was not recorded.
    fileprivate func report(_ violation: Violation, _ scenario: HostScenario) -> ReportData? {
        guard let log else { return nil }
        var statistics = environment.statistics
        statistics.checkers = zip(simulation.invariants, exercised).map {
            Statistics.Count(name: $0.name, count: UInt64($1))
        }
        var data = ReportData(
            log.timeline, seed: scenario.seed, end: environment.now, verdict: .violated(violation),
            statistics: statistics)
        data.operations = log.operations
        data.clients = clients.map { _ in "" }
        data.command = "SIM_SEED=\(scenario.seed) swift test"
        data.options = scenario.source.joined(separator: " ")
        return data
    }
}

extension HostScenario {
    /// The lines of Swift that repeat this scenario.
    var source: [String] {
        let faults = (script ?? []).map { "    \($0)," }
        let end = background.isEmpty ? "])" : "], background: \(background))"
        return (faults.isEmpty ? [".script([" + end] : [".script(["] + faults + [end])
            + [".duration(\(faultDuration.literal))", ".run(seed: \(seed))"]
    }
}

/// Searches for the smallest scenario in which the same property fails.
private struct HostShrinker<M: HostMachine>: PlanShrinker {
    let simulation: Simulation<M>
    let property: String
    var best: HostScenario
    var failsAt: Interval
    var pass = ""
    var runs = 0
    var steps: UInt64 = 0

    var hasRunsLeft: Bool { runs < 1_000 && steps < 2_000_000 }

    mutating func shrink() {
        cutTime()
        var before: HostScenario
        repeat {
            before = best
            for (kind, _) in FaultKinds.named {
                var candidate = best
                candidate.background.remove(kind)
                _ = tryCandidate(candidate)
            }
            shrinkFaults()
            cutTime()
            closeGaps()
        } while best != before
        simplifyFaults()
        shrinkFaults()
    }

    mutating func tryCandidate(_ candidate: HostScenario) -> Bool {
        guard hasRunsLeft, candidate != best, candidate.script != nil else { return false }
        var run = HostRun(simulation, candidate)
        run.run()
        runs += 1
        steps += run.environment.statistics.events
        guard run.violation?.checker == property else { return false }
        (best, failsAt) = (candidate, Interval(nanoseconds: run.environment.now))
        return true
    }
}
