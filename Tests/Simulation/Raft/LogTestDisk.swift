import Protocols

/// A disk for testing the storage format. It tracks which data is durable. A crash keeps or loses
/// the rest sector by sector, or exposes older content at the same offset.
struct LogTestDisk {
    private struct File {
        var current: [UInt8] = []
        var durable: [UInt8] = []
        /// The content that each offset once had, which an unwritten sector may expose.
        var stale: [UInt8] = []
    }

    private var files: [String: File] = [:]
    /// The file names as of the last directory sync.
    private var durableNames: Set<String> = []
    /// Directory changes since the last directory sync, in order.
    private var directoryChanges: [FileOperation] = []
    /// Files that were deleted or replaced by a rename, and that a crash may bring back.
    private var unlinked: [String: File] = [:]
    static let sector = 512

    var names: [String] { files.keys.sorted() }

    func read(_ name: String) -> [UInt8]? { files[name]?.current }

    mutating func overwrite(_ name: String, _ bytes: [UInt8]) {
        files[name] = File(current: bytes, durable: bytes, stale: bytes)
        durableNames.insert(name)
    }

    mutating func remove(_ name: String) {
        files[name] = nil
        durableNames.remove(name)
    }

    mutating func perform(_ operations: [FileOperation]) {
        for operation in operations { perform(operation) }
    }

    mutating func perform(_ operation: FileOperation) {
        switch operation {
        case .create(let name):
            let stale = files[name]?.stale ?? unlinked[name]?.stale ?? []
            files[name] = File(stale: stale)
            directoryChanges.append(operation)
        case .append(let name, let bytes):
            precondition(files[name] != nil, "\(name) does not exist")
            files[name]!.current += bytes
        case .write(let name, let offset, let bytes):
            let end = min(offset + bytes.count, files[name]!.current.count)
            files[name]!.current.replaceSubrange(offset..<end, with: bytes)
        case .overwrite(let name, let bytes):
            files[name]!.current.replaceSubrange(0..<bytes.count, with: bytes)
        case .truncate(let name, let length):
            var file = files[name]!
            file.stale = LogTestDisk.overlay(file.current, over: file.stale)
            file.current.removeLast(file.current.count - length)
            files[name] = file
        case .punchHole(let name, let range):
            for offset in range.clamped(to: files[name]!.current.indices) {
                files[name]!.current[offset] = 0
            }
        case .sync(let name):
            files[name]!.durable = files[name]!.current
            files[name]!.stale = LogTestDisk.overlay(files[name]!.current, over: files[name]!.stale)
        case .rename(let from, let to):
            if let old = files[to] { unlinked[to] = old }
            files[to] = files.removeValue(forKey: from)
            directoryChanges.append(operation)
        case .delete(let name):
            unlinked[name] = files.removeValue(forKey: name)
            directoryChanges.append(operation)
        case .syncDirectory:
            durableNames = Set(files.keys)
            directoryChanges = []
        }
    }

    /// Simulates a power failure, which loses some data that is not durable. A prefix of the
    /// directory changes survives. Any deletion may survive, because not every file system orders
    /// them.
    mutating func crash(_ prng: inout Prng) {
        let kept = directoryChanges.isEmpty ? 0 : prng.int(in: 0..<directoryChanges.count + 1)
        for change in directoryChanges[kept...].reversed() {
            switch change {
            case .create(let name): files[name] = nil
            case .rename(let from, let to):
                files[from] = files[to]
                files[to] = unlinked[to]
            case .delete(let name):
                if prng.chance(1, in: 2) { files[name] = unlinked[name] }
            case .append, .write, .overwrite, .truncate, .punchHole, .sync, .syncDirectory: break
            }
        }
        for name in names { files[name] = LogTestDisk.crashed(files[name]!, &prng) }
        durableNames = Set(files.keys)
        directoryChanges = []
    }

    private static func crashed(_ file: File, _ prng: inout Prng) -> File {
        let lower = min(file.durable.count, file.current.count)
        let upper = max(file.durable.count, file.current.count)
        let length = prng.chance(1, in: 3) ? upper : lower + prng.int(in: 0..<upper - lower + 1)
        let mode = prng.below(4)
        var result = [UInt8](repeating: 0, count: length)
        var start = 0
        while start < length {
            let end = min(start + sector, length)
            let source: [UInt8]
            switch mode == 3 ? prng.below(3) : mode {
            case 0: source = file.current
            case 1: source = file.durable
            default: source = file.stale
            }
            for offset in start..<end {
                if offset < lower && file.durable[offset] == file.current[offset] {
                    result[offset] = file.durable[offset]
                } else if offset < source.count {
                    result[offset] = source[offset]
                }
            }
            start = end
        }
        // Only content that reached the disk can reappear.
        let stale = overlay(file.durable, over: file.stale)
        return File(current: result, durable: result, stale: overlay(result, over: stale))
    }

    private static func overlay(_ top: [UInt8], over bottom: [UInt8]) -> [UInt8] {
        bottom.count > top.count ? top + bottom[top.count...] : top
    }
}

extension LogTestDisk {
    static let incarnation = Incarnation(0xC0FF_EE00_1234_5678)
    static let node = NodeID(2)

    static func formatted() -> LogTestDisk {
        var disk = LogTestDisk()
        disk.perform(DataDirectory.format(incarnation: incarnation, node: node))
        return disk
    }

    /// Recovers the directory and performs the resulting file operations.
    mutating func start(
        segmentLimit: Int = 1 << 20, machine: UInt64? = nil, lostTail: LostTailPolicy = .accept
    ) throws -> RecoveryResult {
        let recovered = try recover(
            segmentLimit: segmentLimit, machine: machine, lostTail: lostTail)
        perform(recovered.operations)
        return recovered
    }

    /// Recovers the directory without changing it.
    func recover(
        segmentLimit: Int = 1 << 20, machine: UInt64? = nil, lostTail: LostTailPolicy = .accept
    ) throws -> RecoveryResult {
        let recovered = try DataDirectory.recover(
            names: names, incarnation: LogTestDisk.incarnation, node: LogTestDisk.node,
            segmentLimit: segmentLimit, machine: machine.map { MachineBoot($0) },
            lostTail: lostTail, read: read)
        guard let recovered else { throw RecoveryError.unreadable(file: "a new directory") }
        return recovered
    }

    /// Writes one batch and syncs it.
    mutating func commit(_ writer: inout LogWriter, _ writes: LogWrite...) {
        perform(writer.append(writes))
        let end = writer.end
        perform(writer.syncOperations)
        writer.synced(through: end)
    }

    /// Saves a snapshot durably.
    mutating func save(_ writer: inout LogWriter, _ snapshot: Snapshot) {
        perform(Array(writer.save(snapshot)))
        writer.saved(snapshot.point.index)
    }
}

/// The size of a segment's header in bytes.
let logHeaderSize = 108
/// The size of a batch's header record in bytes.
let logBatchSize = 41
