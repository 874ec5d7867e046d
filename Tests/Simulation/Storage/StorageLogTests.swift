import Testing

@testable import ParleyStorage

@Suite("storage: a full log")
struct StorageLogTests {
    private static let askLeader = NodeStorage.Effect.send(node2, .snapshotRequest(after: applied))

    /// A follower whose state has 100 MiB, and whose disk has 10 MiB beside the next snapshot.
    private func crampedNode() -> StorageHarness {
        var node = StorageHarness()
        node.state.otherBytes = 100 << 20
        node.log.lastIndex = applied
        node.expect(cramped, [.limitsChanged])
        return node
    }

    private var cramped: NodeStorage.Event {
        .measured(free: DiskUsage.snapshotBytes(stateBytes: 100 << 20) + 10 << 20)
    }

    private func accepts(megabytes: Int, isCommitted: Bool = true, _ node: inout StorageHarness)
        -> Bool
    {
        let payload = [UInt8](repeating: 0, count: megabytes << 20)
        let entry = Entry(
            index: applied.next, term: Term(1), stamp: .zero, kind: .command, payload: payload)
        let request = AppendRequest(
            previous: node.state.point, commit: isCommitted ? applied.next : applied,
            entries: [entry])
        let message = RaftMessage(group: .main, term: Term(1), body: .append(request))
        return node.storage.hasSpace(for: message, at: node.now)
    }

    /// Plays Raft and the disk for a compaction that frees nothing.
    private func compact(_ node: inout StorageHarness) {
        node.expect(cramped, [.limitsChanged, .resume(at: node.now)])
        node.expect(.run(.snapshot), node.wholeSnapshot)
        node.log.snapshot = Snapshot(point: node.state.point, chunks: [])
        node.expect(.run(.snapshot), [.raft(.trimLog)])
        let request = StorageRequest.compact(through: applied, keeping: [applied])
        node.expect(.raftRequest(request), [.disk(request)])
    }

    @Test("a leader counts the entries that no measurement has seen, and waits for the next one")
    func stalledDisk() {
        var node = StorageHarness()
        (node.log.role, node.log.lastIndex) = (.leader, applied)
        node.expect(.measured(free: 600 << 20), [.limitsChanged])
        let admitted = (0..<1_000).count { _ in
            node.storage.admitsProposal(payloadBytes: 1 << 20, at: .zero)
        }
        // A third of the budget stays free, and each entry may also grow the snapshot.
        #expect(admitted == 203)
        node.expect(.measured(free: 600 << 20), [.limitsChanged])
        let isOpen = node.storage.admitsProposal(payloadBytes: 1 << 20, at: .zero)
        #expect(isOpen)
    }

    @Test("a follower compacts without a further entry, and then asks for the leader's snapshot")
    func outgrownFollower() {
        var node = crampedNode()
        #expect(accepts(megabytes: 3, &node))
        #expect(!accepts(megabytes: 5, &node))
        compact(&node)
        node.expect(cramped, [.limitsChanged])
        #expect(node.storage.disk.stalledAt == nil)
        node.expect(cramped, after: .seconds(1), [.limitsChanged, Self.askLeader])
        #expect(node.storage.disk.stalledAt == node.now)
        #expect(!accepts(megabytes: 5, &node))
        node.expect(cramped, after: .seconds(3), [.limitsChanged])
        node.expect(cramped, after: .seconds(1), [.limitsChanged, Self.askLeader])
        node.expect(.restored(bytes: 0), [])
        #expect(node.storage.disk.stalledAt == nil)
    }

    @Test("a follower that has compacted takes an entry that cannot be committed without it")
    func neededFollower() {
        var node = crampedNode()
        #expect(!accepts(megabytes: 5, isCommitted: false, &node))
        compact(&node)
        node.now = node.now + .seconds(1)
        #expect(accepts(megabytes: 5, isCommitted: false, &node))
    }

    @Test("a node that replays its log keeps space for what the rest of that may add")
    func replay() {
        var node = StorageHarness()
        (node.log.role, node.log.lastIndex) = (.leader, applied + 10_000)
        (node.log.commitIndex, node.log.unappliedBytes) = (node.log.lastIndex, nil)
        // The state is still empty, and will need 450 of the 500 MiB that are free.
        node.expect(
            .measured(free: 500 << 20, files: 450 << 20),
            [.limitsChanged, .disk(.closeSegment), .proposeEntry])
        #expect(node.storage.disk.limits.log < 25 << 20)
        let isAdmitted = node.storage.admitsProposal(payloadBytes: 30 << 20, at: .zero)
        #expect(!isAdmitted)
    }

    @Test("a leader replaces its snapshot even if it cannot commit without the follower that asks")
    func uncommittedPurge() {
        var node = StorageHarness()
        (node.log.role, node.log.lastIndex) = (.leader, applied.next)
        let roomy = NodeStorage.Event.measured(free: 1 << 30)
        node.expect(roomy, [.limitsChanged])
        node.expect(
            .message(node2, .snapshotRequest(after: LogIndex(3))),
            [.send(node2, .applied(applied)), .disk(.closeSegment), .proposeEntry])
        node.expect(roomy, after: .seconds(1), [.limitsChanged])
        node.expect(roomy, after: .seconds(1), [.limitsChanged, .resume(at: .zero + .seconds(2))])
        node.expect(.run(.snapshot), node.wholeSnapshot)
    }
}
