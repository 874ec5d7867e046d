import Testing

extension TidyRules {
    /// Reports `(a, b) = (1, 2)`, also after `let`, `var`, `return` or a brace. Taking a tuple apart
    /// is allowed, and so is a variable whose type is a tuple.
    static func assignments(_ source: TidySource) -> [TidyFinding] {
        source.code.indices.compactMap { line in
            guard source.code[line].containsBytes(of: ") = ("),
                source.code[line].contains(
                    /(^|\{|return|let|var) *\([^()]*,[^()]*\) = \(.*\)( \})? *$/),
                !source.code[line].contains(/\bcase\b|\)\.\w+\(/)
            else { return nil }
            return TidyFinding(path: source.path, line: line + 1, text: "has several assignments")
        }
    }

    /// Reports `case a, b` in an enum. A `switch` may list several patterns.
    static func cases(_ source: TidySource) -> [TidyFinding] {
        source.code.indices.compactMap { line in
            let code = source.code[line]
            guard code.containsBytes(of: "case "), code.containsBytes(of: ", "),
                code.utf8.drop(while: { $0 == UInt8(ascii: " ") }).starts(with: "case ".utf8),
                source.words(line).dropFirst().first?.before != ".",
                case let outside = outsideParentheses(code),
                outside.contains(UInt8(ascii: ",")), !outside.contains(where: ":.".utf8.contains),
                outside.last != UInt8(ascii: ",")
            else { return nil }
            return TidyFinding(path: source.path, line: line + 1, text: "declares several cases")
        }
    }

    private static func outsideParentheses(_ code: Substring) -> [UInt8] {
        var depth = 0
        return code.utf8.filter { byte in
            if byte == UInt8(ascii: "(") { depth += 1 }
            defer { if byte == UInt8(ascii: ")") { depth -= 1 } }
            return depth == 0 && byte != UInt8(ascii: " ")
        }
    }
}

extension TidyTests {
    @Test("each line has at most one assignment or case")
    func oneThingPerLine() {
        let sources = TidyPackage.sources(below: "Sources")
        #expect(!sources.isEmpty)
        #expect(sources.flatMap(TidyRules.assignments) == [])
        #expect(sources.flatMap(TidyRules.cases) == [])
    }

    @Test("several assignments or cases on a line are reported, but tuples and patterns are not")
    func crowdedLinesAreFound() {
        let source = TidySource(
            path: "piece",
            """
            (self.a, b) = (a, 0)
            if isNew { (a, b) = (1, 2) }
            let (a, b) = (f(1), 2)
            let (quotient, rest) = (a + 1).quotientAndRemainder(dividingBy: 2)
            var last: (at: Int, size: Int) = (0, 0)
            case up(NodeID), down(NodeID)
            case message(NodeID, size: Int)
            case .up, .down: break
            case 1, 2: break
            """)
        #expect(TidyRules.assignments(source).map(\.line) == [1, 2, 3])
        #expect(TidyRules.cases(source).map(\.line) == [6])
    }

    @Test("the programs and the driver re-export nothing, so each file imports what it uses")
    func noHiddenImports() {
        // These two are products, whose users import only them.
        let products = [
            "Sources/LiveNet/UserMachines/LiveHost/",
            "Sources/LiveNet/UserMachines/SimulationRunner/",
        ]
        let sources = ["Sources/bins", "Sources/LiveNet"].flatMap(TidyPackage.sources(below:))
            .filter { !products.contains(where: $0.path.hasPrefix) }
        #expect(!sources.isEmpty)
        let exporting = sources.filter { $0.code.contains { $0.containsBytes(of: "@_exported") } }
        #expect(exporting.map(\.path) == [])
    }
}
