// Checks that the lines of a scenario, each valid by itself, are consistent with each other.
extension Scenario {
    /// Throws if the scenario cannot be run.
    func check() throws(ScenarioError) {
        try checkHosts()
        try checkTimes()
        for name in [
            "inflight", "inflight-bytes", "apply-batch", "checkpoint", "history", "client-sessions",
        ] {
            guard let field = OptionField.named(name) else { continue }
            guard field.text(options) != "0" else {
                throw syntaxError("\(name) 0: write 1 or more")
            }
        }
        let required = plan.requiredClients
        guard required <= options.load.scripted else {
            throw syntaxError(
                "client\(required - 1) has orders: write 'scripted \(required)' or more")
        }
        for case .answers(let client, _, _, _) in expectations
        where client >= options.load.scripted {
            throw syntaxError("client\(client) has no orders, so nothing can be expected of it")
        }
    }

    private func syntaxError(_ message: String) -> ScenarioError {
        ScenarioError(line: 0, message: message)
    }

    private func checkHosts() throws(ScenarioError) {
        var named = plan.finalPhase.core ?? []
        for case .leader(let host, _) in expectations { named.append(host) }
        if plan.finalPhase.conditions.count > options.nodes {
            named.append(plan.finalPhase.conditions.count - 1)
        }
        for planned in plan.faults { named += planned.action.hosts }
        if let host = named.first(where: { $0 >= options.nodes }) {
            throw syntaxError(
                "\(FaultAction.name(host)) does not exist: there are \(options.nodes) nodes")
        }
    }

    private func checkTimes() throws(ScenarioError) {
        let raft = options.raft
        guard raft.heartbeat >= .milliseconds(1) else {
            throw syntaxError("heartbeat \(raft.heartbeat.text): write a time of 1ms or more")
        }
        guard raft.electionLower >= raft.heartbeat else {
            throw syntaxError(
                "election-from \(raft.electionLower.text) is less than heartbeat"
                    + " \(raft.heartbeat.text)")
        }
        guard raft.electionUpper >= raft.electionLower else {
            throw syntaxError(
                "election-to \(raft.electionUpper.text) is less than election-from"
                    + " \(raft.electionLower.text)")
        }
        guard options.duration >= .seconds(1) else {
            throw syntaxError("for \(options.duration.text): write a time of 1s or more")
        }
    }
}
