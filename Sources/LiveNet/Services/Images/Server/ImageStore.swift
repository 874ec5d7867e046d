import Glibc
import LiveLoop
import Protocols

/// Performs the steps on an `ImageDirectory` in order, on a dedicated thread.
///
/// The steps that are queued together share their syncs. The log has a separate thread and separate
/// files. Reads that the `PieceCache` answers stay on the loop's thread.
final class ImageStore: @unchecked Sendable {
    // `steps`, `results`, `failure` and `isStopping` are guarded by the monitor, and the loop's
    // thread owns the cache and its results. The store's thread owns the rest.

    private let monitor = Monitor()
    private var thread = pthread_t()
    private var steps: [(UInt64, ImageFileStep)] = []
    private var results: [(UInt64, ImageFileResult)] = []
    /// The image bytes in `results`. Guarded by the monitor.
    private var resultBytes = 0
    /// At this limit the thread waits for the loop, because the disk may be faster than the
    /// clients.
    private static let maximumResultBytes = 8 << 20
    /// The `errno` of a failed write, until the loop's thread has reported it.
    private var failure: Int32?
    private var isStopping = false
    /// The last measurement, and whether the loop has asked for another. Guarded by the monitor.
    private var usage: ImageDiskUsage?
    private var needsMeasurement = false
    private let loop: Loop
    private var waker: Waker!
    private let directory: ImageDirectory
    private let hasher: PieceHasher
    /// The results that follow a write which is not synced yet. Those of writes name their image.
    private var held: [(number: UInt64, result: ImageFileResult, written: String?)] = []
    private var cache = PieceCache()
    /// They wait for the next iteration like the others, so that downloads cannot prolong this one.
    private var cachedResults: [(UInt64, ImageFileResult)] = []
    private var cachedResultBytes = 0
    /// How many bytes the cache may take at the moment.
    var cacheLimit: () -> Int = { 0 }
    var cacheBytes: Int { cache.byteCount }
    /// The images are on the same file system as the data directory.
    let sharesDataDisk: Bool

    /// Opens the directory, creating it if necessary. The closures are called on the loop's thread.
    init(
        loop: Loop, path: String, dataPath: String,
        onFailure: @escaping (String) -> Void,
        onResult: @escaping (UInt64, ImageFileResult) -> Void
    ) {
        directory = ImageDirectory(path: path, mayBeShared: !Self.isPrivate(path, to: dataPath))
        var own = stat()
        var data = stat()
        sharesDataDisk =
            stat(path, &own) == 0 && stat(dataPath, &data) == 0 && own.st_dev == data.st_dev
        self.loop = loop
        hasher = PieceHasher(loop: loop) { onResult($0, .bytes([], hash: $1)) }
        waker = loop.addWaker { [unowned self] in
            let (done, failure) = monitor.locked {
                if exchange(&resultBytes, with: 0) >= Self.maximumResultBytes { monitor.signal() }
                return (exchange(&results, with: []), self.failure.take())
            }
            if let failure { onFailure(errnoMessage(failure)) }
            for (number, result) in done { cache.didPerform(number, result, at: loop.now) }
            trimCache()
            cachedResultBytes = 0
            for (number, result) in done + exchange(&cachedResults, with: []) {
                onResult(number, result)
            }
        }
        thread = startThread("images") { self.run() }
    }

    /// True for the default directory, unless it is a link or a mount point, which others may share.
    private static func isPrivate(_ path: String, to dataPath: String) -> Bool {
        guard path == dataPath + "/images" else { return false }
        var status = stat()
        guard lstat(path, &status) == 0 else { return true }
        // Unlike the device, this also reveals a bind mount. Linux compares the mounts before it
        // refuses the name (rename(2)).
        return status.st_mode & S_IFMT == S_IFDIR
            && !(rename(path + "/.", dataPath + "/.") != 0 && errno == EXDEV)
    }

    /// Queues a step for the thread, unless the cache has its result.
    func perform(_ number: UInt64, _ step: ImageFileStep) {
        if case .digest(let bytes) = step { return hasher.hash(number, bytes) }
        if cachedResultBytes < Self.maximumResultBytes, let result = cache.result(of: step) {
            if case .bytes(let bytes, _) = result { cachedResultBytes += bytes.count }
            cachedResults.append((number, result))
            return waker.wake()
        }
        cache.willPerform(number, step)
        monitor.locked { steps.append((number, step)) }
        monitor.signal()
    }

    /// Frees the cached pieces that have expired, or whose memory the clients need.
    func trimCache() {
        if cache.byteCount > 0 { cache.trim(to: cacheLimit(), at: loop.now) }
    }

    /// Returns the last measurement of the file system. The thread takes the next one, because that may hang.
    func measure() -> ImageDiskUsage? {
        defer { monitor.signal() }
        return monitor.locked {
            needsMeasurement = true
            return usage
        }
    }

    /// Lets the thread finish its queue, then joins it.
    func stop() {
        hasher.stop()
        monitor.locked { isStopping = true }
        monitor.signal()
        pthread_join(thread, nil)
        loop.retireWaker()
    }

    /// True if the directory contains a node's image files.
    static func hasImages(in path: String) -> Bool {
        (listDirectory(path) ?? []).contains { ImageName.id(of: $0.name) != nil }
    }

    // MARK: On the thread

    private func run() {
        updateUsage()
        directory.findFiles()
        while let steps = next() {
            for (number, step) in steps { performNow(number, step) }
            sync()
            if monitor.locked({ exchange(&needsMeasurement, with: false) }) { updateUsage() }
        }
        directory.close()
    }

    private func updateUsage() {
        let measured = directory.usage
        monitor.locked { usage = measured }
    }

    /// Waits for steps and returns all that are queued; `nil` when the thread should exit.
    private func next() -> [(UInt64, ImageFileStep)]? {
        monitor.locked {
            while steps.isEmpty, !needsMeasurement {
                if isStopping { return nil }
                monitor.wait()
            }
            return exchange(&steps, with: [])
        }
    }

    private func performNow(_ number: UInt64, _ step: ImageFileStep) {
        let result = directory.perform(step)
        var written: String?
        if case .write(let id, _, _, _, _) = step {
            if result == .done { written = id }
            if result == .failed { record(errno) }
        }
        guard written != nil || !held.isEmpty else { return report([(number, result)]) }
        held.append((number, result, written))
        // A client or a member waits for these bytes.
        let hasBytes = if case .bytes(let bytes, _) = result { !bytes.isEmpty } else { false }
        if hasBytes || directory.isSyncDue { sync() }
    }

    private func sync() {
        let (failed, error) = directory.sync()
        if let error { record(error) }
        guard !held.isEmpty else { return }
        report(
            exchange(&held, with: []).map {
                ($0.number, $0.written.map(failed.contains) == true ? .failed : $0.result)
            })
    }

    private func record(_ error: Int32) { monitor.locked { failure = error } }

    private func report(_ done: [(UInt64, ImageFileResult)]) {
        monitor.locked {
            results += done
            for case (_, .bytes(let bytes, _)) in done { resultBytes += bytes.count }
        }
        waker.wake()
        monitor.locked {
            while resultBytes >= Self.maximumResultBytes, !isStopping { monitor.wait() }
        }
    }
}
