import LiveLoop

/// The only state that a host's thread shares with others: commands go in, and the reason why the
/// host ended comes out.
final class HostMailbox<M: HostMachine>: @unchecked Sendable {
    enum Command {
        case request(RequestID, M.Request, timeout: Interval, Reply)
        case cancel(RequestID)
        case inspect(@Sendable (Result<M, HostError>) -> Void)
        case stop
    }

    typealias Reply = CheckedContinuation<M.Response, any Error>
    /// Is resumed with the reason why the host ended, or with nil if it is canceled.
    private typealias Waiter = CheckedContinuation<HostError?, Never>

    // The monitor guards all variables.
    private let monitor = Monitor()
    private var commands: [Command] = []
    /// Nil once the host is stopping. It is used under the lock, so that it cannot outlive the loop.
    private var waker: Waker?
    private var lastNumber: UInt64 = 0
    private var waiters: [UInt64: Waiter] = [:]
    private var end: HostError?

    // MARK: Any thread

    func nextNumber() -> UInt64 {
        monitor.locked {
            lastNumber += 1
            return lastNumber
        }
    }

    /// Queues a command, or rejects it if the host has ended.
    func post(_ command: Command) {
        let error: (any Error)? = monitor.locked {
            // Checked under the lock, so that a `cancel` cannot overtake its request unnoticed.
            if case .request = command, Task.isCancelled { return CancellationError() }
            if let end { return end }
            commands.append(command)
            waker?.wake()
            return nil
        }
        if let error { Self.reject(command, error) }
    }

    /// Waits until the host has released everything, and returns why; nil if the wait is canceled.
    func waitForEnd(isCancellable: Bool) async -> HostError? {
        let number = nextNumber()
        return await withTaskCancellationHandler {
            await withCheckedContinuation { (waiter: Waiter) in
                let (isWaiting, end) = monitor.locked {
                    let isWaiting = self.end == nil && !(isCancellable && Task.isCancelled)
                    if isWaiting { waiters[number] = waiter }
                    return (isWaiting, self.end)
                }
                if !isWaiting { waiter.resume(returning: end) }
            }
        } onCancel: {
            guard isCancellable else { return }
            monitor.locked { waiters.removeValue(forKey: number) }?.resume(returning: nil)
        }
    }

    // MARK: The host's thread

    func setWaker(_ waker: Waker?) { monitor.locked { self.waker = waker } }

    func takeCommands() -> [Command] { monitor.locked { exchange(&commands, with: []) } }

    /// Rejects all queued and future commands, and resumes the waiters.
    func close(_ reason: HostError) {
        let waiting = monitor.locked {
            end = reason
            defer { waiters = [:] }
            return waiters.values
        }
        for command in takeCommands() { Self.reject(command, reason) }
        for waiter in waiting { waiter.resume(returning: reason) }
    }

    static func reject(_ command: Command, _ error: any Error) {
        switch command {
        case .request(_, _, _, let reply): reply.resume(throwing: error)
        case .inspect(let body): body(.failure(error as? HostError ?? .stopped))
        case .cancel, .stop: break
        }
    }
}
