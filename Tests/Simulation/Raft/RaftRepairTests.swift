import Protocols
import Testing

@testable import ParleyRaft
@testable import SimulationSupport

/// A member whose log may lack entries that it acknowledged. `Raft+Repair.swift` has the rules.
@Suite("Raft: repair after a damaged log tail")
struct RaftRepairTests {
    /// Member 2 of 1, 2, 3 (or more) with entries up to 4 in term 1. Its fifth entry was damaged.
    private func damaged(of voters: [UInt32] = [1, 2, 3]) -> Solo {
        Solo(2, of: voters, term: 1, terms: [1, 1, 1, 1], mayLackTail: true)
    }

    @Test("a member in repair does not vote until it knows the log ends of both peers")
    func votesAfterAll() {
        var solo = damaged()
        // Member 3 was offline and lacks the fifth entry. Member 1 has it.
        #expect(
            solo.receive(3, 2, voteRequest(point(4, 1))) == [persist(1, hardState: hardState(2))])
        #expect(solo.persisted() == [sent(3, 2, .voteResponse(granted: false))])
        #expect(solo.raft.unheardForRepair == [node(1)])
        #expect(solo.marks.contains(.voteRefusedInRepair))
        _ = solo.receive(1, 3, voteRequest(point(5, 1)))
        #expect(solo.persisted() == [sent(1, 3, .voteResponse(granted: true))])
        // Now it knows that the fifth entry may be committed.
        _ = solo.receive(3, 4, voteRequest(point(4, 1)))
        #expect(solo.persisted() == [sent(3, 4, .voteResponse(granted: false))])
    }

    @Test("a vote request does not count toward the repair unless its term is new")
    func sameTerm() {
        var solo = damaged()
        #expect(
            solo.receive(3, 1, voteRequest(point(4, 1))) == [
                sent(3, 1, .voteResponse(granted: false))
            ])
        #expect(solo.raft.unheardForRepair == [node(1), node(3)])
    }

    @Test("a pre-vote request counts toward the repair if its sender is in a new term")
    func preVote() {
        var solo = damaged(of: [1, 2, 3, 4])
        func requestPreVote(_ sender: UInt32, _ term: UInt64, _ last: SnapshotPoint) -> Bool {
            let request = VoteRequest(last: last, transfer: false, isInRepair: false)
            return solo.receive(sender, term, .preVoteRequest(request))
                == [sent(sender, term, .preVoteResponse(granted: true))]
        }
        // Member 4 is down. Member 1 has the longest log, so it never lets member 3 campaign.
        _ = solo.receive(1, 2, voteRequest(point(6, 1)))
        #expect(solo.persisted() == [sent(1, 2, .voteResponse(granted: false))])
        // Member 3 is still in term 1, where its log may grow.
        #expect(!requestPreVote(3, 2, point(5, 1)))
        #expect(solo.raft.unheardForRepair == [node(3), node(4)])
        #expect(!requestPreVote(1, 3, point(6, 1)))
        #expect(requestPreVote(3, 3, point(5, 1)))
        #expect(solo.raft.unheardForRepair.isEmpty)
        #expect(requestPreVote(1, 3, point(6, 1)))
    }

    @Test("a member in repair votes for a log that covers those of enough peers, if not of all")
    func longerLogElsewhere() {
        var solo = damaged(of: [1, 2, 3, 4])
        // Member 4 reports a sixth entry and dies. Without members 1 and 3, it was not committed.
        _ = solo.receive(4, 2, voteRequest(point(6, 1)))
        #expect(solo.persisted() == [sent(4, 2, .voteResponse(granted: false))])
        _ = solo.receive(3, 3, voteRequest(point(5, 1)))
        #expect(solo.persisted() == [sent(3, 3, .voteResponse(granted: false))])
        _ = solo.receive(1, 4, voteRequest(point(5, 1)))
        #expect(solo.persisted() == [sent(1, 4, .voteResponse(granted: true))])
    }

    @Test("with five members, a member in repair needs the log ends of three peers")
    func five() {
        var solo = damaged(of: [1, 2, 3, 4, 5])
        for (term, sender) in [(2, 1), (3, 3)] as [(UInt64, UInt32)] {
            _ = solo.receive(sender, term, voteRequest(point(5, 1)))
            #expect(solo.persisted() == [sent(sender, term, .voteResponse(granted: false))])
        }
        _ = solo.receive(4, 4, voteRequest(point(5, 1)))
        #expect(solo.persisted() == [sent(4, 4, .voteResponse(granted: true))])
    }

    @Test("a peer that is also in repair counts only once all peers have reported")
    func peerInRepair() {
        var solo = damaged(of: [1, 2, 3, 4, 5])
        func requestVote(_ sender: UInt32, _ term: UInt64, _ last: SnapshotPoint, inRepair: Bool)
            -> Bool
        {
            let request = VoteRequest(last: last, transfer: false, isInRepair: inRepair)
            _ = solo.receive(sender, term, .voteRequest(request))
            return solo.persisted() == [sent(sender, term, .voteResponse(granted: true))]
        }
        // Members 2, 3 and 5 acknowledged the fifth entry, which is damaged on 2 and 3.
        #expect(!requestVote(1, 2, point(4, 1), inRepair: false))
        #expect(!requestVote(4, 3, point(4, 1), inRepair: false))
        #expect(!requestVote(3, 4, point(4, 1), inRepair: true))
        #expect(solo.raft.unheardForRepair == [node(5)])
        #expect(requestVote(5, 5, point(5, 1), inRepair: false))
    }

    @Test("a member in repair does not count its own vote, so it needs those of both peers")
    func leads() {
        var solo = damaged()
        solo.wait(1_000)
        _ = solo.tick()
        #expect(solo.raft.role == .preCandidate)
        // It may campaign once both have answered, even if they refused the pre-vote.
        #expect(solo.receive(1, 1, .preVoteResponse(granted: false)) == [])
        #expect(solo.raft.role == .preCandidate)
        _ = solo.receive(3, 1, .preVoteResponse(granted: false))
        #expect(solo.raft.role == .candidate)
        _ = solo.persisted()
        _ = solo.receive(1, 2, .voteResponse(granted: true))
        #expect(solo.raft.role == .candidate)
        _ = solo.receive(3, 2, .voteResponse(granted: true))
        #expect(solo.raft.role == .leader)
    }

    @Test("a member in repair replicates, and the repair ends with an entry that it proposed")
    func ends() {
        var solo = damaged()
        _ = solo.receive(1, 1, append(after: point(4, 1), commit: 5, [entry(5, 1), entry(6, 1)]))
        #expect(solo.raft.isInRepair)
        // The entry that it proposed is the sixth, which is committed but not yet durable here.
        #expect(solo.step(.rejoined(at: index(6))) == [])
        #expect(
            solo.persisted() == [sent(1, 1, matched(6)), .repaired, persist(2, endsRepair: true)])
        #expect(!solo.raft.isInRepair)
    }

    @Test("a member in repair ignores a leadership transfer")
    func transfer() {
        var solo = damaged()
        _ = solo.receive(1, 1, heartbeat())
        #expect(solo.receive(1, 1, .timeoutNow) == [])
    }

    @Test("the only member of a cluster does not enter repair")
    func alone() {
        #expect(!damaged(of: [2]).raft.isInRepair)
    }
}
