/// Something that a node's storage thread has done, other than a log write or a saved snapshot.
enum StorageCompletion: Sendable {
    case result(StorageResult)
    /// A message with what was read for it, and the epoch of the link that it is meant for.
    case message(RaftMessage, to: Int, epoch: UInt32)
    /// A read of blocks. It happens at its end, because a removal may overtake it.
    case blocks(BlockRead)
    case failure(RecoveryError)
}

/// The twin of `StorageThread`: the writes and reads of one node that are in progress or queued.
///
/// It changes only itself and its host's disk, and schedules the events at which the disk completes
/// its work. `World` delivers those, and decides which faults strike in between.
struct SimStorage: Sendable {
    private let host: Int
    /// Encodes the log's file operations; nil while the node is down.
    private(set) var writer: LogWriter?
    var space: SimSpace

    /// A batch has begun and accepts writes until `iterationEnd`.
    private var isBatchOpen = false
    /// The end of the event loop iteration that began the batch.
    private var iterationEnd: Int64 = 0
    /// The file operations of the log write in progress. They take effect when it completes.
    private(set) var logOperations: [FileOperation] = []
    /// The end of the log after these operations.
    private(set) var logEnd: LogPosition?
    /// The ends of the last two writes that the disk has synced, oldest first.
    private(set) var syncedEnds: (previous: LogPosition?, last: LogPosition?)
    /// The first bytes of the newest batch that has writes of the node.
    private(set) var lastBatch: (file: String, bytes: [UInt8])?
    /// The token of the newest write in progress.
    private(set) var logToken: UInt64 = 0
    private var isLogBusy = false
    /// Writes that wait for the next batch.
    private var queued: [LogWrite] = []
    /// The token of the newest of them.
    private var queuedToken: UInt64 = 0
    /// The highest index through which the node has asked to delete its log.
    private(set) var compactedThrough = LogIndex.zero
    /// The directory was closed cleanly, so recovery detects damage to any byte of the log.
    private(set) var isClosed = false

    /// The file operations of the background job in progress.
    private(set) var backgroundOperations: [FileOperation] = []
    private(set) var isBackgroundBusy = false
    /// Background jobs, in order. The first one is in progress if `isBackgroundBusy`.
    private(set) var backgroundJobs: [StorageJob] = []

    /// Reads in progress. They complete together, and then wait in `completed`.
    private(set) var reads: [StorageCompletion] = []
    /// What the process has yet to take from its storage thread, oldest first.
    private(set) var completed: [StorageCompletion] = []

    /// The longest event loop iteration in which writes accumulate, in nanoseconds.
    private static var maxIteration: Int64 { 200_000 }

    /// The storage of a new process, or of none if there is no writer.
    init(host: Int, writer: LogWriter?, space: SimSpace) {
        self.host = host
        self.writer = writer
        self.space = space
        self.space.forgetProcess()
    }

    /// True while a write is not synced.
    var isWriting: Bool {
        !logOperations.isEmpty || !backgroundOperations.isEmpty || !queued.isEmpty
    }

    /// True while a snapshot is being written.
    var isSavingSnapshot: Bool { isBackgroundBusy && backgroundJobs.first?.kind != .removal }

    // MARK: Planning

    /// Nil while the node is down.
    mutating func plan(_ request: StorageRequest) -> [StorageWork]? {
        guard let work = writer?.plan(request) else { return nil }
        if case .compact(let index, _) = request { compactedThrough = max(compactedThrough, index) }
        return work
    }

    mutating func plan(saving snapshot: Snapshot, _ token: PersistToken) -> [StorageWork] {
        writer?.plan(saving: snapshot, token) ?? []
    }

    /// Keeps the files that a backup needs; nil while the node is down.
    mutating func pin(snapshot: LogIndex?, through applied: LogIndex) -> BackupPin? {
        writer?.pin(snapshot: snapshot, through: applied)
    }

    mutating func release(_ pin: BackupPin) -> [StorageWork] { writer?.release(pin) ?? [] }

    /// The blocks of a write that the packs already have; nil if there are none.
    func rewrittenBlocks(of request: StorageRequest) -> (names: [BlockName], index: LogIndex)? {
        guard case .blocks(.write(let written, let index, _)) = request else { return nil }
        let names = written.map(\.name).filter { writer?.files.packs.contains($0) == true }
        return names.isEmpty ? nil : (names, index)
    }

