import Protocols
import Testing

/// Applies `TidyRules` to the repository. A code sample shows that each rule can fail.
@Suite struct TidyTests {
    private static let pure: [(directory: String, imports: [String])] =
        Module.all.filter(\.isPure).flatMap { module in
            module.directories.map { ($0, module.dependencies) }
        }
        + [("Sources/bins/parley/Terminal", ["Protocols", "LiveRoutes"])]

    private func sources(_ directories: String...) -> [TidySource] {
        let result = directories.flatMap { TidyPackage.sources(below: $0) }
        #expect(result.count >= directories.count, "no sources were found in \(directories)")
        return result
    }

    private func lines(
        _ rule: (TidySource) -> [TidyFinding], of sample: String
    ) -> [String] {
        rule(TidySource(path: "piece", sample)).map { "\($0.line) \($0.text)" }
    }

    @Test("no edge or agent refuses a request for capacity without a Limit")
    func refusalsHaveLimits() {
        // These errors also have causes that are no limits.
        let general: [RequestError] = [.invalidRequest, .unavailable, .majorityAtRisk]
        let errors = Limit.allCases.map(\.info.error).filter { !general.contains($0) }
        let banned =
            ["Status(429)", "Status(507)"]
            + Set(errors).flatMap { ["HTTPProblem(.\($0))", ".error(.\($0))", ".failed(.\($0))"] }
        for source in sources("Sources/Protocols", "Sources/LiveNet")
        where !source.path.hasSuffix("/HTTPProblem.swift") {
            let code = source.code.joined()
            #expect(banned.filter(code.containsBytes) == [], "\(source.path)")
        }
    }

    // MARK: The pure modules

    @Test("a pure module imports only its dependencies")
    func pureImports() {
        for (directory, imports) in Self.pure {
            let found = sources(directory).flatMap { TidyRules.imports($0, allowed: imports) }
            #expect(found == [])
        }
    }

