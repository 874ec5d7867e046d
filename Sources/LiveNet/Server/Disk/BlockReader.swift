import Glibc
import LiveLoop
import Protocols

/// The thread that reads blocks from packs, so that neither the loop nor the log waits for them.
final class BlockReader: @unchecked Sendable {
    // All variables but `thread` are guarded by the monitor.

    private let monitor = Monitor()
    private var thread = pthread_t()
    private var queue: [BlockRead] = []
    private var results: [BlockRead.Content] = []
    private var isStopping = false

    /// Starts the thread; `waker` is called when there is a result.
    func start(in path: String, waker: Waker) {
        let files = DirectoryReader(path: path)
        thread = startThread("blocks") { [self] in
            while let read = monitor.locked({ next() }) {
                let content = read.perform(on: files)
                monitor.locked { results.append(content) }
                waker.wake()
            }
        }
    }

    func perform(_ read: BlockRead) {
        monitor.locked { queue.append(read) }
        monitor.signal()
    }

    /// Oldest first.
    func takeResults() -> [BlockRead.Content] { monitor.locked { exchange(&results, with: []) } }

    /// Abandons the queued reads, and joins the thread.
    func stop() {
        monitor.locked { isStopping = true }
        monitor.signal()
        pthread_join(thread, nil)
    }

    private func next() -> BlockRead? {
        while queue.isEmpty, !isStopping { monitor.wait() }
        return isStopping ? nil : queue.removeFirst()
    }
}
