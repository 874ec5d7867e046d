import Protocols
import Testing

@testable import ParleyRaft
@testable import SimulationSupport

@Suite("Raft: a state that lacks data")
struct RaftRejoinTests {
    /// A follower that has committed 4 of 6 entries, and cannot apply the third.
    private func stalled() -> Solo {
        var solo = Solo(term: 1, terms: [1, 1, 1, 1, 1, 1])
        _ = solo.receive(2, 1, append(after: point(6, 1), commit: 4))
        solo.raft.condition.stalledAt = index(2)
        return solo
    }

    @Test(
        "a stalled follower installs a snapshot and keeps its log", arguments: [3, 5] as [UInt64])
    func keepsLog(at position: UInt64) {
        var solo = stalled()
        let received = snapshot(point(position, 1), chunks: 2)
        _ = solo.receive(2, 1, chunk(received, 0))
        _ = solo.receive(2, 1, heartbeat(commit: 5))
        #expect(solo.receive(2, 1, chunk(received, 1)) == [.saveSnapshot(received, token(1))])
        #expect(
            solo.step(.snapshotSaved(token(1))) == [
                .restore(received), .compactLog(through: index(position)),
                sent(2, 1, .snapshotResponse(.installed(index(5)))),
            ])
        // The snapshot's membership may be older than the log's.
        solo.raft.restored(stamp: .zero, members: [], learners: [])
        #expect(solo.raft.log.last == point(6, 1) && solo.raft.quorum.voters.count == 3)
        #expect(solo.marks.contains(.stalledStateReplaced))
    }

    @Test("a snapshot does not replace a state that has reached it or is moving again")
    func neverGoesBack() {
        var solo = stalled()
        let acknowledgment = sent(2, 1, .snapshotResponse(.installed(index(4))))
        #expect(solo.receive(2, 1, chunk(snapshot(point(2, 1)), 0)) == [acknowledgment])
        _ = solo.receive(2, 1, chunk(snapshot(point(3, 1)), 0))
        solo.raft.condition.stalledAt = nil
        #expect(solo.step(.snapshotSaved(token(1))) == [acknowledgment])
    }

    @Test("late acknowledgments and repeated requests do not interrupt a requested snapshot")
    func requested() {
        var solo = Solo(term: 1, terms: [1, 1])
        solo.becomeSettledLeader()
        let (own, term) = (snapshot(solo.raft.log.last), solo.raft.term.rawValue)
        _ = solo.step(.snapshotTaken(own))
        _ = solo.step(.snapshotSaved(token(1)))
        #expect(solo.step(.sendSnapshot(to: node(2), after: own.point.index)) == [])
        let request = Raft.Event.sendSnapshot(to: node(2), after: index(1))
        #expect(solo.step(request) == [sent(2, term, chunk(own, 0))])
        _ = solo.receive(2, term, matched(own.point.index.rawValue))
        #expect(solo.step(request) == [] && solo.raft.sendsSnapshot)
    }

    @Test("an incomplete node neither acknowledges, campaigns nor votes")
    func incomplete() {
        var solo = Solo(term: 1, terms: [1])
        let received = snapshot(point(9, 1))
        _ = solo.receive(2, 1, chunk(received, 0))
        solo.raft.condition.isIncomplete = true
        _ = solo.step(.snapshotSaved(token(1)))
        #expect(solo.persisted() == [] && solo.raft.commitIndex == index(9))
        for body in [chunk(received, 0), append(after: point(9, 1), commit: 9), .timeoutNow] {
            #expect(solo.receive(2, 1, body) == [])
        }
        #expect(solo.tickAtDeadline() == [])
        _ = solo.receive(3, 2, voteRequest(point(9, 1)))
        #expect(solo.persisted() == [sent(3, 2, .voteResponse(granted: false))])
        solo.raft.condition.isIncomplete = false
        _ = solo.receive(3, 2, voteRequest(point(9, 1)))
        #expect(solo.persisted() == [sent(3, 2, .voteResponse(granted: true))])
    }
}
