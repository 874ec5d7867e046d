import Foundation
import Protocols
import SimNet
import TestTiers
import Testing

/// Runs that are scripted step by step.
@Suite struct StepsTests {
    /// Searches with a disk that loses votes in a crash.
    private func forgetful(without: [ExploreChecker]) throws -> ExploreResult {
        var configuration = try #require(
            ExploreConfiguration.named.first { $0.name == "raft-election-3" })
        configuration.forgetsVotes = true
        configuration.disabledCheckers = without
        configuration.livenessSample = 0
        var search = Explorer(configuration)
        return search.run()
    }

    // MARK: Counterexamples

    @Test("a counterexample that is printed and parsed reproduces its violation")
    func counterexampleRepeats() throws {
        let result = try forgetful(without: [])
        let steps = try #require(result.steps)
        let read = try Steps.parse(steps.text)
        #expect(read == steps)
        #expect(read.text == steps.text)
        let run = StepsRun(read)
        #expect(run.violation == result.violation)
        #expect(run.unmetExpectation == nil)
        #expect(run.skippedCount == 0)
        #expect(read.count == result.length)
    }

    @Test("without the flaw, the same steps pass and impossible steps are skipped", .long)
    func fixedWorldHolds() throws {
        var steps = try #require(try forgetful(without: [.termAndVote, .durableClaims]).steps)
        #expect(steps.expectation == .violation("election-safety"))
        steps.world.forgetsVotes = false
        let run = StepsRun(steps)
        #expect(run.violation == nil)
        #expect(run.unmetExpectation == "expected violation election-safety, and it held")
        #expect(run.skippedCount > 0)
    }

    // MARK: Stored runs

    /// Each of these was found by a search with the planted bug that it names.
    @Test(
        "the counterexamples for planted bugs pass without the bugs",
        arguments: ["copied-vote", "figure-8", "stale-append"])
    func storedRunsHold(name: String) throws {
        let steps = try Steps.parse(StepsTests.text(of: name))
        #expect(steps.expectation == .held)
        let run = StepsRun(steps)
        #expect(run.violation == nil)
        #expect(run.skippedCount == 0)
        #expect(run.story.count == steps.count)
    }

    @Test("a disk that loses a vote leads to two leaders")
    func forgottenVote() throws {
        let steps = try Steps.parse(StepsTests.text(of: "forgotten-vote"))
        let run = StepsRun(steps)
        #expect(run.unmetExpectation == nil)
        #expect(run.skippedCount == 0)
        var fixed = steps
        fixed.world.forgetsVotes = false
        let again = StepsRun(fixed)
        #expect(again.violation == nil)
    }

    private static func text(of name: String) throws -> String {
        let folder = URL(filePath: #filePath).appending(path: "../../Steps").standardized
        let file = folder.appending(path: "\(name).scenario")
        return try String(contentsOf: file, encoding: .utf8)
    }

    // MARK: Syntax

    @Test("every kind of line round-trips")
    func linesAgree() throws {
        let text = """
            # a name
            # a source
            steps raft-snapshot-3
            flaw vote-forgotten
            without match-index
            elect node1 by node2
            settle node1 node2
            lose
            timeout node3
            wait node3
            persist node3
            deliver node3->node1 voteRequest term 3 log 2@2
            deliver-late node3->node1 voteRequest
            deliver-copy node1->node3 voteResponse term 3 granted #2
            drop node1->node2 append
            heartbeat node1
            propose node1 4
            take-snapshot node1
            save-snapshot node1
            crash node1
            crash node2 writes 2
            crash node3 writes 1 snapshot
            heal
            expect violation match-index

            """
        let steps = try Steps.parse(text)
        #expect(steps.text == text)
        #expect(steps.count == 18)
        #expect(Steps.isSteps(text))
        #expect(!Steps.isSteps("# steps\nnodes 3\n"))
    }

    @Test(
        "an error names its line and suggests a fix",
        arguments: [
            ("nodes 3", "line 1: the first word must be 'steps'"),
            ("steps", "line 1: unexpected end of line: expected the name of a search"),
            ("steps raft-election-3\nheal now", "line 2: unexpected 'now' at the end of the line"),
            (
                "steps raft-election-3\ntimeout node4",
                "line 2: node4 does not exist: there are 3 nodes"
            ),
            (
                "steps raft-election-3\ndeliver node1<->node2 append",
                "line 2: write sender and recipient, such as node1->node2"
            ),
            (
                "steps raft-election-3\ndeliver node1->node2 append #0",
                "line 2: #0: write '#' and a number from 1"
            ),
            (
                "steps raft-election-3\npropose node1",
                "line 2: unexpected end of line: expected a number"
            ),
            (
                "steps raft-election-3\nexpect nothing",
                "line 2: 'violation' was expected, but found 'nothing': write expect held, or "
                    + "expect violation CHECKER"
            ),
            ("", "there are no steps"),
        ])
    func errors(text: String, expected: String) {
        let error = #expect(throws: ScenarioError.self) { try Steps.parse(text) }
        #expect(error?.description == expected)
    }

    @Test("impossible steps are skipped, each with a reason")
    func skipsAreExplained() throws {
        let steps = try Steps.parse(
            """
            steps raft-snapshot-3
            persist node1
            save-snapshot node1
            take-snapshot node1
            heartbeat node1
            propose node1 0
            deliver node1->node2 append
            crash node1 writes 1
            expect held
            """)
        let run = StepsRun(steps)
        #expect(
            run.story == [
                "persist node1  -- skipped: no write is pending",
                "save-snapshot node1  -- skipped: no snapshot is pending",
                "take-snapshot node1  -- skipped: there is nothing to snapshot",
                "heartbeat node1  -- skipped: it is not the leader",
                "propose node1 0  -- skipped: it is not the leader",
                "deliver node1->node2 append  -- skipped: no such message",
                "crash node1 writes 1  -- skipped: fewer writes are pending",
            ])
        #expect(run.unmetExpectation == nil)
    }
}
