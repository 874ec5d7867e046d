import Glibc
import LiveLoop
import Protocols

/// Records the inputs of one node, so that `parley-sim replay --recording` can reproduce its run.
///
/// ## Overview
///     step ──► block in memory ──(some milliseconds)──► queue ──► thread ──► files
///
/// An event is recorded before its step. Every 20 ms, at the end of a loop iteration, a check of
/// the node's state is added to the block, and the block goes to the writer thread.
///
/// ## Function
/// Recording must not disturb the node. If the disk is too slow or fails, the recording stops with
/// a log line; the loop never waits for it. If the process traps, the block in memory is still
/// written, and its last event is the one that caused the trap.
final class Recorder {
    /// How long events accumulate in a block. `kill -9` may lose that much.
    private static let flushInterval = Interval.milliseconds(20)
    /// How often the whole state is checked, if it is small.
    private static let fullCheckInterval = Interval.seconds(5)

    private let log: Log
    private let thread: RecorderThread
    private var writer: RecordingWriter
    private var flushedAt: Instant
    private var fullCheckAt: Instant
    private var isStopped = false

    /// Starts recording a node created at `now`. Returns `nil` if recording is off, or after
    /// logging why it cannot start.
    static func begin(
        _ settings: NodeSettings, log: Log, _ node: Node, _ durable: DurableState,
        storage: Storage? = nil, now: Instant
    ) -> Recorder? {
        guard let directory = settings.recordDirectory else { return nil }
        let files: RecordingFiles
        do throws(SettingError) {
            files = try RecordingFiles(
                directory: directory, node: settings.node,
                id: Recording.id(of: node.configuration), limit: settings.recordLimit)
        } catch {
            log.warning("not recording: \(error)")
            return nil
        }
        let recorder = Recorder(log, files, now)
        let path = files.path
        // Write the initial state on this thread, because it may exceed the writer thread's queue
        // limit.
        var outcome = RecordingFiles.Outcome.written
        func emit(_ block: [UInt8]) {
            if outcome == .written { outcome = files.seal(block) }
        }
        recorder.writer.writeStart(node.configuration, durable, emit: emit)
        recorder.writer.writeStarted(node)
        storage?.readBlocks { block in
            recorder.writer.write(block)
            if recorder.writer.isBlockFull { emit(recorder.writer.takeBlock()) }
            return outcome == .written
        }
        emit(recorder.writer.takeBlock())
        recorder.stopUnlessWritten(outcome)
        guard !recorder.isStopped else { return nil }
        recorder.thread.start()
        CrashReporter.onTrap = recorder.flushFromTrap
        log.info(
            "recording",
            [
                "file": .text(path), "bytes": .int(files.bytes),
                "limit": .int(settings.recordLimit),
            ]
        )
        return recorder
    }

    private init(_ log: Log, _ files: RecordingFiles, _ now: Instant) {
        self.log = log
        thread = RecorderThread(files)
        writer = RecordingWriter(startingAt: now)
        flushedAt = now
        fullCheckAt = now
    }

    // MARK: Steps

    /// Records an event. Call it before its step, with the same time.
    func record(_ event: NodeEvent, at now: Instant) {
        if !isStopped { writer.write(event, at: now) }
    }

    /// Records the effects of the step. Returns true if `endBlock` is due.
    func stepped(_ effects: [NodeEffect]) -> Bool {
        guard !isStopped else { return false }
        writer.addEffects(effects)
        return writer.isCheckDue || writer.isBlockFull
    }

    /// Adds a check to the block, and hands the block to the thread if it is full.
    func endBlock(_ node: Node) {
        writer.check(node)
        if writer.isBlockFull { pushBlock() }
    }

    /// When `flush` is due.
    var deadline: Instant {
        !isStopped && writer.hasRecords ? flushedAt + Recorder.flushInterval : .distantFuture
    }

