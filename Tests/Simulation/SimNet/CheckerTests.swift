import Protocols
import SimNet
import Testing

@testable import ParleyRaft
@testable import SimChecks
@testable import SimWorld

/// A replica in any state that a test needs, including invalid ones.
struct FakeReplica: Replica {
    var summary = ReplicaSummary()
    var voters = [NodeID(1), NodeID(2), NodeID(3)]
    var entries: [Entry] = []

    func term(at index: LogIndex) -> Term? {
        index == summary.start.index ? summary.start.term : entry(at: index)?.term
    }

    func entry(at index: LogIndex) -> Entry? { entries.first { $0.index == index } }

    /// A replica whose log has entries with these terms, starting at index 1.
    static func with(_ terms: [UInt64], content: UInt8 = 1) -> FakeReplica {
        var replica = FakeReplica()
        replica.entries = terms.enumerated().map { position, term in
            Entry(
                index: LogIndex(UInt64(position + 1)), term: Term(term), stamp: .zero,
                kind: .command, payload: [content])
        }
        replica.summary.last = SnapshotPoint(
            index: LogIndex(UInt64(terms.count)), term: Term(terms.last ?? 0))
        replica.summary.term = Term(terms.last ?? 0)
        return replica
    }

    /// A copy with a modified summary.
    func modified(_ change: (inout ReplicaSummary) -> Void) -> FakeReplica {
        var copy = self
        change(&copy.summary)
        return copy
    }

    /// A copy that is a leader.
    func leading(durable: UInt64, commit: UInt64) -> FakeReplica {
        modified {
            $0.role = .leader
            $0.durable = LogIndex(durable)
            $0.commit = LogIndex(commit)
        }
    }
}

private let one = NodeID(1)
private let two = NodeID(2)
private let three = NodeID(3)

private func raft(_ term: UInt64, _ body: RaftMessage.Body) -> PeerMessage {
    .raft(RaftMessage(group: .main, term: Term(term), body: body))
}

private func matched(_ index: UInt64, to leader: NodeID, in term: UInt64) -> NodeEffect {
    .send(leader, raft(term, .appendResponse(.matched(LogIndex(index)))))
}

private func persist(_ entries: [Entry]) -> NodeEffect {
    .persist(LogWrite(entries: entries), PersistToken(boot: Boot(1), sequence: 1))
}

extension Checkers {
    /// Nodes one and two write a log of three entries in term 1, and node one commits it.
    fileprivate mutating func commitOnTwoNodes(_ log: FakeReplica) throws {
        try checkStep(of: log, one, [persist(log.entries)])
        try checkStep(of: log, two, [persist(log.entries), matched(3, to: one, in: 1)])
        try checkStep(of: log.leading(durable: 3, commit: 3), one, [])
    }
}

/// The name of the checker that fires in `body`; nil if none does.
private func failedChecker(_ body: (inout Checkers) throws -> Void) -> String? {
    var checkers = Checkers()
    do {
        try body(&checkers)
        return nil
    } catch let violation as Violation {
        return violation.checker
    } catch {
        return "another error"
    }
}

private func count(_ checkers: Checkers, _ name: String) -> Int {
    checkers.exercised.first { $0.name == name }?.count ?? -1
}

