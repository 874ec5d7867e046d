import Protocols
import Testing

@testable import ParleyRaft
@testable import SimulationSupport

@Suite("Raft: durability")
struct RaftDurabilityTests {
    @Test("an acknowledgement waits for every write before it, in order")
    func inOrder() {
        var solo = Solo(term: 1, terms: [1])
        _ = solo.receive(2, 1, append(after: point(1, 1), commit: 1, [entry(2, 1)]))
        _ = solo.receive(2, 1, append(after: point(2, 1), commit: 1, [entry(3, 1)]))
        // The response to an empty append must wait, because it acknowledges earlier entries that
        // are still being written.
        #expect(solo.receive(2, 1, append(after: point(3, 1), commit: 1)) == [])
        #expect(solo.step(.persisted(token(1))) == [sent(2, 1, matched(2))])
        #expect(solo.raft.durableIndex == index(2))
        #expect(solo.step(.persisted(token(2))) == [sent(2, 1, matched(3))])
        #expect(solo.raft.durableIndex == index(3))
    }

    @Test("one completion covers the writes before it")
    func covers() {
        var solo = Solo(term: 1, terms: [1])
        _ = solo.receive(2, 1, append(after: point(1, 1), commit: 1, [entry(2, 1)]))
        _ = solo.receive(2, 1, append(after: point(2, 1), commit: 1, [entry(3, 1)]))
        #expect(
            solo.step(.persisted(token(2))) == [sent(2, 1, matched(2)), sent(2, 1, matched(3))])
        #expect(solo.step(.persisted(token(2))) == [])
    }

    @Test("a completion from an earlier boot is ignored")
    func otherBoot() {
        var solo = Solo(term: 1, terms: [1], boot: 2)
        _ = solo.receive(2, 1, append(after: point(1, 1), commit: 1, [entry(2, 1)]))
        #expect(solo.step(.persisted(token(1, boot: 1))) == [])
        #expect(solo.raft.durableIndex == index(1))
        #expect(solo.step(.persisted(token(1, boot: 2))) == [sent(2, 1, matched(2))])
    }

    @Test("heartbeat responses wait only for the term to be durable")
    func termBarrier() {
        var solo = Solo(term: 1, terms: [1])
        _ = solo.receive(2, 2, append(after: point(1, 1), commit: 1, [entry(2, 2)]))
        _ = solo.receive(2, 2, append(after: point(2, 2), commit: 1, [entry(3, 2)]))
        #expect(solo.receive(2, 2, heartbeat(round: 4)) == [])
        #expect(
            solo.step(.persisted(token(1))) == [
                sent(2, 2, matched(2)), sent(2, 2, .heartbeatResponse(round: 4)),
            ])
        #expect(
            solo.receive(2, 2, heartbeat(round: 5)) == [
                sent(2, 2, .heartbeatResponse(round: 5))
            ])
    }

    @Test("responses held back by a hung disk are coalesced")
    func hungDisk() {
        var solo = Solo(term: 1, terms: [1])
        let new = entries(from: 2, terms: [2])
        _ = solo.receive(2, 2, append(after: point(1, 1), commit: 1, new))
        for round in UInt64(1)...10_000 {
            #expect(solo.receive(2, 2, heartbeat(round: round)) == [])
            #expect(solo.receive(2, 2, append(after: point(2, 2), commit: 1)) == [])
        }
        #expect(
            solo.persisted() == [
                sent(2, 2, matched(2)), sent(2, 2, .heartbeatResponse(round: 10_000)),
            ])
    }

    @Test("a vote waits for its own write even when entries are written before it")
    func voteBehindEntries() {
        var solo = Solo(term: 1, terms: [1])
        _ = solo.receive(2, 1, append(after: point(1, 1), commit: 1, [entry(2, 1)]))
        solo.wait(2_000)
        #expect(
            solo.receive(3, 2, voteRequest(point(2, 1))) == [persist(2, hardState: hardState(2, 3))]
        )
        #expect(solo.step(.persisted(token(1))) == [sent(2, 1, matched(2))])
        #expect(solo.step(.persisted(token(2))) == [sent(3, 2, .voteResponse(granted: true))])
    }

    @Test("truncating the log lowers the durable index (planted 18)")
    func truncationLowersDurable() {
        var solo = Solo(term: 1, terms: [1, 1, 1, 1])
        #expect(solo.raft.durableIndex == index(4))
        _ = solo.receive(2, 2, append(after: point(2, 1), commit: 1, [entry(3, 2)]))
        #expect(solo.raft.durableIndex == index(2))
        _ = solo.persisted()
        #expect(solo.raft.durableIndex == index(3))
    }

    @Test("a completed write of replaced entries does not raise the durable index (planted 19)")
    func lateToken() {
        var solo = Solo(term: 1, terms: [1])
        _ = solo.receive(
            2, 1, append(after: point(1, 1), commit: 1, entries(from: 2, terms: [1, 1])))
        _ = solo.receive(
            3, 2, append(after: point(1, 1), commit: 1, entries(from: 2, terms: [2, 2])))
        _ = solo.step(.persisted(token(1)))
        #expect(solo.raft.durableIndex == index(1))
        #expect(solo.step(.persisted(token(2))) == [sent(3, 2, matched(3))])
        #expect(solo.raft.durableIndex == index(3))
    }

    @Test("a completed write is ignored if its entries were replaced and then restored")
    func lateTokenComesBack() {
        var solo = Solo(term: 1, terms: [1])
        _ = solo.receive(2, 1, append(after: point(1, 1), commit: 1, [entry(2, 1)]))
        _ = solo.receive(3, 2, append(after: point(1, 1), commit: 1, [entry(2, 2)]))
        _ = solo.receive(2, 3, append(after: point(1, 1), commit: 1, [entry(2, 1)]))
        // A crash now may leave the second write on the disk, but not the third.
        _ = solo.step(.persisted(token(1)))
        #expect(solo.raft.durableIndex == index(1))
        _ = solo.step(.persisted(token(3)))
        #expect(solo.raft.durableIndex == index(2))
    }

    @Test("a candidate extends its election timeout by the time taken to persist its vote")
    func slowVote() {
        var solo = Solo(term: 1, terms: [1])
        _ = solo.tickAtDeadline()
        _ = solo.receive(2, 2, .preVoteResponse(granted: true))
        let due = solo.raft.electionDeadline
        solo.wait(300)
        let request = voteRequest(point(1, 1))
        #expect(solo.persisted() == [sent(2, 2, request), sent(3, 2, request)])
        #expect(solo.raft.electionDeadline == due + .milliseconds(300))
    }

    @Test("a pause counts against neither the disk nor the peers, but the time after it does")
    func pause() {
        var solo = Solo(term: 1, terms: [1])
        solo.becomeSettledLeader()
        _ = solo.step(.propose(.command, payload: [1]))
        _ = solo.tick()
        solo.wait(7_000)
        let now = solo.now
        solo.raft.extendTimeouts(by: .seconds(7), at: now)
        _ = solo.tick()
        #expect(solo.raft.role == .leader)
        #expect(!solo.raft.isDiskStalled(at: now + .milliseconds(1_499)))
        #expect(solo.raft.isDiskStalled(at: now + .milliseconds(1_500)))
    }

    @Test("a leader with a stalled disk steps down")
    func stalledDisk() {
        var solo = Solo(term: 1, terms: [1])
        solo.becomeSettledLeader()
        _ = solo.step(.propose(.command, payload: [1]))
        _ = solo.tick()
        for _ in 0..<14 {
            solo.wait(100)
            _ = solo.receive(2, 2, .heartbeatResponse(round: 0))
            _ = solo.tick()
        }
        #expect(solo.raft.role == .leader)
        solo.wait(100)
        #expect(solo.tick() == [])
        #expect(solo.raft.role == .follower)
        let settles = solo.settlesAfterTicks()
        #expect(settles)
        // While its disk stalls, the member does not campaign either.
        solo.now = solo.raft.electionDeadline
        #expect(solo.tick() == [])
        #expect(solo.raft.electionDeadline > solo.now)
        _ = solo.persisted()
        #expect(
            solo.tickAtDeadline() == [
                sent(2, 3, preVoteRequest(point(3, 2))), sent(3, 3, preVoteRequest(point(3, 2))),
            ])
        #expect(solo.marks.contains(.steppedDownOnStalledDisk))
    }

    @Test("a follower with a stalled disk drops appends instead of buffering them")
    func stalledFollower() {
        var solo = Solo(term: 1, terms: [1])
        let first = entries(from: 2, terms: [1])
        #expect(
            solo.receive(2, 1, append(after: point(1, 1), commit: 1, first)) == [persist(1, first)])
        solo.now = solo.now + solo.raft.configuration.diskStall
        let more = append(after: point(2, 1), commit: 1, entries(from: 3, terms: [1]))
        #expect(solo.receive(2, 1, more) == [])
        #expect(solo.raft.log.lastIndex == index(2))
        #expect(solo.marks.contains(.appendDroppedOnStalledDisk))
        #expect(solo.persisted() == [sent(2, 1, matched(2))])
        #expect(
            solo.receive(2, 1, more) == [persist(2, entries(from: 3, terms: [1]))])
    }

    @Test("a leader that steps down still writes its batched entries")
    func batchedEntriesAreWritten() {
        var solo = Solo(term: 1, terms: [1])
        solo.becomeSettledLeader()
        _ = solo.step(.propose(.command, payload: [1]))
        let effects = solo.receive(2, 5, .heartbeatResponse(round: 0))
        #expect(
            effects == [
                persist(
                    3, hardState: hardState(5),
                    Array(solo.raft.log.slice(from: index(3), maximumBytes: .max)))
            ])
        #expect(solo.raft.log.lastIndex == index(3))
    }

    @Test("acknowledged entries survive a crash of all members (Raft figure 2)")
    func crashOfAll() throws {
        var net = RaftNet(3)
        net.run(2_000)
        let leader = try #require(net.leaders.first)
        for value in UInt8(0)..<10 { net.propose(leader, [value]) }
        net.run(200)
        let before = net.payloads(leader)
        #expect(before.count == 10)
        for id in UInt32(1)...3 { net.restart(id) }
        net.run(3_000)
        for id in UInt32(1)...3 { #expect(net.payloads(id) == before) }
    }
}
