import Protocols
import TestTiers
import Testing

@testable import SimNet
@testable import SimulationSupport

/// Runs of federated clusters pass, and the federation checkers detect violations.
@Suite struct ClustersTests {
    @Test("at least 20 seeds of federated clusters pass and reach the rare paths", .long)
    func seedsHold() {
        var missing: [Mark] = [
            .clusterFailed, .clusterReturned, .federationEcho, .federationGap, .mirrorJumped,
            .joinForeignAsked, .deletionPrepared, .deletionWithoutVote, .deletionCommitted,
            .federationCallTimedOut, .federationRetried, .federationRejoined,
        ]
        var total = BatchResult()
        for seed in UInt64(0)..<100 where seed < 20 || !missing.isEmpty {
            var clusters = Clusters(seed: seed)
            total.add(clusters.run())
            missing.removeAll { total.statistics.marks[Int($0.rawValue)] > 0 }
        }
        for failure in total.failures {
            Issue.record("parley-sim replay \(failure.seed) --mix clusters: \(failure.verdict)")
        }
        #expect(missing == [])
        for name in ClusterCheckers.names {
            #expect(total.statistics.checkers.contains { $0.name == name && $0.count > 0 })
        }
    }

    @Test("the same seed gives the same run twice, traced or not", .long)
    func runsRepeat() {
        var plain = Clusters(seed: 30, duration: .seconds(30))
        var traced = Clusters(seed: 30, duration: .seconds(30))
        traced.beginTrace()
        var lines: [String] = []
        while traced.advance() { lines += traced.takeTrace() }
        #expect(plain.run() == traced.result)
        #expect(lines.contains { $0.hasPrefix("amber ") && $0.contains("call") })
        var other = Clusters(seed: 31, duration: .seconds(30))
        #expect(other.run().digest != traced.result.digest)
    }

    // MARK: Checkers

    private static let names = [ClusterName("a"), ClusterName("b")]

    /// A host cluster with a room and a second cluster with its mirror, with one user in each, and
    /// checkers that have seen both states.
    private func fixture(
        content words: String = "hi"
    ) throws -> (FederationNet, ClusterCheckers, UniqueID) {
        var net = FederationNet.ready([1, 1])
        let ann = net.client(0)
        _ = net.send(0, ann, .createRoom(name: "tea", creator: "ann", description: ""))
        let tea = try #require(net.state(0).rooms.room(named: "tea"))
        _ = net.send(0, ann, .joinRoom(room: tea, user: "ann", since: nil))
        let bob = net.client(1)
        _ = net.send(1, bob, .joinRoom(room: tea, user: "bob", since: nil))
        _ = net.send(0, ann, sendMessage(tea, "ann", words), for: 2_000)
        var checkers = ClusterCheckers(net.names)
        for index in 0..<2 { try checkers.applied(index, net.state(index)) }
        return (net, checkers, tea)
    }

    private func violation(_ body: () throws -> Void) -> String? {
        do { try body() } catch { return (error as? Violation)?.checker }
        return nil
    }

    @Test("a mirror with a message that its host lacks, or that differs, is detected")
    func mirrors() throws {
        let (net, healthy, _) = try fixture()
        #expect(healthy.disagreement() == nil)
        // The checkers see the mirror before its host, so its message has no origin.
        var early = ClusterCheckers(net.names)
        #expect(violation { try early.applied(1, net.state(1)) } == "mirror")
        // The host from another run has a different message with the same sequence number.
        let (other, _, _) = try fixture(content: "other words")
        var mixed = ClusterCheckers(net.names)
        try mixed.applied(0, other.state(0))
        #expect(violation { try mixed.applied(1, net.state(1)) } == "mirror")
    }

    @Test("a mirror may have a message that its host applied in one step with the room's deletion")
    func survivingEffects() throws {
        var (net, checkers, tea) = try fixture()
        let ann = ConnectionID(slot: 1, generation: 0)
        _ = net.send(0, ann, sendMessage(tea, "ann", "last words"), for: 2_000)
        let mirror = net.state(1)
        #expect(mirror.room(tea)?.history.lastSequence == 2)
        // In the last host state that the checkers saw, the room exists but the message does not.
        var early = checkers
        #expect(violation { try early.applied(1, mirror) } == "mirror")
        // The next host state that the checkers see is the one after the deletion.
        _ = net.send(0, ann, .deleteRoom(room: tea, user: "ann"), for: 2_000)
        #expect(net.state(0).room(tea) == nil)
        try checkers.applied(0, net.state(0))
        #expect(violation { try checkers.applied(1, mirror) } == nil)
    }

    @Test("a room that is deleted before its host has decided is detected", .long)
    func deletions() throws {
        var (net, checkers, tea) = try fixture()
        let transaction = UniqueID(high: 1, low: 2)
        let commit = FederationCall.commitDeletion(
            room: tea, transaction: transaction, name: "tea")
        #expect(violation { try checkers.checkCall(0, commit) } == "deletion")
        #expect(violation { try checkers.checkDeleted(1, tea) } == "deletion")
        let ann = ConnectionID(slot: 1, generation: 0)
        net.lostCalls = [(0, 1)]
        _ = net.send(0, ann, .deleteRoom(room: tea, user: "ann"), for: 100)
        try checkers.applied(0, net.state(0))
        let begun = try #require(net.state(0).room(tea)?.deletion?.transaction)
        let rollback = FederationCall.rollbackDeletion(room: tea, transaction: begun)
        #expect(violation { try checkers.checkCall(0, rollback) } == "deletion")
        #expect(checkers.disagreement()?.contains("has not decided the deletion") == true)
        net.run(6_000)
        try checkers.applied(0, net.state(0))
        #expect(violation { try checkers.checkCall(0, commit) } == nil)
        #expect(violation { try checkers.checkDeleted(1, tea) } == nil)
        #expect(checkers.disagreement() != nil)
        net.heal()
        net.run(70_000)
        for index in 0..<2 { try checkers.applied(index, net.state(index)) }
        #expect(checkers.disagreement() == nil)
    }

    @Test("stale guests and lagging mirrors are detected at the end of a run")
    func settled() throws {
        var (net, checkers, tea) = try fixture()
        let bob = ConnectionID(slot: 1, generation: 0)
        _ = net.send(1, bob, .leaveRoom(room: tea, user: "bob"), for: 1_000)
        // The checkers see the new state of only one cluster.
        var before = checkers
        try before.applied(1, net.state(1))
        #expect(
            before.disagreement()?.contains("guests [\"bob\"] of b, whose users are []") == true)
        for index in 0..<2 { try checkers.applied(index, net.state(index)) }
        #expect(checkers.disagreement() == nil)
    }
}
