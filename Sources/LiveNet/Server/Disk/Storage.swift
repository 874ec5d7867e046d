import Glibc
import LiveCodecs
import LiveLoop
import Protocols

/// An open data directory, with what was recovered from it.
public struct OpenedStorage {
    public let storage: Storage
    /// The recovered state that the node starts from.
    public var durable: DurableState
    /// The identity of the directory, with the current boot.
    public let identity: DirectoryIdentity
    /// True if an incomplete batch at the end of the log was truncated. It was never acknowledged,
    /// unless `durable.mayLackTail` is true.
    public let tornTail: Bool
    /// True if the directory was empty and has just been formatted.
    public let isNew: Bool
    /// See `StorageResult.compacted`.
    public let compactedThrough: LogIndex
    public let packIndexFault: PackIndex.Fault?
    public let bootRecord: BootRecord
}

/// The data directory: makes log writes and snapshots durable and reports their completion.
///
/// ## Overview
/// Group commit: at the end of a loop iteration, all of its writes become one batch, which the
/// storage thread writes and syncs. Writes that arrive in the meantime go into the next batch.
/// `LogWriter` defines the format and the rules.
///
/// ## Function
/// `onPersisted` gets the highest token of a batch, which covers all lower ones. The first error is
/// final: `onFailure` is called once, and nothing becomes durable after it.
public final class Storage {
    private typealias BlockCompletion = ([DataBlock], [BlockName]) -> Void

    /// A batch accepts no more writes once it has reached this many bytes.
    private static let batchLimit = 8 << 20

    private let loop: Loop
    private let executor: FileExecutor
    private let thread: StorageThread
    private let blockReader = BlockReader()
    /// Nil unless the directory was opened with `managesSpace`.
    let diskMonitor: DiskMonitor?
    private var writer: LogWriter
    var blockCount: Int { writer.files.packs.count }
    private var pendingWrites: [(write: LogWrite, token: PersistToken)] = []
    private var inFlight: (end: LogPosition, token: PersistToken)?
    /// One completion for each unfinished background job of the storage thread, oldest first.
    private var completions: [StorageJob.Completion] = []
    /// One completion for each unfinished read, oldest first.
    private var readCompletions: [(StoredRead.Content) -> Void] = []
    /// The same for reads of blocks; nil for those of a `StorageRequest`.
    private var blockCompletions: [BlockCompletion?] = []
    private var backups: [PinnedFiles.Reference] = []
    private var failure: StorageFailure?
    private var isClosed = false

    /// Called before a batch is encoded and handed to the storage thread.
    var willBeginBatch: (() -> Void)?
    /// Every log write up to this token is durable.
    public var onPersisted: ((PersistToken) -> Void)?
    /// The snapshot of this token is durable.
    public var onSnapshotSaved: ((PersistToken) -> Void)?
    /// A `StorageRequest` has completed.
    public var onResult: ((StorageResult) -> Void)?
    /// The disk was measured.
    public var onUsage: ((DiskUsage) -> Void)?
    /// A write, sync or read failed, and the node must stop. Called once.
    public var onFailure: ((StorageFailure) -> Void)?

    /// Syncs since the directory was opened, for metrics.
    public private(set) var syncs: UInt64 = 0
    /// Bytes written since the directory was opened, for metrics.
    public private(set) var bytesWritten: UInt64 = 0
    /// Batches that are durable, for metrics.
    public private(set) var batches: UInt64 = 0
    /// How long the last batch took on the storage thread.
    public private(set) var lastBatch = Interval.zero

