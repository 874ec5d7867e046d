/// A run written down step by step: which message arrives when, whose time comes, who crashes.
///
/// ## Overview
/// The second form of a scenario; a search writes its shortest counterexample in it. Nothing in it
/// is drawn and nothing takes time: what is not written does not happen. `Steps.parse` reads one,
/// `text` prints it, and the two agree. docs/Simulation.md describes the form.
public struct Steps: Equatable, Sendable {
    /// What should hold when all steps are taken.
    public enum Expectation: Equatable, Sendable {
        /// No checker fires.
        case held
        /// This checker fires.
        case violation(String)
    }

    /// A message, by what a person knows of it.
    struct Message: Equatable, Sendable {
        /// Members, by their numbers from 1.
        var from: Int
        var to: Int
        /// The kind, and as much of what it says as is needed to tell it from others.
        var words: [String]
        /// Which of the different messages that these words fit, counted from 1.
        var pick = 1
    }

    /// One line. Members go by their numbers from 1.
    enum Line: Equatable, Sendable {
        /// A member gets elected by the votes of others, however many steps that takes.
        case elect(Int, by: [Int])
        /// Two members work with each other until nothing is left to do.
        case settle(Int, Int)
        /// All messages in flight are lost.
        case lose
        /// `deliver`, `deliverLate`, `duplicate` or `drop`.
        case message(ActionCode.Kind, Message)
        /// Any other action.
        case action(ActionCode)
        /// From here on the faults have stopped: the members must elect and serve.
        case heal

        /// An action of a member that no message brings.
        static func act(_ kind: ActionCode.Kind, _ member: Int, _ argument: UInt32 = 0) -> Line {
            .action(ActionCode(kind, member - 1, argument))
        }
    }

    /// Comments at the text's top: the name, the source.
    public var comments: [String] = []
    /// The search in whose world it happens, with that search's members and settings.
    public var world: ExploreConfiguration
    /// What happens, in order.
    var lines: [Line] = []
    /// How it should end.
    public var expectation = Expectation.held

    /// Makes a run in which nothing happens.
    init(world: ExploreConfiguration) {
        self.world = world
        // A run that is written down has no bounds but those of the packed logs.
        self.world.bounds.term = Steps.greatestTerm
    }

    /// The greatest term that a run may reach: terms are packed into four bits.
    static let greatestTerm: UInt64 = 14

    /// How many steps there are.
    public var count: Int { lines.count }

    /// True when both say the same; worlds go by their names.
    public static func == (a: Steps, b: Steps) -> Bool {
        a.comments == b.comments && a.world.name == b.world.name
            && a.world.forgetsVotes == b.world.forgetsVotes
            && a.world.without == b.world.without && a.lines == b.lines
            && a.expectation == b.expectation
    }
}

// MARK: - Text

extension Steps {
    /// The run as text, one line each, the newline at the end included.
    public var text: String {
        var result = comments.map { "# \($0)\n" }.joined()
        result += "steps \(world.name)\n"
        if world.forgetsVotes { result += "flaw vote-forgotten\n" }
        for checker in world.without { result += "without \(checker.rawValue)\n" }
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
                + (message.pick > 1 ? " #\(message.pick)" : "")
        case .action(let action):
            let start = "\(Steps.name(of: action.kind)) \(node(action.member + 1))"
            switch action.kind {
            case .propose: return "\(start) \(action.argument)"
            case .crash:
                let (kept, isSaved) = (action.argument >> 1, action.argument & 1 == 1)
                return start + (kept > 0 ? " writes \(kept)" : "") + (isSaved ? " snapshot" : "")
            case .deliver, .deliverLate, .duplicate, .drop, .timeout, .heartbeat, .persist,
                .saveSnapshot, .takeSnapshot, .wait:
                return start
            }
        }
    }
}

extension Steps {
    /// The kinds of action by their words.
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
    /// The message in the words of the steps form: its kind, its term, then what it says.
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
