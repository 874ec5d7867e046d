import Testing

@testable import ParleyStorage

@Suite("storage: eviction, loading and repair")
struct StorageBlockTests {
    @Test("a block leaves memory only after its copy is durable")
    func eviction() {
        var node = StorageHarness(blockIn: .memory)
        node.expect(.tick, [.write()])
        node.expect(.tick, after: .seconds(1), [])
        #expect(node.state.location == .memoryAndPack)
        node.expect(.written, [.evicted(reference.owner, bytes: 100)])
        #expect(node.state.location == .pack)
    }

    @Test("a pinned block stays in memory until its command has ended")
    func pins() {
        var node = StorageHarness(blockIn: .memoryAndPack)
        node.storage.pin([reference], for: 1)
        for hasEnded in [false, true] {
            node.storage.unpin { _ in hasEnded }
            node.expect(.tick, after: .seconds(1), [])
            #expect(node.state.isEvicted(reference) == hasEnded)
        }
    }

    @Test("waiters share one read, and each is woken once, the next entry first")
    func waiters() {
        var node = StorageHarness(blockIn: .pack)
        for _ in 0..<2 { node.expect(.load([reference], for: .read(1)), []) }
        node.expect(.prepare(entry), [.charge("ann", blockReads: 1)])
        node.expect(.prepare(entry), [])
        #expect(!node.storage.mayApply)
        node.expect(.endOfStep, [.read()])
        node.expect(
            .readSucceeded(), [.wake(.entry(entry.index), .loaded), .wake(.read(1), .loaded)])
        node.expect(.prepare(entry), [])
        #expect(node.storage.mayApply)
        node.expect(.endOfStep, [])
    }

    /// A node that has failed to read the block, and has asked node2 for a copy.
    private func damaged(for waiter: BlockWaiter) -> StorageHarness {
        var node = StorageHarness(blockIn: .pack)
        node.expect(.load([reference], for: waiter), [])
        node.expect(.endOfStep, [.read()])
        node.expect(.readFailed(), [.note(.blockDamaged(block.name))])
        node.expect(.endOfStep, [.repairRequest(1, to: node2)])
        return node
    }

    private func lack(_ id: UInt64, at peer: NodeID) -> NodeStorage.Event {
        .message(peer, .repairReply(RepairReply(id: id, lacks: [.init(name: block.name, end: 9)])))
    }

    @Test("a repair passes over a silent member, and the reader then gets its block")
    func repair() {
        var node = damaged(for: .read(1))
        node.expect(.tick, after: .seconds(2), [.repairRequest(2, to: node3)])
        node.expect(
            .message(node3, .repairReply(RepairReply(id: 2, copies: [block]))),
            [.write(damaged: true)])
        node.expect(.written, [])
        node.expect(.endOfStep, [.saveIndex, .read()])
        node.expect(.readSucceeded(), [.wake(.read(1), .loaded)])
    }

    @Test("a repair is reported once the index is saved, which happens at most once a second")
    func repairIsSaved() {
        var node = damaged(for: .read(1))
        func reply(_ id: UInt64) -> NodeStorage.Event {
            .message(node2, .repairReply(RepairReply(id: id, copies: [block])))
        }
        node.expect(reply(1), [.write(damaged: true)])
        node.expect(.endOfStep, [.saveIndex])
        node.expect(.written, [])
        #expect(node.storage.unsavedRepairCount == 1)
        node.expect(.written, [.note(.blockRepaired(block.name))])
        #expect(node.storage.unsavedRepairCount == 0)

        node.expect(.endOfStep, [.read()])
        node.expect(.readFailed(), [.note(.blockDamaged(block.name))])
        node.expect(.endOfStep, [.repairRequest(2, to: node2)])
        node.expect(reply(2), [.write(damaged: true)])
        node.expect(.endOfStep, after: .milliseconds(999), [])
        node.expect(.endOfStep, after: .milliseconds(1), [.saveIndex])
        node.expect(.written, [])
        node.expect(.written, [.note(.blockRepaired(block.name))])
    }

    @Test("a block is given up only while every member is known to lack it")
    func givingUp() {
        var node = damaged(for: .read(1))
        node.log.isCaughtUp = true
        node.expect(lack(1, at: node2), [.repairRequest(2, to: node3)])
        node.expect(lack(2, at: node3), [.read(for: node1)])
        node.expect(.giveUpBlocks([block.name]), [])
        node.expect(.readFailed(for: node1), [.note(.blockUnrecoverable(block.name))])
        node.expect(.giveUpBlocks([block.name]), [.giveUp(.messages(room: room, 1..<9))])
        node.peers.connected = [node2]
        node.expect(.peerDown(node3), [])
        node.expect(.giveUpBlocks([block.name]), [])
    }

