import Glibc

/// Reads standard input, which may be a terminal, a pipe or a file, for an event loop.
///
/// ## Overview
/// A separate thread blocks in `read`, because epoll does not support regular files. It reads the
/// next chunk only on demand, so memory is bounded. Create at most one; it lives until the process
/// exits.
public final class StandardInput: @unchecked Sendable {
    // `chunk` is guarded by the monitor.
    private static let partLength = 16 * 1024

    private let wanted: UnsafeMutablePointer<sem_t>
    private let monitor = Monitor()
    private var part: [UInt8]?
    private var waker: Waker?

    // Used only on the loop's thread.
    private let onPart: ([UInt8]) -> Void
    private var isAsked = true

    /// Starts reading the first chunk.
    ///
    /// - Parameter onChunk: Called on the loop's thread with each chunk. An empty chunk means end
    ///   of input or an error.
    public init(loop: Loop, onPart: @escaping ([UInt8]) -> Void) {
        self.onPart = onPart
        wanted = .allocate(capacity: 1)
        sem_init(wanted, 0, 0)
        waker = loop.addWaker { [unowned self] in onWake() }
        pthread_detach(startThread("input") { self.read() })
    }

    /// Requests the next chunk. Does nothing if a request is already pending.
    public func next() {
        guard !isAsked else { return }
        isAsked = true
        sem_post(wanted)
    }

    private func onWake() {
        guard let part = monitor.locked({ exchange(&self.part, with: nil) }) else { return }
        isAsked = false
        onPart(part)
    }

    // MARK: - On the thread

    private func read() {
        var buffer = [UInt8](repeating: 0, count: Self.partLength)
        while true {
            let count = Glibc.read(0, &buffer, buffer.count)
            if count < 0, errno == EINTR { continue }
            monitor.locked { part = Array(buffer[..<max(0, count)]) }
            waker?.wake()
            guard count > 0 else { return }
            sem_wait(wanted)
        }
    }
}
