import Glibc
import LiveLoop

/// Runs a `HostMachine` with real connections, files and timers.
///
/// ```swift
/// let host = try LiveHost<Counter>(.fromEnvironment())
/// print(try await host.request(.add(1)))
/// try await host.wait()
/// ```
///
/// ## Overview
/// The machine runs on a thread of its own, and its file operations on another. Any thread or task
/// may call the methods. The host stops when its last reference is released, but only `stop` waits
/// for that.
///
/// Each pair of hosts shares one TCP connection, which is authenticated with the key and encrypted
/// with TLS 1.3. A message that encodes to more than 8 MiB is logged and dropped. A message that
/// cannot be decoded is logged, and closes the link until it is redialed.
///
/// File names must not contain a slash, and `lock` is reserved. Creating a host makes the process
/// ignore `SIGPIPE`.
public final class LiveHost<M: HostMachine>: Sendable {
    private let mailbox: HostMailbox<M>

    /// Locks the directory, creates the machine from its files, and starts it. Messages are sent as
    /// JSON. Blocks while the files are read and synced.
    @_disfavoredOverload
    public convenience init(
        _ settings: HostSettings, makeMachine: (HostStart) throws -> M = { try M($0) }
    ) throws(HostError) where M.Message: Codable {
        self.init(try HostDriver(settings, codec: .json, makeMachine: makeMachine))
    }

    /// Starts a machine whose messages have a binary encoding. It is preferred to `Codable`.
    public convenience init(
        _ settings: HostSettings, makeMachine: (HostStart) throws -> M = { try M($0) }
    ) throws(HostError) where M.Message: Wire {
        self.init(try HostDriver(settings, codec: .wire, makeMachine: makeMachine))
    }

    private init(_ driver: HostDriver<M>) {
        mailbox = driver.mailbox
        pthread_detach(startThread("host") { driver.run() })
    }

    deinit { mailbox.post(.stop) }

    /// Sends a request to this host's machine, and returns its response.
    ///
    /// Throws a `HostError`, or `CancellationError` if the task is canceled. In both cases the
    /// request may still take effect.
    public func request(
        _ request: M.Request, timeout: Interval = .seconds(10)
    ) async throws -> M.Response {
        let id = RequestID(mailbox.nextNumber())
        return try await withTaskCancellationHandler {
            try await withCheckedThrowingContinuation {
                mailbox.post(.request(id, request, timeout: timeout, $0))
            }
        } onCancel: {
            mailbox.post(.cancel(id))
        }
    }

    /// Calls `body` with the machine between two steps. It runs on the machine's thread, so it must
    /// not block. Throws a `HostError` if the host has stopped.
    public func inspect<Value: Sendable>(
        _ body: @escaping @Sendable (M) -> Value
    ) async throws -> Value {
        defer { withExtendedLifetime(self) {} }
        return try await withCheckedThrowingContinuation { continuation in
            mailbox.post(.inspect { continuation.resume(with: $0.map(body)) })
        }
    }

    /// Returns when the host has stopped. Throws `HostError.failed` if it has failed, or
    /// `CancellationError` if the task is canceled, which does not stop the host.
    public func wait() async throws {
        defer { withExtendedLifetime(self) {} }
        guard let end = await mailbox.waitForEnd(isCancellable: true) else {
            throw CancellationError()
        }
        if end != .stopped { throw end }
    }

    /// Closes the links, completes the pending file operations, and unlocks the directory.
    /// Unanswered requests throw `HostError.stopped`. Idempotent.
    public func stop() async {
        mailbox.post(.stop)
        _ = await mailbox.waitForEnd(isCancellable: false)
    }
}
