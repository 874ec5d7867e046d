import Protocols
import Testing

@testable import SimulationSupport

/// Builds a backup of one room, whose history is in blocks of a few messages.
private struct BackupBuilder {
    private var driver: StateDriver
    private let session: SessionID
    private var snapshot: Snapshot?
    var entries: [Entry] = []
    private var blocks: [DataBlock] = []

    var state: ReplicatedState { driver.state }

    init(messages: Int, size: Int) {
        driver = StateDriver()
        let members = [Member(id: NodeID(1), incarnation: Incarnation(100))]
        let version = NodeConfiguration.newestVersion
        driver.apply(
            .membership, MembershipPayload(members: members, clusterVersion: version).encoded())
        session = driver.openNode()
        run(.create(description: "", users: nil), key: "tea")
        for _ in 0..<messages { publish(String(repeating: "x", count: size)) }
        var (stored, sweep) = (state, BlockSweep())
        blocks = stored.sweep(&sweep, maxBytes: 1 << 30) { _, _ in true }.written.map(
            \.block)
        (snapshot, entries) = (Snapshot(point: stored.applied, chunks: stored.snapshotChunks()), [])
    }

    mutating func publish(_ text: String, id: String? = nil) {
        run(.publish(content: text, data: nil, clientMessageID: id))
    }

    mutating func run(_ action: RoomCommand.Action, key: String = roomID(1).description) {
        var command = RoomCommand(action, by: "ann")
        (command.requester.role, command.origin.id) = (.moderator, roomID(1))
        let index = state.applied.index.next
        let payload = Command(
            session: session, sequence: index.rawValue, acknowledgedBelow: index.rawValue,
            operation: .service(.room(key, command))
        ).encoded()
        driver.apply(.command, payload)
        entries.append(
            Entry(index: index, term: Term(1), stamp: .zero, kind: .command, payload: payload))
    }

    /// All sections but the end, as release 1.3.0 writes them.
    var bytes: [UInt8] {
        var point = ByteWriter()
        point.write(fixed64: snapshot?.point.index.rawValue ?? 0)
        point.write(fixed64: snapshot?.point.term.rawValue ?? 0)
        var log = ByteWriter()
        for entry in entries {
            log.write(fixed64: entry.index.rawValue)
            log.write(fixed64: entry.term.rawValue)
            log.write(fixed64: UInt64(entry.stamp.nanoseconds))
            log.write(byte: entry.kind.rawValue)
            log.write(fixed32: UInt32(entry.payload.count))
            log.bytes += entry.payload
        }
        var bytes = (snapshot?.chunks ?? []).flatMap { Backup.section(.chunk, point.bytes + $0) }
        bytes += Backup.section(.entries, log.bytes)
        return bytes + blocks.flatMap { Backup.section(.block, $0.encoded()) }
    }
}

struct BackupReaderTests {
    @Test("a backup that lacks an entry is refused")
    func gap() {
        var builder = BackupBuilder(messages: 0, size: 0)
        for text in ["a", "b", "c"] { builder.publish(text) }
        func isRestored() -> Bool {
            var backup = Backup()
            try? backup.add(sections: builder.bytes)
            return (try? backup.state()) != nil
        }
        #expect(isRestored())
        builder.entries.remove(at: 1)
        #expect(!isRestored())
    }

    @Test(
        "a log that changes every block twice is replayed within the cache",
        arguments: [true, false])
    func boundedMemory(keepsAllBlocks: Bool) throws {
        var builder = BackupBuilder(messages: 200, size: 4_000)
        for first: UInt64 in [1, 2] {
            for number in stride(from: first, to: 200, by: 10) {
                builder.run(.deleteMessage(sequence: number))
            }
        }
        var reader = BackupReader(
            store: MemoryBlockStore(keepsAllBlocks: keepsAllBlocks), cacheBytes: 100_000)
        try reader.add(builder.bytes)
        var state = try reader.state()
        #expect(state.services.blockSizes.resident <= 100_000)
        let isLoaded = state.services.loadAll(reader.store.read)
        #expect(isLoaded && state.snapshotChunks() == builder.state.snapshotChunks())
    }

    @Test(
        "a check keeps a room's last block if the log rereads a later message",
        arguments: [true, false])
    func lastBlock(isRetry: Bool) throws {
        var builder = BackupBuilder(messages: 3, size: 100)
        builder.publish("later", id: "a")
        if isRetry {
            builder.publish("later", id: "a")
        } else {
            builder.run(.deleteMessage(sequence: 4))
        }
        var reader = BackupReader(store: MemoryBlockStore(keepsAllBlocks: false))
        for byte in builder.bytes { try reader.add([byte]) }
        #expect(try reader.state().rollingDigest == builder.state.rollingDigest)
    }

    @Test(
        "no flipped bit goes unnoticed, also with the end of an earlier release",
        arguments: [true, false])
    func everyBit(isOld: Bool) throws {
        var builder = BackupBuilder(messages: 2, size: 10)
        builder.publish("later")
        var writer = BackupReader(store: MemoryBlockStore())
        try writer.add(builder.bytes)
        let good = builder.bytes + (isOld ? Backup.section(.end, []) : writer.endSection)
        func isAccepted(_ bytes: [UInt8]) -> Bool {
            var reader = BackupReader(store: MemoryBlockStore())
            return (try? reader.add(bytes)) != nil && reader.isComplete
                && (try? reader.state()) != nil
        }
        #expect(isAccepted(good))
        for bit in 0..<8 * good.count {
            var bad = good
            bad[bit / 8] ^= 1 << (bit % 8)
            #expect(!isAccepted(bad), "bit \(bit)")
        }
    }
}
