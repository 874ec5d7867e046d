import Console
import Foundation
import Glibc
import Testing

@testable import parley_bench

extension Live {
    @Suite("three nodes under load and faults")
    struct UnderFaults {
        private func report(_ text: String) throws -> [String: Any] {
            let line = text.split(separator: "\n").first { $0.hasPrefix("{") }
            let json = try JSONSerialization.jsonObject(with: Data((line ?? "{}").utf8))
            let report = try #require(json as? [String: Any])
            #expect(report["ok"] as? Bool == true, "\(text)")
            return report
        }

        @Test("make live-check: the simulator's checkers find no violation on real nodes")
        func checked() throws {
            let node = try program("parley-node")
            let (end, said) = try runToEnd(
                "/bin/bash", [package + "/scripts/live-check"],
                [
                    "PATH": "/usr/sbin:/usr/bin:/sbin:/bin",
                    "PROGRAMS": String(node[..<node.lastIndex(of: "/")!]),
                    "PORT_BASE": "\(FreePorts.take(40)[0])",
                    "SECONDS_OF_LOAD": "60", "EARLY": "1", "CALM": "0.5",
                    // The pause is longer than most leases.
                    "FAULTS": "pause:leader:5 cut:leader:3 kill:leader:1",
                ], within: 150)
            #expect(end == .exited(0), "\(said)")
            #expect(said.hasSuffix("\n3 faults, every promise held\n"), "\(said)")
            let report = try report(said)
            #expect(report["reconnects"] as? Int ?? 0 > 0)
            for checker in ["exclusion", "custody", "freshness", "linearizability", "chat"] {
                #expect(report[checker] as? Int ?? 0 > 5, "\(checker): \(report)")
            }
        }

        @Test("load clients reconnect after a crash, and all agree on who is in the rooms")
        func members() throws {
            let cluster = try Cluster()
            let output = cluster.directory.path + "/chat"
            let load = try ChildProcess(
                try program("parley-bench"),
                ["chat", "--reconnect", "--members", "--leavers", "4", "--rooms", "3"]
                    + ["--senders", "6", "--receivers", "24", "--rate", "100", "--seconds", "60"]
                    + cluster.nodes.flatMap { ["--url", "ws://127.0.0.1:\($0.ports.webSocket)"] },
                environment: [:], output: output)
            try eventually("the members send") {
                String(decoding: contents(of: output), as: UTF8.self).contains("measuring")
            }
            let victim = try cluster.leader()
            victim.kill()
            try victim.startAndServe()
            load.signal(SIGINT)
            let end = try load.waitForEnd(within: 90)
            let said = String(decoding: contents(of: output), as: UTF8.self)
            #expect(end == .exited(0), "\(said)")
            let report = try report(said)
            #expect(report["acknowledged"] as? Int ?? 0 > 50)
            #expect(report["member_lists"] as? Int == 30 + 3 * 3)
            #expect(report["disconnects"] as? Int ?? 0 > 0)
        }
    }
}

/// `parley-bench chat` checks real nodes with these types, so they must detect every violation.
@Suite("the checks of parley-bench chat")
struct LedgerTests {
    private func receipts(_ sequences: [UInt64]) -> Receipts {
        var receipts = Receipts()
        for sequence in sequences { _ = receipts.take(sequence) }
        return receipts
    }

    private func ledger(_ identities: [UInt64]) -> Ledger {
        var ledger = Ledger()
        for (index, identity) in identities.enumerated() {
            ledger.acknowledge(identity, at: UInt64(index + 1))
        }
        return ledger
    }

    @Test(
        "an acknowledged message that a receiver misses counts as lost, in the middle or at the end"
    )
    func lost() {
        let ledger = ledger([10, 20, 30])
        #expect(ledger.lost(receipts([1, 2, 3])) == 0)
        #expect(ledger.lost(receipts([1, 3])) == 1)
        #expect(ledger.lost(receipts([1, 2])) == 1)
        #expect(ledger.lost(receipts([])) == 3)
        var unanswered = Ledger()
        unanswered.note(10, at: 1)
        #expect(unanswered.lost(receipts([])) == 0, "nobody was promised anything")
    }

    @Test("duplicate and late messages are counted")
    func twice() {
        let seen = receipts([1, 2, 2, 4, 3])
        #expect(seen.duplicates == 1 && seen.late == 1 && seen.missing == [])
    }

    @Test("conflicting, duplicated and skipped sequence numbers are detected")
    func order() {
        var contradicted = ledger([10, 20])
        contradicted.note(30, at: 2)
        #expect(contradicted.contradictions == 1)
        #expect(ledger([10, 20, 10]).doubled == 1)
        var gap = ledger([10])
        gap.acknowledge(30, at: 3)
        #expect(gap.gaps == 1)
        let good = ledger([10, 20, 30])
        #expect(good.contradictions == 0 && good.doubled == 0 && good.gaps == 0)
    }

    @Test("inconsistent joins and leaves are counted as faults")
    func roster() {
        var roster = Roster(of: "ann")
        roster.joined(["ann", "bob"], count: 2)
        roster.came("eve", count: 3)
        roster.left("bob", count: 2)
        #expect(roster.names == ["ann", "eve"] && roster.faults == 0 && roster.events == 2)
        var again = roster
        again.came("eve", count: 2)
        #expect(again.faults == 1, "who is there cannot come")
        again.left("bob", count: 2)
        #expect(again.faults == 2, "who is gone cannot go")
        again.came("pia", count: 4)
        #expect(again.faults == 3, "the count is wrong")
        var strange = Roster(of: "ann")
        strange.joined(["bob"], count: 1)
        #expect(strange.faults == 1, "who joined is not there")
    }

    @Test("a report with any fault fails")
    func report() throws {
        var words = Arguments(["--url", "ws://127.0.0.1:1", "--reconnect"])
        let options = try ChatOptions(&words)
        var report = ChatReport()
        #expect(!report.isGood(options), "nothing was acknowledged")
        report.ackLatency.add(1)
        #expect(report.isGood(options))
        for fault in [
            \ChatReport.lost, \.duplicates, \.disorder, \.rejected, \.unreadable, \.unanswered,
            \.memberFaults,
        ] {
            var bad = report
            bad[keyPath: fault] = 1
            #expect(!bad.isGood(options))
        }
    }
}