    @Test("a forbidden import is reported, except in a comment or a string")
    func importsAreFound() {
        let sample = """
            import Protocols
            // import Glibc
            @preconcurrency import Foundation
            let text = "import Dispatch"
            """
        #expect(
            lines({ TidyRules.imports($0, allowed: ["Protocols"]) }, of: sample)
                == ["3 imports Foundation"])
    }

    @Test("pure modules use no clocks, randomness, threads, floats, output or hashing")
    func purity() {
        for (directory, _) in Self.pure {
            #expect(sources(directory).flatMap(TidyRules.purity) == [])
        }
    }

    @Test(
        "banned names in a pure module are reported",
        arguments: [
            ("func f() async {}", "async"), ("let t = Date()", "Date"),
            ("let t = ContinuousClock.now", "ContinuousClock"), ("let t: Instant = .now", "now"),
            ("let t = Instant.now", "now"), ("let n = Int.random(in: 0..<6)", "random"),
            ("list.shuffled()", "shuffled"), (#"print("x")"#, "print"),
            ("var h = Hasher()", "Hasher"), ("let x: Double = 1", "Double"),
            (#"let s = "\(list.randomElement())""#, "randomElement"), ("final class C {}", "class"),
        ])
    func impurityIsFound(sample: String, word: String) {
        #expect(lines(TidyRules.purity, of: sample).first == "1 uses \(word)")
    }

    @Test("unsafe code stays in the kernel, and in a few files of the simulator")
    func unsafeCode() {
        let allowed = [
            "Sources/Protocols/Kernel/", "Sources/SimNet/Services/Kit/NodeRef.swift",
            // Threads write their results into one array.
            "Sources/SimNet/UserMachines/Simulation+Check.swift",
            // Compares the memory of values that are not `Equatable`.
            "Sources/SimNet/Checks/Node/StructuralDiff.swift",
            // A view of one row among millions.
            "Sources/SimNet/Consensus/Explore/Explorer.swift",
            "Sources/SimNet/Consensus/Explore/RowView.swift",
        ]
        let found = sources("Sources/Protocols", "Sources/SimNet").flatMap(TidyRules.unsafeCode)
        #expect(found.filter { !allowed.contains(where: $0.path.hasPrefix) } == [])
        let sample = "let a = 1 // Unsafe\ntext.withUTF8 { $0.count }\nlet p: UnsafePointer<Int>"
        #expect(
            lines(TidyRules.unsafeCode, of: sample) == ["2 uses withUTF8", "3 uses UnsafePointer"])
    }

    @Test("words that only resemble banned names are allowed")
    func lookalikesPass() {
        let sample = """
            let a = context.now
            let b = world[0].now + random
            /// The print of a Date is drawn at random().
            let fingerprint = "print(Date())" /* shuffled /* Hasher */ async */
            let c = #"\\(Double)"#
            """
        #expect(lines(TidyRules.purity, of: sample) == [])
    }

    @Test("pure modules never iterate over a Dictionary or a Set")
    func iteration() {
        for (directory, _) in Self.pure {
            #expect(sources(directory).flatMap(TidyRules.iteration) == [])
        }
    }

    @Test("iterating over a Dictionary or a Set is reported, but a lookup is not")
    func iterationIsFound() {
        let sample = """
            private var table: [NodeID: Int] = [:]
            var seen: Set<UInt64> = []
            var sorted: SortedMap<NodeID, Bool> = [:]
            func f(_ names: [String: [Int]]) {
                for (key, value) in table {}
                for item in self.seen where item > 1 {}
                let all = names.keys.sorted()
                if seen.contains(1), table[node] == nil {}
                for (key, _) in sorted {}
                send(fields: [key: value])
                for field in fields {}
            }
            """
        #expect(
            lines(TidyRules.iteration, of: sample) == [
                "5 iterates over table", "6 iterates over seen", "7 iterates over names",
            ])
    }

    // MARK: All sources

    @Test("a cluster version is compared with a feature, not with a number")
    func versions() {
        let comparison = /[vV]ersion (?:>=|<=|<|>) [1-9]/
        for source in sources("Sources/Protocols", "Sources/SimNet") {
            let bare = source.code.filter { $0.utf8.contains { "<>".utf8.contains($0) } }.filter {
                $0.contains(comparison)
            }
            #expect(bare == [], "\(source.path)")
        }
    }

    @Test("only code that applies an entry, or the folders of old rules, can ask for one")
    func oldRules() {
        for source in sources("Sources") where !source.path.contains("/OldRules/") {
            #expect(!source.code.contains { $0.contains("holds(atVersion:") }, "\(source.path)")
        }
    }

    @Test("no file exceeds the length limit")
    func lengths() {
        #expect(sources("Sources", "Tests").flatMap(TidyRules.length) == [])
    }

    @Test("a file that exceeds the length limit is reported")
    func lengthIsFound() {
        let longest = String(repeating: "\n", count: TidyRules.maxLines)
        #expect(lines(TidyRules.length, of: longest) == [])
        #expect(lines(TidyRules.length, of: longest + "\n") == ["0 has 651 lines"])
    }

    @Test("every reminder comment gives a reason")
    func reasons() {
        var all = sources("Sources", "Tests")
        all += TidyPackage.files(below: "scripts").map {
            TidySource(path: $0, TidyPackage.content(of: $0))
        }
        #expect(all.flatMap(TidyRules.reasons) == [])
    }

    @Test("a reminder without a reason is reported")
    func missingReasonIsFound() {
        let word = "TO" + "DO"
        let sample = """
            // \(word)
            // \(word): later
            // \(word): when members can be changed at run time
            """
        #expect(
            lines(TidyRules.reasons, of: sample) == [
                "1 \(word) without a reason", "2 \(word) without a reason",
            ])
    }

    @Test("every public type is documented")
    func documentation() {
        #expect(sources("Sources").flatMap(TidyRules.documentation) == [])
    }

    @Test("a public type without documentation is reported")
    func missingDocumentationIsFound() {
        let sample = """
            public struct A {
                /// Documented.
                @frozen
                public enum B {}
                // Not documentation.
                @frozen public enum C {}
                public func d() {}
                var e = "public struct F"
            }
            public protocol G {}
            public extension A {}
            """
        #expect(
            lines(TidyRules.documentation, of: sample) == [
                "1 A is not documented", "6 C is not documented", "10 G is not documented",
            ])
    }

    // MARK: Log lines, test data and marks

    /// Log lines that the user guides quote.
    private static let logLines: [TidyRules.LogLine] = [
        .init(name: "LEADER", prefixes: ["LEADER"]),
        .init(name: "WebSocket server started", prefixes: ["WebSocket", " server started"]),
        .init(name: "Node server ready", prefixes: ["Node server ready"]),
        .init(name: "connected", prefixes: ["connected"]),
        .init(name: "room_id", prefixes: ["room_id"]),
    ]

    @Test("the sources write the log lines that the guides quote")
    func logLines() {
        #expect(TidyRules.missingLogLines(Self.logLines, in: sources("Sources/LiveNet")) == [])
    }

    @Test("a log line that no source writes is reported")
    func missingLogLineIsFound() {
        let sample = """
            let key = "connected"
            func f(name: String) {
                open("WebSocket")
                g()
                g()
                g()
                g()
                g()
                g()
                g()
                log.info("\\(name) server started", [:])
                log.info(
                    "disconnected",
                    ["room_id": .text(room)])
            }
            """
        let source = TidySource(path: "piece", sample)
        #expect(
            TidyRules.missingLogLines(Self.logLines, in: [source]) == [
                "LEADER", "Node server ready", "connected",
            ])
    }

    @Test("every data file under Tests is used")
    func testFilesAreUsed() {
        let swift = sources("Sources", "Tests")
        let files = TidyPackage.files(below: "Tests").filter {
            !$0.hasSuffix(".swift") && !$0.hasPrefix("Tests/Simulation/Planted/")
                && !$0.hasPrefix("Tests/Integration/Python/")
                && !$0.hasPrefix("Tests/Integration/Directories/")
        }
        let texts =
            swift.map { $0.literals.map(\.text).joined(separator: "\n") }
            + TidyPackage.files(below: "scripts").map { TidyPackage.content(of: $0) }
        #expect(TidyRules.unused(files, mentionedIn: texts) == [])
    }

    @Test("an unused data file is reported")
    func unusedFileIsFound() {
        let files = ["Tests/Scenarios/torn-tail.scenario", "Tests/Scenarios/forgotten.scenario"]
        #expect(
            TidyRules.unused(files, mentionedIn: ["play(\"torn-tail\")"])
                == ["Tests/Scenarios/forgotten.scenario"])
    }

    @Test("a set has room for every mark")
    func marksFit() {
        var all = MarkSet()
        for mark in Mark.allCases { all.insert(mark) }
        #expect(Array(all) == Mark.allCases)
    }

    @Test("every mark is expected by a test or by a scenario")
    func marksAreExpected() {
        var used = Set<String>()
        for source in sources("Tests") {
            for line in source.code.indices
            where ["marks", "Mark"].contains(where: source.code[line].containsBytes) {
                let words = source.words(line)
                guard words.contains(where: { $0.text == "marks" || $0.text == "Mark" }) else {
                    continue
                }
                for word in words where word.before == "." { used.insert(word.text) }
            }
        }
        let scenarios = TidyPackage.files(below: "Tests").filter { $0.hasSuffix(".scenario") }
        let texts = sources("Tests").flatMap { $0.literals.map(\.text) }
        for text in texts + scenarios.map({ TidyPackage.content(of: $0) }) {
            let words = text.split { $0 == " " || $0.isNewline }
            for (word, next) in zip(words, words.dropFirst()) where word == "mark" {
                used.insert(String(next))
            }
        }
        #expect(Mark.allCases.map { "\($0)" }.filter { !used.contains($0) } == [])
    }

    @Test("every planted bug still applies to the sources")
    func plantedBugsApply() {
        let bugs = TidyPackage.files(below: "Tests/Simulation/Planted").filter {
            $0.hasSuffix(".bug")
        }
        let found = bugs.flatMap { bug in
            TidyRules.staleEdits(TidyPackage.content(of: bug), path: bug) {
                let content = TidyPackage.content(of: $0)
                return content.isEmpty ? nil : content
            }
        }
        #expect(found == [])
    }

    @Test("a planted bug that no longer applies is reported")
    func staleEditIsFound() {
        let bug = """
            number: 1
            file: A.swift
            <<<<
            let a = 1
            ====
            let a = 2
            >>>>
            <<<<
            let b = 1
            ====
            let b = 2
            >>>>
            file: B.swift
            """
        let found = TidyRules.staleEdits(bug, path: "bug") { $0 == "A.swift" ? "let a = 1\n" : nil }
        #expect(
            found.map(\.description) == [
                "bug:10: the text is not in the file", "bug:13: there is no B.swift",
            ])
        #expect(
            TidyRules.staleEdits("number: 1", path: "bug") { _ in nil }.map(\.description)
                == ["bug: changes no file"])
    }
}
