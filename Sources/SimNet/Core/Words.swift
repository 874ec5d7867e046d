/// An error in a scenario's text, with what would be right.
public struct ScenarioError: Error, Equatable, CustomStringConvertible {
    /// The line, from 1; 0 for the whole text.
    public var line: Int
    /// What is wrong.
    public var message: String

    package init(line: Int, message: String) {
        self.line = line
        self.message = message
    }

    /// The line and the message.
    public var description: String { line > 0 ? "line \(line): \(message)" : message }
}

/// The words of one line.
package struct Words {
    private var rest: ArraySlice<Substring>
    private let line: Int
    /// The number of nodes, as earlier lines say.
    package let nodes: Int

    package init(_ text: Substring, _ line: Int, nodes: Int) {
        var words: ArraySlice<Substring> = []
        for word in text.split(whereSeparator: \.isWhitespace) {
            // A `#` alone begins a comment; with a number after it, it is a salt.
            if word == "#" { break }
            words.append(word)
        }
        rest = words
        self.line = line
        self.nodes = nodes
    }

    package var isAtEnd: Bool { rest.isEmpty }

    package mutating func next() -> Substring? { rest.popFirst() }

    package mutating func popLast(where isWanted: (Substring) -> Bool) -> Substring? {
        guard let last = rest.last, isWanted(last) else { return nil }
        return rest.popLast()
    }

    package func wrong(_ message: String) -> ScenarioError {
        ScenarioError(line: line, message: message)
    }

    /// Takes the next word if it is this one.
    package mutating func skips(_ word: String) -> Bool {
        guard let first = rest.first, first == word else { return false }
        rest.removeFirst()
        return true
    }

    package mutating func need(_ word: String, _ example: String) throws(ScenarioError) {
        guard skips(word) else {
            let found = rest.first.map { "'\($0)'" } ?? "the end"
            throw wrong("'\(word)' is wanted, and \(found) found: write \(example)")
        }
    }

    package mutating func word(_ what: String) throws(ScenarioError) -> Substring {
        guard let word = rest.popFirst() else { throw wrong("the line ends: \(what) is missing") }
        return word
    }

    package func end() throws(ScenarioError) {
        guard let extra = rest.first else { return }
        throw wrong("'\(extra)' is too much on this line")
    }

    package mutating func count(
        _ what: String, _ range: ClosedRange<Int>
    ) throws(ScenarioError) -> Int {
        let text = try word("a number")
        guard let number = Int(text), range.contains(number) else {
            throw wrong(
                "\(what) \(text): write a number from \(range.lowerBound) to \(range.upperBound)")
        }
        return number
    }

    package mutating func interval() throws(ScenarioError) -> Interval {
        let text = try word("a time such as 2.5s or 300ms")
        guard let interval = Interval(String(text)) else {
            throw wrong("'\(text)' is no time: write one such as 2.5s, 300ms or 40us")
        }
        return interval
    }

    public mutating func choice<Choice: RawRepresentable & CaseIterable>(
        _ what: String
    ) throws(ScenarioError) -> Choice where Choice.RawValue == String {
        let text = try word(what)
        guard let choice = Choice(rawValue: String(text)) else {
            let names = Choice.allCases.map(\.rawValue).joined(separator: ", ")
            throw wrong("'\(text)': write one of \(names)")
        }
        return choice
    }

    package mutating func host() throws(ScenarioError) -> Int {
        let text = try word("a node such as node1")
        return try host(text)
    }

    func host(_ text: Substring) throws(ScenarioError) -> Int {
        guard text.hasPrefix("node"), let number = Int(text.dropFirst(4)),
            (1...15).contains(number)
        else { throw wrong("'\(text)' is no node: write node1, node2, ...") }
        return number - 1
    }

    /// All nodes up to the next other word.
    package mutating func hosts() throws(ScenarioError) -> [Int] {
        var hosts: [Int] = []
        while let next = rest.first, next.hasPrefix("node") { hosts.append(try host()) }
        return hosts
    }

    /// `node1->node2`. With `anyAllowed`, either side may be `any`.
    package mutating func arrow(
        anyAllowed: Bool = false
    ) throws(ScenarioError) -> (from: Int?, to: Int?, bothWays: Bool) {
        let text = try word("a link such as node1->node2")
        for (sign, bothWays) in [("<->", true), ("->", false)] {
            guard let place = text.indices.first(where: { text[$0...].hasPrefix(sign) }) else {
                continue
            }
            let sides = [text[..<place], text[place...].dropFirst(sign.count)]
            var hosts: [Int?] = []
            for side in sides {
                hosts.append(anyAllowed && side == "any" ? nil : try host(side))
            }
            return (hosts[0], hosts[1], bothWays)
        }
        throw wrong(
            "'\(text)' is no link: write node1->node2\(anyAllowed ? ", any->node2" : "")"
                + " or node1<->node2")
    }

    /// `for` and a time; nil if there is no `for`.
    package mutating func lasting() throws(ScenarioError) -> Interval? {
        skips("for") ? try interval() : nil
    }

    /// A time with or without `for` before it.
    package mutating func length() throws(ScenarioError) -> Interval {
        _ = skips("for")
        return try interval()
    }

    package mutating func loss() throws(ScenarioError) -> Loss {
        if skips("power") { return .power }
        if skips("torn") { return .torn }
        guard skips("lose") else { return .nothing }
        try need("unsynced", "lose unsynced")
        return .unsynced
    }
}
