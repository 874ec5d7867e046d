import Testing

@testable import ParleyStorage

@Suite("storage: disk space")
struct StorageSpaceTests {
    @Test("an optional snapshot needs space for two, and evictions leave it what it began with")
    func snapshotSpace() {
        var node = StorageHarness(blockIn: .memory)
        node.state.otherBytes = 100 << 20
        node.storage.forceSnapshot()
        node.expect(.measured(free: 200 << 20), [.limitsChanged])
        node.expect(.run(.snapshot), [])
        node.expect(.measured(free: 250 << 20), [.limitsChanged])
        node.expect(.run(.snapshot), node.wholeSnapshot)
        (node.log.canTakeSnapshot, node.state.otherBytes) = (false, 0)
        node.expect(.measured(free: 100 << 20), [.limitsChanged])
        node.expect(.tick, [])
        node.log.canTakeSnapshot = true
        node.expect(.tick, after: .seconds(1), [.write()])
    }

    @Test("a log that takes half of its room is compacted, once")
    func compaction() {
        var node = StorageHarness()
        node.expect(.measured(free: 600 << 20, files: 400 << 20), [.limitsChanged])
        let half = NodeStorage.Event.measured(free: 500 << 20, files: 500 << 20)
        node.expect(half, [.limitsChanged, .disk(.closeSegment), .proposeEntry])
        node.expect(half, [.limitsChanged])
    }

    @Test("a follower takes no more of a snapshot than fits, and starts over with the next one")
    func oversizedTransfer() {
        var node = StorageHarness()
        func accepted(of count: Int, at index: UInt64) -> Int {
            let point = SnapshotPoint(index: LogIndex(index), term: Term(1))
            let bytes = [UInt8](repeating: 0, count: 64 << 10)
            return (0..<count).prefix {
                node.storage.fits(
                    SnapshotChunk(point: point, number: $0, count: count, bytes: bytes))
            }.count
        }
        node.expect(.measured(free: 3 << 20), [.limitsChanged])
        #expect(accepted(of: 100, at: 50) == 32)
        var usage = DiskUsage(capacity: 1 << 30, free: 1 << 20)
        (usage.files, usage.unfinished) = (2 << 20, 2 << 20)
        node.expect(.diskUsage(usage), [.limitsChanged])
        #expect(accepted(of: 20, at: 60) == 20)
    }

    @Test("a leader replaces the snapshot that it sends once the state has shrunk to half")
    func shrunkState() {
        var node = StorageHarness()
        (node.log.isSendingSnapshot, node.state.otherBytes) = (true, 20 << 20)
        node.expect(.restored(bytes: 30 << 20), [])
        node.expect(.measured(free: 1 << 30), [.limitsChanged])
        node.state.otherBytes = 10 << 20
        node.expect(
            .measured(free: 1 << 30), [.limitsChanged, .disk(.closeSegment), .proposeEntry])
        node.expect(.measured(free: 1 << 30), [.limitsChanged])
    }

    @Test("the smallest disk limits the state for a minute, and the log for two seconds")
    func budgets() {
        var node = StorageHarness()
        node.expect(.measured(free: 1 << 30), [.limitsChanged])
        let own = node.storage.disk.limits
        let small = DiskBudget(capacity: 1 << 20, bytes: 1 << 20, logRoom: 800, holdsImages: false)
        node.expect(.message(node2, .diskBudget(small)), [.limitsChanged])
        #expect(node.storage.disk.limits.log == 400)
        #expect(!node.storage.admitsRewrite(801, after: 0, inFlight: 0))
        #expect(node.storage.admitsRewrite(800, after: 0, inFlight: 0))
        node.expect(.measured(free: 1 << 30), after: .seconds(3), [.limitsChanged])
        #expect(node.storage.disk.limits.log == own.log && node.storage.stateLimit < (1 << 20) / 3)
        node.expect(.measured(free: 1 << 30), after: .seconds(58), [.limitsChanged])
        #expect(node.storage.disk.limits == own)
    }

    /// Whether a node with these blocks reports a full disk after the last measurement. Sizes are in MiB.
    private func isFull(
        resident: Int, stored: Int = 0, after measurements: [(free: Int, ballast: Int)]
    ) -> Bool {
        var (node, out) = (StorageHarness(), Outbox<NodeStorage.Effect>())
        node.state.otherBlocks = BlockSizes(resident: resident << 20, stored: stored << 20)
        for (free, ballast) in measurements {
            var usage = DiskUsage(capacity: 1 << 30, free: free << 20)
            (usage.ballast, usage.files) = (ballast << 20, stored << 20)
            node.storage.step(.diskUsage(usage), &node.state, at: node.now, into: &out)
        }
        return node.storage.disk.isFull
    }

    @Test("a disk is full if another program has taken the free space, but not if the ballast has")
    func ownBallast() {
        #expect(!isFull(resident: 400, after: [(496, 4), (0, 500)]))
        #expect(isFull(resident: 400, after: [(496, 4), (0, 430)]))
        // A node that starts without free space cannot tell.
        #expect(isFull(resident: 400, after: [(0, 500)]))
    }

    @Test("blocks that were loaded from the packs need no further space")
    func loadedBlocks() {
        #expect(!isFull(resident: 500, stored: 500, after: [(2, 298)]))
        #expect(isFull(resident: 500, after: [(2, 298)]))
    }

    @Test("a full leader hands over once a majority is healthy, and then tries the next member")
    func handover() {
        var node = StorageHarness()
        (node.log.role, node.log.isCaughtUp) = (.leader, true)
        let healthy = DiskBudget(capacity: 1 << 30, bytes: 1 << 30, holdsImages: false)
        let full = DiskBudget(capacity: 1 << 30, bytes: 0, holdsImages: false, isOverrun: true)
        let reports = [node2, node3].map { NodeStorage.Effect.send($0, .diskBudget(full)) }
        for peer in [node2, node3] {
            node.expect(.measured(free: 0), [.limitsChanged] + reports)
            node.expect(.message(peer, .diskBudget(healthy)), [.limitsChanged])
            #expect((node.storage.stateLimit > 0) == (peer == node3))
        }
        for peer in [node2, node3] {
            let transfer = [.limitsChanged, .raft(.transfer(peer))] + reports
            node.expect(.measured(free: 0), after: .seconds(5), transfer)
            node.expect(.measured(free: 0), [.limitsChanged] + reports)
        }
    }
}
