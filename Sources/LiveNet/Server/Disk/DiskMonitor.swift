import CUV
import Glibc
import LiveLoop
import Protocols

/// Runs a `SpaceKeeper` on the data directory's file system, with the file `ballast`, and a
/// `MarkSyncer`.
final class DiskMonitor: SpaceManager, @unchecked Sendable {
    // `latest` and `snapshotBytes` are guarded by the monitor; the storage thread owns the rest.

    private static let ballastName = "ballast"

    private let path: String
    private let monitor = Monitor()
    private var latest: DiskUsage?
    private var snapshotBytes: Int?
    fileprivate var ballast: Int32 = -1
    private var keeper = SpaceKeeper()
    private var markSyncer = MarkSyncer()
    private var hasUnsyncedRelease = false

    init(path: String) { self.path = path }

    deinit { if ballast >= 0 { close(ballast) } }

    /// The newest measurement, if there was one since the last call.
    func takeUsage() -> DiskUsage? { monitor.locked { exchange(&latest, with: nil) } }

    /// Sizes the ballast for the next snapshot. Before the first call, it does not shrink.
    func expectSnapshot(of bytes: Int) { monitor.locked { snapshotBytes = bytes } }

    // MARK: On the storage thread

    func record(_ operation: FileOperation) {
        keeper.record(operation)
        markSyncer.record(operation)
    }

    func measure(_ executor: FileExecutor, _ reason: MeasurementReason) -> Int {
        // Nothing depends on this sync, so its failure need not stop the node.
        if reason == .periodic { try? executor.perform(markSyncer.tick()) }
        var volume = LiveVolume(disk: self, executor: executor)
        let expected = monitor.locked { snapshotBytes }
        guard let usage = keeper.measure(&volume, reason, snapshotBytes: expected) else {
            return .max
        }
        monitor.locked { latest = usage }
        return usage.measurementBytes
    }

    func release(_ bytes: Int, _ executor: FileExecutor) -> Bool {
        release(bytes, executor, isStarting: false)
    }

    func release(_ bytes: Int, _ executor: FileExecutor, isStarting: Bool) -> Bool {
        // A journaling file system may reuse the blocks only after a commit. The write tries first,
        // because a program that is still writing would take them during the sync.
        if exchange(&hasUnsyncedRelease, with: false) {
            fsync(ballast)
            return true
        }
        var volume = LiveVolume(disk: self, executor: executor)
        hasUnsyncedRelease = SpaceKeeper.release(bytes, from: &volume, isStarting: isStarting)
        return hasUnsyncedRelease
    }

    /// The size of the ballast. Creates the file if it is missing.
    fileprivate var ballastBytes: Int {
        var status = stat()
        if ballast >= 0 {
            if fstat(ballast, &status) == 0, status.st_nlink > 0 { return Int(status.st_size) }
            close(ballast)
        }
        ballast = open("\(path)/\(Self.ballastName)", O_RDWR | O_CREAT | O_CLOEXEC, 0o640)
        guard ballast >= 0, fstat(ballast, &status) == 0 else { return 0 }
        // A copy of the directory may have made the file sparse.
        let isSparse = Int(status.st_blocks) * 512 < Int(status.st_size)
        return isSparse && ftruncate(ballast, 0) == 0 ? 0 : Int(status.st_size)
    }
}

private struct LiveVolume: Volume {
    let disk: DiskMonitor
    let executor: FileExecutor

    var isRoot: Bool { geteuid() == 0 }
    var names: [String]? { try? executor.names() }
    var bytesToFree: Int { executor.bytesToFree }
    var ballastBytes: Int { disk.ballastBytes }

    func size(of name: String) -> (length: Int, allocated: Int)? {
        DirectoryReader(path: executor.path).size(of: name)
    }

    func resizeBallast(to bytes: Int) -> Bool {
        let held = ballastBytes
        guard bytes > held else { return ftruncate(disk.ballast, off_t(bytes)) == 0 }
        return posix_fallocate(disk.ballast, off_t(held), off_t(bytes - held)) == 0
    }

    func preallocate(_ range: Range<Int>, of name: String) {
        let file = open("\(executor.path)/\(name)", O_WRONLY | O_CLOEXEC)
        guard file >= 0 else { return }
        let before = size(of: name)?.allocated
        fallocate(file, FALLOC_FL_KEEP_SIZE, off_t(range.lowerBound), off_t(range.count))
        // Without a journal, the inode could otherwise outlive a power failure that its new extents do not.
        if size(of: name)?.allocated != before { fsync(file) }
        close(file)
    }

    var space: (capacity: Int, free: Int, unused: Int)? {
        var disk = statvfs()
        guard statvfs(executor.path, &disk) == 0 else { return nil }
        let size = max(Int(disk.f_frsize), 1)
        func bytes(_ blocks: fsblkcnt_t) -> Int {
            min(Int(clamping: blocks), DiskUsage.maxBytes / size) * size
        }
        return (bytes(disk.f_blocks), bytes(disk.f_bavail), bytes(disk.f_bfree))
    }
}