    @Test("a block that was given up stops counting as damaged without another lap")
    func givenUp() {
        var node = damaged(for: .read(1))
        node.expect(lack(1, at: node2), [.repairRequest(2, to: node3)])
        node.expect(lack(2, at: node3), [.read(for: node1)])
        node.expect(.readFailed(for: node1), [.note(.blockUnrecoverable(block.name))])
        #expect(node.storage.unrecoverableBlockCount(node.state) == 1)
        node.state.location = .nowhere
        #expect(node.storage.unrecoverableBlockCount(node.state) == 0)
        node.storage.damage.forgetGivenUp(among: node.storage.copyHolders, node.state)
        #expect(node.storage.damagedBlockCount == 0)
    }

    @Test("a new block with the name of one that was given up replaces the damaged copy")
    func sameNameAgain() {
        var node = damaged(for: .read(1))
        node.state.location = .memory
        #expect(node.storage.damage.referenceInUse(block.name, node.state) == nil)
        var out = Outbox<NodeStorage.Effect>()
        node.storage.step(.tick, &node.state, at: node.now + .seconds(1), into: &out)
        #expect(out.effects.contains(.write(damaged: true)))
    }

    @Test("a damaged block that the state no longer uses causes a new snapshot, not a repair")
    func unusedBlock() {
        var node = StorageHarness()
        node.expect(
            .disk(.blocks(.scanned(damaged: [block.name], isLast: true))),
            [.note(.blockDamaged(block.name)), .resume(at: node.now)])
        node.expect(.tick, [.disk(.closeSegment), .proposeEntry])
    }

    @Test("a damaged file causes a new snapshot, and is repaired once a scan finds no damage")
    func damagedFile() {
        var node = StorageHarness()
        func scanned(_ damaged: [String] = [], isLast: Bool) -> NodeStorage.Event {
            .disk(.blocks(.filesScanned(damaged: damaged, bytes: 0, isLast: isLast)))
        }
        let rewind = NodeStorage.Effect.packs(.scanFiles(bytes: 0))
        let read = NodeStorage.Effect.packs(.scanFiles(bytes: 4 << 20))
        node.expect(.verifyBlocks, [rewind])
        node.expect(scanned(isLast: false), [read])
        node.expect(scanned(["log-1"], isLast: true), [.note(.fileDamaged("log-1"))])
        node.expect(.tick, [.disk(.closeSegment), .proposeEntry])
        let compaction = StorageRequest.compact(through: applied, keeping: [])
        node.expect(.raftRequest(compaction), [.disk(compaction), rewind])
        node.expect(scanned(isLast: false), [read])
        #expect(node.storage.damagedFiles == ["log-1"])
        node.expect(scanned(isLast: true), [.note(.filesRepaired)])
        #expect(node.storage.damagedFiles == [])
    }

    @Test("a member has one read at a time, which ends even if the member has disconnected")
    func serving() {
        var node = StorageHarness(blockIn: .pack)
        for connected in [[], [node2]] {
            node.peers.connected = [node2]
            node.expect(.message(node2, .blockRequest([block.name])), [.read(for: node2)])
            node.expect(.message(node2, .blockRequest([block.name])), [])
            node.peers.connected = connected
            node.expect(.readSucceeded(for: node2), connected.map { .send($0, .blocks([block])) })
        }
    }

    @Test("a stalled leader asks for a snapshot, and hands over to a member that has gone on")
    func stall() {
        var node = damaged(for: .entry(entry.index))
        node.log.role = .leader
        #expect(node.storage.condition.stalledAt == applied)
        node.expect(.run(.retries), after: .milliseconds(500), [])
        node.expect(
            .run(.retries), after: .milliseconds(500),
            [node2, node3].map { .send($0, .snapshotRequest(after: applied)) })
        node.expect(
            .message(node3, .applied(entry.index)),
            [.note(.awaitingSnapshot(entry: entry.index)), .raft(.transfer(node3))])
        node.state.point.index = entry.index
        node.expect(.endOfStep, [.read()])
        #expect(node.storage.condition.stalledAt == nil)
    }
}
