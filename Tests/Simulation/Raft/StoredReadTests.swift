import Protocols
import Testing

@Suite("Reading entries and snapshots back from disk")
struct StoredReadTests {
    private struct Files: FileSource {
        var disk = LogTestDisk()

        func length(of name: String) -> Int? { disk.read(name)?.count }

        func read(_ name: String, _ range: Range<Int>) -> [UInt8]? {
            disk.read(name).flatMap { range.upperBound <= $0.count ? Array($0[range]) : nil }
        }

        mutating func open(evictsPayloads: Bool = false) throws -> RecoveryResult {
            if disk.names.isEmpty {
                disk.perform(DataDirectory.format(incarnation: Incarnation(7), node: NodeID(1)))
            }
            let found = try DataDirectory.recover(
                names: disk.names, segmentLimit: 1_000, evictsPayloads: evictsPayloads, files: self,
                read: disk.read)
            let recovered = try #require(found)
            disk.perform(recovered.operations)
            return recovered
        }
    }

    private func entries(_ indexes: ClosedRange<UInt64>, term: UInt64) -> [Entry] {
        indexes.map {
            Entry(
                index: LogIndex($0), term: Term(term), stamp: .zero, kind: .command,
                payload: Array(repeating: UInt8(10 * term), count: Int($0)))
        }
    }

    private func evicted(_ entries: some Sequence<Entry>) -> [Entry] {
        entries.map { $0.evicted(payloadSize: $0.payloadSize) }
    }

    /// A log in several segments, in which two later terms have replaced entries.
    private func written() throws -> (files: Files, writer: LogWriter, log: [Entry]) {
        var files = Files()
        var writer = try files.open().writer
        let writes = [
            LogWrite(entries: entries(1...9, term: 1)),
            LogWrite(entries: entries(10...30, term: 1)),
            LogWrite(hardState: HardState(term: Term(2)), entries: entries(12...15, term: 2)),
            LogWrite(entries: entries(15...20, term: 3)),
            LogWrite(entries: entries(21...21, term: 3)),
        ]
        for write in writes { files.disk.perform(writer.append([write])) }
        return (
            files, writer,
            entries(1...11, term: 1) + entries(12...14, term: 2) + entries(15...21, term: 3)
        )
    }

    @Test("any range of entries is read as it was last written, also after a restart")
    func ranges() throws {
        let (before, writer, log) = try written()
        var files = before
        let recovered = try files.open(evictsPayloads: true)
        #expect(recovered.durable.entries == evicted(log))
        for index in [writer.files, recovered.writer.files] {
            for first in log.indices {
                for last in first..<log.count {
                    let read = try #require(index.read(evicted(log[first...last])))
                    #expect(try read.perform(on: files).entries == Array(log[first...last]))
                }
            }
        }
    }

    @Test("entries can be read while the next batch is still being written")
    func pendingBatch() throws {
        let (files, earlier, log) = try written()
        var writer = earlier
        _ = writer.append([LogWrite(entries: entries(22...22, term: 3))])
        let read = try #require(writer.files.read(evicted(log)))
        #expect(try read.perform(on: files).entries == log)
    }

    @Test("a damaged byte fails a read or does not affect it")
    func damage() throws {
        let (files, writer, log) = try written()
        let read = try #require(writer.files.read(evicted(log)))
        var failures = 0
        for name in files.disk.names where name.hasPrefix("log-") {
            let bytes = try #require(files.disk.read(name))
            for offset in bytes.indices {
                var (damaged, content) = (files, bytes)
                content[offset] ^= 1 << UInt8(offset % 8)
                damaged.disk.overwrite(name, content)
                guard let found = try? read.perform(on: damaged) else {
                    failures += 1
                    continue
                }
                #expect(found.entries == log)
            }
        }
        #expect(failures > log.reduce(0) { $0 + $1.payload.count })
    }

    @Test("an entry of another term is never returned, and a deleted one is not looked for")
    func mismatch() throws {
        let (files, earlier, log) = try written()
        var writer = earlier
        let stale = try #require(writer.files.read(evicted(entries(13...13, term: 1))))
        #expect(throws: RecoveryError.self) { try stale.perform(on: files) }
        writer.saved(LogIndex(30))
        _ = writer.compact(through: LogIndex(30))
        #expect(writer.files.read(evicted(log.prefix(1))) == nil)
    }

    @Test("a snapshot that is written in parts has the same file as one that is written at once")
    func parts() throws {
        var (files, other) = (Files(), Files())
        var writer = try files.open().writer
        let point = SnapshotPoint(index: LogIndex(5), term: Term(1))
        let large = [UInt8](repeating: 9, count: Snapshot.maximumChunk)
        let snapshot = Snapshot(point: point, chunks: [[1, 2, 3], large, [], [4]])
        let save = try other.open().writer.save(snapshot)
        other.disk.perform(Array(save))

        for (number, chunks) in [(0, [[0, 0, 0], large]), (2, [[], [4]])] as [(Int, [[UInt8]])] {
            let part = SnapshotPart(source: .local, point: point, number: number, chunks: chunks)
            files.disk.perform(writer.write(part))
        }
        writer.replaceFirstChunk(with: [1, 2, 3])
        let stored = StoredSnapshot(source: .local, chunkCount: 4, size: snapshot.size)
        files.disk.perform(writer.finish(Snapshot(point: point, stored: stored)))

        let name = DataFile.snapshotName(point.index)
        #expect(files.disk.names == other.disk.names)
        #expect(files.disk.read(name) == other.disk.read(name))
        let recovered = try files.open()
        #expect(recovered.durable.snapshot == snapshot)
        for index in [writer.files, recovered.writer.files] {
            let chunks = try (0..<4).map {
                try index.read(chunk: $0, of: point)?.perform(on: files).chunk
            }
            #expect(chunks == snapshot.chunks)
        }
    }
}
