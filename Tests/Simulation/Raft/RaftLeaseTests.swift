import Protocols
import Testing

@testable import ParleyRaft
@testable import SimulationSupport

@Suite("Raft: read leases")
struct RaftLeaseTests {
    let first = ReadID(boot: Boot(1), sequence: 1)
    let peerRead = ReadID(boot: Boot(4), sequence: 9)

    /// A leader of term 2 whose own entry, at index 2, is committed and on all members.
    private func leader() -> Solo {
        var configuration = RaftConfiguration()
        configuration.readLease = .milliseconds(200)
        var solo = Solo(term: 1, terms: [1], configuration: configuration)
        solo.becomeSettledLeader()
        return solo
    }

    /// Member 3 requests a lease, timed by its own clock, and gets it.
    private func lease(_ solo: inout Solo) {
        let leaseRequestedAt = Instant.zero + .seconds(70)
        _ = solo.receive(3, 2, .readRequest(peerRead, leaseRequestedAt: leaseRequestedAt))
        _ = solo.tick()
        #expect(
            solo.receive(2, 2, .heartbeatResponse(round: 1)) == [
                sent(
                    3, 2,
                    .readResponse(
                        peerRead, index: index(2), until: leaseRequestedAt + .milliseconds(200)))
            ])
    }

    @Test("a leader's lease is counted from the time of its request")
    func ownLease() {
        var solo = leader()
        #expect(!solo.raft.canReadLocally(at: index(2), solo.now))
        let start = solo.now
        _ = solo.step(.read(first, alone: true))
        _ = solo.tick()
        solo.wait(50)
        _ = solo.receive(2, 2, .heartbeatResponse(round: 1))
        #expect(solo.raft.canReadLocally(at: index(2), solo.now))
        #expect(!solo.raft.canReadLocally(at: index(1), solo.now))
        #expect(!solo.raft.canReadLocally(at: index(2), start + .milliseconds(200)))
    }

    @Test("a leader does not commit an entry that a lease holder lacks", arguments: [true, false])
    func commitWaits(isReachable: Bool) {
        var solo = leader()
        lease(&solo)
        let end = solo.now + .milliseconds(250)
        _ = solo.step(.propose(.command, payload: [1]))
        _ = solo.tick()
        _ = solo.persisted()
        _ = solo.receive(2, 2, matched(3))
        #expect(solo.raft.commitIndex == index(2))
        #expect(solo.marks.contains(.commitWaitedForLease))
        if isReachable {
            _ = solo.receive(3, 2, matched(3))
        } else {
            // The leader waits for the duration of the lease plus a quarter.
            while solo.now < end, solo.raft.commitIndex == index(2) { _ = solo.tickAtDeadline() }
            #expect(solo.now == end)
        }
        #expect(solo.raft.commitIndex == index(3))
    }

    @Test("a member that lacks committed entries gets no lease")
    func lagging() {
        var solo = leader()
        _ = solo.step(.propose(.command, payload: [1]))
        _ = solo.tick()
        _ = solo.persisted()
        _ = solo.receive(2, 2, matched(3))
        _ = solo.receive(3, 2, .readRequest(peerRead, leaseRequestedAt: .zero))
        _ = solo.tick()
        #expect(
            solo.receive(2, 2, .heartbeatResponse(round: 1)).contains(
                sent(3, 2, .readResponse(peerRead, index: index(3)))))
    }

    @Test("a follower with a lease reads locally, unless it has unapplied entries")
    func follower() {
        var configuration = RaftConfiguration()
        configuration.readLease = .milliseconds(200)
        var solo = Solo(term: 1, terms: [1], configuration: configuration)
        _ = solo.receive(2, 1, heartbeat())
        // It does not know yet whether its log matches the leader's.
        #expect(solo.step(.read(first, alone: true)) == [sent(2, 1, .readRequest(first))])
        _ = solo.receive(2, 1, append(after: point(1, 1), commit: 1))
        #expect(
            solo.step(.read(first, alone: true)) == [
                sent(2, 1, .readRequest(first, leaseRequestedAt: .zero))
            ])
        solo.wait(20)
        let end = Instant.zero + .milliseconds(200)
        #expect(
            solo.receive(2, 1, .readResponse(first, index: index(1), until: end)) == [
                .readReady(first, index(1))
            ])
        #expect(solo.raft.canReadLocally(at: index(1), solo.now))
        _ = solo.receive(2, 1, append(after: point(1, 1), commit: 1, [entry(2, 1)]))
        #expect(!solo.raft.canReadLocally(at: index(1), solo.now))
        #expect(solo.raft.canReadLocally(at: index(2), solo.now))
        #expect(!solo.raft.canReadLocally(at: index(2), end))
    }

    @Test("a member that confirmed a leader votes for no other until the leases expire")
    func vote() {
        var configuration = RaftConfiguration()
        configuration.readLease = .milliseconds(200)
        var solo = Solo(term: 1, terms: [1], configuration: configuration)
        solo.wait(1_000)
        _ = solo.receive(2, 1, heartbeat(commit: 1, round: 1))
        // It learns of a later term, but not of a leader in it.
        _ = solo.receive(3, 2, .heartbeatResponse(round: 0))
        let request = VoteRequest(last: point(1, 1), transfer: false)
        _ = solo.receive(3, 2, .voteRequest(request))
        #expect(solo.raft.vote == nil)
        #expect(solo.marks.contains(.voteRefusedForLease))
        solo.wait(250)
        _ = solo.receive(3, 2, .voteRequest(request))
        #expect(solo.raft.vote == node(3))
    }

    @Test("a transfer waits for all leases to expire, and the leader grants none afterward")
    func transfer() {
        var solo = leader()
        lease(&solo)
        #expect(solo.step(.transfer(node(2))) == [])
        let end = solo.now + .milliseconds(250)
        var effects: [Raft.Effect] = []
        while solo.now < end, !effects.contains(sent(2, 2, .timeoutNow)) {
            effects = solo.tickAtDeadline()
        }
        #expect(solo.now == end)
        #expect(effects.contains(sent(2, 2, .timeoutNow)))
        solo.wait(1_000)
        _ = solo.receive(2, 2, .heartbeatResponse(round: 1))
        _ = solo.receive(3, 2, .readRequest(peerRead, leaseRequestedAt: .zero))
        _ = solo.tick()
        #expect(solo.raft.pendingTransfer == nil)
        #expect(
            solo.receive(2, 2, .heartbeatResponse(round: 2)).contains(
                sent(3, 2, .readResponse(peerRead, index: index(2)))))
    }
}
