import Foundation
import Glibc
import ProgramKit
import TestTiers
import Testing

@testable import Benchmarks
@testable import IntegrationSupport

extension Live {
    @Suite("three nodes under load and faults", .long)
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
            let (end, log) = try runToEnd(
                "/bin/bash", [package + "/scripts/faults/live-check"],
                [
                    "PATH": "/usr/sbin:/usr/bin:/sbin:/bin",
                    "PROGRAMS": String(node[..<node.lastIndex(of: "/")!]),
                    "PORT_BASE": "\(FreePorts.take(40)[0])",
                    "SECONDS_OF_LOAD": "60", "EARLY": "1", "CALM": "0.5",
                    // The pause is longer than most leases.
                    "FAULTS": "pause:leader:5 cut:leader:3 kill:leader:1",
                ], within: 150)
            #expect(end == .exited(0), "\(log)")
            #expect(log.hasSuffix("\n3 faults, every promise held\n"), "\(log)")
            let report = try report(log)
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
                    // The report counts no message of a warm-up, but the rooms would.
                    + ["--warmup", "0"]
                    + cluster.nodes.flatMap { ["--url", "ws://127.0.0.1:\($0.ports.webSocket)"] },
                environment: [:], output: output)
            try eventually("the members send") {
                String(decoding: contents(of: output), as: UTF8.self).contains("measuring")
            }
            let victim = try cluster.leader()
            victim.kill()
            try victim.startAndServe()
            func messageCount() throws -> Int {
                let rooms =
                    try sendRequest("GET", victim, "/rooms").json["rooms"] as? [[String: Any]]
                return (rooms ?? []).compactMap { $0["last_sequence_number"] as? Int }.reduce(0, +)
            }
            // The report leaves out the messages that are in flight at its end, which are at most 96.
            let target = try messageCount() + 150
            try eventually("the members go on sending") { try messageCount() > target }
            load.signal(SIGINT)
            let end = try load.waitForExit(within: 90)
            let log = String(decoding: contents(of: output), as: UTF8.self)
            #expect(end == .exited(0), "\(log)")
            let report = try report(log)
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
        for sequence in sequences { _ = receipts.record(sequence) }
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
        unanswered.record(10, at: 1)
        #expect(unanswered.lost(receipts([])) == 0, "the message was not acknowledged")
    }

    @Test("duplicate and late messages are counted")
    func twice() {
        let seen = receipts([1, 2, 2, 4, 3])
        #expect(seen.duplicates == 1 && seen.late == 1 && seen.missing == [])
    }

    @Test("conflicting, duplicated and skipped sequence numbers are detected")
    func order() {
        var contradicted = ledger([10, 20])
        contradicted.record(30, at: 2)
        #expect(contradicted.conflicts == 1)
        #expect(ledger([10, 20, 10]).duplicates == 1)
        var gap = ledger([10])
        gap.acknowledge(30, at: 3)
        #expect(gap.gaps == 1)
        let good = ledger([10, 20, 30])
        #expect(good.conflicts == 0 && good.duplicates == 0 && good.gaps == 0)
    }

    @Test("inconsistent joins and leaves are counted as faults")
    func roster() {
        var roster = Benchmarks.Roster(of: "ann")
        roster.joined(["ann", "bob"], count: 2)
        roster.memberJoined("eve", count: 3)
        roster.memberLeft("bob", count: 2)
        #expect(roster.names == ["ann", "eve"] && roster.faults == 0 && roster.events == 2)
        var again = roster
        again.memberJoined("eve", count: 2)
        #expect(again.faults == 1, "a user who is present cannot join")
        again.memberLeft("bob", count: 2)
        #expect(again.faults == 2, "a user who is absent cannot leave")
        again.memberJoined("pia", count: 4)
        #expect(again.faults == 3, "the count is wrong")
        var withoutSelf = Benchmarks.Roster(of: "ann")
        withoutSelf.joined(["bob"], count: 1)
        #expect(withoutSelf.faults == 1, "the joining user is not in the list")
    }

    @Test("a report with any fault fails")
    func report() throws {
        var words = Arguments(["--url", "ws://127.0.0.1:1", "--reconnect"])
        let options = try ChatOptions(parsing: &words)
        var report = ChatReport()
        #expect(!report.passed(options), "nothing was acknowledged")
        report.ackLatency.add(1)
        #expect(report.passed(options))
        for fault in [
            \ChatReport.lost, \.duplicates, \.orderViolations, \.rejected, \.unreadable,
            \.unanswered,
            \.memberFaults,
        ] {
            var bad = report
            bad[keyPath: fault] = 1
            #expect(!bad.passed(options))
        }
    }
}
