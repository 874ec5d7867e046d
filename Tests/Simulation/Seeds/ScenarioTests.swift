import Foundation
import Protocols
import SimCodecs
import SimNet
import TestTiers
import Testing

@testable import SimWorld

extension ScenarioRun {
    /// The story in its stored form: only the times that the scenario names are shown, and
    /// consecutive commits are collapsed into one line.
    ///
    /// A change that shifts random numbers or messages therefore alters few stored stories.
    var outline: [String] {
        var result: [String] = []
        for (position, line) in lines.enumerated() {
            let next = position + 1 < lines.count ? lines[position + 1].text : ""
            guard !line.text.hasPrefix(Self.commits) || !next.hasPrefix(Self.commits) else {
                continue
            }
            let time = PlannedFault.time(line.at)
            let margin = line.isTimed ? time : String(repeating: " ", count: time.utf8.count)
            result.append("\(margin) \(line.text)")
        }
        return result
    }

    private static let commits = "committed to "
}

/// Each scenario meets its expectations and reproduces the `.story` file stored next to it.
///
/// `REWRITE=1 swift test --filter ScenarioTests` regenerates the stories.
@Suite struct ScenarioTests {
    /// All scenarios. `TidyTests` reports a file that is missing from this list.
    static let names = [
        "absent-member-may-have-block", "incomplete-member-abstains",
        "crash-during-install-drops-suffix",
        "repeated-receive-checks-token",
        "removal-during-failure", "full-cluster-drains", "auto-ack-keeps-damaged-jobs",
        "chat-message-survives-leader", "chat-reader-behind-snapshot", "chat-reader-comes-back",
        "chat-retry-says-it-once", "commit-stops-at-match", "compacted-previous-is-no-conflict",
        "conflicting-suffix-replaced", "corrupt-log-is-refused", "corrupt-snapshot-is-refused",
        "crash-of-all-keeps-acknowledged", "cut-off-leader-answers-no-read",
        "cut-off-leader-steps-down", "deaf-leader-steps-down", "deaf-leader-with-readers",
        "disk-full", "disruptive-server", "drain-hands-over", "duplicates-and-overtaking",
        "durable-index-follows-truncation", "failing-sync-stops-the-node", "figure-8",
        "follower-behind-gets-snapshot", "follower-is-probed-back", "hung-disk-works-again",
        "idle-removal-outlasts-outage", "late-write-of-removed-entry", "lost-tail-comes-back",
        "late-join-leaves-no-member", "late-read-lease-has-expired", "removal-keeps-quorum",
        "majority-set-back", "old-leader-drops-its-tail", "only-a-whole-log-wins",
        "partial-partition", "partitioned-candidate-comes-back", "prefix-snapshot-keeps-suffix",
        "read-waits-for-own-commit", "removal-waits-for-read-lease", "retry-applied-once",
        "rotten-tail-is-given-back", "stale-append-keeps-suffix", "stale-response-confirms-no-read",
        "stale-snapshot-ignored", "stale-vote-not-counted", "stalled-disk-leader-steps-down",
        "term-and-vote-in-one-write", "time-outlives-compaction", "torn-tail-cut",
        "transfer-to-failing-target", "two-rotten-tails-of-five", "vote-counted-once",
        "vote-stands-after-lost-election", "vote-survives-crash", "vote-waits-for-read-lease",
        "wall-clock-jump-expires-nothing", "wiped-node-has-no-vote",
        "wiped-node-returns-as-new-member",
        "full-leader-drops-forged-chunk",
        "pack-truncated-under-waiting-append", "rest-of-bulk-needs-log-space",
        "cut-off-node-ends-waits", "results-outlast-clock-jumps",
        "ban-ends-during-outage", "held-runs-follow-room",
        "prefix-removal-outdates-load", "sweep-spares-later-write",
        "retry-in-tail-needs-no-block", "slow-bulk-is-halved", "stalled-node-announces-net-change",
        "snapshot-keeps-its-space", "throttled-client-makes-progress",
        "watch-answered-by-next-tick", "stale-log-room-expires", "stuck-learner-is-removed",
        "trailing-entries-stay-on-disk", "erasure-fits-on-small-disk", "backlog-drains-on-disk",

        "watchers-are-woken",
        "stalled-disk-fills-with-log", "slow-candidate-leads-ready", "refused-messages-back-off",
        "repair-survives-restart", "unsaved-repair-needs-last-copy",
        "removed-member-proposes-nothing",
        "outgrown-member-skips-deleted-data", "outgrown-member-restarts-transfer",
        "repeated-restore-is-no-member", "second-restore-continues-numbers",
        "restored-node-waits-for-silent-peers", "survivor-goes-on-by-command",
        "founders-need-the-same-backup", "restore-waits-for-empty-peers",
    ]

