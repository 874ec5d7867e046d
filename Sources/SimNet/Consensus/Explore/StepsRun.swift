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
    public private(set) var skippedCount = 0
    private(set) var player: StepPlayer
    private let invariants: InvariantChecker
    private var reportedChanges = 0

    /// Takes all steps, or those up to the first violation.
    public init(_ steps: Steps) {
        self.steps = steps
        var world = steps.world
        world.isSymmetric = false
        player = StepPlayer(NodeTable(world))
        invariants = InvariantChecker(disabledCheckers: world.skippedCheckers)
        for line in steps.lines where violation == nil { take(line) }
    }

    /// Describes how the result differs from the expectation; nil if it does not.
    public var unmetExpectation: String? {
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
        for node in player.nodes { digest.combine(player.table.nodeFingerprints[Int(node)]) }
        var messages: UInt64 = 0
        for packet in player.inFlight { messages &+= player.table.packetFingerprints[Int(packet)] }
        digest.combine(messages)
        return digest.value
    }

    // MARK: Steps

    mutating func take(_ line: Steps.Line) {
        if let reason = attempt(line) {
            skippedCount += 1
            story.append("\(line.text)  -- skipped: \(reason)")
        } else {
            record(line)
        }
    }

    /// Takes a step and checks the result. If the step is impossible, returns the reason.
    private mutating func attempt(_ line: Steps.Line) -> String? {
        switch line {
        case .elect, .settle, .lose:
            guard player.play(line) else { return "nobody is elected" }
            check(at: player.nodes.indices)
        case .message(let kind, let message):
            guard let packet = find(message) else { return "no such message" }
            return perform(ActionCode(kind, message.to - 1, packet))
        case .action(let action): return blocker(to: action) ?? perform(action)
        case .heal:
            var livenessChecker = LivenessChecker(player.table.configuration)
            violation = livenessChecker.check(
                nodes: player.nodes, inFlight: player.inFlight, of: player.table)
        }
        return nil
    }

    private mutating func perform(_ action: ActionCode) -> String? {
        guard player.perform(action) else { return "the term or the log would exceed its bound" }
        check(at: [action.member])
        return nil
    }

    /// Checks every invariant that a change of these members can break.
    private mutating func check(at members: some Sequence<Int>) {
        violation = player.violation
        for member in members where violation == nil {
            violation = invariants.check(member, player.nodes, player.table.summaries)
        }
    }

    private mutating func record(_ line: Steps.Line) {
        let changes = player.changes[reportedChanges...]
        reportedChanges = player.changes.count
        story.append(([line.text] + changes).joined(separator: "  -> "))
        if let violation { story.append("violated \(violation.checker): \(violation.message)") }
    }

    /// Why an action cannot be taken now; nil when it can.
    private func blocker(to action: ActionCode) -> String? {
        let summary = player.summary(action.member)
        switch action.kind {
        case .persist: return summary.writes > 0 ? nil : "no write is pending"
        case .saveSnapshot: return summary.saves > 0 ? nil : "no snapshot is pending"
        case .heartbeat, .propose: return summary.role == .leader ? nil : "it is not the leader"
        case .takeSnapshot: return summary.canTakeSnapshot ? nil : "there is nothing to snapshot"
        case .crash:
            let isUnderWay =
                action.argument >> 1 <= summary.writes && action.argument & 1 <= summary.saves
            return isUnderWay ? nil : "fewer writes are pending"
        case .deliver, .deliverLate, .duplicate, .drop, .timeout, .wait: return nil
        }
    }

    // MARK: Messages

    /// The distinct messages in flight that match the pattern.
    private func candidates(_ message: Steps.Message) -> [UInt32] {
        var result: [UInt32] = []
        for number in player.inFlight where number != result.last {
            let packet = player.table.packets[Int(number)]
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
        return message.ordinal <= found.count ? found[message.ordinal - 1] : nil
    }

    /// Converts an action of a search into a line. `packets` are the messages as that search
    /// numbered them.
    func line(of action: ActionCode, _ packets: ContiguousArray<Packet>) -> Steps.Line {
        guard action.kind.hasMessage else { return .action(action) }
        let table = player.table
        let packet = packets[Int(action.argument)]
        var message = Steps.Message(
            from: Int(packet.sender.rawValue), to: action.member + 1, words: packet.stepWords)
        let hash = packet.abstractDigest(names: table.renamings[0])
        let index = candidates(message).firstIndex { table.packetFingerprints[Int($0)] == hash }
        guard let index else { preconditionFailure("the path's message is not in flight") }
        message.ordinal = index + 1
        return .message(action.kind, message)
    }
}
