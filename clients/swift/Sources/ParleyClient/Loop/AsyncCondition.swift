import Foundation

/// A condition variable for the loop's tasks. All waits throw when their task is cancelled.
@Loop
final class AsyncCondition {
    private var sleepers: [ObjectIdentifier: Sleeper] = [:]

    nonisolated init() {}

    func notify() {
        for sleeper in sleepers.values { sleeper.wake() }
    }

    /// Returns after `notify`, at the deadline, or when the socket is ready.
    ///
    /// Other tasks may run at every `await`, including the one that calls this. To avoid a lost
    /// wakeup, a caller that waits for `notify` passes its condition as `unless`.
    func sleep(
        until deadline: Double, orFor socket: pollfd? = nil, unless: () -> Bool = { false }
    ) async throws {
        let sleeper = Sleeper(deadline: deadline, socket: socket)
        await withTaskCancellationHandler {
            await withCheckedContinuation {
                guard !Task.isCancelled, !unless() else { return $0.resume() }
                sleeper.continuation = $0
                sleepers[ObjectIdentifier(sleeper)] = sleeper
                Loop.thread.add(sleeper)
            }
        } onCancel: {
            Loop.thread.post { sleeper.wake() }
        }
        sleepers[ObjectIdentifier(sleeper)] = nil
        try Task.checkCancellation()
    }

    /// Returns false if the deadline passes before the condition is true.
    @discardableResult
    func wait(until deadline: Double = .infinity, for condition: () -> Bool) async throws -> Bool {
        while !condition() {
            try Task.checkCancellation()
            guard now() < deadline else { return false }
            try await sleep(until: deadline, unless: condition)
        }
        return true
    }
}

/// A counting semaphore. Waiters are served in FIFO order.
@Loop
final class AsyncSemaphore {
    private var free: Int
    private var waiters: [AsyncCondition] = []

    nonisolated init(permits: Int) { free = permits }

    /// Returns false if the deadline passes first. After true, the caller must call `release`.
    func acquire(until deadline: Double) async throws -> Bool {
        let waiter = AsyncCondition()
        waiters.append(waiter)
        defer {
            if let index = waiters.firstIndex(where: { $0 === waiter }) {
                waiters.remove(at: index)
            }
            if free > 0 { waiters.first?.notify() }
        }
        guard try await waiter.wait(until: deadline, for: { free > 0 && waiters.first === waiter })
        else {
            return false
        }
        free -= 1
        return true
    }

    func release() {
        free += 1
        waiters.first?.notify()
    }
}
