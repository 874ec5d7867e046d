import ParleyKernel
import CUV
import Glibc

// Work outside the loop's thread: starting a thread, awaiting a slow call, and sharing state.

private final class ThreadBody {
    let name: String
    let run: () -> Void

    init(_ name: String, _ run: @escaping () -> Void) {
        self.name = name
        self.run = run
    }
}

/// Starts a thread with asynchronous signals blocked, because the loop handles them. `top -H` shows its
/// name.
///
/// `run` is retained until the thread ends.
public func startThread(_ name: String, _ run: @escaping () -> Void) -> pthread_t {
    var thread = pthread_t()
    let status = createThread(&thread, name, run)
    precondition(status == 0, "the thread \(name) cannot be started: \(errnoMessage(status))")
    return thread
}

/// Like `startThread`, but returns 0 or an error number instead of trapping.
private func createThread(
    _ thread: inout pthread_t, _ name: String, _ run: @escaping () -> Void
) -> Int32 {
    let body = Unmanaged.passRetained(ThreadBody(name, run))
    let status = pthread_create(
        &thread, nil,
        { context in
            let body = Unmanaged<ThreadBody>.fromOpaque(context!).takeRetainedValue()
            var all = sigset_t()
            sigfillset(&all)
            // A fault whose signal is blocked would end the process without running its handler.
            for fault in [SIGILL, SIGTRAP, SIGSEGV, SIGBUS, SIGFPE] { sigdelset(&all, fault) }
            pthread_sigmask(SIG_BLOCK, &all, nil)
            let file = open("/proc/thread-self/comm", O_WRONLY | O_CLOEXEC)
            _ = write(file, body.name, body.name.utf8.count)
            close(file)
            body.run()
            return nil
        }, body.toOpaque())
    if status != 0 { body.release() }
    return status
}

/// Runs a slow call on its own thread. If no thread can be started, `init` runs the call
/// synchronously.
public final class BackgroundCall<Result>: @unchecked Sendable {
    // Guarded by the monitor.
    private var returned: Result?
    private let monitor = Monitor()

    /// Starts the call. The thread name is limited to 15 bytes.
    public init(_ name: String, _ call: @escaping () -> Result) {
        var thread = pthread_t()
        if createThread(&thread, name, { self.end(call()) }) == 0 {
            pthread_detach(thread)
        } else {
            end(call())
        }
    }

    private func end(_ result: Result) {
        monitor.locked {
            returned = result
            monitor.signal()
        }
    }

    /// The call's result; nil while it is running.
    public var result: Result? { monitor.locked { returned } }

    /// Waits until the call returns.
    public func wait() {
        monitor.locked { while returned == nil { monitor.wait() } }
    }
}

/// A mutex with a condition variable, for state that two threads share.
package final class Monitor: @unchecked Sendable {
    private let mutex = UnsafeMutablePointer<pthread_mutex_t>.allocate(capacity: 1)
    private let condition = UnsafeMutablePointer<pthread_cond_t>.allocate(capacity: 1)

    package init() {
        pthread_mutex_init(mutex, nil)
        var attributes = pthread_condattr_t()
        pthread_condattr_init(&attributes)
        pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC)
        pthread_cond_init(condition, &attributes)
        pthread_condattr_destroy(&attributes)
    }

    deinit {
        pthread_mutex_destroy(mutex)
        pthread_cond_destroy(condition)
        mutex.deallocate()
        condition.deallocate()
    }

    /// Calls `body` with the mutex held.
    public func locked<Result>(_ body: () -> Result) -> Result {
        pthread_mutex_lock(mutex)
        defer { pthread_mutex_unlock(mutex) }
        return body()
    }

    /// Releases the mutex and waits for `signal`. Call it inside `locked`.
    package func wait() { pthread_cond_wait(condition, mutex) }

    /// The clock of `wait(until:)`.
    package static var now: Instant { readClock(CLOCK_MONOTONIC) }

    /// Like `wait`, but returns at the deadline at the latest.
    package func wait(until deadline: Instant) {
        let (seconds, rest) = deadline.nanoseconds.quotientAndRemainder(dividingBy: 1_000_000_000)
        var time = timespec(tv_sec: Int(seconds), tv_nsec: Int(rest))
        pthread_cond_timedwait(condition, mutex, &time)
    }

    /// Wakes one waiting thread.
    package func signal() { pthread_cond_signal(condition) }
}
