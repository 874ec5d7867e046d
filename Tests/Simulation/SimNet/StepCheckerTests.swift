import Protocols
import SimNet
import Testing

@testable import ParleyRaft
@testable import SimRaft

private func fails(_ body: () throws -> Void) -> Bool { (try? body()) == nil }

private let (one, two) = (NodeID(1), NodeID(2))

private func token(_ sequence: UInt64) -> PersistToken {
    PersistToken(boot: Boot(1), sequence: sequence)
}

private func message(_ body: RaftMessage.Body, term: UInt64) -> RaftMessage {
    RaftMessage(group: .main, term: Term(term), body: body)
}

private func membership(_ index: UInt64, term: UInt64, _ voters: [UInt32]) -> Entry {
    let members = voters.map { Member(id: NodeID($0), incarnation: Incarnation(1)) }
    return Entry(
        index: LogIndex(index), term: Term(term), stamp: .zero, kind: .membership,
        payload: MembershipPayload(members: members, clusterVersion: 2).encoded())
}

@Suite("The checkers that judge a step of Raft when it is taken")
struct StepCheckerTests {
    @Test("a vote may be sent only once its write has completed")
    func vote() {
        var checker = DurableFirstChecker()
        let now = ReplicaSummary(term: Term(2))
        let granted = message(.voteResponse(granted: true), term: 2)
        checker.willWrite(one, LogWrite(hardState: HardState(term: Term(2), vote: two)), token(1))
        #expect(fails { try checker.sent(one, to: two, granted, now) })
        checker.persisted(one, token(1))
        #expect(!fails { try checker.sent(one, to: two, granted, now) })
        #expect(fails { try checker.sent(one, to: NodeID(3), granted, now) })
    }

    @Test("a write of entries that were replaced since confirms nothing")
    func acknowledgment() {
        var checker = DurableFirstChecker()
        let now = ReplicaSummary(term: Term(2))
        let matched = message(.appendResponse(.matched(LogIndex(2))), term: 2)
        checker.restarted(one, now)
        checker.willWrite(one, LogWrite(entries: FakeReplica.with([1, 1]).entries), token(1))
        checker.willWrite(one, LogWrite(entries: [FakeReplica.with([1, 2]).entries[1]]), token(2))
        checker.persisted(one, token(1))
        #expect(fails { try checker.sent(one, to: two, matched, now) })
        #expect(fails { try checker.changed(one, to: ReplicaSummary(durable: LogIndex(2))) })
        checker.persisted(one, token(2))
        #expect(!fails { try checker.sent(one, to: two, matched, now) })
    }

    @Test(
        "a vote goes only to a log that is at least as up to date (Raft 5.4.1)",
        arguments: [(3, 2, true), (1, 3, true), (2, 2, false), (9, 1, false)])
    func restriction(index: UInt64, term: UInt64, isAllowed: Bool) {
        var checker = LeaderCompletenessChecker()
        let request = VoteRequest(
            last: SnapshotPoint(index: LogIndex(index), term: Term(term)), transfer: false)
        let now = FakeReplica.with([1, 2, 2]).summary
        #expect(fails { try checker.voted(one, for: two, request, now) } == !isAllowed)
    }

    @Test(
        "a change needs the previous one and the leader's term committed, and changes one voter",
        arguments: [
            (3, [1, 2], true), (1, [1, 2], false), (2, [1, 2], false), (3, [1, 2, 5], false),
            (3, [2, 3], false), (3, [1, 2, 3, 4], false),
        ] as [(Int, [UInt32], Bool)])
    func change(committedCount: Int, voters: [UInt32], isAllowed: Bool) throws {
        var leader = FakeReplica.with([1, 1, 2]).modified { $0.role = .leader }
        leader.entries[1] = membership(2, term: 1, [1, 2, 3])
        var committed = CommittedLog()
        for entry in leader.entries.prefix(committedCount) {
            committed.append(.init(term: entry.term, digest: 0, committedIn: entry.term))
        }
        var checker = OneChangeChecker()
        try checker.willWrite(one, leader.entries, leader.summary, leader, committed)
        let next = [membership(4, term: 2, voters)]
        #expect(
            fails { try checker.willWrite(one, next, leader.summary, leader, committed) }
                == !isAllowed)
    }

    @Test("a leader must turn to the chunk that its follower asks for", arguments: [0, 1, 2])
    func chunks(wanted: Int) {
        let point = SnapshotPoint(index: LogIndex(9), term: Term(1))
        let chunk = SnapshotChunk(point: point, number: 2, count: 4, bytes: [])
        let request = SnapshotResponse.wants(number: wanted, of: point.index)
        var checker = SnapshotTransferChecker()
        let failures = (0..<3).map { _ in
            checker.received(message(.snapshotResponse(request), term: 1), from: two, at: one)
            return fails { try checker.sent(one, to: two, message(.snapshotChunk(chunk), term: 1)) }
        }
        #expect(failures == [false, false, wanted != 2])
    }
}
