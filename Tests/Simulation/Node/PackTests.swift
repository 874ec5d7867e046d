import Protocols
import SimNet
import Testing

/// A block whose bytes all equal its number, so that a file shows which blocks it holds.
private func numberedBlock(_ number: UInt8) -> DataBlock {
    DataBlock(key: UInt64(number), bytes: [UInt8](repeating: number, count: 1_024))
}

private func blockNames(_ numbers: [UInt8]) -> [BlockName] {
    numbers.map { numberedBlock($0).name }
}

/// A data directory whose packs take two blocks each.
private struct PackDirectory: FileSource {
    var disk = Disk()
    var writer: LogWriter
    /// Everything that was performed since the log was written.
    private(set) var operations: [FileOperation] = []

    init() throws {
        var disk = Disk()
        for step in DataDirectory.format(incarnation: Incarnation(1), node: NodeID(1)) {
            disk.perform(step)
        }
        let recovered = try Self.recover(disk)
        (self.disk, self.writer) = (disk, recovered.writer)
        perform(recovered.operations)
        let entries = (1...20 as ClosedRange<UInt64>).map { logEntry($0) }
        let batch = LogWrite(hardState: HardState(term: Term(1)), startAfter: nil, entries: entries)
        let appends = writer.append([batch])
        let end = writer.end
        perform(appends + writer.syncOperations)
        writer.synced(through: end)
        operations = []
    }

    static func recover(_ disk: Disk) throws -> RecoveryResult {
        let recovered = try DataDirectory.recover(
            names: disk.listing, segmentLimit: 1_024, lostTail: .accept, read: { disk.read($0) })
        return try #require(recovered)
    }

    func length(of name: String) -> Int? { disk.read(name)?.count }

    func read(_ name: String, _ range: Range<Int>) -> [UInt8]? {
        guard let bytes = disk.read(name), range.upperBound <= bytes.count else { return nil }
        return Array(bytes[range])
    }

    var packs: [String] { disk.listing.filter { DataFile.packNumber($0) != nil }.sorted() }

    /// The numbers of the blocks of which any byte is in a pack.
    var traces: Set<UInt8> {
        var found = Set<UInt8>()
        for name in packs { found.formUnion(disk.read(name) ?? []) }
        return found.subtracting([0])
    }

    mutating func perform(_ steps: [FileOperation]) {
        for step in steps { disk.perform(step) }
        operations += steps
    }

    @discardableResult
    mutating func request(_ request: BlockRequest) -> BlockResult {
        switch writer.perform(request) {
        case .write(let steps, let result):
            perform(steps)
            return result
        case .read(let planned): return writer.result(of: planned.perform(on: self))
        }
    }

    /// Writes the blocks, and saves a snapshot that refers to them.
    mutating func save(_ numbers: [UInt8], at index: UInt64) {
        request(.write(numbers.map(numberedBlock), usedAt: LogIndex(index - 1), damaged: false))
        request(.use(blockNames(numbers), at: LogIndex(index), ticket: 0))
        let snapshot = logSnapshot(index)
        let steps = writer.willSave(snapshot)
        perform(steps + Array(writer.save(snapshot)))
        writer.saved(snapshot.point.index)
    }

    /// Deletes the older snapshots, and frees their blocks.
    mutating func free(pinned: LogIndex? = nil) {
        let deletions = writer.compact(through: .zero)
        let holes = writer.freeBlocks(pinned: pinned)
        perform(deletions + holes)
    }

    mutating func expectReadable(_ numbers: [UInt8]) {
        let result = request(.read(blockNames(numbers), for: nil))
        let expected = BlockResult.read(numbers.map(numberedBlock), damaged: [], for: nil)
        #expect(result == expected)
    }
}

@Suite("Packs of blocks")
struct PackTests {
    @Test("a block is written once, however many snapshots refer to it")
    func writtenOnce() throws {
        var directory = try PackDirectory()
        directory.save([1, 2], at: 10)
        directory.save([1, 2, 3], at: 20)
        directory.free()
        let lengths = directory.packs.map { directory.length(of: $0) ?? 0 }
        #expect(lengths == [2_048, 1_024])
        directory.expectReadable([1, 2, 3])
    }

    @Test("dead blocks become zeros, and an empty pack is deleted")
    func deadBlocks() throws {
        var directory = try PackDirectory()
        directory.save([1, 2, 3, 4], at: 10)
        directory.save([2], at: 20)
        directory.free()
        #expect(directory.packs == [DataFile.packName(1)])
        #expect(directory.traces == [2])
        directory.expectReadable([2])
    }

