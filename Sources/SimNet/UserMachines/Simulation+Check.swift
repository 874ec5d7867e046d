import SimEngine

// Runs the seeds of a simulation without I/O, and shrinks the first failure to a small scenario.
extension Simulation {
    /// Runs the seeds in order, and throws the first failure after shrinking it.
    ///
    /// Unlike `run`, it reads no environment variable, prints nothing and writes no report.
    @discardableResult
    public func check(seeds: some Sequence<UInt64>) throws(SimulationFailure) -> SimulationResult {
        try check(seeds: seeds, batchSize: 1) { _, run in run(0) }
    }

    /// Gives the same result for any `batchSize`. `execute` must call `run` once with each index of
    /// its seeds, and may do so concurrently.
    package func check(
        seeds: some Sequence<UInt64>, batchSize: Int,
        execute: (_ seeds: [UInt64], _ run: (_ index: Int) -> Void) -> Void
    ) throws(SimulationFailure) -> SimulationResult {
        var coverage = Coverage(self)
        var remaining = seeds.makeIterator()
        while true {
            var batch: [UInt64] = []
            while batch.count < batchSize, let seed = remaining.next() { batch.append(seed) }
            if batch.isEmpty { return coverage.result(of: self) }
            var outcomes = [Outcome?](repeating: nil, count: batch.count)
            outcomes.withUnsafeMutableBufferPointer { buffer in
                execute(batch) { [batch, buffer, first = coverage.seeds] index in
                    buffer[index] = outcome(of: batch[index], position: first + index)
                }
            }
            for case (let seed, let outcome?) in zip(batch, outcomes) {
                coverage.add(outcome.coverage)
                guard let violation = outcome.violation else { continue }
                var failure: SimulationFailure?
                execute([seed]) { _ in
                    failure = explain(violation, at: outcome.end, outcome.scenario)
                }
                if let failure { throw failure }
            }
        }
    }

    private typealias Outcome = (
        scenario: HostScenario, coverage: Coverage, violation: Violation?, end: Interval
    )

    private func outcome(of seed: UInt64, position: Int) -> Outcome {
        // The check more than doubles the cost of a run.
        let checksDeterminism = position < 16 || position % 64 == 0
        let scenario = HostScenario(self, seed: seed)
        var run = HostRun(self, scenario, checksDeterminism: checksDeterminism)
        run.run()
        // A goal may need more requests than fit into a short run that the user has not asked for.
        if let goal = goals.first(where: { $0.name == run.violation?.checker }), !clients.isEmpty,
            faultDuration == nil, scenario.faultDuration < HostScenario.longestDrawnDuration
        {
            var long = duration(HostScenario.longestDrawnDuration)
                .outcome(of: seed, position: position)
            long.coverage.missedGoal = "Seed \(seed) reaches \"\(goal.name)\" only in a long run."
            return long
        }
        return (scenario, run.coverage, run.violation, Interval(nanoseconds: run.environment.now))
    }

    /// Shrinks a failed run, and repeats it for its trace and report.
    private func explain(_ violation: Violation, at time: Interval, _ scenario: HostScenario)
        -> SimulationFailure
    {
        var violation = violation
        var shrinker = HostShrinker(
            simulation: self, property: violation.checker, best: scenario, failsAt: time)
        // Shrinking relies on determinism, and an undecided history is too slow to repeat often.
        if ![BuiltInProperty.determinism, BuiltInProperty.undecided].contains(violation.checker) {
            // Until nothing changes, so that the printed scenario does not shrink further.
            var before: HostScenario
            repeat {
                before = shrinker.best
                shrinker.shrink()
            } while shrinker.best != before
        }
        // Not for other properties: without its requests, a correct machine may miss a goal too.
        if violation.checker == BuiltInProperty.linearizability { shrinker.shrinkRequests() }
        let fresh = HostRun(self, shrinker.best, checksDeterminism: true, records: true)
        var run = fresh
        // A machine that is not deterministic may need several attempts to fail again.
        for _ in 0..<8 where run.violation == nil {
            run = fresh
            run.run()
        }
        if let badResponse = run.findBadResponse() {
            run = fresh
            run.badResponse = badResponse
            run.run()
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
    /// The first response that is not linearizable, and why; nil if the run failed otherwise.
    fileprivate func findBadResponse() -> (call: Int, violation: Violation)? {
        guard violation?.checker == BuiltInProperty.linearizability, let log,
            let model = simulation.models.first(where: { $0.check(calls) == .impossible })
        else { return nil }
        let conflict = model.conflict(calls)
        let call = calls[conflict.call]
        var lines = [
            "No order of the requests explains client \(call.client), operation \(call.number): "
                + "\(hosts[call.host].id) answered \(RunLog.text(call.request)) with "
                + "\(log.operations[conflict.call].result)."
        ]
        if !conflict.legal.isEmpty {
            let legal = conflict.legal.prefix(8).map { RunLog.text($0) }.joined(separator: ", ")
            lines.append("Legal responses: \(legal)\(conflict.legal.count > 8 ? ", …" : "")")
        }
        let shown = conflict.others.suffix(8)
        if !shown.isEmpty {
            let hidden = conflict.others.count - shown.count
            lines.append(
                "These operations\(hidden > 0 ? " and \(hidden) earlier ones" : "") conflict:")
            lines += (shown + [conflict.call]).map { "    " + log.summary(ofCall: $0) }
        }
        return (
            conflict.call, Violation(BuiltInProperty.linearizability, lines.joined(separator: "\n"))
        )
    }

    /// The data for the HTML report; nil if the run was not recorded.
    fileprivate func report(_ violation: Violation, _ scenario: HostScenario) -> ReportData? {
        guard let log else { return nil }
        var statistics = environment.statistics
        statistics.checkers = zip(simulation.invariants, coverage.invariants).map {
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
        var lines = faults.isEmpty ? [".script([" + end] : [".script(["] + faults + [end]
        if let requests { lines += [".requests(["] + requests.map { "    \($0)," } + ["])"] }
        return lines + [".duration(\(faultDuration.literal))", ".run(seed: \(seed))"]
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

    /// Fixes the time and host of each request, so that removing one does not move the others. The
    /// faults stay as they are, so that their script fails without this list too.
    mutating func shrinkRequests() {
        runs = 0
        steps = 0
        var run = HostRun(simulation, best)
        run.run()
        var candidate = best
        candidate.requests = run.calls.map {
            .operation($0.number, client: $0.client, to: $0.host + 1, at: $0.sentAt)
        }
        guard best.requests != nil || tryCandidate(candidate) else { return }
        deltaDebug {
            $0.requests?.count ?? 0
        } removing: {
            $0.requests?.removeSubrange($1)
        }
    }

    mutating func tryCandidate(_ candidate: HostScenario) -> Bool {
        guard hasRunsLeft, candidate != best, candidate.script != nil else { return false }
        var run = HostRun(simulation, candidate)
        run.run()
        runs += 1
        steps += run.environment.statistics.events
        guard run.violation?.checker == property else { return false }
        best = candidate
        failsAt = Interval(nanoseconds: run.environment.now)
        return true
    }
}