    private static let folder = URL(filePath: #filePath).appending(path: "../../Scenarios")
        .standardized

    private static func file(_ name: String, _ kind: String) -> URL {
        folder.appendingPathComponent("\(name).\(kind)")
    }

    private static func scenario(_ name: String) throws -> Scenario {
        try Scenario.parse(String(contentsOf: file(name, "scenario"), encoding: .utf8))
    }

    /// Without those that have a comment `# tier: long`.
    private static let quickNames = names.filter { name in
        (try? scenario(name))?.comments.contains("tier: long") != true
    }

    @Test(
        "a scenario meets its expectations and matches its stored story",
        arguments: Tier.choose(quick: quickNames, all: names))
    func storyMatches(name: String) throws {
        var run = ScenarioRun(try Self.scenario(name), codecs: chatCodecs)
        _ = run.run()
        for line in run.unmetExpectations { Issue.record("\(name): \(line)") }
        let actual = run.outline.joined(separator: "\n") + "\n"
        let file = Self.file(name, "story")
        if ProcessInfo.processInfo.environment["REWRITE"] == "1" {
            try actual.write(to: file, atomically: true, encoding: .utf8)
        }
        let stored = try? String(contentsOf: file, encoding: .utf8)
        let isEqual = actual == stored
        #expect(
            isEqual,
            "\(name) differs from its stored story:\n\(Self.difference(stored ?? "", actual))")
    }

    /// The first line that differs, with its number.
    private static func difference(_ stored: String, _ actual: String) -> String {
        let stored = stored.split(separator: "\n")
        let actual = actual.split(separator: "\n")
        let index = zip(stored, actual).prefix { $0 == $1 }.count
        let end = "(the end)"
        return "line \(index + 1)\n  stored: \(index < stored.count ? String(stored[index]) : end)"
            + "\n  actual: \(index < actual.count ? String(actual[index]) : end)"
    }

    @Test("a scenario and its printed form produce the same run", .long, arguments: names)
    func runsRepeat(name: String) throws {
        let scenario = try Self.scenario(name)
        var first = ScenarioRun(scenario, codecs: chatCodecs)
        var second = ScenarioRun(try Scenario.parse(scenario.text), codecs: chatCodecs)
        #expect(first.run() == second.run())
        #expect(first.story == second.story)
    }

    @Test("a scenario names its source", arguments: names)
    func sourcesAreNamed(name: String) throws {
        let comments = try Self.scenario(name).comments
        #expect(comments.contains { $0.hasPrefix("source: ") })
    }

    @Test("every planted bug that a scenario claims to catch exists")
    func catchesArePlanted() throws {
        let planted = Self.folder.deletingLastPathComponent().appendingPathComponent("Planted")
        let bugs = try FileManager.default.contentsOfDirectory(atPath: planted.path)
            .filter { $0.hasSuffix(".bug") }.compactMap { Int($0.prefix { $0 != "-" }) }
        for name in Self.names {
            for comment in try Self.scenario(name).comments where comment.hasPrefix("catches: ") {
                let numbers = comment.split(separator: " ").dropFirst().map { Int($0) }
                let areKnown = numbers.allSatisfy { number in bugs.contains { $0 == number } }
                #expect(areKnown && !numbers.isEmpty, "\(name): \(comment)")
            }
        }
    }

