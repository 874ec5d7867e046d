import Protocols
import SimCodecs
import SimNet
import TestTiers
import Testing

@testable import SimWorld
@testable import SimulationSupport

private let one = NodeID(1)
private let two = NodeID(2)
private let client = ConnectionID(slot: 1, generation: 0)

/// The name of the checker that fires in `body`; nil if none does.
private func failedChecker(
    _ checkers: Checkers = Checkers(), _ body: (inout Checkers) throws(Violation) -> Void
) -> String? {
    var checkers = checkers
    do throws(Violation) {
        try body(&checkers)
        return nil
    } catch {
        return error.checker
    }
}

@Suite("Ablation of faults and checkers")
struct AblationTests {
    @Test("an excluded fault is removed from the plan, and the rest of the plan is unchanged")
    func plansKeepTheRest() {
        var wanted = Ablation()
        wanted.leaveOut(.partition)
        for seed in 0..<40 as Range<UInt64> {
            let original = Options.draw(mix: .swarm, seed: seed, duration: .seconds(60))
            var options = original
            options.leaveOut(wanted)
            let plan = Plan.draw(original, seed: seed)
            let left = Plan.draw(options, seed: seed)
            #expect(left.finalPhase == plan.finalPhase)
            // Every remaining fault was in the original plan, in the same order.
            var rest = plan.faults[...]
            for planned in left.faults {
                guard let index = rest.firstIndex(of: planned) else {
                    Issue.record("seed \(seed): \(planned.text) is new")
                    break
                }
                rest = rest[(index + 1)...]
            }
            #expect(
                !left.faults.contains { if case .partition = $0.action { true } else { false } })
        }
    }

    @Test("an excluded fault never occurs", .long, arguments: 0..<6 as Range<UInt64>, 0..<7)
    func faultIsExcluded(seed: UInt64, group: Int) {
        // A run excludes several faults. One may cause another, so each seed groups them differently.
        let faults = Fault.allCases.filter { !$0.isConsequence }.enumerated()
            .filter { (index: Int, _) in (index + index / 7 * Int(seed)) % 7 == group }
            .map(\.element)
        var options = Options.draw(mix: .swarm, seed: seed, duration: .seconds(20))
        options[.crash] = .seconds(2)
        var ablation = Ablation()
        for fault in faults {
            options[fault] = .seconds(1)
            ablation.leaveOut(fault)
        }
        #expect(Set(ablation.faults) == Set(faults))
        options.leaveOut(ablation)
        var world = World(seed: seed, options: options, codecs: chatCodecs)
        let result = world.run()
        #expect(result.verdict == .held)
        for fault in faults {
            #expect(ablation.excludes(fault))
            #expect(result.statistics.faults[Int(fault.rawValue)] == 0, "\(fault)")
        }
    }

    @Test("every fault is in at most one group, and consequences are in none")
    func groups() {
        let grouped = Fault.groups.flatMap(\.faults)
        #expect(Set(grouped).count == grouped.count)
        let consequences = grouped.filter(\.isConsequence)
        #expect(consequences == [])
    }

    @Test("a run ends even if a muted checker objects to its final state", .long)
    func mutedAtTheEnd() throws {
        /// Finishes a run again, with a node that has forgotten all images.
        func verdict(seed: UInt64, muted: [String]) -> Verdict? {
            var options = Options.draw(mix: .calm, seed: seed, duration: .seconds(5))
            options.load.focus = [.images]
            var world = World(seed: seed, options: options)
            let empty = world.nodes[0]
            _ = world.run()
            world.nodes[0] = empty
            world.checkers = Checkers(muted: muted)
            world.verdict = nil
            world.finish([0])
            return world.verdict
        }
        let seed = (0..<20 as Range<UInt64>).first {
            guard case .violated(let violation) = verdict(seed: $0, muted: []) else { return false }
            return violation.checker == "images"
        }
        #expect(verdict(seed: try #require(seed), muted: ["images"]) == .held)
    }

    @Test("a muted checker reports nothing and does not mask other checkers")
    func mutedCheckers() {
        let leader = FakeReplica.with([1]).modified {
            $0.role = .leader; $0.term = Term(4)
        }
        func twoLeaders(_ checkers: inout Checkers) throws(Violation) {
            try checkers.checkStep(of: leader, one, [])
            try checkers.checkStep(of: leader, two, [])
        }
        func shorter(_ checkers: inout Checkers) throws(Violation) {
            try twoLeaders(&checkers)
            try checkers.checkStep(of: leader.modified { $0.last = .zero }, two, [])
        }
        #expect(failedChecker(Checkers(), shorter) == "election-safety")
        let muted = Checkers(muted: ["election-safety"])
        #expect(muted.isMuted("election-safety") && !muted.isMuted("term-and-vote"))
        #expect(failedChecker(muted, twoLeaders) == nil)
        #expect(failedChecker(muted, shorter) == "leader-append-only")
        var ablation = Ablation()
        let takesChat = ablation.leaveOut(checker: "chat")
        let takesNobody = ablation.leaveOut(checker: "nobody")
        #expect(takesChat && !takesNobody && ablation.checkers == ["chat"])
    }
}

