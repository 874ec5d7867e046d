import Dispatch

/// Runs the program's code outside the loop, while the loop waits for its result.
@Loop
final class ExternalTask<Value: Sendable> {
    private(set) var result: Result<Value, any Error>?
    private var task: Task<Void, Never>?

    /// Notifies `done` when there is a result. Without an executor, the work runs on Swift's pool.
    init(
        on executor: (any TaskExecutor)? = nil, notifying done: AsyncCondition,
        _ work: @escaping @Sendable () async throws -> Value
    ) {
        task = Task(executorPreference: executor) { await self.run(work, notifying: done) }
    }

    private func run(_ work: @Sendable () async throws -> Value, notifying done: AsyncCondition)
        async
    {
        do { result = .success(try await work()) } catch { result = .failure(error) }
        task = nil
        done.notify()
    }

    func cancel() { task?.cancel() }
}

/// Runs token functions. A renewal needs a token even when Swift's pool is busy, and a serial queue
/// gets its own thread.
final class TokenExecutor: TaskExecutor {
    private let queue = DispatchQueue(label: "parley.token")

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        queue.async { job.runSynchronously(on: self.asUnownedTaskExecutor()) }
    }
}
