import Glibc
import LiveLoop
import Protocols

// Probes the image volume: whether it takes a write, and how much is free. Leaves no file behind.

extension ImageDirectory {
    /// Writes and syncs a file without a name. NFS lacks `O_TMPFILE`, so it has one for a moment.
    static func canWrite(_ count: Int, in path: String) -> Bool {
        var name = Array("\(path)/.test-XXXXXX".utf8CString)
        let file = mkstemp(&name)
        guard file >= 0 else { return false }
        defer { Glibc.close(file) }
        unlink(name)
        let zeros = [UInt8](repeating: 0, count: count)
        return Glibc.write(file, zeros, count) == count && fdatasync(file) == 0
    }
}

extension ImageDiskUsage {
    /// Measures the file system of an open file.
    init?(of descriptor: Int32) {
        var disk = statvfs()
        guard fstatvfs(descriptor, &disk) == 0 else { return nil }
        self.init(
            capacity: Int(clamping: disk.f_blocks * disk.f_frsize),
            free: Int(clamping: disk.f_bavail * disk.f_frsize), inodes: Int(clamping: disk.f_files),
            freeInodes: Int(clamping: disk.f_favail))
    }
}
