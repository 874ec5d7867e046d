import Glibc

/// What the storage thread has done since the last report. A list is a list of file operations.
package struct StorageReport {
    /// Completed lists of the log.
    package var logLists = 0
    /// Completed lists that do not belong to the log.
    package var otherLists = 0
    /// The failure that ended all work, if there was one.
    package var failure: StorageFailure?
    /// Syncs so far.
    package var syncs: UInt64 = 0
    /// Bytes written so far.
    package var bytesWritten: UInt64 = 0
    /// How long the last log list took.
    package var lastLogList = Interval.zero
}

/// The thread that writes and syncs, so that the loop never waits for a disk.
///
/// ## Overview
/// There are two queues, each first in, first out: lists of the log, and all others (snapshots,
/// removals). A list of the log runs before the next *step* of another list, so that a snapshot of many
/// megabytes does not delay the log. The two never touch the same file. Anything that depends on a
/// durable snapshot is requested only after its completion.
///
/// ## Function
/// After a failure the thread does no more work. `stop` returns when both queues are empty.
package final class StorageThread: @unchecked Sendable {
    // All variables but `executor` are guarded by the monitor. The executor belongs to the thread
    // from `start` to `stop`, and to the caller before and after.

    /// A long file is synced whenever this many bytes were written. Otherwise a log sync in between would
    /// wait for all of the file, because both share the file system's journal.
    private static let partLength = 1 << 20

    private let executor: FileExecutor
    private let monitor = Monitor()
    private var thread = pthread_t()
    private var log: [[FileOperation]] = []
    private var other: [any OtherSteps] = []
    /// The remaining steps of the current list that does not belong to the log. Used only on the thread.
    private var steps: (any OtherSteps)?
    private var unsynced = 0
    private var report = StorageReport()
    private var isStopping = false
    private var waker: Waker?

    /// A list that does not belong to the log. Each step is made just before it is performed.
    package typealias OtherSteps = IteratorProtocol<FileOperation> & Sendable

    package init(executor: FileExecutor) { self.executor = executor }

    /// Starts the thread; `waker` is called when there is something to report.
    package func start(waker: Waker) {
        self.waker = waker
        executor.freesLater = true
        thread = startThread("storage") { self.run() }
    }

    /// Queues a list of the log.
    package func performLog(_ operations: [FileOperation]) {
        monitor.locked { log.append(operations) }
        monitor.signal()
    }

    /// Queues another list.
    package func perform(_ steps: any OtherSteps) {
        monitor.locked { other.append(steps) }
        monitor.signal()
    }

    /// The report since the last call. This resets the counts of lists.
    package func takeReport() -> StorageReport {
        monitor.locked {
            let taken = report
            report.logLists = 0
            report.otherLists = 0
            return taken
        }
    }

    /// Lets the thread finish both queues and waits for its end.
    package func stop() {
        monitor.locked { isStopping = true }
        monitor.signal()
        pthread_join(thread, nil)
    }

    // MARK: - On the thread

    private func run() {
        while let work = monitor.locked({ nextWork() }) { work() }
    }

    /// Waits for the next piece of work; nil when the thread should end.
    private func nextWork() -> (() -> Void)? {
        while true {
            if report.failure != nil {
                log = []
                other = []
                steps = nil
            }
            if !log.isEmpty {
                let operations = log.removeFirst()
                return { self.performLogList(operations) }
            }
            if steps != nil { return { self.performStep() } }
            // Between lists all deletions are durable, because a list that deletes files ends with a sync.
            if executor.hasSpaceToFree, !isStopping { return { self.executor.freeSpace() } }
            if !other.isEmpty {
                steps = other.removeFirst()
            } else if isStopping {
                return nil
            } else {
                monitor.wait()
            }
        }
    }

    private func performLogList(_ operations: [FileOperation]) {
        var start = timespec()
        clock_gettime(CLOCK_MONOTONIC, &start)
        let failure = attempt { () throws(StorageFailure) in
            try executor.perform(operations)
        }
        var end = timespec()
        clock_gettime(CLOCK_MONOTONIC, &end)
        let seconds = Int64(end.tv_sec - start.tv_sec)
        let took = seconds * 1_000_000_000 + Int64(end.tv_nsec - start.tv_nsec)
        note(failure) {
            $0.logLists += 1
            $0.lastLogList = Interval(nanoseconds: took)
        }
    }

    /// Performs the next step of the current list that does not belong to the log, or reports that the list is done.
    private func performStep() {
        guard let operation = steps?.next() else {
            steps = nil
            note(nil) { $0.otherLists += 1 }
            return
        }
        let failure = attempt { () throws(StorageFailure) in
            try executor.perform(operation)
            switch operation {
            case .append(let name, let bytes):
                unsynced += bytes.count
                if unsynced >= Self.partLength {
                    unsynced = 0
                    try executor.perform(.sync(name))
                }
            case .sync:
                unsynced = 0
            case .create, .overwrite, .truncate, .rename, .delete, .syncDirectory:
                break
            }
        }
        if let failure { note(failure) { _ in } }
    }

    private func attempt(_ body: () throws(StorageFailure) -> Void) -> StorageFailure? {
        do {
            try body()
            return nil
        } catch {
            return error
        }
    }

    private func note(_ failure: StorageFailure?, _ success: (inout StorageReport) -> Void) {
        monitor.locked {
            report.syncs = executor.syncs
            report.bytesWritten = executor.bytesWritten
            if let failure { report.failure = failure } else { success(&report) }
        }
        waker?.wake()
    }
}
