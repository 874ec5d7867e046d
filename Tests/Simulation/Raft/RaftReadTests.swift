import Protocols
import Testing

@testable import SimulationSupport

@Suite("Raft: linearizable reads (thesis 6.4)")
struct RaftReadTests {
    let first = ReadID(boot: Boot(1), sequence: 1)
    let second = ReadID(boot: Boot(1), sequence: 2)

    /// A leader of term 2 whose own entry, at index 2, is committed and on all members.
    func leader(of voters: [UInt32] = [1, 2, 3]) -> Solo {
        var solo = Solo(of: voters, term: 1, terms: [1])
        solo.becomeSettledLeader()
        return solo
    }

    @Test("a read waits for a majority to answer a round of heartbeats (planted 31)")
    func round() {
        var solo = leader()
        #expect(solo.step(.read(first)) == [])
        #expect(
            solo.tick() == [
                sent(2, 2, heartbeat(commit: 2, round: 1)),
                sent(3, 2, heartbeat(commit: 2, round: 1)),
            ])
        #expect(solo.receive(2, 2, .heartbeatResponse(round: 0)) == [])
        #expect(
            solo.receive(2, 2, .heartbeatResponse(round: 1)) == [.readReady(first, index(2))])
        #expect(solo.receive(3, 2, .heartbeatResponse(round: 1)) == [])
        #expect(solo.marks.contains(.readIndexServed))
    }

    @Test("with five members, a read needs responses from two followers")
    func five() {
        var solo = leader(of: [1, 2, 3, 4, 5])
        _ = solo.step(.read(first))
        _ = solo.tick()
        #expect(solo.receive(2, 2, .heartbeatResponse(round: 1)) == [])
        #expect(solo.receive(2, 2, .heartbeatResponse(round: 1)) == [])
        #expect(
            solo.receive(4, 2, .heartbeatResponse(round: 1)) == [.readReady(first, index(2))])
    }

    @Test("the index of a read is the commit index when its round began")
    func indexOfRound() {
        var solo = leader()
        _ = solo.step(.read(first))
        _ = solo.tick()
        _ = solo.step(.propose(.command, payload: [1]))
        _ = solo.tick()
        _ = solo.receive(2, 2, matched(3))
        _ = solo.receive(3, 2, matched(3))
        #expect(solo.raft.commitIndex == index(3))
        _ = solo.step(.read(second))
        _ = solo.tick()
        #expect(
            solo.receive(2, 2, .heartbeatResponse(round: 2)) == [
                .readReady(first, index(2)), .readReady(second, index(3)),
            ])
    }

    @Test("a read that arrives during a round waits for the next one (etcd raft 397)")
    func laterRead() {
        var solo = leader()
        _ = solo.step(.read(first))
        _ = solo.tick()
        _ = solo.step(.read(second))
        #expect(
            solo.receive(2, 2, .heartbeatResponse(round: 1)) == [.readReady(first, index(2))])
        _ = solo.tick()
        #expect(
            solo.receive(3, 2, .heartbeatResponse(round: 2)) == [.readReady(second, index(2))])
    }

    @Test("a new leader serves no read before its own entry commits (thesis 6.4, planted 30)")
    func ownTermFirst() {
        var solo = Solo(term: 1, terms: [1, 1])
        solo.becomeLeader()
        #expect(solo.step(.read(first)) == [])
        #expect(solo.tick() == [])
        #expect(
            solo.receive(2, 2, .heartbeatResponse(round: 0)).contains {
                if case .readReady = $0 { true } else { false }
            } == false)
        _ = solo.receive(2, 2, matched(3))
        #expect(
            solo.tick().first == sent(2, 2, heartbeat(commit: 3, round: 1)))
        #expect(
            solo.receive(2, 2, .heartbeatResponse(round: 1)) == [.readReady(first, index(3))])
        #expect(solo.marks.contains(.readIndexDeferred))
    }

    @Test("a leader that steps down fails all pending reads, at every stage")
    func stepDown() {
        var solo = leader()
        _ = solo.step(.read(first))
        _ = solo.tick()
        _ = solo.step(.read(second))
        _ = solo.receive(3, 2, .readRequest(ReadID(boot: Boot(4), sequence: 9)))
        #expect(
            solo.receive(2, 3, .heartbeatResponse(round: 1)) == [
                .readFailed(first), .readFailed(second), persist(3, hardState: hardState(3)),
                sent(3, 3, .readResponse(ReadID(boot: Boot(4), sequence: 9), index: nil)),
            ])
        #expect(solo.marks.contains(.readIndexAborted))
    }

    @Test("a follower forwards a read to its leader, and fails it if there is none")
    func forwarded() {
        var solo = Solo(term: 1, terms: [1])
        #expect(solo.step(.read(first)) == [.readFailed(first)])
        _ = solo.receive(2, 1, heartbeat())
        #expect(solo.step(.read(first)) == [sent(2, 1, .readRequest(first))])
        #expect(
            solo.receive(2, 1, .readResponse(first, index: index(1))) == [
                .readReady(first, index(1))
            ])
        #expect(solo.receive(2, 1, .readResponse(second, index: nil)) == [.readFailed(second)])
        #expect(solo.marks.contains(.readIndexForwarded))
    }

    @Test("a response to a read from an earlier boot is dropped")
    func otherBoot() {
        var solo = Solo(term: 1, terms: [1], boot: 2)
        _ = solo.receive(2, 1, heartbeat())
        #expect(solo.receive(2, 1, .readResponse(first, index: index(1))) == [])
    }

    @Test("a leader answers a follower's read when the round is confirmed; others refuse")
    func forFollower() {
        var solo = leader()
        #expect(solo.receive(3, 2, .readRequest(first)) == [])
        _ = solo.tick()
        #expect(
            solo.receive(2, 2, .heartbeatResponse(round: 1)) == [
                sent(3, 2, .readResponse(first, index: index(2)))
            ])
        var follower = Solo(term: 2, terms: [1])
        #expect(
            follower.receive(3, 2, .readRequest(first)) == [
                sent(3, 2, .readResponse(first, index: nil))
            ])
    }

    @Test("a single member reads without a heartbeat round")
    func alone() {
        var solo = leader(of: [1])
        #expect(solo.raft.commitIndex == index(2))
        _ = solo.step(.read(first))
        #expect(solo.tick() == [.readReady(first, index(2))])
    }

    @Test(
        "reads do not keep a leader without a quorum from stepping down (thesis 6.2)",
        arguments: [[1, 2, 3], [1, 2, 3, 4, 5]] as [[UInt32]])
    func deafLeader(voters: [UInt32]) {
        var solo = leader(of: voters)
        let silence = solo.now + .milliseconds(800)
        var reads: [ReadID] = []
        for sequence in UInt64(1)...8 {
            solo.wait(90)
            reads.append(ReadID(boot: Boot(1), sequence: sequence))
            #expect(solo.step(.read(reads.last!)) == [])
            let round = solo.tick()
            #expect(round.count == voters.count - 1)
            // One of the other four members answers, which is not a majority.
            if voters.count == 5 { _ = solo.receive(2, 2, .heartbeatResponse(round: sequence)) }
        }
        #expect(solo.raft.deadline == silence)
        #expect(solo.tickAtDeadline() == reads.map { .readFailed($0) })
        #expect(solo.raft.role == .follower)
        #expect(solo.marks.contains(.steppedDownWithoutQuorum))
    }

    @Test("a single member never steps down")
    func aloneForLong() {
        var solo = leader(of: [1])
        for _ in 0..<100 { #expect(solo.tickAtDeadline() == []) }
        #expect(solo.raft.role == .leader && solo.now > .zero + .seconds(5))
    }

    @Test("a deposed leader confirms no read (planted 31)")
    func replaced() throws {
        var net = RaftNet(3)
        net.run(2_000)
        let old = try #require(net.leaders.first)
        net.isolate(old)
        net.run(500)
        net.step(old, .read(first))
        net.run(2_500)
        let new = try #require(net.leaders.first)
        #expect(new != old)
        net.propose(new, [5])
        net.run(200)
        #expect(net.reads[Int(old) - 1] == [.readFailed(first)])
        net.heal()
        net.run(500)
        net.step(old, .read(second))
        net.run(200)
        #expect(
            net.reads[Int(old) - 1] == [
                .readFailed(first), .readReady(second, net[new].commitIndex),
            ])
    }
}
