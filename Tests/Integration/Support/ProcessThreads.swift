import Foundation
import Synchronization
import Testing

/// A fixed number of threads that run jobs until the process exits.
///
/// The newest job runs first. A test consists of nested tasks, so in order of submission all tests
/// would be reported as started before the first one runs, and as finished only after the last.
final class ThreadPool: TaskExecutor {
    private let jobs = Mutex<[@Sendable () -> Void]>([])
    private let jobCount = DispatchSemaphore(value: 0)

    init(threads: Int) {
        for _ in 0..<threads {
            Thread.detachNewThread { [self] in
                while true {
                    jobCount.wait()
                    let job = jobs.withLock { $0.removeLast() }
                    job()
                }
            }
        }
    }

    func submit(_ job: @escaping @Sendable () -> Void) {
        jobs.withLock { $0.append(job) }
        jobCount.signal()
    }

    /// Runs `body` on one of the threads, and blocks until it returns.
    func run<Value: Sendable>(_ body: @escaping @Sendable () throws -> Value) throws -> Value {
        nonisolated(unsafe) var result: Result<Value, any Error>?
        let done = DispatchSemaphore(value: 0)
        submit {
            result = Result { try body() }
            done.signal()
        }
        done.wait()
        return try result!.get()
    }

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        submit { job.runSynchronously(on: self.asUnownedTaskExecutor()) }
    }
}

/// Runs the tests of a suite on dedicated threads, as many at a time as `TEST_JOBS` says.
///
/// Tests that block would otherwise occupy Swift's cooperative pool, which has one thread per core,
/// and leave the cores idle. The limit keeps the nodes of different tests from starving each other.
struct DedicatedThreads: SuiteTrait, TestScoping {
    private static let pool: ThreadPool = {
        raiseDescriptorLimit()
        let process = ProcessInfo.processInfo
        let jobs = process.environment["TEST_JOBS"].flatMap { Int($0) }
        return ThreadPool(threads: max(1, jobs ?? min(max(process.activeProcessorCount, 2), 8)))
    }()

    /// Some tests open hundreds of sockets, and together they can exceed the usual limit of 1,024.
    private static func raiseDescriptorLimit() {
        let resource = __rlimit_resource_t(RLIMIT_NOFILE.rawValue)
        var limit = rlimit()
        guard getrlimit(resource, &limit) == 0 else { return }
        limit.rlim_cur = min(max(limit.rlim_cur, 16_384), limit.rlim_max)
        setrlimit(resource, &limit)
    }

    func provideScope(
        for test: Test, testCase: Test.Case?, performing function: @Sendable () async throws -> Void
    ) async throws {
        try await withTaskExecutorPreference(Self.pool) { try await function() }
    }
}
