import Protocols
import SimNet
import TestTiers
import Testing

@Suite("Simulated nodes that keep old entries and snapshots on disk", .long)
struct StorageScenarioTests {
    /// Runs a scenario that must meet its expectations, and returns its trace.
    private func trace(of text: String) throws -> [String] {
        var run = ScenarioRun(try Scenario.parse(text))
        run.beginTrace()
        #expect(run.run().verdict == .held)
        #expect(run.unmetExpectations == [])
        return run.takeTrace()
    }

    /// Node 3 misses 20 writes from `time` on, while it is paused or down.
    private func lagging(_ fault: String, from time: String, options: String = "") -> String {
        let writes = (1...20).map { "\(time) client0 write r0 x\($0)" }.joined(separator: "\n")
        return """
            snapshot-log 600
            trailing 800
            log-tail 1
            \(options)
            0.000 candidates node1
            2.000 client0 at node1
            4.000 \(fault)
            \(writes)
            9.000 client1 at node3
            9.100 client1 read r0
            expect client1 reads r0 x20
            """
    }

    @Test(
        "a follower restores a snapshot in place, or reloads if its state is too large",
        arguments: [0, 1])
    func snapshot(restoreBytes: Int) throws {
        let text = lagging(
            "crash node3 for 3s", from: "5.500", options: "restore-bytes \(restoreBytes)")
        let lines = try trace(of: text + "\nexpect mark snapshotInstalled")
        #expect(lines.count { $0.hasSuffix("node3 halts: reloading") } == restoreBytes)
    }

    @Test("a member without room for its blocks abstains after a crash, and needs no leader")
    func incompleteMember() throws {
        let padding = String(repeating: "x", count: 1_000)
        let messages = (0..<60).map {
            let time = PlannedFault.time(.milliseconds(3_000 + 50 * Int64($0)))
            return "\(time) client0 say lobby \($0)\(padding)"
        }
        var incompleteRuns = 0
        for seed in 1...6 {
            let text = """
                seed \(seed)
                for 35s
                log-tail 4096
                block-cache 1
                block-idle 0s
                history-block 1024
                snapshot-log 2048
                trailing 0
                capacity 400000
                page 256
                restore-bytes \(seed % 2)
                0.000 candidates node1
                2.000 client0 at node1
                2.000 client0 join lobby
                2.000 partition node3 | rest for 6s
                \(messages.joined(separator: "\n"))
                7.000 fill disk node3 for 9s
                12.000 crash node3 for 1s
                14.000 crash node1 for 8s
                14.000 candidates node2
                expect no leader at 15900ms
                expect leader node2 by 21s
                """
            // In some runs, the other program also takes the space for the snapshot.
            var scenario = try Scenario.parse(text)
            scenario.expectations.append(.mark(Mark.installedBeforeBlocks))
            var run = ScenarioRun(scenario)
            #expect(run.run().verdict == .held)
            if run.unmetExpectations.contains("expected mark installedBeforeBlocks") { continue }
            #expect(run.unmetExpectations == [], "seed \(seed)")
            incompleteRuns += 1
        }
        #expect(incompleteRuns > 0)
    }

    @Test("a follower that has responded recently needs no snapshot")
    func slowFollower() throws {
        let text = lagging("pause node3 for 1s", from: "4.050")
        _ = try trace(of: text + "\nexpect mark logCompacted\nexpect no mark snapshotSent")
    }

    @Test("after a restart, a node applies the entries that have replaced its own")
    func replacedEntries() throws {
        _ = try trace(
            of: """
                log-tail 1
                0.000 candidates node1
                2.000 client0 at node1
                2.000 client1 at node2
                3.000 partition node1 | rest for 3s
                3.000 candidates node2
                3.010 client0 write r0 A
                5.000 client1 write r1 B
                9.000 crash node1 for 1s
                12.000 client2 at node1
                12.100 client2 read r1
                expect mark truncatedConflictingSuffix
                expect client2 reads r1 B
                """)
    }

    @Test("a damaged tail does not undo the removal of a member")
    func damagedRemoval() throws {
        let trace = try trace(
            of: """
                nodes 4
                for 50s
                clients 0
                0.000 candidates node2
                2.000 client0 at node2
                20.000 heal
                20.400 client0 remove node1 accepting-loss
                20.650 drop append node2->node4 for 2s
                20.650 cut node2<->node1 for 8s
                20.650 cut node3<->node1 for 500ms
                20.650 rot tail node3
                20.770 crash node2 for 8s
                20.770 crash node3 for 500ms
                """)
        #expect(trace.contains { $0.contains("membersChanged([node2, node3, node4]") })
    }

    @Test("three of four nodes elect a leader if one is in repair and all their logs differ")
    func repairAmongFour() throws {
        _ = try trace(
            of: """
                nodes 4
                for 40s
                0.000 candidates node1
                2.000 client0 at node1
                3.000 crash node4
                4.000 rot tail node3
                4.000 client0 write r0 A
                4.100 crash node3
                4.200 client0 write r0 B
                4.250 crash node2
                4.260 client1 at node1
                4.300 client1 write r0 C
                4.400 crash node1
                4.500 candidates all
                5.000 restart node1
                5.000 restart node2
                5.000 restart node3
                20.000 client2 at node2
                20.000 client2 write r1 D
                expect client2 writes r1 done
                """)
    }
}
