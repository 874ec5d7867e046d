import Protocols
import Testing

@testable import SimulationSupport

/// The health of node1 in a cluster of three, with one update a second.
private struct Monitor {
    var vitals = Vitals(of: NodeID(1))
    private var health = Health()
    private var now = Instant.zero
    private(set) var log: [Health.Change] = []

    init() { vitals.voters = [NodeID(1), NodeID(2), NodeID(3)] }

    var findings: [String] {
        health.findings.map { "\($0.name.rawValue) \($0.severity)\($0.isActive ? "" : " gone")" }
    }

    mutating func run(seconds: Int, _ change: (inout Vitals) -> Void = { _ in }) {
        for _ in 0..<seconds {
            change(&vitals)
            now = now + .seconds(1)
            log += health.update(vitals, at: now)
        }
    }
}

@Suite("Findings")
struct HealthTests {
    @Test("a finding ends with its cause, and is logged only if it lasts", arguments: [2, 9])
    func plain(seconds: Int) {
        var monitor = Monitor()
        monitor.run(seconds: 1)
        monitor.run(seconds: seconds) { $0.unreachable = [NodeID(3)] }
        #expect(monitor.findings == ["member_unreachable warning"])
        monitor.run(seconds: 1) { $0.unreachable = [] }
        #expect(monitor.findings == [])
        #expect(monitor.log.count == (seconds == 2 ? 0 : 2))
    }

    @Test("a trouble that keeps returning stays listed, and pages only while it is recent")
    func recurring() {
        var monitor = Monitor()
        for round in 1...4 {
            monitor.run(seconds: 1) { $0.fullAt = .state }
            monitor.run(seconds: 100) { $0.fullAt = nil }
            #expect(monitor.findings == (round < 4 ? [] : ["cluster_full critical gone"]))
        }
        monitor.run(seconds: 1_000)
        #expect(monitor.findings == ["cluster_full warning gone"])
        monitor.run(seconds: 100)
        #expect(monitor.findings == [] && monitor.log.count == 2)
    }

    @Test("a start and a rolling restart leave no finding")
    func rollingRestart() {
        var monitor = Monitor()
        for term in UInt64(1)...6 {
            monitor.run(seconds: 1) { ($0.obstacle, $0.term) = ("No leader.", Term(term)) }
            monitor.run(seconds: 1) { $0.unreachable = term.isMultiple(of: 2) ? [NodeID(2)] : [] }
        }
        monitor.run(seconds: 1) { ($0.obstacle, $0.unreachable) = (nil, []) }
        for other in UInt32(2)...3 {
            monitor.run(seconds: 1) {
                ($0.obstacle, $0.term) = ("No leader.", Term(9 + UInt64(other)))
            }
            monitor.run(seconds: 20) { ($0.obstacle, $0.unreachable) = (nil, [NodeID(other)]) }
            monitor.run(seconds: 5) { $0.unreachable = [] }
        }
        #expect(monitor.findings == [])
    }

    @Test("five elections in 15 minutes are a finding until they are older")
    func elections() {
        var monitor = Monitor()
        monitor.run(seconds: 6) { $0.term = Term($0.term.rawValue + 1) }
        #expect(monitor.findings == ["leader_changes warning"])
        monitor.run(seconds: 800)
        #expect(monitor.findings == ["leader_changes warning"])
        monitor.run(seconds: 100)
        #expect(monitor.findings == [])
    }

    @Test("a disk is judged by its recent syncs")
    func slowDisk() {
        var monitor = Monitor()
        for (milliseconds, expected) in [
            (1, []), (30, ["disk_slow notice"]), (400, ["disk_slow warning"]), (1, []),
        ] {
            monitor.run(seconds: 12) {
                $0.syncs = (
                    $0.syncs.count + 2, $0.syncs.time + .milliseconds(Int64(2 * milliseconds))
                )
            }
            #expect(monitor.findings == expected)
        }
    }

    @Test("a deliberate setup and refused callers are only notices, and come last")
    func notices() {
        var monitor = Monitor()
        monitor.vitals.voters = [NodeID(1)]
        monitor.vitals.refusals = [(.callerRate, 3, .seconds(1), nil)]
        monitor.run(seconds: 1) { $0.deadLetters = 1 }
        #expect(
            monitor.findings == [
                "dead_letters warning", "requests_refused notice", "single_member notice",
            ])
    }

    @Test("two followers that cannot reach each other both say so")
    func followersApart() {
        var net = NodeNet.ready(3)
        let (one, other) = (net.followers[0], net.followers[1])
        net.step(one, .peerDown(NodeID(other)))
        net.step(other, .peerDown(NodeID(one)))
        #expect(net[one].vitals.unreachable == [NodeID(other)])
        #expect(net[other].vitals.unreachable == [NodeID(one)])
        #expect(net[net.leader].vitals.unreachable == [])
    }
}