    // MARK: Writing

    /// Performs the write that this event completes, as far as there is space; true if that is all.
    mutating func write(
        for event: ScheduledKind, in environment: inout Environment, _ costs: inout CostMeter?
    ) -> Bool {
        if event == .logWritten {
            logOperations = space.write(logOperations, for: event, in: &environment, &costs)
        } else {
            backgroundOperations = space.write(
                backgroundOperations, for: event, in: &environment, &costs)
        }
        return space.blockedWrite == nil
    }

    // MARK: The log

    /// Fills less than in production, so that short runs often reach the end of the fill.
    mutating func fillAhead(bytes: Int) { writer?.fillAhead(bytes: min(bytes, 16 << 10)) }

    /// Queues a log write. One batch is written and synced at a time, while later writes
    /// accumulate.
    ///
    /// A batch holds the writes of one iteration of the node's event loop. It accepts writes until
    /// the iteration ends, and none of them reaches the disk before that.
    mutating func append(
        _ write: LogWrite, _ token: PersistToken, in environment: inout Environment
    ) {
        closeBatch(ifIterationEndsBefore: environment.now)
        queued.append(write)
        queuedToken = token.sequence
        beginLogWrite(in: &environment)
    }

    /// Begins the next batch, if writes are queued and none is in progress.
    mutating func beginLogWrite(in environment: inout Environment) {
        guard !isLogBusy, !queued.isEmpty else { return }
        let now = environment.now
        let delay = environment.diskDelay(host)
        isLogBusy = true
        isBatchOpen = true
        // The low bits of the delay serve as another random number.
        switch delay & 3 {
        case 0: iterationEnd = now - 1
        case 1: iterationEnd = now
        default: iterationEnd = now + min(delay / 4, Self.maxIteration)
        }
        environment.push(
            .logWritten, at: now + delay, host: host, epoch: environment.hosts[host].processEpoch)
    }

    /// Turns the queued writes into one batch if its loop iteration is over, unless the node is down.
    /// Its file operations are then in progress.
    ///
    /// Changes the writer in place: a copy of it would copy all of its data with each batch.
    mutating func closeBatch(ifIterationEndsBefore time: Int64 = .max) {
        guard isBatchOpen, iterationEnd < time, !queued.isEmpty else { return }
        if case .none = writer { return }
        isBatchOpen = false
        logOperations = writer!.append(queued)
        lastBatch = logOperations.lazy.compactMap(\.written).first ?? lastBatch
        logOperations += writer!.syncOperations
        queued.removeAll(keepingCapacity: true)
        logToken = queuedToken
        logEnd = writer!.end
    }

    /// Continues after a batch whose operations are all performed.
    mutating func endLogWrite(in environment: inout Environment) {
        recordSync()
        isLogBusy = false
        beginBackgroundJob(in: &environment)
    }

    private mutating func recordSync() {
        let last = syncedEnds.last
        guard let end = logEnd, end != last else { return }
        writer?.synced(through: end)
        syncedEnds = (last, end)
    }

    // MARK: Background jobs

    /// Jobs run one at a time, concurrently with log writes, so a crash may leave any of the files
    /// that they remove.
    mutating func enqueue(_ job: StorageJob, in environment: inout Environment) {
        backgroundJobs.append(job)
        beginBackgroundJob(in: &environment)
    }

    mutating func beginBackgroundJob(in environment: inout Environment) {
        guard !isBackgroundBusy, let job = backgroundJobs.first else { return }
        // The log write in progress may replace a file that this job removes, so it must complete
        // first. Later writes need not.
        if job.kind == .removal, !logOperations.isEmpty { return }
        isBackgroundBusy = true
        backgroundOperations = Array(job)
        var delay = environment.diskDelay(host)
        if case .saved(let snapshot, _) = job.completion, snapshot.stored == nil {
            delay += Int64(snapshot.size) * 2
        }
        environment.push(
            .snapshotWritten, at: environment.now + delay, host: host,
            epoch: environment.hosts[host].processEpoch)
    }

    /// Removes a job whose operations are all performed. Returns it, and the work that follows.
    mutating func endBackgroundJob() -> (job: StorageJob, work: [StorageWork]) {
        isBackgroundBusy = false
        let job = backgroundJobs.removeFirst()
        return (job, writer?.finished(job.completion) ?? [])
    }