    @Test("a snapshot that a backup has pinned keeps its blocks")
    func pinnedSnapshot() throws {
        var directory = try PackDirectory()
        directory.save([1, 2], at: 10)
        directory.save([2], at: 20)
        directory.free(pinned: LogIndex(10))
        directory.expectReadable([1, 2])
        directory.free()
        #expect(directory.traces == [2])
    }

    @Test("after a power loss, the packs have the blocks of the newest snapshot and no dead ones")
    func powerLoss() throws {
        let start = try PackDirectory()
        let older: [UInt8] = [1, 2, 3, 4, 5]
        let newer: [UInt8] = [2, 5, 6, 7]
        var complete = start
        complete.save(older, at: 10)
        complete.save(newer, at: 20)
        complete.free()
        var prng = Prng(seed: 1)
        for count in 0...complete.operations.count {
            for loss in [Loss.unsynced, .nothing, .power, .power, .power] {
                var directory = start
                directory.perform(Array(complete.operations[..<count]))
                _ = directory.disk.crash(loss, from: &prng)
                let recovered = try PackDirectory.recover(directory.disk)
                directory.writer = recovered.writer
                directory.perform(recovered.operations)
                let index = recovered.durable.snapshot?.point.index
                if index == LogIndex(10) { directory.expectReadable(older) }
                if index == LogIndex(20) {
                    directory.expectReadable(newer)
                    #expect(directory.traces == Set(newer))
                }
                // The index is saved first, so it may also list the blocks of the next snapshot.
                let listed = Set(recovered.writer.files.packs.names.map { UInt8($0.key) })
                #expect(directory.traces == listed, "after \(count) operations")
            }
        }
    }

    @Test("a missing, damaged or outdated index is refused")
    func invalidIndex() throws {
        let file = PackIndex.fileName
        var directory = try PackDirectory()
        directory.save([1], at: 10)
        let outdated = try #require(directory.disk.read(file))
        directory.save([1, 2], at: 20)
        var damaged = try #require(directory.disk.read(file))
        damaged[damaged.count - 1] ^= 1
        let cases: [(Damage, [FileOperation])] = [
            (.missing, [.delete(file)]), (.malformed, [.overwrite(file, damaged)]),
            (.outdated, [.create(file), .append(file, outdated)]),
        ]
        for (reason, steps) in cases {
            var copy = directory
            copy.perform(steps)
            let disk = copy.disk
            #expect(throws: RecoveryError.corrupt(file: file, offset: 0, reason: reason)) {
                _ = try PackDirectory.recover(disk)
            }
        }
    }

    @Test("a read and a scan report a damaged block, and its replacement is served")
    func damagedBlock() throws {
        var directory = try PackDirectory()
        directory.save([1, 2], at: 10)
        directory.perform([.overwrite(DataFile.packName(1), [0xFF])])
        let found = directory.request(.read(blockNames([1, 2]), for: nil))
        #expect(found == BlockResult.read([numberedBlock(2)], damaged: blockNames([1]), for: nil))
        let scanned = directory.request(.scan(bytes: 1 << 20))
        #expect(scanned == BlockResult.scanned(damaged: blockNames([1]), isLast: true))
        directory.request(.write([numberedBlock(1)], usedAt: .zero, damaged: true))
        directory.expectReadable([1, 2])
    }

    @Test("the damaged copies of blocks with the same bytes are all freed")
    func damagedTwins() throws {
        var directory = try PackDirectory()
        let twins = [0, 7].map { DataBlock(key: $0, bytes: [UInt8](repeating: 9, count: 7)) }
        directory.request(.write(twins + [numberedBlock(1)], usedAt: .zero, damaged: false))
        directory.request(.write(twins, usedAt: .zero, damaged: true))
        directory.save([1], at: 10)
        directory.free()
        #expect(directory.traces == [1])
    }
}

/// A state with one room, which loads blocks for a command as a node does.
private struct EvictingReplica {
    var driver: StateDriver
    private let session: SessionID
    private var number: UInt64 = 0
    private var packs: [BlockName: DataBlock] = [:]

    init() {
        var limits = StateLimits()
        limits.historyBlockBytes = 300
        var driver = StateDriver(limits: limits)
        driver.setClusterVersion(BlockManifest.since)
        session = driver.openNode()
        self.driver = driver
        var create = RoomCommand(.create(description: "", users: nil), by: "ann")
        (create.requester.role, create.origin.id) = (.moderator, roomID(1))
        apply(.room("tea", create))
    }

    var messages: [ChatMessage] {
        driver.state.room(roomID(1))?.history.page(HistoryRange()).messages ?? []
    }

    mutating func run(_ action: RoomCommand.Action) {
        var command = RoomCommand(action, by: "ann")
        command.requester.role = .user
        command.origin.id = UniqueID(high: 5, low: number)
        apply(.room(roomID(1).description, command))
    }

