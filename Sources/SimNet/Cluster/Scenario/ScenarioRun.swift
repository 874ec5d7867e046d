/// Runs a scenario, summarizes its events in a `story`, and compares the result with the
/// expectations.
public struct ScenarioRun: Sendable {
    public let scenario: Scenario
    /// What happened so far: faults, roles, starts, answers, and how far the log is committed.
    public var story: [String] { lines.map { "\(PlannedFault.time($0.at)) \($0.text)" } }
    /// The answers to scripted clients.
    public private(set) var answers = Answers()
    public private(set) var world: World

    private struct NodeState: Equatable, Sendable {
        var status = HostState.Status.down
        var role = Role.follower
        var term = Term.zero
    }

    struct Line: Equatable, Sendable {
        var at: Interval
        var text: String
        /// Its time is written in the scenario.
        var isTimed: Bool
    }

    private(set) var lines: [Line] = []
    private var nodeStates: [NodeState]
    private var committed = LogIndex.zero
    private var reportedCommit = LogIndex.zero
    private var reportedFaults = 0
    private var phase = World.Phase.chaos
    private var expectations: [(expectation: Scenario.Expectation, isMet: Bool?)]
    /// By the position of their expectations; nil for the other kinds.
    private var situations: [Situation?]

    public init(_ scenario: Scenario, codecs: ByteCodecs? = nil) {
        self.scenario = scenario
        world = scenario.world(codecs: codecs)
        nodeStates = Array(repeating: NodeState(), count: scenario.options.nodes)
        expectations = scenario.expectations.map { ($0, nil) }
        situations = scenario.expectations.map {
            guard case .event(let with, let without) = $0 else { return nil }
            return Situation(with: with, without: without)
        }
        _ = world.takeObservations()
    }

    /// Starts to write the world's full trace; see `World.beginTrace`.
    public mutating func beginTrace() { world.beginTrace() }

    package mutating func observeSteps(_ observer: @escaping @Sendable (String) -> Void) {
        world.observeSteps(observer)
    }

    /// Starts to record the run for a report.
    public mutating func beginRecording() { world.beginRecording() }

    /// The lines of the full trace since the last call.
    public mutating func takeTrace() -> [String] { world.takeTrace() }

    /// Processes one event; false when the run is over.
    public mutating func advance() -> Bool {
        let isRunning = world.advance()
        inspect()
        if !isRunning { end() }
        return isRunning
    }

    /// Runs to the end.
    public mutating func run() -> RunResult {
        while advance() {}
        return world.result
    }

    /// The expectations that were not met, one line each. Call it when the run is over.
    public var unmetExpectations: [String] {
        var lines: [String] = []
        let verdict = world.verdict ?? .held
        if !scenario.expectedVerdict.isMet(by: verdict) {
            lines.append("expected \(scenario.expectedVerdict.text), and it \(verdict.summary)")
        }
        for (expectation, isMet) in expectations where isMet == false {
            lines.append("expected \(expectation.text)\(instead(of: expectation))")
        }
        for (number, planned) in world.plan.faults.prefix(world.environment.injectedFaults)
            .enumerated()
        {
            guard case .rule = planned.action,
                number >= world.rules.matches.count || world.rules.matches[number] == 0
            else { continue }
            lines.append("no message matched '\(planned.text)'")
        }
        return lines
    }

    private func instead(of expectation: Scenario.Expectation) -> String {
        guard case .answers(let client, let question, let about, _) = expectation else { return "" }
        let words = answers.words(of: client, question, about)
        return ", and the answers were: "
            + (words.isEmpty ? "none" : words.joined(separator: " "))
    }

    // MARK: Story

    private mutating func record(_ text: String, at time: Interval? = nil) {
        let now = Interval(nanoseconds: world.now / 1_000_000 * 1_000_000)
        lines.append(Line(at: time ?? now, text: text, isTimed: time != nil))
    }

    private mutating func inspect() {
        checkTimedExpectations()
        checkSituations()
        while reportedFaults < world.environment.injectedFaults {
            let planned = world.plan.faults[reportedFaults]
            record("\(planned.action)", at: planned.at)
            reportedFaults += 1
        }
        let observed = world.takeObservations()
        if world.phase != phase {
            phase = world.phase
            if phase == .settling {
                let core = world.coreIDs.map { "\($0)" }
                record("the faults stop for \(core.joined(separator: " "))")
            }
        }
        for host in nodeStates.indices { inspect(at: host) }
        for (client, what) in observed {
            if case .raw = world.clients[client] {
                guard case .returned(_, let answer?) = what else { continue }
                record("client\(client) gets \(Trace.readable("\(answer)"))")
            } else if phase == .chaos {
                let line = answers.record(what, of: client, room: room(of: what, client))
                if let line { record(line) }
            }
        }
    }

