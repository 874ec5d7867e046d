// Reads the text of a scenario: its header, options, planned faults and expectations.

extension Scenario {
    /// Parses a scenario; Tests/Simulation/Scenarios/README.md describes the syntax.
    public static func parse(_ text: String) throws(ScenarioError) -> Scenario {
        try parse(text, startingFrom: Scenario())
    }

    static func parse(_ text: String, startingFrom defaults: Scenario) throws(ScenarioError)
        -> Scenario
    {
        var parser = ScenarioParser(defaults)
        let text = TextFile.normalized(text)
        for line in text.split(separator: "\n", omittingEmptySubsequences: false) {
            try parser.parseLine(line)
        }
        return try parser.finish()
    }
}

/// Parses a scenario line by line.
struct ScenarioParser {
    private var scenario: Scenario
    private var line = 0
    /// The words of the current line.
    private var scanner = ScenarioScanner("", 0, nodes: 0)
    private var hasBegun = false
    private var conditions: [(host: Int, condition: FinalPhase.Condition)] = []
    private var hasScriptedCount = false

    init(_ defaults: Scenario) { scenario = defaults }

    mutating func parseLine(_ text: Substring) throws(ScenarioError) {
        line += 1
        let trimmed = text.drop(while: \.isWhitespace)
        if trimmed.hasPrefix("#") {
            if !hasBegun {
                scenario.comments.append(String(trimmed.dropFirst().drop { $0 == " " }))
            }
            return
        }
        scanner = ScenarioScanner(text, line, nodes: scenario.options.nodes)
        guard let first = scanner.next() else { return }
        hasBegun = true
        if first.utf8.first.map({ (48...57).contains($0) }) == true {
            try plannedFault(first)
        } else {
            try header(Substring(first.lowercased()))
        }
        try scanner.expectEnd()
    }

    mutating func finish() throws(ScenarioError) -> Scenario {
        if !hasScriptedCount { scenario.options.load.scripted = scenario.plan.requiredClients }
        if conditions.contains(where: { $0.condition != .down || $0.host >= scenario.options.nodes }
        ) {
            let count = max(scenario.options.nodes, (conditions.map(\.host).max() ?? 0) + 1)
            scenario.plan.finalPhase.conditions = (0..<count).map { host in
                conditions.last { $0.host == host }?.condition ?? .down
            }
        }
        scenario.plan.sortByTime()
        try scenario.check()
        return scenario
    }

    // MARK: Header

    private mutating func header(_ name: Substring) throws(ScenarioError) {
        switch name {
        case "nodes": scenario.options.nodes = try scanner.count("nodes", 1...15)
        case "seed":
            guard let seed = UInt64(try scanner.word("a seed")) else {
                throw scanner.syntaxError("a seed is a whole number")
            }
            scenario.seed = seed
        case "for": scenario.options.duration = try scanner.interval()
        case "scripted":
            scenario.options.load.scripted = try scanner.count("scripted", 0...100)
            hasScriptedCount = true
        case "clients": try clients()
        case "core":
            var core: [Int] = []
            while !scanner.isAtEnd { core.append(try scanner.host()) }
            guard !core.isEmpty else {
                throw scanner.syntaxError("name the core: core node1 node2")
            }
            scenario.plan.finalPhase.core = core
        case "outside":
            let host = try scanner.host()
            conditions.append((host, try scanner.choice("the node's condition")))
        case "expect": scenario.expectations.append(try scanner.expectation())
        default: try option(name)
        }
    }

    private mutating func clients() throws(ScenarioError) {
        if scanner.accept("all") {
            scenario.options.load.only = nil
        } else if scanner.accept("none") {
            scenario.options.load.only = []
        } else {
            var only: [Int] = []
            repeat {
                only.append(try scanner.count("clients", 0...Workload.maxCrowd - 1))
            } while !scanner.isAtEnd
            scenario.options.load.only = only
        }
    }

