import Glibc
import LiveLoop
import LiveServer
import ProgramKit
import Protocols

/// The options of `parley-bench storage`.
struct StorageOptions: BenchOptions {
    var directory = ""
    var seconds = 2
    var size = 300
    var isJSON = false

    static let usage = """
        Usage: parley-bench storage --dir D [--seconds S] [--size BYTES] [--json]

        Writes entries in batches of 1, 8, 64, 512 and 4096 through the node's storage, one write
        and one fdatasync per batch, and prints how many batches and entries become durable per second.
        It works in a temporary directory inside D.

          --dir D        a directory on the disk to be measured; it must exist
          --seconds S    time for each batch size (default 2)
          --size BYTES   payload of an entry (default 300)
          --json         one JSON object instead of the table

        Exit codes: 0 done, 1 the disk fails, 2 bad arguments.
        """

    static var table: [BenchOption<Self>] {
        [
            .string("--dir", \.directory).required(),
            .number("--seconds", \.seconds, in: 1...3600),
            .number("--size", \.size, in: 1...(1 << 20)),
            .flag("--json", \.isJSON),
        ]
    }

    func validate() throws(UsageError) {
        guard access(directory, W_OK | X_OK) == 0 else {
            throw UsageError("--dir: \(directory) is not a writable directory")
        }
    }
}

/// Measures how fast a disk makes log batches durable, using the node's storage code.
enum StorageBench {
    private struct Result {
        let entries: Int
        let batches: Int
        let seconds: Double
        let syncs: UInt64
        let bytes: UInt64
        let latency: Histogram
    }

    private static var columns: KeyValuePairs<String, Int> {
        [
            "entries/batch": 15, "batches/s": 12, "entries/s": 12, "syncs/s": 10, "MB/s": 8,
            "p50 ms": 9, "p99 ms": 9, "max ms": 9,
        ]
    }

    static func run(_ options: StorageOptions) throws(BenchFailure) -> Bool {
        let table = options.isJSON ? nil : ResultTable(columns)
        var results: [Result] = []
        for entries in [1, 8, 64, 512, 4096] {
            let path = "\(options.directory)/parley-bench-\(getpid())-\(entries)"
            defer { remove(path) }
            do {
                let result = try measure(
                    path, entries: entries, size: options.size, seconds: options.seconds)
                results.append(result)
                table?.printRow(cells(result))
            } catch {
                throw BenchFailure("\(error)")
            }
        }
        if options.isJSON { printResult(of: "storage", json(results, size: options.size)) }
        return true
    }

    /// Drives storage as a node does: it submits the next batch when the previous one is durable.
    private static func measure(
        _ path: String, entries: Int, size: Int, seconds: Int
    ) throws -> Result {
        let loop = Loop()
        let opened: OpenedStorage
        do {
            opened = try Storage.open(loop: loop, path: path, node: NodeID(1))
        } catch {
            loop.shutDown()
            throw error
        }
        let storage = opened.storage
        let payload = [UInt8](repeating: 0x61, count: size)
        var index = LogIndex.zero
        var token = PersistToken(boot: opened.identity.boot, sequence: 0)
        var latency = Histogram()
        var batches = 0
        var failure: StorageFailure?
        var submittedAt: Int64 = 0
        func submitBatch() {
            let batch = (1...entries).map {
                Entry(
                    index: index + $0, term: Term(1), stamp: .zero, kind: .command,
                    payload: payload)
            }
            index = index + entries
            token = PersistToken(boot: token.boot, sequence: token.sequence + 1)
            submittedAt = monotonicNanoseconds()
            let first = token.sequence == 1 ? HardState(term: Term(1)) : nil
            storage.persist(LogWrite(hardState: first, entries: batch), token)
        }
        let warmUntil = monotonicNanoseconds() + 200_000_000
        var start: Int64 = 0
        var syncs: UInt64 = 0
        var bytes: UInt64 = 0
        storage.onFailure = { failure = $0 }
        storage.onPersisted = { _ in
            let now = monotonicNanoseconds()
            if start > 0 {
                latency.add(now - submittedAt)
                batches += 1
            } else if now > warmUntil {
                start = now
                syncs = storage.syncs
                bytes = storage.bytesWritten
            }
            if start == 0 || now - start < Int64(seconds) * 1_000_000_000 {
                submitBatch()
            } else {
                loop.stop()
            }
        }
        let keepAlive = Timer(loop: loop)
        keepAlive.start(milliseconds: 100, repeating: 100) { if failure != nil { loop.stop() } }
        submitBatch()
        loop.run()
        let end = monotonicNanoseconds()
        syncs = storage.syncs - syncs
        bytes = storage.bytesWritten - bytes
        keepAlive.close()
        let closeFailure = storage.close()
        loop.shutDown()
        if let failure = failure ?? closeFailure { throw failure }
        return Result(
            entries: entries, batches: batches, seconds: Double(end - start) / 1e9, syncs: syncs,
            bytes: bytes, latency: latency)
    }

    private static func cells(_ result: Result) -> [String] {
        let rate = Double(result.batches) / result.seconds
        return [
            "\(result.entries)", fixed(rate, 0), fixed(rate * Double(result.entries), 0),
            fixed(Double(result.syncs) / result.seconds, 0),
            fixed(Double(result.bytes) / result.seconds / 1e6, 1),
            milliseconds(result.latency.quantile(0.5)), milliseconds(result.latency.quantile(0.99)),
            milliseconds(result.latency.maximum),
        ]
    }

    private static func json(_ results: [Result], size: Int) -> JSONFields {
        let rows = results.map { result in
            let rate = Double(result.batches) / result.seconds
            var row: JSONFields = [
                "entries_per_batch": result.entries,
                "batches_per_s": JSONLiteral(rate, decimals: 1),
                "entries_per_s": JSONLiteral(rate * Double(result.entries), decimals: 1),
                "syncs_per_s": JSONLiteral(Double(result.syncs) / result.seconds, decimals: 1),
                "mb_per_s": JSONLiteral(Double(result.bytes) / result.seconds / 1e6),
            ]
            row += result.latency.json(suffix: "_ms")
            return row
        }
        return ["size": size, "results": rows]
    }

    /// Removes a data directory and its files.
    private static func remove(_ path: String) {
        for name in Files.names(in: path) { unlink("\(path)/\(name)") }
        rmdir(path)
    }
}
