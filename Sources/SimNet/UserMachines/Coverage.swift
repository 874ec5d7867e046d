import SimEngine

/// What one run, or many together, have exercised.
struct Coverage {
    var seeds = 0
    var statistics = Statistics()
    /// How often each invariant was evaluated.
    var invariants: [Int]
    /// How many responses each model has checked.
    var models: [Int]
    var effects = 0
    var sentMessages = 0
    var deliveredMessages = 0
    var requests = 0
    var responses = 0
    /// The requests that were sent to see whether the hosts answer after the faults.
    var probes = 0
    /// The first run in which they did not.
    var unresponsiveness: String?
    /// The first run that was repeated with more time, because it missed a goal.
    var missedGoal: String?
    /// Whether a message was not equal to the result of encoding and decoding it.
    var hasAlteredMessage = false

    init<M>(_ simulation: Simulation<M>) {
        invariants = simulation.invariants.map { _ in 0 }
        models = simulation.models.map { _ in 0 }
    }

    mutating func add(_ run: Coverage) {
        seeds += 1
        statistics.add(run.statistics)
        for index in invariants.indices { invariants[index] += run.invariants[index] }
        for index in models.indices { models[index] += run.models[index] }
        effects += run.effects
        sentMessages += run.sentMessages
        deliveredMessages += run.deliveredMessages
        requests += run.requests
        responses += run.responses
        probes += run.probes
        unresponsiveness = unresponsiveness ?? run.unresponsiveness
        missedGoal = missedGoal ?? run.missedGoal
        hasAlteredMessage = hasAlteredMessage || run.hasAlteredMessage
    }

    func result<M>(of simulation: Simulation<M>) -> SimulationResult {
        var result = SimulationResult()
        result.seeds = seeds
        result.steps = Int(statistics.events)
        result.requests = requests
        result.responses = responses
        for (fault, count) in zip(Fault.allCases, statistics.faults)
        where count > 0 && !fault.isConsequence {
            result.faults["\(fault)"] = Int(count)
        }
        result.warnings =
            seeds == 0
            ? ["No seed was run."]
            : propertyWarnings(simulation) + machineWarnings(simulation)
                + faultWarnings(simulation, hasFaults: !result.faults.isEmpty)
        return result
    }

    // MARK: Warnings

    private func propertyWarnings<M>(_ simulation: Simulation<M>) -> [String] {
        var warnings = zip(simulation.invariants, invariants).filter { $1 == 0 }.map {
            "The invariant \"\($0.0.name)\" was never exercised: its premise never held."
        }
        if let missedGoal {
            warnings.append("\(missedGoal) Set a duration: a short one shows the failure.")
        }
        if simulation.requiresResponses {
            if probes == 0 {
                warnings.append("Responsiveness was never exercised: no client tested it.")
            }
        } else if invariants.isEmpty, models.isEmpty, simulation.goals.isEmpty {
            warnings.append("No property was checked: add always, eventually or linearizable.")
        }
        return warnings
    }

    private func machineWarnings<M>(_ simulation: Simulation<M>) -> [String] {
        var warnings: [String] = []
        // Each of these would also cause the next.
        if let model = models.firstIndex(of: 0) {
            let checker = models.count > 1 ? " by model \(model + 1)" : ""
            warnings.append(
                "Linearizability was never exercised: no response was checked\(checker).")
        } else if !simulation.clients.isEmpty, responses == 0 {
            warnings.append("No request was ever answered.")
        } else if let unresponsiveness {
            warnings.append("\(unresponsiveness) Add .responsive() to see the trace.")
        } else if effects == 0 {
            warnings.append("No machine ever sent, wrote or answered anything.")
        }
        if sentMessages > 0, deliveredMessages == 0 {
            warnings.append("No message ever arrived. Those sent before linkUp are dropped.")
        }
        if hasAlteredMessage {
            warnings.append("A message changed when it was encoded and decoded.")
        }
        return warnings
    }

    private func faultWarnings<M>(_ simulation: Simulation<M>, hasFaults: Bool) -> [String] {
        let script = simulation.scriptedFaults ?? []
        let end = HostScenario(simulation, seed: 0).faultDuration
        let late = script.filter { $0.planned.at >= end }
        let isIdle = !hasFaults && (script.count > late.count || !simulation.faultKinds.isEmpty)
        return late.map { "\($0) never strikes: the faults end at \(end.text)." }
            + (isIdle ? ["No fault ever took effect."] : [])
    }
}
