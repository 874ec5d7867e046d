// Reads the text of a scenario for the explorer: its configuration, checker and steps.

extension Steps {
    /// True if the first word outside comments is `steps`.
    public static func isSteps(_ text: String) -> Bool {
        for line in TextFile.normalized(text).split(separator: "\n") {
            guard let word = line.split(whereSeparator: \.isWhitespace).first, !word.hasPrefix("#")
            else {
                continue
            }
            return word == "steps"
        }
        return false
    }

    /// Parses a scenario of steps; Tests/Simulation/Scenarios/README.md describes the syntax.
    public static func parse(_ text: String) throws(ScenarioError) -> Steps {
        var steps: Steps?
        var comments: [String] = []
        let lines = TextFile.normalized(text).split(
            separator: "\n", omittingEmptySubsequences: false)
        for (number, line) in lines.enumerated() {
            let trimmed = line.drop(while: \.isWhitespace)
            if trimmed.hasPrefix("#") {
                if steps == nil { comments.append(String(trimmed.dropFirst().drop { $0 == " " })) }
                continue
            }
            var words = ScenarioScanner(line, number + 1, nodes: steps?.world.members ?? 0)
            guard let first = words.next() else { continue }
            if steps == nil {
                guard first == "steps" else {
                    throw words.syntaxError("the first word must be 'steps'")
                }
                steps = Steps(world: try words.world())
            } else {
                try steps?.parseLine(first, &words)
            }
            try words.expectEnd()
        }
        guard var steps else { throw ScenarioError(line: 0, message: "there are no steps") }
        steps.comments = comments
        return steps
    }

    /// Parses the rest of a line that begins with `first`.
    private mutating func parseLine(_ first: Substring, _ words: inout ScenarioScanner)
        throws(ScenarioError)
    {
        switch first {
        case "flaw":
            try words.expect("vote-forgotten", "flaw vote-forgotten")
            world.forgetsVotes = true
        case "without": world.disabledCheckers.append(try words.checker())
        case "expect":
            if words.accept("held") {
                expectation = .held
            } else {
                try words.expect("violation", "expect held, or expect violation CHECKER")
                expectation = .violation(String(try words.word("a checker's name")))
            }
        default: lines.append(try words.step(first))
        }
    }
}

extension ScenarioScanner {
    fileprivate mutating func world() throws(ScenarioError) -> ExploreConfiguration {
        let name = try word("the name of a search")
        guard let world = ExploreConfiguration.named.first(where: { $0.name == name }) else {
            let names = ExploreConfiguration.named.map(\.name).joined(separator: ", ")
            throw syntaxError("'\(name)' is not a search: write one of \(names)")
        }
        return world
    }

    fileprivate mutating func checker() throws(ScenarioError) -> ExploreChecker {
        let name = try word("a checker's name")
        guard let checker = ExploreChecker(rawValue: String(name)) else {
            let names = ExploreChecker.allCases.map(\.rawValue).joined(separator: ", ")
            throw syntaxError("'\(name)' is not a checker: write one of \(names)")
        }
        return checker
    }

    /// Parses the rest of a step that begins with `name`.
    fileprivate mutating func step(_ name: Substring) throws(ScenarioError) -> Steps.Line {
        switch name {
        case "heal": return .heal
        case "lose": return .lose
        case "elect":
            let leader = try member()
            try expect("by", "elect node1 by node2")
            var voters = [try member()]
            while !isAtEnd { voters.append(try member()) }
            return .elect(leader, by: voters)
        case "settle": return .settle(try member(), try member())
        default: break
        }
        guard let kind = Steps.kinds.first(where: { $0.name == name })?.kind else {
            let names = Steps.kinds.map(\.name).joined(separator: ", ")
            throw syntaxError(
                "'\(name)' is not a step: write one of \(names), elect, settle, lose or heal")
        }
        switch kind {
        case .deliver, .deliverLate, .duplicate, .drop: return .message(kind, try message())
        case .propose:
            return .act(kind, try member(), UInt32(try count("command", 0...9)))
        case .crash:
            let member = try member()
            let kept = accept("writes") ? try count("writes", 0...1_000) : 0
            let saved = accept("snapshot") ? 1 : 0
            return .act(.crash, member, UInt32(kept << 1 | saved))
        case .timeout, .heartbeat, .persist, .saveSnapshot, .takeSnapshot, .wait:
            return .act(kind, try member())
        }
    }

    private mutating func message() throws(ScenarioError) -> Steps.Message {
        let (from, to, bothWays) = try link()
        guard let from, let to, !bothWays, from != to, from < nodes, to < nodes else {
            throw syntaxError("write sender and recipient, such as node1->node2")
        }
        var ordinal = 1
        if let last = popLast(where: { $0.hasPrefix("#") }) {
            guard let number = Int(last.dropFirst()), number > 0 else {
                throw syntaxError("\(last): write '#' and a number from 1")
            }
            ordinal = number
        }
        let kind: MessageKind = try choice("a kind of message")
        var all = [kind.rawValue]
        while let word = next() { all.append(String(word)) }
        return Steps.Message(from: from + 1, to: to + 1, words: all, ordinal: ordinal)
    }

    /// A member's number, from 1.
    private mutating func member() throws(ScenarioError) -> Int {
        let number = try host() + 1
        guard number <= nodes else {
            throw syntaxError("node\(number) does not exist: there are \(nodes) nodes")
        }
        return number
    }
}
