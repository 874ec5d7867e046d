import ParleyKernel
import ParleyLog
import Glibc

/// The storage thread's progress since the last report. A job is a sequence of file operations.
package struct StorageReport {
    /// The number of completed log jobs.
    package var logJobs = 0
    /// The number of completed background jobs.
    package var backgroundJobs = 0
    /// The results of the completed reads, oldest first.
    package var reads: [StoredRead.Content] = []
    /// The failure that stopped the thread's work, if any.
    package var failure: StorageFailure?
    /// Total since the directory was opened.
    package var syncs: UInt64 = 0
    /// Total since the directory was opened.
    package var bytesWritten: UInt64 = 0
    package var lastLogJobDuration = Interval.zero
}

/// The thread that writes and syncs, so that the loop never waits for a disk.
///
/// ## Overview
/// There are two FIFO queues: log jobs, and background jobs such as snapshots and deletions. A log
/// job runs before the next *operation* of a background job, so that a large snapshot does not
/// delay the log. The two never touch the same file. Anything that depends on a durable snapshot is
/// requested only after the snapshot has completed. Reads have a third queue, which comes between the
/// two. So a read always precedes a deletion that was requested later.
///
/// ## Function
/// After a failure the thread does no more work. `stop` returns when all queues are empty. With a
/// `SpaceManager`, a write on a full disk does not fail: all work waits until there is space.
///
/// The two hand-overs take a tenth of a lone commit, but the loop cannot submit the writes itself.
/// On ext4, `io_submit` waits even with `O_DIRECT` and `RWF_NOWAIT` while the file system is frozen
/// or its journal is stalled. The default profiles of Docker and containerd block io_uring.
package final class StorageThread: @unchecked Sendable {
    // All variables but `executor` are guarded by the monitor. The executor belongs to the thread
    // from `start` to `stop`, and to the caller before and after.

    /// A large file is synced each time this many bytes have been written. Otherwise a log sync in
    /// between would wait for the whole file, because both share the file system's journal.
    private static let syncIntervalBytes = 1 << 20

    private let executor: FileExecutor
    private let monitor = Monitor()
    private var thread = pthread_t()
    private var logQueue: [[FileOperation]] = []
    private var readQueue: [StoredRead] = []
    private var backgroundQueue: [any BackgroundJob] = []
    /// The remaining operations of the current background job. Used only on the storage thread.
    private var currentJob: (any BackgroundJob)?
    private var unsyncedBytes = 0
    private var report = StorageReport()
    private var isStopping = false
    private var waker: Waker?
    private let space: (any SpaceManager)?
    /// When the disk is measured next, and at which total of written bytes. Used only on the
    /// storage thread.
    private var measurement = (at: Instant.zero, written: UInt64(0))
    private static let measurementInterval = Interval.milliseconds(250)

    /// A background job. Each operation is produced lazily, just before it is performed.
    package typealias BackgroundJob = IteratorProtocol<FileOperation> & Sendable

    package init(executor: FileExecutor, space: (any SpaceManager)? = nil) {
        self.executor = executor
        self.space = space
    }

    /// Starts the thread; `waker` is called when there is something to report.
    ///
    /// - Parameter freesIncrementally: Whether large deleted files are truncated step by step. That
    ///   is safe only if every job that deletes a file also syncs the directory.
    package func start(waker: Waker, freesIncrementally: Bool = true) {
        self.waker = waker
        executor.freesIncrementally = freesIncrementally
        if space != nil { executor.makeSpace = { [unowned self] in waitForSpace($0) } }
        thread = startThread("storage") { self.run() }
    }

    /// Queues a log job.
    package func performLog(_ operations: [FileOperation]) {
        monitor.locked { logQueue.append(operations) }
        monitor.signal()
    }

    /// Queues a read.
    package func perform(_ read: StoredRead) {
        monitor.locked { readQueue.append(read) }
        monitor.signal()
    }

    /// Queues a background job.
    package func perform(_ job: any BackgroundJob) {
        monitor.locked { backgroundQueue.append(job) }
        monitor.signal()
    }

    /// Returns the report and resets its job counts.
    package func takeReport() -> StorageReport {
        monitor.locked {
            let taken = report
            report.logJobs = 0
            report.backgroundJobs = 0
            report.reads = []
            return taken
        }
    }

    /// Lets the thread finish all queues, then joins it.
    package func stop() {
        monitor.locked { isStopping = true }
        monitor.signal()
        pthread_join(thread, nil)
    }

    // MARK: - On the thread

    private enum Work {
        case measure(MeasurementReason)
        case log([FileOperation])
        indirect case read(StoredRead)
        case backgroundStep
        case freeSpace
    }

    private func run() {
        while let work = monitor.locked({ nextWork() }) {
            do throws(StorageFailure) {
                switch work {
                case .measure(let reason): measure(reason)
                case .log(let operations): try performLogJob(operations)
                case .read(let read): try performRead(read)
                case .backgroundStep: try performStep()
                case .freeSpace:
                    executor.freeSpace()
                    measure(.changed)
                }
            } catch { updateReport { $0.failure = error } }
        }
    }

    /// Waits for the next unit of work; nil when the thread should exit.
    private func nextWork() -> Work? {
        while true {
            if report.failure != nil {
                logQueue = []
                readQueue = []
                backgroundQueue = []
                currentJob = nil
            }
            if space != nil, !isStopping {
                if Monitor.now >= measurement.at { return .measure(.periodic) }
                if executor.bytesWritten >= measurement.written { return .measure(.changed) }
            }
            if !logQueue.isEmpty { return .log(logQueue.removeFirst()) }
            if !readQueue.isEmpty { return .read(readQueue.removeFirst()) }
            if currentJob != nil { return .backgroundStep }
            // Between jobs all deletions are durable, because a job that deletes files ends with a
            // sync.
            if executor.hasSpaceToFree, !isStopping { return .freeSpace }
            if !backgroundQueue.isEmpty {
                currentJob = backgroundQueue.removeFirst()
            } else if isStopping {
                return nil
            } else if space != nil {
                monitor.wait(until: measurement.at)
            } else {
                monitor.wait()
            }
        }
    }

    private func measure(_ reason: MeasurementReason) {
        guard let bytes = space?.measure(executor, reason) else { return }
        measurement.written = executor.bytesWritten + UInt64(max(bytes, 1))
        if reason != .changed { measurement.at = Monitor.now + Self.measurementInterval }
        waker?.wake()
    }

    /// Returns when a write should be retried; false if the thread is being stopped instead.
    private func waitForSpace(_ bytes: Int) -> Bool {
        if space?.release(bytes, executor) == true { return true }
        guard !monitor.locked({ isStopping }) else { return false }
        measure(.blocked)
        monitor.locked {
            while !isStopping, Monitor.now < measurement.at { monitor.wait(until: measurement.at) }
        }
        return true
    }

    private func performLogJob(_ operations: [FileOperation]) throws(StorageFailure) {
        let start = Monitor.now
        try executor.perform(operations)
        let elapsed = Monitor.now - start
        updateReport {
            $0.logJobs += 1
            $0.lastLogJobDuration = elapsed
        }
    }

    private func performRead(_ read: StoredRead) throws(StorageFailure) {
        do throws(RecoveryError) {
            let content = try read.perform(on: DirectoryReader(path: executor.path))
            updateReport { $0.reads.append(content) }
        } catch {
            throw StorageFailure(step: "a read (\(error))", directory: executor.path, code: EIO)
        }
    }

    /// Performs the next operation of the current background job, or reports that the job is done.
    private func performStep() throws(StorageFailure) {
        guard let operation = currentJob?.next() else {
            currentJob = nil
            updateReport { $0.backgroundJobs += 1 }
            return
        }
        try executor.perform(operation)
        switch operation {
        case .append(let name, let bytes):
            unsyncedBytes += bytes.count
            if unsyncedBytes >= Self.syncIntervalBytes {
                unsyncedBytes = 0
                try executor.perform(.sync(name))
            }
        case .sync:
            unsyncedBytes = 0
        case .syncDirectory:
            measurement.written = 0
        case .create, .write, .overwrite, .truncate, .punchHole, .rename, .delete:
            break
        }
    }

    private func updateReport(_ change: (inout StorageReport) -> Void) {
        monitor.locked {
            report.syncs = executor.syncs
            report.bytesWritten = executor.bytesWritten
            change(&report)
        }
        waker?.wake()
    }
}
