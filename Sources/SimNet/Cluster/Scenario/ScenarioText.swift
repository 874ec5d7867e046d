// Prints scenarios; Tests/Simulation/Scenarios/README.md describes the syntax.
extension Scenario {
    /// The scenario's text, which `parse` reads again.
    public var text: String { lines.joined(separator: "\n") + "\n" }

    public var lines: [String] {
        var lines = comments.map { $0.isEmpty ? "#" : "# \($0)" }
        lines.append("nodes \(options.nodes)")
        lines.append("seed \(seed)")
        lines.append("for \(options.duration.text)")
        if options.load.scripted != plan.requiredClients {
            lines.append("scripted \(options.load.scripted)")
        }
        switch options.load.only {
        case nil: lines.append("clients all")
        case []?: break
        case let only?: lines.append("clients \(only.map { "\($0)" }.joined(separator: " "))")
        }
        let defaults = Scenario().options
        for field in OptionField.all where !field.isEqual(options, defaults) {
            lines.append("\(field.name) \(field.text(options))")
        }
        for planned in plan.faults { lines.append(planned.text) }
        if let core = plan.finalPhase.core {
            lines.append("core \(core.map(FaultAction.name).joined(separator: " "))")
        }
        // Includes the hosts of the healthy majority (`core`), because a damaged host drops out of it.
        for host in 0..<options.nodes where plan.finalPhase.condition(of: host) != .down {
            lines.append(
                "outside \(FaultAction.name(host)) \(plan.finalPhase.condition(of: host).rawValue)")
        }
        lines += expectations.map { "expect \($0.text)" }
        return lines
    }
}

extension Scenario.Expectation {
    /// What follows `expect` in a scenario.
    package var text: String {
        switch self {
        case .held: "held"
        case .violation(let checker): "violation \(checker)"
        case .stuck: "stuck"
        case .leader(let host, let by): "leader \(FaultAction.name(host)) by \(by.text)"
        case .noLeader(let at): "no leader at \(at.text)"
        case .mark(let mark): "mark \(mark)"
        case .noMark(let mark): "no mark \(mark)"
        case .event(let with, let without):
            with.joined(separator: " with ") + without.map { " without \($0)" }.joined()
        case .answers(let client, let question, let about, let words):
            ["client\(client)", question.rawValue, about].joined(separator: " ")
                + words.map { " \($0)" }.joined()
        }
    }
}
