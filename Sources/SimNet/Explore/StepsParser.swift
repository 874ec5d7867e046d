extension Steps {
    /// True if the first word outside comments is `steps`.
    public static func isSteps(_ text: String) -> Bool {
        for line in SavedText.plain(text).split(separator: "\n") {
            guard let word = line.split(whereSeparator: \.isWhitespace).first, !word.hasPrefix("#")
            else {
                continue
            }
            return word == "steps"
        }
        return false
    }

    /// Parses a scenario of steps; docs/Simulation.md describes the syntax.
    public static func parse(_ text: String) throws(ScenarioError) -> Steps {
        var steps: Steps?
        var comments: [String] = []
        let lines = SavedText.plain(text).split(
            separator: "\n", omittingEmptySubsequences: false)
        for (number, line) in lines.enumerated() {
            let whole = line.drop(while: \.isWhitespace)
            if whole.hasPrefix("#") {
                if steps == nil { comments.append(String(whole.dropFirst().drop { $0 == " " })) }
                continue
            }
            var words = Words(line, number + 1, nodes: steps?.world.members ?? 0)
            guard let first = words.next() else { continue }
            if steps == nil {
                guard first == "steps" else { throw words.wrong("the first word is 'steps'") }
                steps = Steps(world: try words.world())
            } else {
                try steps?.take(first, &words)
            }
            try words.end()
        }
        guard var steps else { throw ScenarioError(line: 0, message: "there are no steps") }
        steps.comments = comments
        return steps
    }

    /// Parses the rest of a line that begins with `first`.
    private mutating func take(_ first: Substring, _ words: inout Words) throws(ScenarioError) {
        switch first {
        case "flaw":
            try words.need("vote-forgotten", "flaw vote-forgotten")
            world.forgetsVotes = true
        case "without": world.without.append(try words.checker())
        case "expect":
            if words.skips("held") {
                expectation = .held
            } else {
                try words.need("violation", "expect held, or expect violation CHECKER")
                expectation = .violation(String(try words.word("a checker's name")))
            }
        default: lines.append(try words.step(first))
        }
    }
}

extension Words {
    fileprivate mutating func world() throws(ScenarioError) -> ExploreConfiguration {
        let name = try word("the search in whose world it happens")
        guard let world = ExploreConfiguration.named.first(where: { $0.name == name }) else {
            let names = ExploreConfiguration.named.map(\.name).joined(separator: ", ")
            throw wrong("'\(name)' is no search: there are \(names)")
        }
        return world
    }

    fileprivate mutating func checker() throws(ScenarioError) -> ExploreChecker {
        let name = try word("a checker's name")
        guard let checker = ExploreChecker(rawValue: String(name)) else {
            let names = ExploreChecker.allCases.map(\.rawValue).joined(separator: ", ")
            throw wrong("'\(name)' is no checker: there are \(names)")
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
            try need("by", "elect node1 by node2")
            var voters = [try member()]
            while !isAtEnd { voters.append(try member()) }
            return .elect(leader, by: voters)
        case "settle": return .settle(try member(), try member())
        default: break
        }
        guard let kind = Steps.kinds.first(where: { $0.name == name })?.kind else {
            let names = Steps.kinds.map(\.name).joined(separator: ", ")
            throw wrong("'\(name)' is no step: there are \(names), elect, settle, lose and heal")
        }
        switch kind {
        case .deliver, .deliverLate, .duplicate, .drop: return .message(kind, try message())
        case .propose:
            return .act(kind, try member(), UInt32(try count("command", 0...9)))
        case .crash:
            let member = try member()
            let kept = skips("writes") ? try count("writes", 0...1_000) : 0
            let saved = skips("snapshot") ? 1 : 0
            return .act(.crash, member, UInt32(kept << 1 | saved))
        case .timeout, .heartbeat, .persist, .saveSnapshot, .takeSnapshot, .wait:
            return .act(kind, try member())
        }
    }

    private mutating func message() throws(ScenarioError) -> Steps.Message {
        let (from, to, bothWays) = try arrow()
        guard let from, let to, !bothWays, from != to, from < nodes, to < nodes else {
            throw wrong("write from whom to whom, such as node1->node2")
        }
        var pick = 1
        if let last = popLast(where: { $0.hasPrefix("#") }) {
            guard let number = Int(last.dropFirst()), number > 0 else {
                throw wrong("\(last): write '#' and a number from 1")
            }
            pick = number
        }
        let kind: MessageKind = try choice("a kind of message")
        var all = [kind.rawValue]
        while let word = next() { all.append(String(word)) }
        return Steps.Message(from: from + 1, to: to + 1, words: all, pick: pick)
    }

    /// A member's number, from 1.
    private mutating func member() throws(ScenarioError) -> Int {
        let number = try host() + 1
        guard number <= nodes else { throw wrong("node\(number) is none of \(nodes)") }
        return number
    }
}
