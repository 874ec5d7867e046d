import Foundation
import Synchronization

/// The single thread that runs all sockets, timers and leases of the library.
///
/// Swift's cooperative pool has one thread per core, and `Task.sleep` needs one of them to wake up.
/// A few busy tasks in the program would stall all renewals there. The library therefore has its
/// own timers, and starts its tasks with `spawn`.
@globalActor
actor Loop {
    static let shared = Loop()
    static let thread = LoopThread()

    nonisolated var unownedExecutor: UnownedSerialExecutor { Self.thread.asUnownedSerialExecutor() }
}

/// Starts a task that never needs Swift's pool. A plain task of this actor would pass through the
/// pool each time it is resumed.
@discardableResult
func spawn<Value: Sendable>(
    _ work: @escaping @Loop () async throws -> Value
) -> Task<Value, any Error> {
    Task(executorPreference: SpawnExecutor.shared) { try await work() }
}

private final class SpawnExecutor: TaskExecutor {
    static let shared = SpawnExecutor()

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        let loop = Loop.thread.asUnownedSerialExecutor()
        Loop.thread.post {
            job.runSynchronously(isolatedTo: loop, taskExecutor: self.asUnownedTaskExecutor())
        }
    }
}

private let origin = ContinuousClock.now

/// Seconds on a monotonic clock that keeps running while the machine sleeps.
func now() -> Double { origin.duration(to: .now) / .seconds(1) }

/// A suspended task. Only the loop's thread touches it.
final class Sleeper: @unchecked Sendable {
    let deadline: Double
    let socket: pollfd?
    var continuation: CheckedContinuation<Void, Never>?

    init(deadline: Double, socket: pollfd?) {
        self.deadline = deadline
        self.socket = socket
    }

    func wake() {
        continuation?.resume()
        continuation = nil
    }
}

/// A nonblocking pipe with which a thread or signal handler wakes another thread.
struct WakeupPipe {
    let reader: Int32
    let writer: Int32

    init() {
        var ends: [Int32] = [0, 0]
        guard pipe(&ends) == 0 else { fatalError("no pipe: \(String(cString: strerror(errno)))") }
        for end in ends {
            _ = fcntl(end, F_SETFL, O_NONBLOCK)
            _ = fcntl(end, F_SETFD, FD_CLOEXEC)
        }
        reader = ends[0]
        writer = ends[1]
    }

    var readable: pollfd { pollfd(fd: reader, events: Int16(POLLIN), revents: 0) }

    func wake() { _ = write(writer, "!", 1) }

    /// Returns the bytes written since the last call.
    func drain() -> ArraySlice<UInt8> {
        var bytes = [UInt8](repeating: 0, count: 256)
        let count = read(reader, &bytes, bytes.count)
        return bytes.prefix(max(0, count))
    }
}

/// Runs the jobs of `Loop`, and wakes sleepers when their socket is ready or their deadline passes.
final class LoopThread: SerialExecutor, @unchecked Sendable {
    private let jobs = Mutex<[@Sendable () -> Void]>([])
    private let wakeup = WakeupPipe()
    // Only the loop's thread touches the remaining fields.
    /// Sleepers that are checked in every iteration: they have a socket, or were already due.
    private var watchers: [Sleeper] = []
    /// All other sleepers. There may be thousands, so they are only scanned when one may be due, or
    /// when their number has doubled.
    private var timers: [Sleeper] = []
    private var nextTimer = Double.infinity
    private var pruneThreshold = 64

    init() { Thread.detachNewThread { self.run() } }

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        post { job.runSynchronously(on: self.asUnownedSerialExecutor()) }
    }

    func post(_ job: @escaping @Sendable () -> Void) {
        let isFirst = jobs.withLock {
            $0.append(job)
            return $0.count == 1
        }
        if isFirst { wakeup.wake() }
    }

    /// Must be called on the loop's thread.
    func add(_ sleeper: Sleeper) {
        guard sleeper.socket == nil, sleeper.deadline > now() else {
            return watchers.append(sleeper)
        }
        timers.append(sleeper)
        nextTimer = min(nextTimer, sleeper.deadline)
    }

    private func run() {
        // Older versions of libcurl write TLS records without MSG_NOSIGNAL.
        var signals = sigset_t()
        sigemptyset(&signals)
        sigaddset(&signals, SIGPIPE)
        pthread_sigmask(SIG_BLOCK, &signals, nil)
        while true {
            wakeSleepers()
            _ = wakeup.drain()
            for job in jobs.withLock({ exchange(&$0, with: []) }) { job() }
        }
    }

    private func wakeSleepers() {
        watchers.removeAll { $0.continuation == nil }
        let polled = watchers.filter { $0.socket != nil }
        var sockets = polled.compactMap(\.socket) + [wakeup.readable]
        let next = watchers.reduce(nextTimer) { min($0, $1.deadline) }
        // The timeout of `poll` pauses while the machine sleeps, so check the clock every second.
        let milliseconds = (min(1, max(0, next - now())) * 1000).rounded(.up)
        poll(&sockets, nfds_t(sockets.count), next == .infinity ? -1 : Int32(milliseconds))
        for (sleeper, socket) in zip(polled, sockets) where socket.revents != 0 { sleeper.wake() }
        let time = now()
        for sleeper in watchers where sleeper.deadline <= time { sleeper.wake() }
        guard nextTimer <= time || timers.count > pruneThreshold else { return }
        for sleeper in timers where sleeper.deadline <= time { sleeper.wake() }
        timers.removeAll { $0.continuation == nil }
        nextTimer = timers.reduce(.infinity) { min($0, $1.deadline) }
        pruneThreshold = 64 + 2 * timers.count
    }
}
