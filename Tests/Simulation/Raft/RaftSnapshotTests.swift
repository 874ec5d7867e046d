import Protocols
import Testing

@testable import SimulationSupport

@Suite("Raft: snapshots")
struct RaftSnapshotTests {
    // MARK: Taking

    @Test("a snapshot compacts the log when it is durable, and not before (Raft 7)")
    func taken() {
        var configuration = RaftConfiguration()
        configuration.trailingBytes = 0
        var solo = Solo(term: 1, terms: [1, 1, 1, 1], configuration: configuration)
        _ = solo.receive(2, 1, append(after: point(3, 1), commit: 3))
        let own = snapshot(point(3, 1))
        #expect(solo.step(.snapshotTaken(own)) == [.saveSnapshot(own, token(1))])
        #expect(solo.raft.log.start == .zero && !solo.raft.canTakeSnapshot)
        #expect(solo.step(.snapshotSaved(token(1))) == [.compactLog(through: index(3))])
        #expect(solo.raft.log.start == point(3, 1) && solo.raft.snapshot == own)
        #expect(solo.raft.canTakeSnapshot)
        #expect(solo.marks.contains(.logCompacted))
        #expect(solo.marks.contains(.snapshotTaken))
    }

    @Test("entries before a snapshot are kept for followers that lag slightly")
    func trailing() {
        var configuration = RaftConfiguration()
        configuration.trailingBytes = 100
        var solo = Solo(term: 1, terms: [1, 1, 1, 1], configuration: configuration)
        _ = solo.receive(2, 1, append(after: point(4, 1), commit: 4))
        _ = solo.step(.snapshotTaken(snapshot(point(4, 1))))
        #expect(solo.step(.snapshotSaved(token(1))) == [.compactLog(through: index(4))])
        #expect(solo.raft.log.start == point(2, 1))
    }

    @Test("only one snapshot is saved at a time, and never an older one (planted 21)")
    func oneAtATime() {
        var solo = Solo(term: 1, terms: [1, 1, 1, 1])
        _ = solo.receive(2, 1, append(after: point(4, 1), commit: 4))
        _ = solo.step(.snapshotTaken(snapshot(point(3, 1))))
        #expect(solo.step(.snapshotTaken(snapshot(point(4, 1)))) == [])
        _ = solo.step(.snapshotSaved(token(1)))
        #expect(solo.step(.snapshotTaken(snapshot(point(2, 1)))) == [])
        #expect(solo.step(.snapshotTaken(snapshot(point(3, 1)))) == [])
        #expect(solo.step(.snapshotSaved(token(1))) == [])
        #expect(solo.step(.snapshotSaved(token(2, boot: 9))) == [])
        #expect(solo.raft.snapshot?.point == point(3, 1))
    }

    @Test("a local snapshot that is saved late does not replace the leader's (planted 21)")
    func ownSnapshotIsLate() {
        var solo = Solo(term: 1, terms: [1, 1, 1])
        _ = solo.receive(2, 1, append(after: point(3, 1), commit: 3))
        _ = solo.step(.snapshotTaken(snapshot(point(3, 1))))
        let leaders = snapshot(point(9, 1))
        _ = solo.receive(2, 1, chunk(leaders, 0))
        _ = solo.step(.snapshotSaved(token(2)))
        #expect(solo.raft.commitIndex == index(9))
        #expect(solo.step(.snapshotSaved(token(1))) == [])
        #expect(solo.raft.snapshot == leaders && solo.raft.log.start == point(9, 1))
    }

    @Test("a member that starts from a snapshot treats it as committed")
    func start() {
        let own = snapshot(point(5, 2))
        let solo = Solo(term: 3, terms: [2, 3], snapshot: own)
        #expect(solo.raft.commitIndex == index(5) && solo.raft.log.start == point(5, 2))
        #expect(solo.raft.log.lastIndex == index(7) && solo.raft.durableIndex == index(7))
        #expect(solo.raft.snapshot == own)
    }

    // MARK: Receiving