    @Test(
        "unmet expectations are reported", .long,
        arguments: [
            ("expect leader node2 by 2s", "expected leader node2 by 2s"),
            ("expect no leader at 2s", "expected no leader at 2s"),
            ("expect stuck", "expected stuck, and it held"),
            ("expect violation chat", "expected violation chat, and it held"),
            ("expect mark snapshotSent", "expected mark snapshotSent"),
            ("expect no mark electedLeader", "expected no mark electedLeader"),
            ("expect fault crash", "expected fault crash"),
            ("expect error stateFull", "expected error stateFull"),
            ("expect state writeAwaitsSpace", "expected state writeAwaitsSpace"),
            // Both occur, but never in the same event.
            (
                "expect mark electedLeader with input request",
                "expected mark electedLeader with input request"
            ),
            (
                "expect mark electedLeader without input peer",
                "expected mark electedLeader without input peer"
            ),
            (
                "expect client0 reads r0 A B",
                "expected client0 reads r0 A B, and the answers were: nothing A"
            ),
            (
                "expect client0 writes r0",
                "expected client0 writes r0, and the answers were: done"
            ),
            (
                "expect client1 hears lobby nothing",
                "expected client1 hears lobby nothing, and the answers were: hello"
            ),
            (
                "expect client1 says attic done",
                "expected client1 says attic done, and the answers were: none"
            ),
            (
                "2.000 drop timeoutNow any->any",
                "no message matched '2.000 drop timeoutNow any->any'"
            ),
        ])
    func unmetExpectations(line: String, expected: String) throws {
        let text = """
            for 15s
            0.000 candidates node1
            2.000 client0 at node1
            2.000 client1 at node2
            2.100 client0 read r0
            2.200 client0 write r0 A
            2.300 client0 read r0
            2.400 client1 say lobby hello
            expect leader node1 by 2s
            expect mark electedLeader with input peer without input request
            expect response chat.newMessage
            expect client0 reads r0 nothing A
            expect client0 writes r0 done
            expect client1 says lobby done
            expect client1 hears lobby hello
            """
        var plain = ScenarioRun(try Scenario.parse(text))
        _ = plain.run()
        #expect(plain.unmetExpectations == [])
        var run = ScenarioRun(try Scenario.parse(text + "\n" + line))
        _ = run.run()
        #expect(run.unmetExpectations == [expected])
    }

    @Test("a scripted client executes its orders in sequence", .long)
    func ordersAreExecuted() throws {
        let text = """
            for 20s
            2.000 client0 at node1
            2.000 client1 at node2
            2.000 client0 say lobby one
            2.500 client1 join lobby
            3.000 client1 leave lobby
            3.500 client0 say lobby two
            4.000 client1 say lobby three
            4.000 client1 leave lobby
            4.000 client1 say attic four
            5.000 client0 say lobby five
            6.000 reset client0
            7.000 client0 say lobby six
            expect client0 says lobby done done done done
            expect client0 hears lobby one two three five six
            expect client1 says lobby done
            expect client1 says attic done
            expect client1 hears lobby one two three
            expect client1 hears attic four
            """
        var run = ScenarioRun(try Scenario.parse(text))
        _ = run.run()
        #expect(run.unmetExpectations == [])
    }

    @Test(
        "a seed's scenario reproduces its run", .long, arguments: 0..<16 as Range<UInt64>)
    func seedsBecomeScenarios(seed: UInt64) throws {
        var world = World(seed: seed, duration: .seconds(20), codecs: chatCodecs)
        let scenario = Scenario(seed: seed, duration: .seconds(20))
        let parsed = try Scenario.parse(scenario.text)
        #expect(parsed.text == scenario.text)
        #expect(parsed.plan.faults == scenario.plan.faults)
        var run = ScenarioRun(parsed, codecs: chatCodecs)
        let result = run.run()
        #expect(result.digest == world.run().digest)
        #expect(result.verdict == world.result.verdict)
        #expect(result.statistics == world.result.statistics)
    }
}
