import Testing

extension TidyRules {
    /// The limit on lines per function, from its name to its closing brace.
    static let maxFunctionLines = 70

    /// Also covers initializers, subscripts and computed properties. It relies on the formatter's
    /// indentation to find where they end.
    static func functionLengths(_ source: TidySource) -> [TidyFinding] {
        var findings: [TidyFinding] = []
        /// The lines that enclose the current one, outermost first.
        var enclosing: [(line: Int, indentation: Int)] = []
        for (line, code) in source.code.enumerated() {
            let text = code.utf8.drop { $0 == UInt8(ascii: " ") }
            // `)`, `{` and `where` continue a signature.
            guard let first = text.first, !"){".utf8.contains(first),
                !text.starts(with: "where ".utf8)
            else { continue }
            let indentation = code.utf8.count - text.count
            while let start = enclosing.last, start.indentation >= indentation {
                enclosing.removeLast()
                let count = line - start.line + 1
                guard count > maxFunctionLines, first == UInt8(ascii: "}"),
                    start.indentation == indentation,
                    source.words(start.line).contains(where: {
                        ["func", "init", "subscript", "var"].contains($0.text)
                    })
                else { continue }
                findings.append(
                    TidyFinding(path: source.path, line: start.line + 1, text: "has \(count) lines")
                )
            }
            enclosing.append((line, indentation))
        }
        return findings
    }
}

extension TidyTests {
    @Test("no function exceeds the length limit")
    func functionLengths() {
        let sources = TidyPackage.sources(below: "Sources")
        #expect(!sources.isEmpty)
        #expect(sources.flatMap(TidyRules.functionLengths) == [])
    }

    @Test(
        "a function that exceeds the length limit is reported, but its type is not",
        arguments: [
            ["func f() {"], ["init(", "    a: Int", ") {"], ["func f()", "    -> Int", "{"],
            ["func f<T>()", "where T: P {"], ["var a: Int {"],
        ])
    func longFunctionIsFound(signature: [String]) {
        func findings(lines count: Int) -> [String] {
            let body = Array(repeating: "    g()", count: count - signature.count - 1)
            let function = (signature + body + ["}"]).map { "    \($0)\n" }.joined()
            let source = TidySource(path: "piece", "struct A {\n\(function)}\n")
            return TidyRules.functionLengths(source).map { "\($0.line) \($0.text)" }
        }
        #expect(findings(lines: 70) == [])
        #expect(findings(lines: 71) == ["2 has 71 lines"])
    }
}