    private mutating func apply(_ message: ServiceMessage) {
        for reference in driver.state.blocks(readBy: message) {
            guard let block = packs[reference.name] else { continue }
            driver.state.services.chat.rooms.load(block, into: reference)
        }
        number += 1
        driver.run(session, number, .service(message), below: number)
    }

    /// Evicts all blocks but those that have grown since their eviction.
    mutating func evict() {
        var sweep = BlockSweep()
        let found = driver.state.services.chat.rooms.sweep(&sweep, maxBytes: .max) { _, _ in true }
        for item in found.written {
            packs[item.block.name] = item.block
            driver.state.services.chat.rooms.evict(item.reference)
        }
        for reference in found.evictable { driver.state.services.chat.rooms.evict(reference) }
    }

    mutating func restoreFromSnapshot() throws {
        let old = driver.state
        driver.state = try ReplicatedState(snapshotChunks: old.snapshotChunks(), limits: old.limits)
    }

    mutating func loadAll() -> Bool {
        let stored = packs
        return driver.state.services.chat.rooms.loadAll { stored[$0] }
    }
}

@Suite("Chat history in packs")
struct EvictedHistoryTests {
    @Test("eviction changes neither the digest nor the messages", arguments: [false, true])
    func sameResults(throughSnapshots: Bool) throws {
        var (resident, evicting) = (EvictingReplica(), EvictingReplica())
        for round in 1...8 as ClosedRange<UInt64> {
            var actions: [RoomCommand.Action] = (1...3).map {
                .publish(content: "message \($0) of \(round)", data: nil, clientMessageID: nil)
            }
            actions.append(.edit(sequence: 2 * round, MessageEdit(content: "edit \(round)")))
            if round == 8 { actions.append(.deleteMessage(sequence: 1)) }
            for action in actions {
                resident.run(action)
                evicting.run(action)
                #expect(evicting.driver.state.rollingDigest == resident.driver.state.rollingDigest)
            }
            evicting.evict()
            if throughSnapshots { try evicting.restoreFromSnapshot() }
            #expect(evicting.driver.state.byteCount < resident.driver.state.byteCount)
        }
        let isComplete = evicting.loadAll()
        try #require(isComplete)
        #expect(resident.messages.count == 24)
        #expect(resident.driver.state.erasureCount == 9)
        #expect(evicting.messages == resident.messages)
    }

    @Test("seeded runs pass, and evict, load, fetch and repair blocks")
    func seededRuns() throws {
        var scenario = try Scenario.parse(
            """
            clients all
            focus chat
            snapshot-log 1024
            trailing 0
            log-tail 1024
            block-cache 512
            block-idle 1ms
            6.000 crash node1 for 3s
            11.000 crash node2 for 3s
            16.000 crash node3 for 2s
            """)
        var statistics = Statistics()
        for seed in 0..<8 as Range<UInt64> {
            scenario.seed = seed
            var world = scenario.world()
            let result = world.run()
            #expect(result.verdict == .held, "seed \(seed)")
            statistics.add(result.statistics)
        }
        for mark in [Mark.blockEvicted, .blockLoaded, .blockFetched, .blockRepaired] {
            #expect(statistics.marks[Int(mark.rawValue)] > 0, "\(mark) was never hit")
        }
    }

    @Test("a restarted node purges only if an erasure is not compacted", arguments: [false, true])
    func purgeAfterStart(isCompacted: Bool) throws {
        var replica = EvictingReplica()
        replica.run(.publish(content: "hunter2", data: nil, clientMessageID: nil))
        replica.run(.deleteMessage(sequence: 1))
        let (old, id) = (replica.driver.state, NodeID(1))
        let state = old.restoredAsNewCluster(by: [id], images: [])
        var configuration = NodeConfiguration(
            id: id, members: [id], incarnation: old.newIncarnation(of: id), boot: Boot(1), seed: 1)
        configuration.supportAllVersions()
        configuration.limits.logTailBytes = 1 << 20
        configuration.limits.erasureDelay = .seconds(60)
        let durable = DurableState(
            hardState: HardState(term: state.applied.term),
            snapshot: Snapshot(point: state.applied, chunks: state.snapshotChunks()))
        var started = try Node(configuration, durable: durable, now: .zero)
        let erasure = started.state.rooms.lastErasure
        try #require(erasure > LogIndex.zero)
        let index = isCompacted ? erasure : erasure.previous
        var out = Outbox<NodeEffect>()
        started.step(.storage(.compacted(through: index)), at: .zero, into: &out)
        started.step(.tick, at: .zero, into: &out)
        let purges = out.effects.contains(NodeEffect.storage(.closeSegment))
        #expect(purges != isCompacted)
    }
}