    /// The client's name for the room that an observation concerns.
    private func room(of what: Observation, _ client: Int) -> String? {
        guard case .chat(let chat) = world.clients[client] else { return nil }
        switch what {
        case .submitted(let room, _), .refused(let room, _), .acknowledged(let room, _, _, _),
            .joined(let room, _, _, _), .received(let room, _):
            return chat.name(of: room)
        case .invoked, .returned, .abandoned, .detached, .followed: return nil
        }
    }

    private mutating func inspect(at host: Int) {
        let status = world.environment.hosts[host].status
        let name = FaultAction.name(host)
        if status != nodeStates[host].status {
            nodeStates[host] = NodeState(status: status)
            switch status {
            case .up: record("\(name) starts, boot \(world.simNodes[host].boot.rawValue)")
            case .down: record("\(name) is down")
            case .lost: record("\(name) is lost")
            }
        }
        guard status == .up else { return }
        let role = world.nodes[host].base.raft.role
        let term = world.nodes[host].base.raft.term
        let commitIndex = world.nodes[host].base.raft.commitIndex
        if role != nodeStates[host].role || (role == .leader && term != nodeStates[host].term) {
            let previousRole = nodeStates[host].role
            nodeStates[host].role = role
            nodeStates[host].term = term
            // Pre-votes are left out, because they are frequent and change nothing.
            if role == .leader {
                recordCommit()
                record("\(name) leads in term \(term.rawValue)")
            } else if previousRole == .leader {
                record("\(name) leads no more")
            } else if role == .candidate {
                record("\(name) campaigns in term \(term.rawValue)")
            }
        }
        if commitIndex > committed {
            committed = commitIndex
            if scenario.options.load.only == [] { recordCommit() }
        }
    }

    private mutating func recordCommit() {
        guard committed > reportedCommit else { return }
        reportedCommit = committed
        record("committed to \(committed.rawValue)")
    }

    private mutating func end() {
        recordCommit()
        record((world.verdict ?? .held).summary)
        let marks = world.statistics.marks
        for position in expectations.indices {
            switch expectations[position].expectation {
            case .mark(let mark):
                expectations[position].isMet = marks[Int(mark.rawValue)] > 0
            case .noMark(let mark):
                expectations[position].isMet = marks[Int(mark.rawValue)] == 0
            case .answers(let client, let question, let about, let words):
                expectations[position].isMet = answers.words(of: client, question, about) == words
            case .leader, .noLeader, .event:
                if expectations[position].isMet == nil { expectations[position].isMet = false }
            case .held, .violation, .stuck: break
            }
        }
    }

    // MARK: Expectations

    private mutating func checkTimedExpectations() {
        for position in expectations.indices where expectations[position].isMet == nil {
            switch expectations[position].expectation {
            case .leader(let host, let by):
                if leads(host), world.phase == .chaos || by > scenario.chaosDuration {
                    expectations[position].isMet = true
                } else if world.now > by.nanoseconds {
                    expectations[position].isMet = false
                }
                // Leaders are expected in order, so later lines wait.
                return
            case .noLeader(let at):
                guard world.now >= at.nanoseconds else { return }
                expectations[position].isMet = !nodeStates.indices.contains { leads($0) }
            case .held, .violation, .stuck, .mark, .noMark, .event, .answers: continue
            }
        }
    }

    private mutating func checkSituations() {
        for position in situations.indices where expectations[position].isMet == nil {
            if situations[position]?.isReached(in: world) == true {
                expectations[position].isMet = true
            }
        }
    }

    private func leads(_ host: Int) -> Bool {
        world.environment.hosts[host].status == .up && world.nodes[host].base.raft.role == .leader
    }
}

extension Verdict {
    /// A short description that does not depend on timing.
    var summary: String {
        switch self {
        case .held: "held"
        case .violated(let violation): "violated \(violation.checker): \(violation.message)"
        case .stuck: "stuck"
        }
    }
}

extension Scenario.Expectation {
    /// True if the run ended in this way; false for an expectation that does not concern the end.
    package func isMet(by verdict: Verdict) -> Bool {
        switch (self, verdict) {
        case (.held, .held), (.stuck, .stuck): true
        case (.violation(let checker), .violated(let violation)): violation.checker == checker
        default: false
        }
    }
}