    // MARK: Reads and completions

    /// Reports a read after the disk's delay.
    mutating func delay(_ completion: StorageCompletion, in environment: inout Environment) {
        reads.append(completion)
        guard reads.count == 1 else { return }
        let time = environment.now + environment.diskDelay(host)
        environment.push(
            .filesRead, at: time, host: host, epoch: environment.hosts[host].processEpoch)
    }

    /// Reports a result that needs no disk.
    mutating func deliver(_ result: StorageResult, in environment: inout Environment) {
        completed.append(.result(result))
        environment.push(.storageResult, host: host, epoch: environment.hosts[host].processEpoch)
    }

    /// Completes all reads in progress together, so that a message that one of them causes cannot
    /// overtake the others. Returns their number.
    mutating func completeReads() -> Int {
        let done = exchange(&reads, with: [])
        completed += done
        return done.count
    }

    mutating func takeCompletion() -> StorageCompletion? {
        completed.isEmpty ? nil : completed.removeFirst()
    }

    /// Performs a read of blocks, and returns the work that follows.
    mutating func finish(_ read: BlockRead, on disk: Disk) -> [StorageWork] {
        let content = read.perform(on: DiskFiles(disk: disk, hasCache: true))
        return writer?.finished(content) ?? []
    }

    // MARK: Closing

    /// Begins to close the directory: the log write in progress completes, and all queued writes
    /// form the next batch. Returns false if the disk is full.
    mutating func beginClosing(in environment: inout Environment, _ costs: inout CostMeter?) -> Bool
    {
        closeBatch()
        guard flushLog(in: &environment, &costs) else { return false }
        isBatchOpen = true
        closeBatch()
        return true
    }

    /// Completes the log write in progress at once; false if the disk is full.
    mutating func flushLog(in environment: inout Environment, _ costs: inout CostMeter?) -> Bool {
        let operations = exchange(&logOperations, with: [])
        guard space.write(operations, in: &environment, &costs).isEmpty else { return false }
        recordSync()
        return true
    }

    /// Performs the operations of the job in progress at once; false if the disk is full.
    mutating func flushBackgroundJob(in environment: inout Environment, _ costs: inout CostMeter?)
        -> Bool
    {
        let operations = exchange(&backgroundOperations, with: [])
        return space.write(operations, in: &environment, &costs).isEmpty
    }

    /// Seals the log, once all other writes are complete; false if the disk is full.
    mutating func seal(in environment: inout Environment, _ costs: inout CostMeter?) -> Bool {
        if let seal = writer?.seal(), !seal.isEmpty, let writer {
            logOperations = seal + writer.syncOperations
            logEnd = writer.end
            guard flushLog(in: &environment, &costs) else { return false }
        }
        isClosed = true
        return true
    }

    // MARK: Faults

    /// The file operations of the log and of the background job that a crash interrupts.
    mutating func writesInProgress(_ loss: Loss, on disk: Disk, at now: Int64) -> [[FileOperation]]
    {
        // Only a write in progress can be torn.
        closeBatch(ifIterationEndsBefore: loss == .torn ? .max : now)
        return [logOperations, backgroundOperations].map { Array($0.prefix(while: disk.hasSpace)) }
    }

    /// Recovery must detect damage before this position. That covers all writes but the last, even if
    /// the writer claims less.
    func guardedEnd(of writer: LogWriter) -> LogPosition {
        max(writer.guarded, syncedEnds.previous ?? writer.guarded)
    }

    /// The length to which the log write in progress truncates a segment, if it does.
    func pendingLength(of file: String) -> Int? {
        for case .truncate(file, let length) in logOperations { return length }
        return nil
    }

    /// A part of the log write in progress does not arrive. It leaves the fill, or appends zeros.
    mutating func loseOperation(at position: Int) {
        switch logOperations[position] {
        case .append(let name, let bytes):
            logOperations[position] = .append(name, [UInt8](repeating: 0, count: bytes.count))
        case .write(let name, let offset, let bytes):
            let fill = writer!.fillPattern.bytes(in: offset..<offset + bytes.count)
            logOperations[position] = .write(name, at: offset, fill)
        default: preconditionFailure("only an append or a write can be lost")
        }
    }
}