    /// Opens and locks the data directory at `path`, creating it if necessary, then recovers its
    /// content and makes that durable. The I/O is synchronous. `observer` is called after each file
    /// operation, on the thread that performed it. With `evictsPayloads`, the payloads of commands
    /// are left on disk. With `managesSpace`, the disk is measured, and writes wait while it is full.
    public static func open(
        loop: Loop, path: String, node: NodeID,
        segmentLimit: Int = LogWriter.defaultSegmentLimit,
        lostTail: LostTailPolicy = .repairFromPeers, evictsPayloads: Bool = false,
        managesSpace: Bool = false,
        incarnation: Incarnation? = nil, observer: (@Sendable (FileOperation) -> Void)? = nil
    ) throws(StorageError) -> OpenedStorage {
        let executor = try FileExecutor(path: path)
        let disk = managesSpace ? DiskMonitor(path: path) : nil
        executor.observer = {
            disk?.record($0)
            observer?($0)
        }
        executor.makeSpace = { [unowned executor] in
            disk?.release($0, executor, isStarting: true) == true
        }
        // The last run may have ended with a failed sync, so what is read here is synced before
        // use.
        let names = try executor.names()
        // Delete temporary files first: a crash may have left them on a full disk, and some file
        // systems need free space even to overwrite a file.
        try perform(names.filter { DataFile(name: $0) == .temporary }.map { .delete($0) }, executor)
        let last = names.filter { if case .log = DataFile(name: $0) { true } else { false } }.max()
        if let last {
            do { try executor.rewrite(last) } catch { throw .failed(error) }
        }
        func recover(_ lostTail: LostTailPolicy) throws(StorageError) -> RecoveryResult? {
            try Self.recover(executor, node, segmentLimit, lostTail, evictsPayloads: evictsPayloads)
        }
        var recovered = try DataDirectory.recover(lostTail: lostTail, recover)
        let isNew = recovered == nil
        if isNew {
            let incarnation = incarnation ?? Incarnation(randomNumber())
            try perform(DataDirectory.format(incarnation: incarnation, node: node), executor)
            recovered = try recover(lostTail)
        }
        guard let recovered else {
            preconditionFailure("a formatted directory must be recoverable")
        }
        try perform(recovered.operations, executor)
        _ = disk?.measure(executor, .periodic)
        let storage = Storage(loop: loop, executor: executor, writer: recovered.writer, disk: disk)
        return OpenedStorage(
            storage: storage, durable: recovered.durable, identity: recovered.identity,
            tornTail: recovered.tornTail, isNew: isNew,
            compactedThrough: recovered.compactedThrough, packIndexFault: recovered.packIndexFault,
            bootRecord: recovered.bootRecord)
    }

    /// Reads the state in the directory at `path`, whatever its node ID, without modifying its
    /// data.
    public static func read(path: String) throws(StorageError) -> DurableState {
        let executor = try FileExecutor(path: path, isReadOnly: true)
        defer { executor.close() }
        do {
            let found = try DataDirectory.recover(
                names: try executor.names(), lostTail: .accept, read: { executor.content(of: $0) })
            return found?.durable ?? DurableState()
        } catch let error as RecoveryError {
            throw .refused(path: path, error)
        } catch {
            throw .unreadable(path: path, code: EIO)
        }
    }

    /// Changes the node ID of the directory at `path`, for a node that has lost an earlier one.
    public static func changeIdentity(path: String, node: NodeID) throws(StorageError) {
        let executor = try FileExecutor(path: path)
        defer { executor.close() }
        guard let bytes = executor.content(of: DataFile.identityName),
            let old = try? DirectoryIdentity(decoding: bytes)
        else { throw .unreadable(path: path, code: EIO) }
        let new = DirectoryIdentity(incarnation: old.incarnation, node: node, boot: old.boot)
        try perform(new.saveOperations(), executor)
    }

    private static func recover(
        _ executor: FileExecutor, _ node: NodeID, _ segmentLimit: Int, _ lostTail: LostTailPolicy,
        evictsPayloads: Bool
    ) throws(StorageError) -> RecoveryResult? {
        let names = try executor.names()
        do {
            return try DataDirectory.recover(
                names: names, node: node, segmentLimit: segmentLimit, machine: machineBoot(),
                lostTail: lostTail, evictsPayloads: evictsPayloads,
                files: DirectoryReader(path: executor.path), read: { executor.content(of: $0) })
        } catch {
            if case .unreadable(let file) = error {
                do { try executor.checkReadable(file) } catch { throw .failed(error) }
            }
            throw .refused(path: executor.path, error)
        }
    }

    /// Identifies the machine's current boot by the kernel's random boot ID; nil if that cannot be
    /// read.
    static func machineBoot() -> MachineBoot? {
        guard let id = try? readText("/proc/sys/kernel/random/boot_id") else { return nil }
        let digits = id.prefix { !$0.isWhitespace }.filter { $0 != "-" }.prefix(16)
        return UInt64(digits, radix: 16).map { MachineBoot($0) }
    }

