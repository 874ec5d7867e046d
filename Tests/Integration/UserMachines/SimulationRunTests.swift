import Foundation
import ParleySimulation
import Testing

private struct Idle: HostMachine {
    typealias Message = Never

    init(_ start: HostStart) {}

    mutating func step(
        _ event: HostEvent<Never, Never>, at now: Instant,
        into out: inout Outbox<HostEffect<Never, Never>>
    ) {}
}

/// Traps when it loses a link, if it has the bug.
private struct Fragile: HostMachine {
    typealias Message = Never
    var hasBug = false

    init(_ start: HostStart) {}

    func step(
        _ event: HostEvent<Never, Never>, at now: Instant,
        into out: inout Outbox<HostEffect<Never, Never>>
    ) {
        if case .linkDown = event { precondition(!hasBug, "a link is down") }
    }

    static func run(hasBug: Bool) throws {
        let simulation = Simulation(hosts: 2) {
            var machine = Fragile($0)
            machine.hasBug = hasBug
            return machine
        }
        _ = try simulation.script([.resetLink(1, 2, at: .seconds(1))]).run(seeds: 41..<43) { _ in
            nil
        }
    }
}

/// The parts of a simulation that use the environment and files.
@Suite struct SimulationRunTests {
    private let failing = Simulation<Idle>(hosts: 2).faults(.crashes)
        .always("all are up") { $0.allSatisfy(\.isUp) }
        .label { _ in "</script>idle" }

    @Test("SIM_SEED selects the seed, and its report is written into SIM_REPORTS")
    func replayAndReport() throws {
        let directory = NSTemporaryDirectory() + "/reports-\(UUID())"
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let variables = ["SIM_SEED": "77", "SIM_REPORTS": directory]
        let failure = try #require(throws: SimulationFailure.self) {
            try failing.run(seeds: 0..<10) { variables[$0] }
        }
        #expect(failure.seed == 77)
        let path = try #require(failure.reportPath)
        #expect(path.hasPrefix(directory) && failure.description.hasSuffix("Report: \(path)"))

        let page = try String(contentsOfFile: path, encoding: .utf8)
        let line = try #require(page.split(separator: "\n").first { $0.hasPrefix("{\"seed\"") })
        #expect(!line.contains("<"))
        let data = try JSONSerialization.jsonObject(with: Data(line.utf8)) as? [String: Any]
        #expect(data?["verdict"] as? [String] == ["violated", "all are up", failure.message])
        #expect((data?["strings"] as? [String])?.contains("</script>idle") == true)
    }

    @Test("a failure is thrown even if its report cannot be written")
    func unwritableReport() throws {
        let variables = ["SIM_REPORTS": "/dev/null/reports"]
        let failure = try #require(throws: SimulationFailure.self) {
            try failing.run(seeds: 0..<10) { variables[$0] }
        }
        #expect(failure.reportPath == nil)
    }

    @Test("a SIM_SEED that is not a number is an error")
    func invalidSeed() {
        let error = #expect(throws: (any Error).self) {
            try Simulation<Idle>(hosts: 1).run(seeds: 0..<1) { $0 == "SIM_SEED" ? "x" : nil }
        }
        #expect(error.map { "\($0)" } == "SIM_SEED must be a whole number, but is \"x\"")
    }

    @Test("a trap in a step prints its seed, and how to replay it")
    func trap() async throws {
        try Fragile.run(hasBug: false)
        let result = try await #require(
            processExitsWith: .failure, observing: [\.standardErrorContent]
        ) {
            try Fragile.run(hasBug: true)
        }
        let output = String(decoding: result.standardErrorContent, as: UTF8.self)
        #expect(output.contains("Seed 41 traps.\nReplay: SIM_SEED=41 swift test\n"))
    }

    @Test("a parallel run has the same result, and fails at the same seed")
    func parallel() throws {
        let passing = Simulation<Idle>(hosts: 2).eventually("all are up") { $0.allSatisfy(\.isUp) }
        #expect(try passing.runInParallel(seeds: 0..<150) == passing.check(seeds: 0..<150))

        let directory = NSTemporaryDirectory() + "/reports-\(UUID())"
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let rare = passing.always("few restarts") { $0[0].history.count < 8 }
        let first = try #require(throws: SimulationFailure.self) { try rare.check(seeds: 0..<500) }
        let found = try #require(throws: SimulationFailure.self) {
            try rare.run(seeds: 0..<500, batchSize: 500) { $0 == "SIM_REPORTS" ? directory : nil }
        }
        #expect(found.seed > 0 && found.seed == first.seed && found.trace == first.trace)
    }

    @Test("a host's ID is encoded as its number")
    func codableID() throws {
        #expect(try JSONEncoder().encode([NodeID(3)]) == Data("[3]".utf8))
        #expect(try JSONDecoder().decode([NodeID].self, from: Data("[3]".utf8)) == [NodeID(3)])
    }

    @Test("the Swift code that the guide takes from a file is in that file")
    func guideShowsTheExample() throws {
        let root = URL(filePath: #filePath).appending(path: "../../../..").standardized
        func read(_ path: String) throws -> String {
            try String(contentsOf: root.appending(path: path), encoding: .utf8)
        }
        let blocks = try read("docs/building/SimulateYourOwnMachine.md")
            .matches(of: /(?s)<!-- from: (\S+) -->\n```swift\n(.*?)```/)
        #expect(blocks.count >= 5)
        for block in blocks {
            let source = try read(String(block.1)).replacing(
                /name: "parley", path: "[.\/]+"/,
                with: #"url: "file:///path/to/parley", branch: "main""#)
            #expect(source.contains(block.2), "\(block.1) differs")
        }
    }
}