    /// Adds a check to the block and hands the block to the thread.
    func flush(_ node: Node, _ now: Instant) {
        if now - fullCheckAt >= Recorder.fullCheckInterval,
            node.contentBytes <= RecordingWriter.cheapCheckBytes
        {
            fullCheckAt = now
            writer.fullCheck(node)
        } else {
            writer.check(node)
        }
        flushedAt = now
        pushBlock()
    }

    private func pushBlock() { stopUnlessWritten(thread.push(writer.takeBlock())) }

    private func stopUnlessWritten(_ outcome: RecordingFiles.Outcome) {
        let reason: String
        switch outcome {
        case .written: return
        case .full: reason = "it is full; raise RECORD_LIMIT or restart the node"
        case .failed(let line): reason = line
        }
        isStopped = true
        log.warning("recording stopped: \(reason)", ["events": .int(writer.steps)])
    }

    /// Writes the last check and the end of the recording. Call it when the node stops.
    func close(_ node: Node) {
        CrashReporter.onTrap = nil
        if !isStopped {
            writer.fullCheck(node)
            writer.end(.stopped)
            _ = thread.push(writer.takeBlock())
            isStopped = true
        }
        thread.stop()
    }

    /// Writes the block that is in memory. Called when the loop's thread traps.
    private func flushFromTrap() {
        guard !isStopped, thread.waitUntilIdle() else { return }
        isStopped = true
        thread.appendNow(writer.takeBlock())
    }
}

/// The thread that writes blocks to files.
final class RecorderThread: @unchecked Sendable {
    // All variables but `files` are guarded by the monitor. `files` belongs to the thread from
    // `start` to `stop`, and to the caller before, after, and once `waitUntilIdle` has returned
    // true.

    /// The maximum number of queued bytes. Beyond it, the disk is considered too slow.
    private static let queueLimit = 32 << 20

    private let files: RecordingFiles
    private let monitor = Monitor()
    private var thread: pthread_t?
    private var queue: [[UInt8]] = []
    private var queuedBytes = 0
    private var isWriting = false
    private var isStopping = false
    private var outcome = RecordingFiles.Outcome.written

    init(_ files: RecordingFiles) { self.files = files }

    func start() { thread = startThread("recorder") { self.run() } }

    /// Queues a block that is not sealed yet, unless an earlier one could not be written.
    func push(_ block: [UInt8]) -> RecordingFiles.Outcome {
        defer { monitor.signal() }
        return monitor.locked {
            guard outcome == .written else { return outcome }
            guard queuedBytes + block.count <= Self.queueLimit else {
                return .failed("the disk is too slow")
            }
            queue.append(block)
            queuedBytes += block.count
            return .written
        }
    }

    /// Lets the thread write what is queued, then joins it.
    func stop() {
        monitor.locked { isStopping = true }
        monitor.signal()
        if let thread { pthread_join(thread, nil) }
        files.close()
    }

    /// Waits up to one second until nothing is queued or being written.
    func waitUntilIdle() -> Bool {
        for _ in 0..<200 {
            if monitor.locked({ queue.isEmpty && !isWriting }) { return true }
            usleep(5_000)
        }
        return false
    }

    /// Writes a block on the caller's thread. Used when the process traps.
    func appendNow(_ block: [UInt8]) { _ = files.seal(block) }

    // MARK: - On the thread

    private func run() {
        while let blocks = monitor.locked(nextBlocks) {
            var result = RecordingFiles.Outcome.written
            for block in blocks where result == .written { result = files.seal(block) }
            monitor.locked {
                isWriting = false
                outcome = result
            }
        }
    }

    private func nextBlocks() -> [[UInt8]]? {
        while true {
            if outcome != .written { queue = [] }
            if !queue.isEmpty {
                queuedBytes = 0
                isWriting = true
                return exchange(&queue, with: [])
            }
            if isStopping { return nil }
            monitor.wait()
        }
    }
}
