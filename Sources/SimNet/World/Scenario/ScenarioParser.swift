extension Scenario {
    /// Parses a scenario; docs/Scenarios.md describes the syntax.
    public static func parse(_ text: String) throws(ScenarioError) -> Scenario {
        var parser = ScenarioParser()
        let text = SavedText.plain(text)
        for line in text.split(separator: "\n", omittingEmptySubsequences: false) {
            try parser.take(line)
        }
        return try parser.finish()
    }
}

/// Parses a scenario line by line.
struct ScenarioParser {
    private var scenario = Scenario()
    private var line = 0
    /// The words of the current line.
    private var words = Words("", 0, nodes: 0)
    private var hasBegun = false
    private var rests: [(host: Int, rest: Ending.Rest)] = []
    private var isCounted = false

    mutating func take(_ text: Substring) throws(ScenarioError) {
        line += 1
        let whole = text.drop(while: \.isWhitespace)
        if whole.hasPrefix("#") {
            if !hasBegun {
                scenario.comments.append(String(whole.dropFirst().drop { $0 == " " }))
            }
            return
        }
        words = Words(text, line, nodes: scenario.options.nodes)
        guard let first = words.next() else { return }
        hasBegun = true
        if first.utf8.first.map({ (48...57).contains($0) }) == true {
            try strike(first)
        } else {
            try header(Substring(first.lowercased()))
        }
        try words.end()
    }

    mutating func finish() throws(ScenarioError) -> Scenario {
        if !isCounted { scenario.options.load.scripted = scenario.plan.ordered }
        if rests.contains(where: { $0.rest != .down || $0.host >= scenario.options.nodes }) {
            let count = max(scenario.options.nodes, (rests.map(\.host).max() ?? 0) + 1)
            scenario.plan.ending.rests = (0..<count).map { host in
                rests.last { $0.host == host }?.rest ?? .down
            }
        }
        scenario.plan.strikes = scenario.plan.strikes.enumerated().sorted {
            ($0.element.at, $0.offset) < ($1.element.at, $1.offset)
        }.map(\.element)
        try scenario.check()
        return scenario
    }

    // MARK: Header

    private mutating func header(_ name: Substring) throws(ScenarioError) {
        switch name {
        case "nodes": scenario.options.nodes = try words.count("nodes", 1...15)
        case "seed":
            guard let seed = UInt64(try words.word("a seed")) else {
                throw words.wrong("a seed is a whole number")
            }
            scenario.seed = seed
        case "for": scenario.options.duration = try words.interval()
        case "scripted":
            scenario.options.load.scripted = try words.count("scripted", 0...100)
            isCounted = true
        case "clients": try clients()
        case "core":
            var core: [Int] = []
            while !words.isAtEnd { core.append(try words.host()) }
            guard !core.isEmpty else { throw words.wrong("name the core: core node1 node2") }
            scenario.plan.ending.core = core
        case "outside":
            let host = try words.host()
            rests.append((host, try words.choice("what it suffers")))
        case "expect": scenario.expectations.append(try words.expectation())
        default: try option(name)
        }
    }

    private mutating func clients() throws(ScenarioError) {
        if words.skips("all") {
            scenario.options.load.only = nil
        } else if words.skips("none") {
            scenario.options.load.only = []
        } else {
            var only: [Int] = []
            repeat {
                only.append(try words.count("clients", 0...Workload.largestCrowd - 1))
            } while !words.isAtEnd
            scenario.options.load.only = only
        }
    }

    private mutating func option(_ name: Substring) throws(ScenarioError) {
        guard let field = OptionField.named(String(name)) else {
            let near = OptionField.all.map(\.name).filter { $0.hasPrefix(name.prefix(2)) }
            throw words.wrong(
                "'\(name)' is neither a time nor a setting"
                    + (near.isEmpty ? "" : "; did you mean \(near.joined(separator: ", "))?"))
        }
        let value = try words.word(field.form)
        guard field.set(String(value), &scenario.options) else {
            throw words.wrong("\(name) \(value): write \(field.form)")
        }
    }

    // MARK: Planned faults

    private mutating func strike(_ time: Substring) throws(ScenarioError) {
        let digits = time.hasSuffix("s") ? time.dropLast() : time
        guard let at = Interval.scaled(digits, 1_000_000_000) else {
            throw words.wrong("'\(time)' is no time: write seconds such as 12.300")
        }
        var salt: UInt32 = 0
        if let last = words.popLast(where: { $0.hasPrefix("#") }) {
            guard let number = UInt32(last.dropFirst()) else {
                throw words.wrong("\(last): a salt is '#' and a whole number")
            }
            salt = number
        }
        let act = try words.act()
        for host in act.hosts where host >= scenario.options.nodes {
            throw words.wrong(
                "node\(host + 1) is none of \(scenario.options.nodes): 'nodes' stands above")
        }
        if case .order(let client, let order) = act, isOtherTrade(client, order) {
            throw words.wrong("client\(client) chats or reads and writes, not both: take two")
        }
        scenario.plan.strikes.append(Strike(at: Interval(nanoseconds: at), act, salt: salt))
    }
}

extension ScenarioParser {
    /// True if the client has earlier orders of the other kind, chat or services.
    private func isOtherTrade(_ client: Int, _ order: ClientOrder) -> Bool {
        scenario.plan.strikes.contains { strike in
            guard case .order(client, let other) = strike.act else { return false }
            return order.isForService
                ? other.room != nil : order.room != nil && other.isForService
        }
    }
}

// Parses expectations.
extension Words {
    mutating func expectation() throws(ScenarioError) -> Scenario.Expectation {
        let name = try word("held, stuck, violation, leader, no leader, mark or client0")
        if name.hasPrefix("client"), let client = Int(name.dropFirst(6)), (0...99).contains(client)
        {
            return try answers(of: client)
        }
        switch name {
        case "held": return .held
        case "stuck": return .stuck
        case "violation": return .violation(String(try word("a checker's name")))
        case "leader":
            let host = try host()
            try need("by", "expect leader node1 by 20s")
            return .leader(host, by: try interval())
        case "no":
            if skips("mark") { return .noMark(try mark()) }
            try need("leader", "expect no leader at 20s, or expect no mark NAME")
            try need("at", "expect no leader at 20s")
            return .noLeader(at: try interval())
        case "mark":
            return .mark(try mark())
        default:
            throw wrong(
                "expect \(name): write held, stuck, violation CHECKER, leader node1 by 20s,"
                    + " no leader at 20s, mark NAME, no mark NAME or client0 reads r0 A")
        }
    }

    private mutating func mark() throws(ScenarioError) -> Mark {
        let name = try word("a mark's name")
        guard let mark = Mark.allCases.first(where: { "\($0)" == name }) else {
            throw wrong("'\(name)' is no mark; Kernel/Marks.swift lists them")
        }
        return mark
    }

    private mutating func answers(of client: Int) throws(ScenarioError) -> Scenario.Expectation {
        let question: Answers.Question = try choice("reads, writes, says or hears")
        let about = String(try word("a key or a room"))
        var answers: [String] = []
        while let word = next() { answers.append(String(word)) }
        return .answers(client: client, question, about: about, answers)
    }
}