@Suite("Consensus checkers")
struct CheckerTests {
    @Test("an election, replication to a majority and a commit are not violations")
    func goodHistory() throws {
        var checkers = Checkers()
        let log = FakeReplica.with([1, 2, 2])
        try checkers.checkStep(
            of: log.modified {
                $0.role = .candidate; $0.vote = one
            }, one,
            [
                .send(two, raft(2, .voteRequest(VoteRequest(last: .zero, transfer: false))))
            ])
        try checkers.checkStep(
            of: log.modified { $0.vote = one }, two,
            [
                .send(one, raft(2, .voteResponse(granted: true)))
            ])
        let leader = log.modified {
            $0.role = .leader; $0.vote = one
        }
        try checkers.checkStep(of: leader, one, [persist(log.entries)])
        let durable = leader.modified { $0.durable = LogIndex(3) }
        try checkers.checkStep(of: durable, one, [])
        try checkers.checkStep(
            of: log.modified { $0.vote = one }, two,
            [persist(log.entries), matched(3, to: one, in: 2)])
        let committed = LogIndex(3)
        try checkers.checkStep(of: durable.modified { $0.commit = committed }, one, [])
        try checkers.checkStep(
            of: log.modified {
                $0.commit = committed; $0.vote = one
            }, two, [])
        checkers.crashed(two)
        try checkers.checkRestart(two, log.modified { $0.vote = one })
        #expect(checkers.lastCommitted == committed)
        for name in [
            "election-safety", "term-and-vote", "leader-append-only", "log-matching",
            "state-machine-safety", "committed-durable",
        ] {
            #expect(count(checkers, name) > 0, "\(name) compared nothing")
        }
    }

