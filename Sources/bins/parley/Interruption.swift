import Glibc
import LiveLoop
import ProgramKit
import Protocols
import Synchronization

/// Postpones SIGINT, SIGTERM and SIGHUP, so that a command can give back what its user never got.
///
/// The signal stays pending until `end`, and then ends the process as it would have. Meanwhile a
/// thread makes sure that no request keeps the user waiting:
///
/// | After the signal | |
/// |---|---|
/// | at once | a wait is ended |
/// | 2 s | the response to a request that began before the signal is given up |
/// | 5 s | the process ends, whatever it still holds |
final class Interruption: Sendable {
    /// Thrown in place of a request that would begin after the signal.
    struct Pending: Error {}

    private struct Request {
        let isWait: Bool
        /// After this much silence, the request is ended as a wait is.
        let timeout: Interval?
    }

    private struct State {
        var request: Request?
        var isOver = false
    }

    /// For how long a response that may be on its way is still read.
    static let responseTime = Interval.seconds(2)
    private static let maxDelay = Interval.seconds(5)

    private let signals: [Int32]
    private let inheritedFiles = Interruption.openFiles()
    private let state = Mutex(State())

    /// Call it on the main thread.
    init() {
        var mask = sigset_t()
        sigprocmask(SIG_BLOCK, nil, &mask)
        // A blocked signal becomes pending even if it is ignored, as SIGHUP is under nohup.
        signals = [SIGINT, SIGTERM, SIGHUP].filter { number in
            var action = sigaction()
            sigaction(number, nil, &action)
            return action.__sigaction_handler.sa_handler == nil && sigismember(&mask, number) == 0
        }
        for number in signals { sigaddset(&mask, number) }
        sigprocmask(SIG_SETMASK, &mask, nil)
        _ = BackgroundCall("interruption") { self.watch() }
    }

    var isPending: Bool {
        var pending = sigset_t()
        sigpending(&pending)
        return signals.contains { sigismember(&pending, $0) == 1 }
    }

    /// Does not return if a signal has arrived.
    func end() {
        guard !state.withLock({ exchange(&$0.isOver, with: true) }) else { return }
        deliver()
    }

    /// Leaves the signals blocked, for a caller that handles them from now on.
    func handOver() { state.withLock { $0.isOver = true } }

    /// Runs a request, unless a signal has arrived.
    ///
    /// A node revokes a grant when its client stops sending, unless it has written the response. So
    /// ending a request in that way yields either the grant, or the certainty that there is none.
    ///
    /// - Parameter timeout: The request is ended in that way after so much silence. It should
    ///   itself wait `responseTime` longer.
    func run<Value>(
        isWait: Bool, timeout: Interval?, _ request: () throws -> Value
    ) throws -> Value {
        guard !isPending else { throw Pending() }
        state.withLock { $0.request = Request(isWait: isWait, timeout: timeout) }
        defer { state.withLock { $0.request = nil } }
        return try request()
    }

    private func watch() {
        var signaledAt: Instant?
        while !state.withLock({ $0.isOver }) {
            if signaledAt == nil, isPending { signaledAt = NodeClient.now }
            let elapsed = signaledAt.map { NodeClient.now - $0 }
            if let elapsed, elapsed >= Self.maxDelay { deliver() }
            // The lock keeps the main thread from beginning another request meanwhile.
            state.withLock { if let request = $0.request { shorten(request, after: elapsed) } }
            usleep(50_000)
        }
    }

    /// - Parameter elapsed: The time since the signal; nil if there was none.
    private func shorten(_ request: Request, after elapsed: Interval?) {
        guard elapsed != nil || request.timeout != nil else { return }
        // `HTTPClient` keeps its socket to itself, but it is the only one that this process opens.
        for socket in Self.openFiles().subtracting(inheritedFiles) {
            guard let silence = Self.silence(of: socket) else { continue }
            if let elapsed, elapsed >= Self.responseTime {
                shutdown(socket, Int32(SHUT_RDWR))
            } else if elapsed != nil && request.isWait
                || request.timeout.map({ silence >= $0 }) == true
            {
                shutdown(socket, Int32(SHUT_WR))
            }
        }
    }

    /// Unblocks the signals for the calling thread.
    private func deliver() {
        var set = sigset_t(of: signals)
        pthread_sigmask(SIG_UNBLOCK, &set, nil)
    }

    private static func openFiles() -> Set<Int32> {
        // The list includes the descriptor with which it was read.
        Set(Files.names(in: "/proc/self/fd").compactMap { Int32($0) })
            .filter { fcntl($0, F_GETFD) >= 0 }
    }

    /// The time since a TCP connection has received data; nil if the file is no such connection.
    private static func silence(of socket: Int32) -> Interval? {
        var info = tcp_info()
        var size = socklen_t(MemoryLayout<tcp_info>.size)
        // Before the handshake has ended, the time is meaningless.
        guard getsockopt(socket, Int32(IPPROTO_TCP), TCP_INFO, &info, &size) == 0,
            ![TCP_CLOSE, TCP_SYN_SENT].contains(Int(info.tcpi_state))
        else { return nil }
        return .milliseconds(Int64(info.tcpi_last_data_recv))
    }
}

extension NodeClient {
    /// A client for giving something back. A signal does not stop it, and it does not try for long.
    var forCleanup: NodeClient {
        var client = self
        client.interruption = nil
        client.timeout = .seconds(3)
        return client
    }

    var isInterrupted: Bool { interruption?.isPending == true }
}
