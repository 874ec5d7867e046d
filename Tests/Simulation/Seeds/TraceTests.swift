import SimCodecs
import SimNet
import TestTiers
import Testing

@Suite("Traces and failures")
struct TraceTests {
    /// The trace of a short run of the first seed whose options contain `option`.
    private func trace(_ mix: Mix, with option: String) throws -> [String] {
        let duration = Interval.seconds(12)
        if mix == .clusters {
            var clusters = Clusters(seed: 1, duration: duration)
            clusters.beginTrace()
            _ = clusters.run()
            return clusters.takeTrace()
        }
        let seed = try #require(
            (0..<UInt64(2_000)).first {
                "\(Options.draw(mix: mix, seed: $0, duration: duration))".contains(option)
            })
        var world = World(seed: seed, mix: mix, duration: duration, codecs: chatCodecs)
        world.beginTrace()
        _ = world.run()
        return world.takeTrace()
    }

    private func trace(ofScenario text: String) throws -> [String] {
        var run = ScenarioRun(try Scenario.parse(text))
        run.beginTrace()
        _ = run.run()
        return run.takeTrace()
    }

    /// True for a line with a qualified name, a wrapper, or four numbers in a list.
    private func isDump(_ line: String) -> Bool {
        let words = line.utf8.split { " ([<".utf8.contains($0) }
        let prefixes = ["Parley", "Swift.", "SimEngine", "SimKit", "Optional", "rawValue"]
        var numbers = 0
        for word in words {
            let isItem = word.count > 1 && word.dropLast().allSatisfy { $0 >= 48 && $0 <= 57 }
            numbers = isItem && ",]".utf8.contains(word.last ?? 0) ? numbers + 1 : 0
            if numbers == 4 { return true }
            if "PSOr".utf8.contains(word.first ?? 0),
                prefixes.contains(where: { word.starts(with: $0.utf8) })
            {
                return true
            }
        }
        return false
    }

    @Test(
        "no line is a debug dump, a list of bytes, or very long", .long,
        arguments: [
            (Mix.swarm, "tokens"), (.swarm, "focus=image"), (.swarm, "archive"),
            (.swarm, "combined"), (.bytes, "http"), (.members, "changesMembers"), (.clusters, ""),
        ])
    func linesAreReadable(mix: Mix, option: String) throws {
        let lines = try trace(mix, with: option).filter { !$0.prefix(20).contains("seed ") }
        #expect(lines.count > 500)
        #expect(Array(lines.filter(isDump).prefix(3)) == [])
        #expect(Array(lines.filter { $0.count > Trace.maxLineLength + 24 }.prefix(3)) == [])
    }

    @Test("values in a message are rewritten, and its words are kept")
    func values() {
        let lifetime: Interval? = .milliseconds(1_500)
        let (room, client) = (UniqueID(high: 1, low: 0xABCD), ConnectionID(slot: 3, generation: 1))
        let cases: [(text: String, expected: String)] = [
            ("\(Note.roleChanged(.follower, Term(1), leader: nil))", "roleChanged(follower, 1)"),
            ("lives for \(lifetime as Any) (not more)", "lives for 1.5s (not more)"),
            ("\(Outcome.answered(Array("a, b)".utf8)))", #"answered("a, b)")"#),
            ("\(Outcome.answered([0, 1, 255]))", "answered(0x0001ff)"),
            ("\([TextKey("door")]) and \([SessionID(65)])", #"["door"] and [65]"#),
            ("\(client) and client 4 in \(room)", "client3 and client4 in 0000abcd"),
            (
                "\([Hidden(count: 2, isSet: false, isWanted: false)])",
                "[(count: 2, isWanted: false)]"
            ),
            ("got \([33, 34, 35, 36]) and a \" at [", "got [33, 34, 35, 36] and a \" at []"),
        ]
        for (text, expected) in cases { #expect(ReadableText.of(text) == expected) }
        #expect(cases.prefix(5).allSatisfy { isDump($0.text) || $0.text.contains("255") })
    }

    private struct Hidden {
        let count: Int
        let isSet: Bool
        let isWanted: Bool?
    }

    private static let twoWrites = """
        for 13s
        0.000 candidates node1
        2.000 client0 at node2
        2.000 client1 at node1
        2.100 client0 write door A
        2.500 client1 write gate B
        """

    @Test("an applied command has one line with its entry, client, request and answer")
    func appliedCommand() throws {
        let lines = try trace(ofScenario: Self.twoWrites)
        let applied = TraceFilter(names: ["register door"]).select(from: lines).filter {
            $0.contains("applies")
        }
        let form =
            /2\.\d+ node1 -> applies entry \d+ at [\d.]+s, client0's request \d+ of session \d+: register door: set\(value: "A"\) = .+/
        #expect(applied.count == 1 && applied[0].wholeMatch(of: form) != nil, "\(applied)")
        let copies = TraceFilter(names: ["node3"]).select(from: lines)
        #expect(copies.contains { $0.contains("also applies") && $0.contains("register door") })
    }

    @Test("a filter selects by time and name, and keeps heartbeats only if asked", .long)
    func filters() throws {
        let lines = try trace(ofScenario: Self.twoWrites)
        #expect(TraceFilter(isVerbose: true).select(from: lines) == lines)
        let quiet = TraceFilter().select(from: lines)
        #expect(quiet.count < lines.count / 2)
        #expect(!quiet.contains { $0.hasPrefix(" ") && $0.contains("heartbeat") })
        var filter = TraceFilter(names: ["node2", "client1"])
        (filter.from, filter.until) = (.seconds(2), .milliseconds(2_999))
        let events = filter.select(from: lines).filter { !$0.hasPrefix(" ") }
        #expect(events.allSatisfy { $0.hasPrefix("2.") })
        let others = events.filter { $0.split(separator: " ")[1] != "node2" }
        #expect(others.count < events.count && !others.isEmpty)
        #expect(others.allSatisfy { $0.contains("client1") })
        #expect(TraceFilter(names: ["doo", "client"]).select(from: lines) == [])
    }

    @Test(
        "a failure selects events by the most specific thing that it names", .long,
        arguments: [
            ("node2 gave door to client 1", ["register door"]),
            ("client 1 waits on node2", ["client1"]),
            ("node2 lacks entry 2", ["entry 2"]), ("node2 stops", ["node2"]), ("wrong", []),
        ])
    func excerpt(message: String, subjects: [String]) throws {
        let excerpt = FailureExcerpt(of: try trace(ofScenario: Self.twoWrites), message: message)
        #expect(excerpt.subjects == subjects)
        #expect((1...20).contains(excerpt.lines.count))
        #expect(subjects.allSatisfy { name in excerpt.lines.contains { $0.contains(name) } })
    }

    @Test("a room that a failure names is found by its ID", .long)
    func roomName() throws {
        let lines = try trace(
            ofScenario: "for 13s\n2.000 client0 join lobby\n2.500 client0 say lobby hi")
        let excerpt = FailureExcerpt(of: lines, message: "room lobby has 2 messages")
        let id = try #require(excerpt.subjects.first)
        #expect(
            excerpt.lines.contains {
                $0.contains("client0's request") && $0.contains("send(room: \(id)")
            })
    }

    @Test("two long values in a message are shown from where they begin to differ")
    func difference() throws {
        let common = String(repeating: "job, ", count: 30)
        let message = "node1 has [\(common)7] instead of [\(common)11]"
        let (actual, expected) = try #require(FailureExcerpt.difference(in: message))
        #expect(actual == "…\(common.suffix(40))7]" && expected == "…\(common.suffix(40))11]")
        #expect(FailureExcerpt.difference(in: "node1 has [7] instead of [11]") == nil)
    }

    @Test("equal values have no difference, and a shortened string does not hide one")
    func hiddenDifference() throws {
        let common = String(repeating: "job, ", count: 30)
        #expect(FailureExcerpt.difference(in: "it is [\(common)7] should be [\(common)7]") == nil)
        let padding = String(repeating: "x", count: 60)
        let (one, other) = ("\(padding)1\(padding)", "\(padding)2\(padding)")
        let message = "node1 has put(\"\(one)\"), but the reference model has put(\"\(other)\")"
        let (actual, expected) = try #require(FailureExcerpt.difference(in: message))
        #expect(actual.contains("x1x") && expected.contains("x2x"))
    }

    @Test("a stall shows when progress ended, with each node's last entry and notes")
    func stall() {
        let start = [
            "2.900000 node1 persisted 6",
            "          -> applies entry 58 at 2.8s",
            "3.100000 node1 persisted 7",
            "          -> applies entry 59 at 3s",
            "3.200000 node1 tick",
            "          -> note entryStalled(60)",
        ]
        let retries = (4...128).flatMap {
            ["\($0).000000 node1 client1: register r0: ", "          -> note entryStalled(60)"]
        }
        let excerpt = FailureExcerpt(
            of: start + retries, message: "no progress for 120s; elections: 1")
        #expect(excerpt.isStall && excerpt.time == .milliseconds(3_100))
        #expect(
            excerpt.lines == [
                "3.100000 node1 -> applies entry 59 at 3s",
                "3.200000 node1 -> note entryStalled(60)",
            ])
    }

    @Test("every checker has a sentence that states its promise")
    func promises() {
        #expect(Checkers.names.filter { Promises.sentence(of: $0) == nil } == [])
    }
}