    private static func perform(
        _ operations: [FileOperation], _ executor: FileExecutor
    ) throws(StorageError) {
        do {
            try executor.perform(operations)
        } catch {
            throw .failed(error)
        }
    }

    private init(loop: Loop, executor: FileExecutor, writer: LogWriter, disk: DiskMonitor?) {
        self.loop = loop
        self.executor = executor
        self.writer = writer
        diskMonitor = disk
        thread = StorageThread(executor: executor, space: disk)
        syncs = executor.syncs
        bytesWritten = executor.bytesWritten
        let waker = loop.addWaker { [self] in onReport() }
        loop.onIterationEnd { [self] in
            beginBatch()
            if !backups.isEmpty { releaseFinishedBackups() }
        }
        thread.start(waker: waker)
        blockReader.start(in: executor.path, waker: waker)
    }

    deinit { precondition(isClosed, "storage was released before close") }

    /// Makes a log write durable after all earlier ones. Tokens must increase.
    public func persist(_ write: LogWrite, _ token: PersistToken) {
        precondition(!isClosed)
        guard failure == nil else { return }
        pendingWrites.append((write, token))
    }

    /// See `LogWriter.fillAhead`.
    func fillAhead(bytes: Int) { writer.fillAhead(bytes: bytes) }

    /// Makes a snapshot durable. Log writes continue in the meantime.
    public func saveSnapshot(_ snapshot: Snapshot, _ token: PersistToken) {
        precondition(!isClosed)
        guard failure == nil else { return }
        perform(writer.plan(saving: snapshot, token))
    }

    /// Deletes the log files that a durable snapshot covers.
    public func compact(through index: LogIndex, keeping snapshots: [LogIndex] = []) {
        perform(.compact(through: index, keeping: snapshots))
    }

    /// Performs a request of a node that keeps old entries and snapshots only on disk. `onResult`
    /// may be called before this returns.
    public func perform(_ request: StorageRequest) {
        precondition(!isClosed)
        guard failure == nil else { return }
        perform(writer.plan(request))
    }

    /// `reader` gets the blocks of a read instead of the node.
    private func perform(_ work: [StorageWork], for reader: BlockCompletion? = nil) {
        for item in work where !isClosed {
            switch item {
            case .job(let job):
                completions.append(job.completion)
                thread.perform(job)
            case .readEntries(let read):
                guard let read else { preconditionFailure("unapplied entries have been deleted") }
                readCompletions.append { [unowned self] in onResult?(.entries($0.entries)) }
                thread.perform(read)
            case .readBlocks(let read):
                blockCompletions.append(reader)
                blockReader.perform(read)
            case .deliver(.blocks(.read(let found, let damaged, _))) where reader != nil:
                reader?(found, damaged)
            case .deliver(let result): onResult?(result)
            case .snapshotSaved(let token): onSnapshotSaved?(token)
            }
        }
    }

    /// Passes the blocks that were found, and the names of the damaged ones, to `completion`.
    func read(_ names: [BlockName], completion: @escaping ([DataBlock], [BlockName]) -> Void) {
        guard !isClosed else { return }
        blockCompletions.append(completion)
        blockReader.perform(writer.files.packs.read(names))
    }

    /// Reads the undamaged blocks of the packs on this thread, until `consume` returns false.
    func readBlocks(_ consume: (DataBlock) -> Bool) {
        let packs = writer.files.packs
        let files = DirectoryReader(path: executor.path)
        _ = packs.names.allSatisfy {
            packs.read([$0]).perform(on: files).blocks.allSatisfy(consume)
        }
    }

    /// Reads what an append or a chunk lacks, and passes the complete message to `completion`, after
    /// those of earlier calls. Returns false if a compaction has deleted it.
    public func load(_ message: RaftMessage, completion: @escaping (RaftMessage) -> Void) -> Bool {
        precondition(!isClosed)
        guard failure == nil, let read = writer.files.read(for: message) else { return false }
        readCompletions.append { completion($0.filling(message)) }
        thread.perform(read)
        return true
    }

    var admitsBackup: Bool { writer.admitsBackup }

    /// Keeps what a backup of the node's applied state needs, until `release`.
    func pin(_ node: borrowing Node) -> BackupPin {
        writer.pin(snapshot: node.raft.snapshot?.point.index, through: node.state.applied.index)
    }

