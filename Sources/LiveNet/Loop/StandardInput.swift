import Glibc

/// Reads standard input, which may be a terminal, a pipe or a file, for an event loop.
///
/// ## Overview
/// A separate thread blocks in `read`, because epoll does not support regular files. It reads the
/// next chunk only on demand, so memory is bounded. Create at most one; it lives until the process
/// exits.
public final class StandardInput: @unchecked Sendable {
    // `chunk` is guarded by the monitor.
    private static let chunkLength = 16 * 1024

    private let demand: UnsafeMutablePointer<sem_t>
    private let monitor = Monitor()
    private var chunk: [UInt8]?
    private var waker: Waker?

    // Used only on the loop's thread.
    private let onChunk: ([UInt8]) -> Void
    private var isRequested = true

    /// Starts reading the first chunk.
    ///
    /// - Parameter onChunk: Called on the loop's thread with each chunk. An empty chunk means end
    ///   of input or an error.
    public init(loop: Loop, onChunk: @escaping ([UInt8]) -> Void) {
        self.onChunk = onChunk
        demand = .allocate(capacity: 1)
        sem_init(demand, 0, 0)
        waker = loop.addWaker { [unowned self] in onWake() }
        pthread_detach(startThread("input") { self.read() })
    }

    /// Requests the next chunk. Does nothing if a request is already pending.
    public func next() {
        guard !isRequested else { return }
        isRequested = true
        sem_post(demand)
    }

    private func onWake() {
        guard let chunk = monitor.locked({ exchange(&self.chunk, with: nil) }) else { return }
        isRequested = false
        onChunk(chunk)
    }

    // MARK: - On the thread

    private func read() {
        var buffer = [UInt8](repeating: 0, count: Self.chunkLength)
        while true {
            let count = Glibc.read(0, &buffer, buffer.count)
            if count < 0, errno == EINTR { continue }
            monitor.locked { chunk = Array(buffer[..<max(0, count)]) }
            waker?.wake()
            guard count > 0 else { return }
            sem_wait(demand)
        }
    }
}