    @Test("a snapshot is fetched chunk by chunk, saved, installed, then acknowledged (Raft 7)")
    func install() {
        var solo = Solo(term: 1, terms: [1])
        let complete = snapshot(point(9, 1), chunks: 2)
        #expect(
            solo.receive(2, 1, chunk(complete, 0)) == [
                sent(2, 1, .snapshotResponse(.wants(number: 1, of: index(9))))
            ])
        #expect(solo.receive(2, 1, chunk(complete, 1)) == [.saveSnapshot(complete, token(1))])
        #expect(solo.raft.commitIndex == index(1))
        #expect(
            solo.step(.snapshotSaved(token(1))) == [
                .restore(complete), .compactLog(through: index(9)),
                persist(1, startAfter: point(9, 1)),
            ])
        #expect(solo.raft.commitIndex == index(9) && solo.raft.log == RaftLog(start: point(9, 1)))
        #expect(solo.raft.durableIndex == index(9))
        #expect(solo.persisted() == [sent(2, 1, .snapshotResponse(.installed(index(9))))])
        #expect(solo.marks.contains(.snapshotInstalled))
    }

    @Test("cluster time continues from an installed snapshot when the log is empty (thesis 6.3)")
    func timeAfterInstall() {
        var solo = Solo(term: 1, terms: [1])
        _ = solo.receive(2, 1, chunk(snapshot(point(9, 1)), 0))
        _ = solo.step(.snapshotSaved(token(1)))
        solo.raft.restored(
            stamp: ClusterTime(nanoseconds: 63_710_000_000),
            members: solo.raft.quorum.voters.map { Member(id: $0, incarnation: Incarnation(1)) },
            learners: [])
        _ = solo.persisted()
        solo.becomeLeader()
        #expect(solo.raft.log.entry(at: index(10))?.stamp.nanoseconds == 63_710_000_000)
    }

    @Test("cluster time continues from a fully compacted log")
    func timeAfterCompaction() {
        var configuration = RaftConfiguration()
        configuration.trailingBytes = 0
        var solo = Solo(term: 1, terms: [1], configuration: configuration)
        let new = Entry(
            index: index(2), term: Term(1), stamp: ClusterTime(nanoseconds: 5_000_000_000),
            kind: .command, payload: [])
        _ = solo.receive(2, 1, append(after: point(1, 1), commit: 2, [new]))
        _ = solo.persisted()
        _ = solo.step(.snapshotTaken(snapshot(point(2, 1))))
        _ = solo.step(.snapshotSaved(token(1)))
        #expect(solo.raft.log == RaftLog(start: point(2, 1)))
        solo.becomeLeader()
        #expect(solo.raft.log.entry(at: index(3))?.stamp == new.stamp)
    }

    @Test("an out-of-order or duplicate chunk makes the follower request the expected one")
    func chunksOutOfOrder() {
        var solo = Solo(term: 1, terms: [1])
        let complete = snapshot(point(9, 1), chunks: 3)
        let wantsFirst = sent(2, 1, .snapshotResponse(.wants(number: 0, of: index(9))))
        let wantsSecond = sent(2, 1, .snapshotResponse(.wants(number: 1, of: index(9))))
        #expect(solo.receive(2, 1, chunk(complete, 2)) == [wantsFirst])
        #expect(solo.receive(2, 1, chunk(complete, 0)) == [wantsSecond])
        #expect(solo.receive(2, 1, chunk(complete, 0)) == [wantsSecond])
        _ = solo.receive(2, 1, chunk(complete, 1))
        #expect(solo.receive(2, 1, chunk(complete, 2)) == [.saveSnapshot(complete, token(1))])
        #expect(solo.receive(2, 1, chunk(complete, 2)) == [])
    }

    @Test("a chunk of a different snapshot restarts the transfer")
    func otherSnapshot() {
        var solo = Solo(term: 1, terms: [1])
        _ = solo.receive(2, 1, chunk(snapshot(point(9, 1), chunks: 3), 0))
        let newer = snapshot(point(12, 1), chunks: 2)
        #expect(
            solo.receive(2, 1, chunk(newer, 1)) == [
                sent(2, 1, .snapshotResponse(.wants(number: 0, of: index(12))))
            ])
        _ = solo.receive(2, 1, chunk(newer, 0))
        #expect(solo.receive(2, 1, chunk(newer, 1)) == [.saveSnapshot(newer, token(1))])
    }

    @Test("a new leader's snapshot does not continue that of the old one, even at the same index")
    func otherLeader() {
        var solo = Solo(term: 1, terms: [1])
        let same = snapshot(point(9, 1), chunks: 2)
        _ = solo.receive(2, 1, chunk(same, 0))
        _ = solo.receive(3, 2, chunk(same, 1))
        #expect(solo.raft.canTakeSnapshot, "nothing is being saved")
        #expect(solo.raft.incoming?.chunks == [])
    }

    @Test("a snapshot of entries that are already committed locally is ignored (Raft 7)")
    func stale() {
        var solo = Solo(term: 1, terms: [1, 1, 1])
        _ = solo.receive(2, 1, append(after: point(3, 1), commit: 3))
        #expect(
            solo.receive(2, 1, chunk(snapshot(point(2, 1)), 0)) == [
                sent(2, 1, .snapshotResponse(.installed(index(3))))
            ])
        #expect(solo.marks.contains(.snapshotIgnoredStale))
    }

    @Test("a snapshot of a log prefix commits it and keeps the suffix (Raft 7, planted 23)")
    func prefix() {
        var solo = Solo(term: 1, terms: [1, 1, 1, 1])
        #expect(
            solo.receive(2, 1, chunk(snapshot(point(3, 1)), 0)) == [
                sent(2, 1, .snapshotResponse(.installed(index(3))))
            ])
        #expect(solo.raft.commitIndex == index(3) && solo.raft.log.lastIndex == index(4))
        #expect(solo.marks.contains(.snapshotKeptSuffix))
    }

    @Test("a partly received snapshot is discarded once the log is committed up to it")
    func chunksOvertaken() {
        var solo = Solo(term: 1, terms: [1])
        _ = solo.receive(2, 1, chunk(snapshot(point(3, 1), chunks: 2), 0))
        _ = solo.receive(
            2, 1, append(after: point(1, 1), commit: 2, entries(from: 2, terms: [1, 1])))
        #expect(solo.raft.incoming != nil)
        _ = solo.receive(2, 1, append(after: point(3, 1), commit: 3))
        #expect(solo.raft.incoming == nil)
    }

    @Test("a log that overtakes a snapshot while it is being saved is kept (planted 23)")
    func overtaken() {
        var solo = Solo(term: 1, terms: [1])
        let complete = snapshot(point(3, 1))
        _ = solo.receive(2, 1, chunk(complete, 0))
        _ = solo.receive(
            2, 1, append(after: point(1, 1), commit: 1, entries(from: 2, terms: [1, 1, 1])))
        _ = solo.persisted()
        #expect(
            solo.step(.snapshotSaved(token(1))) == [
                sent(2, 1, .snapshotResponse(.installed(index(3))))
            ])
        #expect(solo.raft.log.lastIndex == index(4) && solo.raft.commitIndex == index(3))
        var other = Solo(term: 1, terms: [1])
        _ = other.receive(2, 1, chunk(complete, 0))
        _ = other.receive(
            2, 1, append(after: point(1, 1), commit: 4, entries(from: 2, terms: [1, 1, 1])))
        _ = other.persisted()
        #expect(
            other.step(.snapshotSaved(token(1))) == [
                sent(2, 1, .snapshotResponse(.installed(index(4))))
            ])
        #expect(other.raft.commitIndex == index(4) && other.raft.log.lastIndex == index(4))
    }

    @Test("a conflicting log is replaced by a leader's snapshot (Raft 7)")
    func conflicting() {
        var solo = Solo(term: 2, terms: [1, 1, 2, 2, 2])
        let complete = snapshot(point(4, 3))
        _ = solo.receive(2, 3, chunk(complete, 0))
        #expect(
            solo.step(.snapshotSaved(token(1))) == [
                .restore(complete), .compactLog(through: index(4)),
                persist(2, startAfter: point(4, 3)),
            ])
        #expect(solo.raft.log.last == point(4, 3))
    }

    // MARK: Sending

    /// A leader whose log starts after a two-chunk snapshot at index 5. Its own entry is at index
    /// 6.
    func leader() -> Solo {
        var solo = Solo(
            term: 2, snapshot: snapshot(point(5, 2), chunks: 2))
        solo.becomeLeader()
        return solo
    }

    /// Member 2 rejects an append because it lacks compacted entries, so the leader sends the snapshot.
    func begin(_ solo: inout Solo) -> [Raft.Effect] {
        solo.receive(2, 3, .appendResponse(.rejected(previous: index(5), hint: point(1, 1))))
    }

    @Test("a follower that needs compacted entries gets the snapshot in chunks (Raft 7)")
    func send() {
        var solo = leader()
        let complete = solo.raft.snapshot!
        #expect(begin(&solo) == [sent(2, 3, chunk(complete, 0))])
        #expect(
            solo.receive(2, 3, .snapshotResponse(.wants(number: 1, of: index(5)))) == [
                sent(2, 3, chunk(complete, 1))
            ])
        let own = Array(solo.raft.log.slice(from: index(6), maximumBytes: .max))
        #expect(
            solo.receive(2, 3, .snapshotResponse(.installed(index(5)))) == [
                sent(2, 3, append(after: point(5, 2), commit: 5, own))
            ])
        #expect(solo.raft.progress[node(2)]?.match == index(5))
        #expect(solo.marks.contains(.snapshotSent))
    }

    @Test("no appends are sent to a follower while it receives a snapshot")
    func quietMeanwhile() {
        var solo = leader()
        _ = begin(&solo)
        _ = solo.step(.propose(.command, payload: [1]))
        let toTwo = solo.tick().filter { if case .send(node(2), _) = $0 { true } else { false } }
        #expect(toTwo == [])
    }

    @Test("a chunk is resent when its response is overdue, and not earlier")
    func resend() {
        var solo = leader()
        let complete = solo.raft.snapshot!
        _ = begin(&solo)
        solo.wait(399)
        #expect(solo.receive(2, 3, .heartbeatResponse(round: 0)) == [])
        solo.wait(1)
        #expect(
            solo.receive(2, 3, .heartbeatResponse(round: 0)) == [sent(2, 3, chunk(complete, 0))])
        #expect(solo.marks.contains(.snapshotChunkResent))
    }

    @Test("a duplicate response does not send a chunk twice")
    func noDoubling() {
        var solo = Solo(term: 2, snapshot: snapshot(point(5, 2), chunks: 4))
        solo.becomeLeader()
        let complete = solo.raft.snapshot!
        _ = begin(&solo)
        let wants = RaftMessage.Body.snapshotResponse(.wants(number: 1, of: index(5)))
        #expect(solo.receive(2, 3, wants) == [sent(2, 3, chunk(complete, 1))])
        #expect(solo.receive(2, 3, wants) == [])
    }

    @Test("the transfer restarts if the follower crashes during it")
    func followerCrashed() {
        var solo = leader()
        let complete = solo.raft.snapshot!
        _ = begin(&solo)
        _ = solo.receive(2, 3, .snapshotResponse(.wants(number: 1, of: index(5))))
        #expect(
            solo.receive(2, 3, .snapshotResponse(.wants(number: 0, of: index(5)))) == [
                sent(2, 3, chunk(complete, 0))
            ])
    }

    @Test("responses about another snapshot or a nonexistent chunk are ignored")
    func foreignAnswers() {
        var solo = leader()
        _ = begin(&solo)
        #expect(solo.receive(2, 3, .snapshotResponse(.wants(number: 1, of: index(4)))) == [])
        #expect(solo.receive(2, 3, .snapshotResponse(.wants(number: 7, of: index(5)))) == [])
        #expect(
            solo.receive(2, 3, .snapshotResponse(.installed(index(999)))) == [
                .peerFaulty(node(2), .claimBeyondLog)
            ])
        #expect(solo.receive(3, 3, .snapshotResponse(.wants(number: 0, of: index(5)))) == [])
        #expect(solo.raft.progress[node(2)]?.match == .zero)
    }

    @Test("a follower that was offline during compaction catches up from a snapshot")
    func network() throws {
        var configuration = RaftConfiguration()
        configuration.trailingBytes = 0
        var net = RaftNet(3, configuration: configuration)
        net.run(2_000)
        let leader = try #require(net.leaders.first)
        let away = leader % 3 + 1
        net.isolate(away)
        for value in UInt8(0)..<5 { net.propose(leader, [value]) }
        net.run(300)
        let at = SnapshotPoint(index: net[leader].commitIndex, term: net[leader].log.lastTerm)
        net.step(leader, .snapshotTaken(snapshot(at, chunks: 3)))
        #expect(net[leader].log.start == at)
        net.propose(leader, [77])
        net.run(300)
        net.heal()
        net.run(3_000)
        #expect(net[away].snapshot?.point == at)
        #expect(
            net[away].log == net[leader].log && net[away].commitIndex == net[leader].commitIndex)
        #expect(net.payloads(away) == [[77]])
        net.restart(away)
        net.run(2_000)
        #expect(net[away].log == net[leader].log)
    }
}