    @Test("two leaders in one term are detected (Raft 5.2)")
    func twoLeaders() {
        let leader = FakeReplica.with([1]).modified {
            $0.role = .leader; $0.term = Term(4)
        }
        #expect(
            failedChecker {
                try $0.checkStep(of: leader, one, [])
                try $0.checkStep(of: leader, two, [])
            } == "election-safety")
    }

    @Test("a node that leads its old term after a restart is detected")
    func leaderOfOldTerm() {
        let leader = FakeReplica.with([1]).modified {
            $0.role = .leader; $0.term = Term(4)
        }
        #expect(
            failedChecker {
                try $0.checkStep(of: leader, one, [])
                $0.crashed(one)
                try $0.checkRestart(
                    one,
                    leader.modified {
                        $0.role = .follower; $0.boot = Boot(2)
                    })
                try $0.checkStep(of: leader.modified { $0.boot = Boot(2) }, one, [])
            } == "election-safety")
    }

    @Test("a second vote in one term is detected, even across a restart (Raft 5.2)")
    func secondVote() {
        let voter = FakeReplica.with([1]).modified { $0.term = Term(3) }
        #expect(
            failedChecker {
                try $0.checkStep(
                    of: voter, three, [.send(one, raft(3, .voteResponse(granted: true)))])
                try $0.checkStep(
                    of: voter, three, [.send(two, raft(3, .voteResponse(granted: true)))])
            } == "term-and-vote")
        #expect(
            failedChecker {
                try $0.checkStep(
                    of: voter.modified { $0.vote = one }, three,
                    [.send(one, raft(3, .voteResponse(granted: true)))])
                $0.crashed(three)
                try $0.checkRestart(three, voter)
            } == "term-and-vote")
    }

    @Test("a vote that is erased by a step-down within its term is detected")
    func erasedVote() {
        let voter = FakeReplica.with([1]).modified { $0.term = Term(3) }
        #expect(
            failedChecker {
                try $0.checkStep(of: voter.modified { $0.vote = one }, three, [])
                try $0.checkStep(of: voter, three, [])
            } == "term-and-vote")
    }

    @Test("a term that decreases, within a boot or across a restart, is detected")
    func termGoesBack() {
        let node = FakeReplica.with([1])
        #expect(
            failedChecker {
                try $0.checkStep(of: node.modified { $0.term = Term(3) }, one, [])
                try $0.checkStep(of: node.modified { $0.term = Term(2) }, one, [])
            } == "term-and-vote")
        #expect(
            failedChecker {
                try $0.checkStep(
                    of: node.modified { $0.term = Term(3) }, one, [matched(1, to: two, in: 3)])
                $0.crashed(one)
                try $0.checkRestart(one, node.modified { $0.term = Term(2) })
            } == "term-and-vote")
    }

    @Test("a wiped node that votes under its old ID is detected")
    func wipedVoter() {
        let node = FakeReplica.with([1]).modified { $0.incarnation = Incarnation(7) }
        let wiped = FakeReplica().modified { $0.incarnation = Incarnation(8) }
        #expect(
            failedChecker {
                try $0.checkStep(of: node, one, [matched(1, to: two, in: 1)])
                $0.crashed(one)
                try $0.checkRestart(one, wiped)
                try $0.checkStep(
                    of: wiped.modified { $0.term = Term(5) }, one,
                    [.send(two, raft(5, .voteResponse(granted: true)))])
            } == "term-and-vote")
    }

    @Test("a leader that truncates or overwrites its log is detected (Raft 5.3)")
    func leaderRewrites() {
        let leader = FakeReplica.with([1, 2, 2]).modified { $0.role = .leader }
        let shorter = FakeReplica.with([1, 2]).modified { $0.role = .leader }
        var replaced = leader
        replaced.entries[2] = Entry(
            index: LogIndex(3), term: Term(1), stamp: .zero, kind: .noop, payload: [])
        replaced.summary.last.term = Term(1)
        for wrong in [shorter, replaced] {
            #expect(
                failedChecker {
                    try $0.checkStep(of: leader, one, [])
                    try $0.checkStep(of: wrong, one, [])
                } == "leader-append-only")
        }
    }

    @Test("entries with equal index and term but other content or prefix are detected (Raft 5.3)")
    func logMismatch() {
        let log = FakeReplica.with([1, 1, 2])
        for other in [FakeReplica.with([1, 1, 2], content: 9), FakeReplica.with([1, 2, 2])] {
            #expect(
                failedChecker {
                    try $0.checkStep(of: log, one, [persist(log.entries)])
                    try $0.checkStep(of: other, two, [persist(other.entries)])
                } == "log-matching")
        }
    }

    @Test("an entry that is recovered with different content is detected")
    func corruptedEntry() {
        let log = FakeReplica.with([1, 1])
        #expect(
            failedChecker {
                try $0.checkStep(of: log, one, [persist(log.entries)])
                $0.crashed(one)
                try $0.checkRestart(one, FakeReplica.with([1, 1], content: 3))
            } == "log-matching")
    }

    @Test("a leader that lacks a committed entry is detected, unless it leads an earlier term")
    func incompleteLeader() {
        let log = FakeReplica.with([1, 2, 2])
        let old = FakeReplica.with([1])
        func history(_ checkers: inout Checkers, leadsIn term: UInt64) throws {
            try checkers.checkStep(of: log, one, [persist(log.entries)])
            try checkers.checkStep(
                of: log, two, [persist(log.entries), matched(3, to: one, in: 2)])
            try checkers.checkStep(of: log.leading(durable: 3, commit: 3), one, [])
            try checkers.checkStep(
                of: old.modified {
                    $0.role = .leader; $0.term = Term(term)
                }, three, [])
        }
        #expect(failedChecker { try history(&$0, leadsIn: 3) } == "leader-completeness")
        #expect(failedChecker { try history(&$0, leadsIn: 1) } == nil)
    }

    @Test("different entries committed at one index are detected (Raft 5.4.3)")
    func differentCommits() {
        let log = FakeReplica.with([1, 2])
        let other = FakeReplica.with([1, 1])
        #expect(
            failedChecker {
                for id in [two, three] {
                    try $0.checkStep(
                        of: log, id, [persist(log.entries), matched(2, to: one, in: 2)])
                }
                try $0.checkStep(of: log.modified { $0.commit = LogIndex(2) }, one, [])
                try $0.checkStep(of: other.modified { $0.commit = LogIndex(2) }, NodeID(4), [])
            } == "state-machine-safety")
    }

    @Test("a commit index that decreases, or an applied index beyond it, is detected")
    func commitGoesBack() {
        let log = FakeReplica.with([1])
        #expect(
            failedChecker {
                try $0.checkStep(of: log.modified { $0.commit = LogIndex(1) }, one, [])
                try $0.checkStep(of: log, one, [])
            } == "state-machine-safety")
        #expect(
            failedChecker {
                try $0.checkStep(of: log.modified { $0.applied = LogIndex(1) }, one, [])
            }
                == "state-machine-safety")
    }

    @Test("a snapshot with the wrong term, or of uncommitted entries, is detected")
    func wrongSnapshot() {
        let log = FakeReplica.with([1])
        for point in [(1, 2), (5, 1)] as [(UInt64, UInt64)] {
            let start = SnapshotPoint(index: LogIndex(point.0), term: Term(point.1))
            #expect(
                failedChecker {
                    try $0.checkStep(of: log.modified { $0.commit = LogIndex(1) }, one, [])
                    try $0.checkStep(
                        of: FakeReplica().modified {
                            $0.start = start
                            $0.last = start
                            $0.commit = start.index
                        }, two, [])
                } == "state-machine-safety")
        }
    }

    @Test("committing an entry that is not on a majority is detected")
    func commitWithoutMajority() {
        let log = FakeReplica.with([1, 1])
        #expect(
            failedChecker {
                try $0.checkStep(of: log.leading(durable: 2, commit: 2), one, [])
            } == "committed-durable")
    }

    @Test("an acknowledged entry that is lost in a crash is detected")
    func lostEntry() {
        let log = FakeReplica.with([1, 1])
        #expect(
            failedChecker {
                try $0.checkStep(of: log, two, [matched(2, to: one, in: 1)])
                $0.crashed(two)
                try $0.checkRestart(two, FakeReplica.with([1]))
            } == "committed-durable")
    }

    @Test("overwriting an entry is a violation only if it was committed")
    func overwrittenEntry() {
        let log = FakeReplica.with([1, 1, 1])
        let after = FakeReplica.with([1, 2])
        func history(_ checkers: inout Checkers, committed: UInt64) throws {
            try checkers.checkStep(of: log, one, [persist(log.entries)])
            try checkers.checkStep(
                of: log, two, [persist(log.entries), matched(3, to: one, in: 1)])
            try checkers.checkStep(of: log.leading(durable: 3, commit: committed), one, [])
            try checkers.checkStep(of: after, two, [persist([after.entries[1]])])
            checkers.crashed(two)
            try checkers.checkRestart(two, after)
        }
        #expect(failedChecker { try history(&$0, committed: 1) } == nil)
        #expect(failedChecker { try history(&$0, committed: 3) } == "committed-durable")
    }

    @Test("truncating committed and acknowledged entries is detected immediately")
    func cutLog() {
        let log = FakeReplica.with([1, 1, 1])
        #expect(
            failedChecker {
                try $0.commitOnTwoNodes(log)
                try $0.checkStep(of: FakeReplica.with([1, 1]), two, [])
            } == "committed-durable")
    }

    @Test("an acknowledged but uncommitted entry may be replaced by the committed one")
    func otherEntryCommitted() {
        let stale = FakeReplica.with([1, 1])
        let log = FakeReplica.with([1, 2])
        #expect(
            failedChecker {
                try $0.checkStep(
                    of: stale.modified {
                        $0.role = .leader
                        $0.durable = LogIndex(2)
                    }, two, [persist(stale.entries)])
                $0.crashed(two)
                for id in [one, three] {
                    try $0.checkStep(
                        of: log, id, [persist(log.entries), matched(2, to: one, in: 2)])
                }
                try $0.checkStep(of: log.modified { $0.commit = LogIndex(2) }, one, [])
                try $0.checkRestart(two, stale)
                try $0.checkStep(of: log, two, [persist([log.entries[1]])])
                $0.crashed(two)
                try $0.checkRestart(two, log)
            } == nil)
    }

    @Test("a node in repair is not required to keep what it overwrites")
    func overwrittenInRepair() {
        let stale = FakeReplica.with([1, 1])
        let log = FakeReplica.with([1, 2])
        #expect(
            failedChecker {
                try $0.checkStep(
                    of: stale, two, [persist(stale.entries), matched(2, to: one, in: 1)])
                $0.crashed(two)
                try $0.checkRestart(two, stale.modified { $0.isInRepair = true })
                for id in [one, three] {
                    try $0.checkStep(
                        of: log, id, [persist(log.entries), matched(2, to: one, in: 2)])
                }
                try $0.checkStep(of: log.modified { $0.commit = LogIndex(2) }, one, [])
                // This write does not reach the disk.
                try $0.checkStep(
                    of: log.modified { $0.isInRepair = true }, two, [persist([log.entries[1]])])
                $0.crashed(two)
                try $0.checkRestart(two, stale)
            } == nil)
    }

    @Test("a stale append that drops later committed entries is detected")
    func staleAppendTruncates() {
        let log = FakeReplica.with([1, 1, 1])
        #expect(
            failedChecker {
                try $0.commitOnTwoNodes(log)
                try $0.checkStep(of: FakeReplica.with([1, 1]), two, [persist([log.entries[1]])])
            } == "committed-durable")
    }

    @Test("acknowledging a different entry does not count as a copy of the committed one")
    func otherEntryIsNoCopy() {
        let stale = FakeReplica.with([1, 1])
        let log = FakeReplica.with([1, 2])
        #expect(
            failedChecker {
                try $0.checkStep(
                    of: stale, two, [persist(stale.entries), matched(2, to: one, in: 1)])
                try $0.checkStep(
                    of: log.leading(durable: 2, commit: 2), one, [persist(log.entries)])
            } == "committed-durable")
    }

    @Test("a wiped node is not required to keep what it had acknowledged")
    func wipedNode() {
        let log = FakeReplica.with([1, 1]).modified { $0.incarnation = Incarnation(7) }
        #expect(
            failedChecker {
                try $0.checkRestart(two, log)
                try $0.checkStep(of: log, two, [matched(2, to: one, in: 1)])
                $0.crashed(two)
                try $0.checkRestart(two, FakeReplica().modified { $0.incarnation = Incarnation(8) })
            } == nil)
    }

    @Test("a node that first starts in repair may lose its log only with its directory")
    func wipedInRepair() {
        let empty = FakeReplica().modified { $0.incarnation = Incarnation(7) }
        let log = FakeReplica.with([1, 1]).modified {
            $0.incarnation = Incarnation(7)
            $0.isInRepair = true
        }
        func history(_ checkers: inout Checkers, endingWith restarted: FakeReplica) throws {
            let leader = FakeReplica.with([1, 1])
            try checkers.checkRestart(two, empty.modified { $0.isInRepair = true })
            try checkers.checkStep(of: leader, one, [persist(log.entries)])
            try checkers.checkStep(
                of: log, two, [persist(log.entries), matched(2, to: one, in: 1)])
            try checkers.checkStep(of: leader.leading(durable: 2, commit: 2), one, [])
            checkers.crashed(two)
            try checkers.checkRestart(two, restarted)
        }
        let wiped = empty.modified { $0.incarnation = Incarnation(8) }
        let truncated = empty.modified { $0.term = Term(1) }
        #expect(failedChecker { try history(&$0, endingWith: wiped) } == nil)
        #expect(failedChecker { try history(&$0, endingWith: truncated) } == "committed-durable")
    }

    @Test("replicas with the same applied index but different states are detected")
    func differentStates() throws {
        var agreement = StateAgreementChecker()
        try agreement.applied(one, upTo: LogIndex(4), 77)
        try agreement.applied(two, upTo: LogIndex(5), 78)
        try agreement.applied(two, upTo: LogIndex(4), 77)
        #expect(agreement.exercised == 1)
        #expect(throws: Violation.self) { try agreement.applied(three, upTo: LogIndex(5), 1) }
    }

    @Test("a value over its bound is detected")
    func overBound() throws {
        var memory = MemoryChecker()
        try memory.compare(one, "a queue", 10, limit: 10)
        #expect(
            throws: Violation("memory", "node1 has a queue of 11, over the bound of 10")
        ) { try memory.compare(one, "a queue", 11, limit: 10) }
    }
}
