/// Runs a scenario of steps, and checks every state as a search does.
///
/// An impossible step is skipped and reported. Once a bug is fixed, a message that it caused no
/// longer exists, and the rest of the scenario must still pass.
public struct StepsRun: Sendable {
    public let steps: Steps
    /// What happened, one line for each step.
    public private(set) var story: [String] = []
    public private(set) var violation: Violation?
    /// The number of steps that were impossible.
    public private(set) var passedOver = 0
    private(set) var stage: Stage
    private let invariants: Invariants
    private var told = 0

    /// Takes all steps, or those up to the first violation.
    public init(_ steps: Steps) {
        self.steps = steps
        var world = steps.world
        world.isSymmetric = false
        stage = Stage(NodeTable(world))
        invariants = Invariants(without: world.silent)
        for line in steps.lines where violation == nil { take(line) }
    }

    /// Describes how the result differs from the expectation; nil if it does not.
    public var disappointment: String? {
        switch (steps.expectation, violation) {
        case (.held, nil): nil
        case (.held, let violation?): "expected held, and it violated \(violation.checker)"
        case (.violation(let checker), nil): "expected violation \(checker), and it held"
        case (.violation(let checker), let violation?):
            checker == violation.checker
                ? nil : "expected violation \(checker), and it violated \(violation.checker)"
        }
    }

    /// A fingerprint of the current members and messages.
    public var digest: UInt64 {
        var digest = Digest()
        for node in stage.nodes { digest.combine(stage.table.nodePrints[Int(node)]) }
        var messages: UInt64 = 0
        for packet in stage.flight { messages &+= stage.table.packetPrints[Int(packet)] }
        digest.combine(messages)
        return digest.value
    }

    // MARK: Steps

    mutating func take(_ line: Steps.Line) {
        if let reason = attempt(line) {
            passedOver += 1
            story.append("\(line.text)  -- passed over: \(reason)")
        } else {
            tell(line)
        }
    }

    /// Takes a step and checks the result. If the step is impossible, returns the reason.
    private mutating func attempt(_ line: Steps.Line) -> String? {
        switch line {
        case .elect, .settle, .lose:
            guard stage.play(line) else { return "nobody is elected" }
            look(at: stage.nodes.indices)
        case .message(let kind, let message):
            guard let packet = find(message) else { return "no such message" }
            return perform(ActionCode(kind, message.to - 1, packet))
        case .action(let action): return obstacle(to: action) ?? perform(action)
        case .heal:
            var healer = Healer(stage.table.configuration)
            violation = healer.heal(
                nodes: stage.nodes, flight: stage.flight, of: stage.table)
        }
        return nil
    }

    private mutating func perform(_ action: ActionCode) -> String? {
        guard stage.perform(action) else { return "terms and logs do not go so far" }
        look(at: [action.member])
        return nil
    }

    /// Checks every invariant that a change of these members can break.
    private mutating func look(at members: some Sequence<Int>) {
        violation = stage.violation
        for member in members where violation == nil {
            violation = invariants.check(member, stage.nodes, stage.table.facts)
        }
    }

    private mutating func tell(_ line: Steps.Line) {
        let changes = stage.changes[told...]
        told = stage.changes.count
        story.append(([line.text] + changes).joined(separator: "  -> "))
        if let violation { story.append("violated \(violation.checker): \(violation.message)") }
    }

    /// Why an action cannot be taken now; nil when it can.
    private func obstacle(to action: ActionCode) -> String? {
        let facts = stage.facts(action.member)
        switch action.kind {
        case .persist: return facts.writes > 0 ? nil : "no write is under way"
        case .saveSnapshot: return facts.saves > 0 ? nil : "no snapshot is under way"
        case .heartbeat, .propose: return facts.role == .leader ? nil : "it does not lead"
        case .takeSnapshot: return facts.canTakeSnapshot ? nil : "there is nothing to snapshot"
        case .crash:
            let isUnderWay =
                action.argument >> 1 <= facts.writes && action.argument & 1 <= facts.saves
            return isUnderWay ? nil : "not so much is being written"
        case .deliver, .deliverLate, .duplicate, .drop, .timeout, .wait: return nil
        }
    }

    // MARK: Messages

    /// The distinct messages in flight that match the pattern.
    private func candidates(_ message: Steps.Message) -> [UInt32] {
        var result: [UInt32] = []
        for number in stage.flight where number != result.last {
            let packet = stage.table.packets[Int(number)]
            if packet.sender.rawValue == message.from, packet.recipient.rawValue == message.to,
                packet.stepWords.starts(with: message.words)
            {
                result.append(number)
            }
        }
        return result
    }

    private func find(_ message: Steps.Message) -> UInt32? {
        let found = candidates(message)
        return message.pick <= found.count ? found[message.pick - 1] : nil
    }

    /// Converts an action of a search into a line. `packets` are the messages as that search
    /// numbered them.
    func line(of action: ActionCode, _ packets: ContiguousArray<Packet>) -> Steps.Line {
        guard action.kind.hasMessage else { return .action(action) }
        let (table, packet) = (stage.table, packets[Int(action.argument)])
        var message = Steps.Message(
            from: Int(packet.sender.rawValue), to: action.member + 1, words: packet.stepWords)
        let mark = packet.abstractDigest(names: table.renamings[0])
        let place = candidates(message).firstIndex { table.packetPrints[Int($0)] == mark }
        guard let place else { preconditionFailure("the path's message is not in flight") }
        message.pick = place + 1
        return .message(action.kind, message)
    }
}
