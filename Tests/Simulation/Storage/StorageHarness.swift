import Testing

@testable import ParleyStorage

let (node1, node2, node3) = (NodeID(1), NodeID(2), NodeID(3))
let room = UniqueID(high: 0, low: 1)
let block = DataBlock(key: 7, bytes: Array(repeating: 1, count: 100))
let reference = BlockReference(.history(room: room), number: 1, name: block.name)
/// The index of the fake state, and the entry after it.
let applied = LogIndex(10)
let entry = Entry(index: applied.next, term: Term(1), stamp: .zero, kind: .command, payload: [1])

/// A state whose only block is `block`, which is always cold, and which every entry reads.
struct FakeState: StoredState {
    enum Location { case nowhere, memory, memoryAndPack, pack }

    struct Padding: SnapshotParts {
        var count: Int

        mutating func writeNext(to writer: inout SnapshotWriter) -> Bool {
            guard count > 0 else { return false }
            writer.item { $0.bytes += Array(repeating: 0, count: exchange(&count, with: 0)) }
            return true
        }
    }

    var location = Location.nowhere
    var point = SnapshotPoint(index: applied, term: Term(1))
    /// The size of the rest of the state in memory, and in a snapshot.
    var otherBytes = 0, encodedBytes = 0
    /// The sizes of further blocks, which only count.
    var otherBlocks = BlockSizes()
    var erasures = (count: UInt64(0), last: LogIndex.zero)
    let imageBytes = (stored: 0, reserved: 0)

    var summary: StateSummary {
        var summary = StateSummary()
        summary.blocks = BlockSizes(
            resident: copy(of: reference)?.name.length ?? 0,
            evicted: location == .pack ? block.name.length : 0,
            stored: storedBlocks.count * block.name.length)
        (summary.applied, summary.history) = (point, summary.blocks)
        summary.blocks.replace(with: otherBlocks)
        summary.byteCount = otherBytes + summary.blocks.resident
        return summary
    }

    func recordedDisk(of member: NodeID) -> DiskBudget? { nil }
    func makeEncoder() -> StateEncoder {
        StateEncoder(at: point, Padding(count: encodedBytes)) {
            $0.item { $0.bytes += [BlockManifest.streamVersion] + Array(repeating: 0, count: 8) }
        }
    }

    var snapshotChunks: [[UInt8]] {
        var encoder = makeEncoder()
        _ = encoder.encode(for: .max)
        return encoder.finish()
    }

    var storedBlocks: [BlockReference] {
        location == .pack || location == .memoryAndPack ? [reference] : []
    }
    func historyBlocks(from _: inout BlockSweep) -> (blocks: [BlockReference], isLast: Bool) {
        (storedBlocks, true)
    }
    func payloadBlock(_: UInt64) -> BlockReference? { nil }
    func storedBlock(at _: BlockReference) -> BlockReference? { storedBlocks.first }
    func blocks(readBy _: Entry) -> [(caller: String?, blocks: [BlockReference])] {
        [("ann", storedBlocks)]
    }
    func isEvicted(_: BlockReference) -> Bool { location == .pack }
    func copy(of _: BlockReference) -> DataBlock? {
        location == .memory || location == .memoryAndPack ? block : nil
    }
    func loss(of _: BlockReference, extendedTo end: UInt64) -> BlockLoss? {
        .messages(room: room, 1..<max(end, 5))
    }
    mutating func load(_: DataBlock, into _: BlockReference) { location = .memoryAndPack }
    mutating func evict(_: BlockReference) { location = .pack }

    mutating func sweep(_: inout BlockSweep, maxBytes: Int, isCold _: (ClusterTime, Bool) -> Bool)
        -> BlockSweep.Found
    {
        var found = BlockSweep.Found()
        if location == .memoryAndPack { found.evictable = [reference] }
        if location == .memory, maxBytes > 0 {
            (found.written, location) = ([(reference, block)], .memoryAndPack)
        }
        return found
    }
}

/// The storage of node1, a follower in a cluster of three. The test plays Raft, disk and peers.
struct StorageHarness {
    var storage: NodeStorage
    var state = FakeState()
    var log = LogStatus()
    var peers = StoragePeers()
    var now = Instant.zero