@Suite("Checkers of root causes")
struct DirectCheckerTests {
    @Test("committing up to an entry of an earlier term is detected (figure 8, planted 11)")
    func earlierTerm() {
        let leader = FakeReplica.with([1, 2, 4]).modified {
            $0.role = .leader; $0.term = Term(4); $0.commit = LogIndex(1)
        }
        func commits(_ index: UInt64) -> String? {
            failedChecker(Checkers(muted: ["committed-durable"])) { checkers throws(Violation) in
                try checkers.checkStep(of: leader, one, [])
                try checkers.checkStep(of: leader.modified { $0.commit = LogIndex(index) }, one, [])
            }
        }
        #expect(commits(2) == "leader-completeness")
        #expect(commits(3) == nil)
    }

    @Test("cluster time that is ahead of the fastest clock is detected (planted 53)")
    func clusterTime() throws {
        var checker = ClusterTimeChecker(drift: 10_000)
        let now = Instant.zero + .seconds(10)
        func stamp(_ milliseconds: Int64) -> ClusterTime { .zero + .milliseconds(milliseconds) }
        try checker.applied(one, stamp(0), at: now)
        try checker.applied(one, stamp(10_100), at: now)
        do throws(Violation) {
            try checker.applied(one, stamp(10_102), at: now)
            Issue.record("a stamp over the bound was accepted")
        } catch {
            #expect(error.checker == "cluster-time")
        }
        #expect(checker.exercised == 3)
    }

    @Test("a read answered from a state older than the request is detected (planted 30, 31)")
    func freshReads() throws {
        let read = NodeEvent.request(client, .readRegister(key: "r"))
        let value = ServerMessage.registerValue(key: "r", RegisterValue())
        var checker = FreshReadChecker()
        checker.willStep(one, read, committed: LogIndex(5))
        try checker.answered(one, client, value, from: LogIndex(5))
        #expect(checker.exercised == 1)

        checker.willStep(one, read, committed: LogIndex(9))
        var stale = checker
        do throws(Violation) {
            try stale.answered(one, client, value, from: LogIndex(8))
            Issue.record("an answer from a stale state was accepted")
        } catch {
            #expect(error.checker == "fresh-reads")
        }
        // An answer is not checked if this connection has no pending read, or the node has crashed.
        try checker.answered(two, client, value, from: .zero)
        checker.willStep(one, .disconnected(client), committed: LogIndex(9))
        try checker.answered(one, client, value, from: .zero)
        checker.willStep(one, read, committed: LogIndex(9))
        checker.crashed(one)
        try checker.answered(one, client, value, from: .zero)
        #expect(checker.exercised == 1)
    }

    @Test("with several pending reads, an answer is checked against the oldest")
    func severalReads() throws {
        let read = NodeEvent.request(client, .chat(.listRooms))
        var checker = FreshReadChecker()
        checker.willStep(one, read, committed: LogIndex(3))
        checker.willStep(one, read, committed: LogIndex(7))
        try checker.answered(one, client, .chat(.roomsList([])), from: LogIndex(7))
        try checker.answered(one, client, .chat(.roomsList([])), from: LogIndex(3))
        #expect(checker.exercised == 2)
    }
}
