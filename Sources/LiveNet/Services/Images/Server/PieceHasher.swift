import Glibc
import LiveCodecs
import LiveLoop

/// Computes the hashes of uploaded pieces on a dedicated thread, while they are replicated.
final class PieceHasher: @unchecked Sendable {
    // The monitor guards `pieces`, `queuedBytes`, `hashes` and `isStopping`.

    /// A shorter piece is hashed in less time than it takes to wake a thread.
    static let minimumLength = 128 << 10
    /// The pieces of abandoned uploads count against no other limit.
    private static let maxQueuedBytes = 64 << 20

    private let monitor = Monitor()
    private var thread = pthread_t()
    private var pieces: [(number: UInt64, bytes: [UInt8])] = []
    private var queuedBytes = 0
    private var hashes: [(number: UInt64, hash: [UInt8])] = []
    private var isStopping = false
    private let loop: Loop
    private var waker: Waker!

    /// `onHash` is called on the loop's thread.
    init(loop: Loop, onHash: @escaping (UInt64, [UInt8]) -> Void) {
        self.loop = loop
        waker = loop.addWaker { [unowned self] in
            for (number, hash) in monitor.locked({ exchange(&hashes, with: []) }) {
                onHash(number, hash)
            }
        }
        thread = startThread("hashes") { self.run() }
    }

    func hash(_ number: UInt64, _ bytes: [UInt8]) {
        let isQueued = monitor.locked {
            guard queuedBytes < Self.maxQueuedBytes else { return false }
            pieces.append((number, bytes))
            queuedBytes += bytes.count
            return true
        }
        if isQueued { monitor.signal() } else { finish(number, bytes) }
    }

    /// Drops the queued pieces, and joins the thread.
    func stop() {
        monitor.locked { isStopping = true }
        monitor.signal()
        pthread_join(thread, nil)
        loop.retireWaker()
    }

    private func run() {
        while let (number, bytes) = next() { finish(number, bytes) }
    }

    private func next() -> (UInt64, [UInt8])? {
        monitor.locked {
            while pieces.isEmpty, !isStopping { monitor.wait() }
            guard !isStopping else { return nil }
            queuedBytes -= pieces[0].bytes.count
            return pieces.removeFirst()
        }
    }

    private func finish(_ number: UInt64, _ bytes: [UInt8]) {
        let hash = sha256(bytes)
        monitor.locked { hashes.append((number, hash)) }
        waker.wake()
    }
}