    func release(_ pin: BackupPin) { if failure == nil { perform(writer.release(pin)) } }

    /// A backup of what the node has applied. The blocks that it needs stay for as long as it exists.
    func backup(of node: Node, log: Log) -> BackupPlan {
        let files = PinnedFiles(DirectoryReader(path: executor.path))
        backups.append(PinnedFiles.Reference(pin: pin(node), files: files))
        let source = BackupSource(writer.files, in: files) {
            log.error("a backup is cut short: \($0); check the disk")
        }
        return BackupPlan(node.state, source: source)
    }

    private func releaseFinishedBackups() {
        while let index = backups.firstIndex(where: { $0.files == nil }) {
            release(backups.remove(at: index).pin)
        }
    }

    /// Makes all requested writes durable, seals the log and releases the lock. Blocks until the
    /// disk is done. No more handlers are called; a failure is returned instead.
    @discardableResult
    public func close() -> StorageFailure? {
        guard !isClosed else { return failure }
        isClosed = true
        onPersisted = nil
        onSnapshotSaved = nil
        onResult = nil
        onUsage = nil
        onFailure = nil
        readCompletions = []
        blockReader.stop()
        thread.stop()
        loop.retireWaker()
        onReport()
        do {
            while failure == nil, let operations = nextBatch() {
                try executor.perform(operations)
                completeBatch()
            }
            if failure == nil {
                let seal = writer.seal()
                try executor.perform(seal)
                if !seal.isEmpty { try executor.perform(writer.syncOperations) }
            }
        } catch {
            failure = error
        }
        syncs = executor.syncs
        bytesWritten = executor.bytesWritten
        executor.close()
        return failure
    }

    // MARK: - The log

    private func beginBatch() {
        guard inFlight == nil, !pendingWrites.isEmpty, failure == nil, !isClosed else { return }
        willBeginBatch?()
        guard let operations = nextBatch() else { return }
        thread.performLog(operations)
    }

    /// Turns the oldest pending writes into one batch; `nil` if there are none.
    private func nextBatch() -> [FileOperation]? {
        guard !pendingWrites.isEmpty else { return nil }
        var count = 0
        var size = 0
        while count < pendingWrites.count, size < Self.batchLimit {
            for entry in pendingWrites[count].write.entries { size += entry.size }
            count += 1
        }
        let token = pendingWrites[count - 1].token
        var operations = writer.append(pendingWrites[..<count].map(\.write))
        // An empty batch is durable as soon as all earlier ones are.
        writer.addSync(to: &operations)
        pendingWrites.removeFirst(count)
        inFlight = (writer.end, token)
        return operations
    }

    private func completeBatch() {
        guard let (end, token) = inFlight else {
            preconditionFailure("a batch completed that was never started")
        }
        inFlight = nil
        writer.synced(through: end)
        batches += 1
        onPersisted?(token)
    }

    // MARK: - Reports from the storage thread

    private func onReport() {
        guard failure == nil else { return }
        let report = thread.takeReport()
        syncs = report.syncs
        bytesWritten = report.bytesWritten
        if let usage = diskMonitor?.takeUsage() { onUsage?(usage) }
        // Jobs that completed before a failure still count.
        for _ in 0..<report.backgroundJobs { perform(writer.finished(completions.removeFirst())) }
        for content in report.reads where !isClosed { readCompletions.removeFirst()(content) }
        for content in blockReader.takeResults() where !isClosed {
            perform(writer.finished(content), for: blockCompletions.removeFirst())
        }
        if report.logJobs > 0 {
            precondition(report.logJobs == 1, "only one batch may be in flight")
            lastBatch = report.lastLogJobDuration
            completeBatch()
        }
        if let failure = report.failure {
            self.failure = failure
            pendingWrites = []
            onFailure?(failure)
        }
    }
}

/// The files of one backup. They are pinned until the last reference is gone, on any thread.
private final class PinnedFiles: FileSource {
    struct Reference {
        let pin: BackupPin
        weak var files: PinnedFiles?
    }

    private let reader: DirectoryReader

    init(_ reader: DirectoryReader) { self.reader = reader }

    func length(of name: String) -> Int? { reader.length(of: name) }
    func read(_ name: String, _ range: Range<Int>) -> [UInt8]? { reader.read(name, range) }
}
