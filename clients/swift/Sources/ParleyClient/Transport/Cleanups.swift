import Synchronization

/// Runs the work that gives back what a call has left behind, and makes `close` wait for it.
@Loop
final class Cleanups {
    private final class Call: Sendable {
        let isCanceled = Atomic(false)
    }

    /// The longest time for which a cleanup delays its caller or `close`. It goes on afterward.
    nonisolated static let maxDelay = 5.0

    private var calls: [ObjectIdentifier: Call] = [:]
    /// The number of cleanups that are younger than `maxDelay`.
    private var running = 0
    private let changed = AsyncCondition()

    nonisolated init() {}

    /// Runs a call that may need a cleanup. From the moment that it is canceled, `close` waits for
    /// it, so `task.cancel()` may be followed by `close` without awaiting the task.
    func protect<Value>(
        isolation: isolated (any Actor)? = #isolation, _ body: () async throws -> Value
    ) async throws -> Value {
        let call = Call()
        await add(call)
        defer { spawn { self.remove(call) } }
        return try await withTaskCancellationHandler {
            try await body()
        } onCancel: {
            call.isCanceled.store(true, ordering: .sequentiallyConsistent)
        }
    }

    /// Runs `work` in a task of its own. The returned task ends with it, or after `maxDelay`.
    @discardableResult
    func start(_ work: @escaping @Loop () async throws -> Void) -> Task<Void, any Error> {
        let done = AsyncCondition()
        var isDone = false
        running += 1
        spawn {
            // What cannot be given back is left to expire.
            try? await work()
            isDone = true
            done.notify()
        }
        return spawn { [self] in
            try await done.wait(until: now() + Self.maxDelay) { isDone }
            running -= 1
            changed.notify()
        }
    }

    /// Returns when nothing is left to give back, or after `maxDelay`. It ignores cancellation.
    func finish() async {
        guard !isIdle else { return }
        let waiting = spawn { [self] in
            try await changed.wait(until: now() + Self.maxDelay) { isIdle }
        }
        _ = await waiting.result
    }

    private var isIdle: Bool {
        running == 0
            && !calls.values.contains { $0.isCanceled.load(ordering: .sequentiallyConsistent) }
    }

    private func add(_ call: Call) { calls[ObjectIdentifier(call)] = call }

    private func remove(_ call: Call) {
        calls[ObjectIdentifier(call)] = nil
        changed.notify()
    }
}
