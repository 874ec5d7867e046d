/// A scenario of explicit steps: which message arrives next, whose timer fires, which member
/// crashes.
///
/// ## Overview
/// A search writes its shortest counterexample in this form. Unlike a `Scenario`, it has neither
/// randomness nor a clock: only the listed steps happen. `Steps.parse` and `text` are inverses.
/// Tests/Simulation/Scenarios/README.md describes the syntax.
public struct Steps: Equatable, Sendable {
    /// The expected result after all steps.
    public enum Expectation: Equatable, Sendable {
        /// No checker fires.
        case held
        /// This checker fires.
        case violation(String)
    }

    /// A pattern that selects a message in flight.
    struct Message: Equatable, Sendable {
        /// Members, by their numbers from 1.
        var from: Int
        var to: Int
        /// The kind, and as many fields as are needed to distinguish the message from others.
        var words: [String]
        /// Which of the distinct matching messages is meant, counted from 1.
        var ordinal = 1
    }

    /// One line. Members are numbered from 1.
    enum Line: Equatable, Sendable {
        /// A member is elected with the votes of others, however many steps that takes.
        case elect(Int, by: [Int])
        /// Two members exchange messages until they are idle.
        case settle(Int, Int)
        /// All messages in flight are lost.
        case lose
        /// `deliver`, `deliverLate`, `duplicate` or `drop`.
        case message(ActionCode.Kind, Message)
        /// Any other action.
        case action(ActionCode)
        /// The faults stop here, and the members must elect a leader and commit a command.
        case heal

        /// An action that does not involve a message.
        static func act(_ kind: ActionCode.Kind, _ member: Int, _ argument: UInt32 = 0) -> Line {
            .action(ActionCode(kind, member - 1, argument))
        }
    }

    /// The comments at the top of the text, such as the name and the source.
    public var comments: [String] = []
    /// The search whose members and settings this scenario uses.
    public var world: ExploreConfiguration
    var lines: [Line] = []
    public var expectation = Expectation.held

    init(world: ExploreConfiguration) {
        self.world = world
        // Only the capacity of `PackedLog` limits a scenario.
        self.world.bounds.term = Steps.maxTerm
    }

    /// Terms are packed into four bits.
    static let maxTerm: UInt64 = 14

    public var count: Int { lines.count }

    /// Compares configurations only by what the text states: name, flaw and disabled checkers.
    public static func == (a: Steps, b: Steps) -> Bool {
        a.comments == b.comments && a.world.name == b.world.name
            && a.world.forgetsVotes == b.world.forgetsVotes
            && a.world.disabledCheckers == b.world.disabledCheckers && a.lines == b.lines
            && a.expectation == b.expectation
    }
}

// MARK: - Text

extension Steps {
    /// The scenario as text, with a trailing newline.
    public var text: String {
        var result = comments.map { "# \($0)\n" }.joined()
        result += "steps \(world.name)\n"
        if world.forgetsVotes { result += "flaw vote-forgotten\n" }
        for checker in world.disabledCheckers { result += "without \(checker.rawValue)\n" }
        for line in lines { result += line.text + "\n" }
        switch expectation {
        case .held: result += "expect held\n"
        case .violation(let checker): result += "expect violation \(checker)\n"
        }
        return result
    }
}

extension Steps.Line {
    var text: String {
        func node(_ number: Int) -> String { "node\(number)" }
        switch self {
        case .heal: return "heal"
        case .elect(let leader, let voters):
            return "elect \(node(leader)) by \(voters.map(node).joined(separator: " "))"
        case .settle(let one, let other): return "settle \(node(one)) \(node(other))"
        case .lose: return "lose"
        case .message(let kind, let message):
            return "\(Steps.name(of: kind)) \(node(message.from))->\(node(message.to)) "
                + message.words.joined(separator: " ")
                + (message.ordinal > 1 ? " #\(message.ordinal)" : "")
        case .action(let action):
            let start = "\(Steps.name(of: action.kind)) \(node(action.member + 1))"
            switch action.kind {
            case .propose: return "\(start) \(action.argument)"
            case .crash:
                let kept = action.argument >> 1
                let isSaved = action.argument & 1 == 1
                return start + (kept > 0 ? " writes \(kept)" : "") + (isSaved ? " snapshot" : "")
            case .deliver, .deliverLate, .duplicate, .drop, .timeout, .heartbeat, .persist,
                .saveSnapshot, .takeSnapshot, .wait:
                return start
            }
        }
    }
}

extension Steps {
    /// The keywords of the actions.
    static let kinds: [(name: String, kind: ActionCode.Kind)] = [
        ("deliver", .deliver), ("deliver-late", .deliverLate), ("deliver-copy", .duplicate),
        ("drop", .drop), ("timeout", .timeout), ("heartbeat", .heartbeat), ("persist", .persist),
        ("save-snapshot", .saveSnapshot), ("propose", .propose), ("take-snapshot", .takeSnapshot),
        ("crash", .crash), ("wait", .wait),
    ]

    static func name(of kind: ActionCode.Kind) -> String {
        kinds.first { $0.kind == kind }!.name
    }
}

extension Packet {
    /// The message in the syntax of steps: its kind, its term, then its fields.
    var stepWords: [String] {
        let kind = MessageKind.kind(of: message).rawValue
        let words: [String] =
            switch message.body {
            case .preVoteRequest(let request), .voteRequest(let request):
                ["log", Packet.text(of: request.last)]
            case .preVoteResponse(let granted), .voteResponse(let granted):
                [granted ? "granted" : "refused"]
            case .append(let request):
                request.entries.map {
                    Packet.text(of: SnapshotPoint(index: $0.index, term: $0.term))
                } + ["after", Packet.text(of: request.previous)]
                    + ["commit", "\(request.commit.rawValue)"]
            case .appendResponse(.matched(let index)): ["to", "\(index.rawValue)"]
            case .appendResponse(.rejected(let previous, let hint)):
                ["at", "\(previous.rawValue)", "hint", Packet.text(of: hint)]
            case .heartbeat(let commit, let round):
                ["commit", "\(commit.rawValue)", "round", "\(round)"]
            case .heartbeatResponse(let round): ["round", "\(round)"]
            case .snapshotChunk(let chunk):
                [
                    "at", Packet.text(of: chunk.point), "part", "\(chunk.number + 1)", "of",
                    "\(chunk.count)",
                ]
            case .snapshotResponse(.wants(let number, let index)):
                ["wants", "\(number + 1)", "at", "\(index.rawValue)"]
            case .snapshotResponse(.installed(let index)): ["installed", "\(index.rawValue)"]
            case .timeoutNow, .forward, .readRequest, .readResponse: []
            }
        return [kind, "term", "\(message.term.rawValue)"] + words
    }
}
