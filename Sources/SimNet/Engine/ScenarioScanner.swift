/// An error in a scenario's text. The message suggests a fix.
public struct ScenarioError: Error, Equatable, CustomStringConvertible {
    /// The line number, from 1; 0 if the error concerns the whole text.
    public var line: Int
    public var message: String

    package init(line: Int, message: String) {
        self.line = line
        self.message = message
    }

    public var description: String { line > 0 ? "line \(line): \(message)" : message }
}

/// Reads the whitespace-separated words of one line of a scenario.
package struct ScenarioScanner {
    private var rest: ArraySlice<Substring>
    private let line: Int
    /// The number of nodes, as set by earlier lines.
    package let nodes: Int
    /// Words that an order must not use as a value or message.
    package var reservedWords: [String] = []

    package init(_ text: Substring, _ line: Int, nodes: Int) {
        var words: ArraySlice<Substring> = []
        for word in text.split(whereSeparator: \.isWhitespace) {
            // A lone `#` begins a comment; followed by a number, it is a salt.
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

    package func syntaxError(_ message: String) -> ScenarioError {
        ScenarioError(line: line, message: message)
    }

    /// Consumes the next word if it equals `word`.
    package mutating func accept(_ word: String) -> Bool {
        guard let first = rest.first, first == word else { return false }
        rest.removeFirst()
        return true
    }

    package mutating func expect(_ word: String, _ example: String) throws(ScenarioError) {
        guard accept(word) else {
            let found = rest.first.map { "'\($0)'" } ?? "the end"
            throw syntaxError("'\(word)' was expected, but found \(found): write \(example)")
        }
    }

    package mutating func word(_ what: String) throws(ScenarioError) -> Substring {
        guard let word = rest.popFirst() else {
            throw syntaxError("unexpected end of line: expected \(what)")
        }
        return word
    }

    package func expectEnd() throws(ScenarioError) {
        guard let extra = rest.first else { return }
        throw syntaxError("unexpected '\(extra)' at the end of the line")
    }

    package mutating func count(
        _ what: String, _ range: ClosedRange<Int>
    ) throws(ScenarioError) -> Int {
        let text = try word("a number")
        guard let number = Int(text), range.contains(number) else {
            throw syntaxError(
                "\(what) \(text): write a number from \(range.lowerBound) to \(range.upperBound)")
        }
        return number
    }

    package mutating func interval() throws(ScenarioError) -> Interval {
        let text = try word("a time such as 2.5s or 300ms")
        guard let interval = Interval(String(text)) else {
            throw syntaxError("'\(text)' is not a time: write one such as 2.5s, 300ms or 40us")
        }
        return interval
    }

    public mutating func choice<Choice: RawRepresentable & CaseIterable>(
        _ what: String
    ) throws(ScenarioError) -> Choice where Choice.RawValue == String {
        let text = try word(what)
        guard let choice = Choice(rawValue: String(text)) else {
            let names = Choice.allCases.map(\.rawValue).joined(separator: ", ")
            throw syntaxError("'\(text)': write one of \(names)")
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
        else { throw syntaxError("'\(text)' is not a node: write node1, node2, ...") }
        return number - 1
    }

    /// Consumes all consecutive node names.
    package mutating func hosts() throws(ScenarioError) -> [Int] {
        var hosts: [Int] = []
        while let next = rest.first, next.hasPrefix("node") { hosts.append(try host()) }
        return hosts
    }

    /// Parses `node1->node2` or `node1<->node2`. With `anyAllowed`, either side may be `any`.
    package mutating func link(
        anyAllowed: Bool = false
    ) throws(ScenarioError) -> (from: Int?, to: Int?, bothWays: Bool) {
        let text = try word("a link such as node1->node2")
        for (sign, bothWays) in [("<->", true), ("->", false)] {
            guard let index = text.indices.first(where: { text[$0...].hasPrefix(sign) }) else {
                continue
            }
            let sides = [text[..<index], text[index...].dropFirst(sign.count)]
            var hosts: [Int?] = []
            for side in sides {
                hosts.append(anyAllowed && side == "any" ? nil : try host(side))
            }
            return (hosts[0], hosts[1], bothWays)
        }
        throw syntaxError(
            "'\(text)' is not a link: write node1->node2\(anyAllowed ? ", any->node2" : "")"
                + " or node1<->node2")
    }

    /// Parses `for` and a duration; nil if the next word is not `for`.
    package mutating func lasting() throws(ScenarioError) -> Interval? {
        accept("for") ? try interval() : nil
    }

    /// Parses a duration, with an optional `for` before it.
    package mutating func length() throws(ScenarioError) -> Interval {
        _ = accept("for")
        return try interval()
    }

    package mutating func loss() throws(ScenarioError) -> Loss {
        if accept("power") { return .power }
        if accept("torn") { return .torn }
        guard accept("lose") else { return .nothing }
        try expect("unsynced", "lose unsynced")
        return .unsynced
    }
}