    init(blockIn location: FakeState.Location = .nowhere) {
        var settings = StorageConfiguration(id: node1)
        (settings.electionLower, settings.electionUpper) = (.seconds(1), .seconds(2))
        (settings.requestTimeout, settings.erasureDelay) = (.seconds(5), .seconds(10))
        (settings.stateBytes, settings.blockCacheBytes) = (1 << 30, 1 << 20)
        (settings.snapshotLogBytes, settings.snapshotPartBytes) = (1_000, 1_000)
        settings.logTailBytes = maximumSnapshotChunk
        storage = NodeStorage(settings, state: state, snapshotBytes: 0)
        (log.term, log.leader, log.quorum) = (Term(1), node2, Quorum([node1, node2, node3]))
        (log.commitIndex, log.durableIndex) = (applied, applied)
        peers.voters = log.quorum.voters.map { Member(id: $0, incarnation: Incarnation(1)) }
        peers.connected = [node2, node3]
        // The scan and the survey get no answer, which keeps them out of later effects.
        state.location = .pack
        expect(.run(.retries), [.packs(.scan(bytes: 256 << 10))])
        expect(.tick, [.packs(.survey(room: .max))])
        state.location = location
    }

    /// Steps the machine, and compares all of its effects.
    mutating func expect(
        _ event: NodeStorage.Event, after delay: Interval = .zero, _ effects: [NodeStorage.Effect],
        sourceLocation: SourceLocation = #_sourceLocation
    ) {
        var (out, check) = (Outbox<NodeStorage.Effect>(), Invariants())
        now = now + delay
        (storage.log, storage.peers) = (log, peers)
        storage.step(event, &state, at: now, into: &out)
        if case .run(.blocks) = event { storage.checkInvariants(&check) }
        #expect(out.effects == effects, sourceLocation: sourceLocation)
        #expect(check.failure == nil, sourceLocation: sourceLocation)
    }

    /// The effect that writes all of the state, and those that then save the snapshot.
    var snapshotEffects: (write: NodeStorage.Effect, save: [NodeStorage.Effect]) {
        let (point, chunks) = (state.point, state.snapshotChunks)
        let part = SnapshotPart(source: .local, point: point, number: 0, chunks: chunks)
        let stored = StoredSnapshot(source: .local, chunkCount: chunks.count, size: part.size)
        let taken = Raft.Event.snapshotTaken(Snapshot(point: point, stored: stored))
        let note = NodeStorage.Note.snapshotTaken(point, bytes: part.size)
        return (.disk(.writeSnapshot(part)), [.note(note), .raft(taken)])
    }

    var wholeSnapshot: [NodeStorage.Effect] { [snapshotEffects.write] + snapshotEffects.save }
}

extension NodeStorage.Event {
    static let tick = run(.blocks(isTick: true))
    static let endOfStep = run(.blocks(isTick: false))
    static let written = disk(.blocks(.written))
    static func readSucceeded(for member: NodeID? = nil) -> Self {
        .disk(.blocks(.read([block], damaged: [], for: member)))
    }
    static func readFailed(for member: NodeID? = nil) -> Self {
        .disk(.blocks(.read([], damaged: [block.name], for: member)))
    }
    /// A disk of 1 GiB has a margin of 64 MiB, and 4 MiB of ballast for the log.
    static func measured(free: Int, files: Int = 0) -> Self {
        var usage = DiskUsage(capacity: 1 << 30, free: free)
        usage.files = files
        return .diskUsage(usage)
    }
}

extension NodeStorage.Effect {
    static func packs(_ request: BlockRequest) -> Self { .disk(.blocks(request)) }
    static let saveIndex = packs(.free(before: .zero))
    static func read(for member: NodeID? = nil) -> Self { .packs(.read([block.name], for: member)) }
    static func write(damaged: Bool = false) -> Self {
        .packs(.write([block], usedAt: applied, damaged: damaged))
    }
    static func repairRequest(_ id: UInt64, to peer: NodeID) -> Self {
        .send(peer, .repairRequest(RepairRequest(id: id, blocks: [reference])))
    }
}
