import Testing

@testable import ParleyRaft
@testable import ParleyStorage

@Suite("storage: snapshots and purges")
struct StorageSnapshotTests {
    private let lookup = NodeStorage.Effect.packs(.use([block.name], at: applied, ticket: 1))
    private let missing = NodeStorage.Event.disk(.blocks(.missing([block.name], ticket: 1)))
    private let request = NodeStorage.Message.blockRequest([block.name])

    /// Delivers a snapshot whose manifest names the block. Returns the effect that releases that.
    private func receiveSnapshot(_ node: inout StorageHarness) -> NodeStorage.Effect {
        let (point, stream) = (node.state.point, node.state.snapshotChunks)
        let part = SnapshotPart(source: .leader, point: point, number: 0, chunks: stream)
        let manifest = SnapshotChunk(point: point, number: 1, count: 2, bytes: block.name.encoded())
        let message = RaftMessage(group: .main, term: Term(1), body: .snapshotChunk(manifest))
        node.log.incoming = SnapshotProgress(
            point: point, count: 2, term: Term(1), next: 1, size: 9)
        node.expect(.raftRequest(.writeSnapshot(part)), [.disk(.writeSnapshot(part))])
        node.expect(.snapshotChunk(node2, message), [lookup])
        return .raft(.message(node2, message))
    }

    @Test("Raft gets a manifest only after its blocks, which any member may supply")
    func manifest() {
        var node = StorageHarness()
        let release = receiveSnapshot(&node)
        node.expect(missing, [.send(node2, request)])
        node.expect(.message(node2, .blocksUnavailable([block.name])), [.send(node3, request)])
        node.expect(.message(node3, .blocks([block])), [.write(), release])
        node.expect(.snapshotReceived, [])
    }

    @Test("a snapshot whose blocks do not fit is saved without them, and the node is incomplete")
    func skippedBlocks() {
        var node = StorageHarness()
        let release = receiveSnapshot(&node)
        node.expect(.measured(free: 1 << 20), [.limitsChanged])
        node.expect(missing, [release])
        node.expect(.snapshotReceived, [.note(.fetchingBlocks)])
        #expect(node.storage.condition.isIncomplete)
    }

    @Test("a node that starts is incomplete until the blocks of its snapshot are durable")
    func restart() {
        var node = StorageHarness(blockIn: .pack)
        node.storage = NodeStorage(node.storage.configuration, state: node.state, snapshotBytes: 9)
        node.expect(.prepare(entry), [])
        node.expect(.run(.retries), [.packs(.scan(bytes: 256 << 10)), lookup])
        node.expect(missing, [.note(.fetchingBlocks), .send(node2, request)])
        node.expect(
            .message(node2, .blocks([block])),
            [.write(damaged: true), .packs(.free(before: .zero))])
        node.expect(.written, [])
        #expect(node.storage.condition.isIncomplete && !node.storage.mayApply)
        node.expect(.written, [.resume(at: node.now), .note(.blocksFetched(unavailable: 0))])
        #expect(!node.storage.condition.isIncomplete)
    }

    @Test("a block that arrives as a repair is durable too, before the node is complete")
    func repairWhileIncomplete() {
        var node = StorageHarness(blockIn: .pack)
        node.storage = NodeStorage(node.storage.configuration, state: node.state, snapshotBytes: 9)
        node.expect(.run(.retries), [.packs(.scan(bytes: 256 << 10)), lookup])
        node.expect(missing, [.note(.fetchingBlocks), .send(node2, request)])
        node.expect(.message(node2, .blocksUnavailable([block.name])), [.send(node3, request)])
        node.expect(.message(node3, .blocksUnavailable([block.name])), [])
        node.expect(.load([reference], for: .read(1)), [])
        node.expect(.endOfStep, [.read()])
        node.expect(.readFailed(), [.note(.blockDamaged(block.name))])
        node.expect(
            .message(node3, .blocks([block])),
            [.write(damaged: true)])
        node.expect(.written, after: .seconds(2), [.saveIndex])
        #expect(node.storage.condition.isIncomplete)
    }

    @Test("a snapshot pauses for a slow disk and resumes, but a restore discards it")
    func slowDisk() {
        var node = StorageHarness()
        node.state.encodedBytes = maximumSnapshotChunk
        let chunks = node.state.snapshotChunks
        var first = chunks[0]
        first[1...8] = ArraySlice(repeating: 0, count: 8)  // The length is not known yet.
        let writes = [first, chunks[1]].enumerated().map {
            let part = SnapshotPart(
                source: .local, point: node.state.point, number: $0, chunks: [$1])
            return NodeStorage.Effect.disk(.writeSnapshot(part))
        }
        node.storage.forceSnapshot()
        node.expect(.run(.snapshot), [writes[0]])
        node.expect(.run(.snapshotPart), after: .milliseconds(1), [])
        node.expect(.disk(.snapshotWritten(.local, bytes: first.count)), [])
        #expect(node.storage.nextPartAt == node.now)
        var restoring = node
        node.expect(
            .run(.snapshotPart),
            [.disk(.replaceFirstChunk(chunks[0])), writes[1]] + node.snapshotEffects.save)
        restoring.expect(.restoreBegan, [.disk(.discardSnapshot(.local))])
        restoring.log.isRestoring = true
        restoring.expect(.run(.snapshot), [])
    }

    @Test("a purge and a snapshot wait for the log, and only a later snapshot ends the purge")
    func purge() {
        var node = StorageHarness()
        (node.state.erasures, node.log.durableIndex) = ((1, applied), LogIndex(9))
        node.storage.forceSnapshot()
        node.expect(.run(.purge), [])
        node.expect(.run(.snapshot), [node.snapshotEffects.write])
        node.log.durableIndex = applied
        node.expect(.run(.purge), [.disk(.closeSegment)])
        let closed = StorageResult.segmentClosed(highest: applied)
        node.expect(.disk(closed), [.raft(.storage(closed))])
        node.log.purgeThrough = applied
        node.expect(.run(.snapshot), node.snapshotEffects.save)
        node.expect(.run(.snapshot), [])
        (node.state.point.index, node.log.durableIndex) = (entry.index, entry.index)
        node.expect(.run(.snapshot), node.wholeSnapshot)
        node.expect(.run(.purge), after: .seconds(5), [])
        node.expect(.run(.snapshot), [])
    }
}
