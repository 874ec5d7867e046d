import CUV
import Glibc

/// Measures the data directory's file system, and keeps space preallocated in the file `ballast`.
///
/// When another program has filled the disk, a write gets just as much of the ballast as it needs,
/// so that a program that is still writing cannot take the rest.
final class DiskMonitor: SpaceManager, @unchecked Sendable {
    // `latest` and `snapshotBytes` are guarded by the monitor; the storage thread owns the rest.

    private static let ballastName = "ballast"
    /// The last part of the ballast is only for a restart.
    private static let startBytes = 128 << 10
    /// Allocating takes time on some file systems, during which the log waits.
    private static let maxGrowth = 32 << 20

    private let path: String
    private let monitor = Monitor()
    private var latest: DiskUsage?
    private var snapshotBytes: Int?
    private var ballast: Int32 = -1
    private let isRoot = geteuid() == 0
    /// The free space that only root may use. It cannot be measured once root has begun to use it.
    private var rootBytes = 0

    init(path: String) { self.path = path }

    deinit { if ballast >= 0 { close(ballast) } }

    /// The newest measurement, if there was one since the last call.
    func takeUsage() -> DiskUsage? { monitor.locked { exchange(&latest, with: nil) } }

    /// Sizes the ballast for the next snapshot. Before the first call, it does not shrink.
    func expectSnapshot(of bytes: Int) { monitor.locked { snapshotBytes = bytes } }

    // MARK: On the storage thread

    func measure(_ executor: FileExecutor, _ reason: MeasurementReason) -> Int {
        // Some network and FUSE file systems report no size.
        guard var disk = fileSystem(), disk.capacity > 0 else { return .max }
        var usage = DiskUsage(capacity: disk.capacity, free: disk.free)
        guard let names = try? executor.names() else { return usage.measurementBytes }
        usage.isBlocked = reason == .blocked
        usage.files = executor.bytesToFree
        var segment = (name: "", length: 0)
        var snapshots = 0
        for name in names {
            let kind = DataFile(name: name)
            let files = DirectoryReader(path: path)
            guard kind != .other,
                let length = kind == .blocks
                    ? files.allocatedBytes(of: name) : files.length(of: name)
            else { continue }
            usage.files += length
            if kind == .temporary { usage.unfinished += length }
            if case .snapshot = kind { snapshots += 1 }
            if case .log = kind, name > segment.name { segment = (name, length) }
        }
        let expected = monitor.locked { snapshotBytes }
        let (held, target) = (ballastBytes, usage.ballastTarget(snapshotBytes: expected ?? 0))
        let step = usage.logBallast / 32
        if held > target + 2 * step, expected != nil {
            ftruncate(ballast, off_t(target + step))
        } else if held < target, reason == .periodic || reason == .changed && snapshots < 2 {
            // As soon as the old snapshot is deleted, before another program takes its space.
            let growth = min(target + step - held, isRoot ? disk.unused : disk.free, Self.maxGrowth)
            if growth > 0 { posix_fallocate(ballast, off_t(held), off_t(growth)) }
        }
        if reason == .periodic { preallocate(usage.logBallast / 8, after: segment) }
        disk = fileSystem() ?? disk
        if disk.free > 0, !isRoot { rootBytes = disk.unused - disk.free }
        usage.free = disk.free
        usage.ballast = max(ballastBytes - max(rootBytes - disk.unused, 0), 0)
        monitor.locked { latest = usage }
        return usage.measurementBytes
    }

    func release(_ bytes: Int) -> Bool { release(bytes, keeping: Self.startBytes) }

    func release(_ bytes: Int, keeping kept: Int) -> Bool {
        let held = ballastBytes
        guard held > kept, ftruncate(ballast, off_t(max(held - bytes - 16 << 10, kept))) == 0 else {
            return false
        }
        // A journaling file system reuses the blocks only after a commit.
        fsync(ballast)
        return true
    }

    /// Allocates blocks beyond the end of the log. If root has filled the disk, released ballast
    /// only refills root's reserve, whereas these blocks remain usable.
    private func preallocate(_ bytes: Int, after segment: (name: String, length: Int)) {
        let file = open("\(path)/\(segment.name)", O_WRONLY | O_CLOEXEC)
        guard file >= 0 else { return }
        defer { close(file) }
        var status = stat()
        guard fstat(file, &status) == 0, Int(status.st_blocks) * 512 < segment.length + bytes / 2
        else { return }
        fallocate(file, FALLOC_FL_KEEP_SIZE, off_t(segment.length), off_t(bytes))
    }

    /// The size of the ballast. Creates the file if it is missing.
    private var ballastBytes: Int {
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

    /// `unused` includes the space that only root may use.
    private func fileSystem() -> (capacity: Int, free: Int, unused: Int)? {
        var disk = statvfs()
        guard statvfs(path, &disk) == 0 else { return nil }
        let size = max(Int(disk.f_frsize), 1)
        func bytes(_ blocks: fsblkcnt_t) -> Int {
            min(Int(clamping: blocks), DiskUsage.maxBytes / size) * size
        }
        return (bytes(disk.f_blocks), bytes(disk.f_bavail), bytes(disk.f_bfree))
    }
}