    private mutating func option(_ name: Substring) throws(ScenarioError) {
        guard let field = OptionField.named(String(name)) else {
            func common(_ other: String) -> Int { Array(zip(name, other).prefix(while: ==)).count }
            let names = OptionField.all.map(\.name)
            let longest = names.map(common).reduce(2, max)
            let similar = names.filter { common($0) == longest }
            throw scanner.syntaxError(
                "'\(name)' is neither a time nor a setting"
                    + (similar.isEmpty ? "" : "; did you mean \(similar.joined(separator: ", "))?"))
        }
        let value = try scanner.word(field.syntax)
        guard field.set(String(value), &scenario.options) else {
            throw scanner.syntaxError("\(name) \(value): write \(field.syntax)")
        }
    }

    // MARK: Planned faults

    private mutating func plannedFault(_ time: Substring) throws(ScenarioError) {
        scanner.reservedWords = Answers.words
        let planned = try scanner.plannedFault(at: time)
        if case .order(let client, let order) = planned.action, mixesWorkloads(client, order) {
            throw scanner.syntaxError(
                "client\(client) can use only one of chat, registers and members: use two clients")
        }
        if case .order(let client, let order) = planned.action, mixesRawOrders(client, order) {
            throw scanner.syntaxError(
                "client\(client) cannot mix 'send' with orders for chat or registers: use two clients"
            )
        }
        scenario.plan.faults.append(planned)
    }
}

extension ScenarioParser {
    private func mixesRawOrders(_ client: Int, _ order: ClientOrder) -> Bool {
        let orders = scenario.plan.orders(of: client) + [order]
        return orders.contains(where: \.isRaw)
            && orders.contains { $0.isForService || $0.room != nil }
    }

    /// True if the client has earlier orders of another kind: chat, registers or members.
    private func mixesWorkloads(_ client: Int, _ order: ClientOrder) -> Bool {
        scenario.plan.faults.contains { planned in
            guard case .order(client, let other) = planned.action else { return false }
            if order.isForService, other.isForService {
                return order.isForOperator != other.isForOperator
            }
            return order.isForService
                ? other.room != nil : order.room != nil && other.isForService
        }
    }
}

// Parses expectations.
extension ScenarioScanner {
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
            try expect("by", "expect leader node1 by 20s")
            return .leader(host, by: try interval())
        case "no":
            if accept("mark") { return .noMark(try mark()) }
            try expect("leader", "expect no leader at 20s, or expect no mark NAME")
            try expect("at", "expect no leader at 20s")
            return .noLeader(at: try interval())
        case "mark":
            let mark = try mark()
            return isAtEnd ? .mark(mark) : try event("mark \(mark)")
        default:
            if let kind = Fact.Kind(rawValue: String(name)) { return try event(try fact(kind)) }
            throw syntaxError(
                "expect \(name): write held, stuck, violation CHECKER, leader node1 by 20s,"
                    + " no leader at 20s, mark NAME, no mark NAME, fault NAME, error NAME or"
                    + " client0 reads r0 A")
        }
    }

    private mutating func event(_ first: String) throws(ScenarioError) -> Scenario.Expectation {
        var with = [first]
        var without = [String]()
        while accept("with") { with.append(try fact(try choice("a kind of fact"))) }
        while accept("without") { without.append(try fact(try choice("a kind of fact"))) }
        return .event(with: with, without: without)
    }

    private mutating func fact(_ kind: Fact.Kind) throws(ScenarioError) -> String {
        if kind == .mark { return "mark \(try mark())" }
        let text = "\(kind) \(try word("a name"))"
        guard Fact(text) != nil else {
            throw syntaxError(
                "\(text): write one of \(Fact.names(of: kind).joined(separator: ", "))")
        }
        return text
    }

    private mutating func mark() throws(ScenarioError) -> Mark {
        let name = try word("a mark's name")
        guard let mark = Mark.allCases.first(where: { "\($0)" == name }) else {
            throw syntaxError("'\(name)' is not a mark; Kernel/Marks.swift lists them")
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
