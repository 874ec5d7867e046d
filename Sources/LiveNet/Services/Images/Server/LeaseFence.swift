import Protocols
import Glibc

/// Keeps a late node from changing a shared image file after a newer upload lease has written to it.
///
/// ```
/// .leases/3f2a     the newest lease that has written to .3f2a.image, in 8 bytes
/// ```
///
/// A node may pause between checking that record and acting on it, so it does both under a lock on the
/// image file (fcntl(2)). On NFS, releasing the lock also flushes the write.
///
/// | Action | Lock | Waits for |
/// |---|---|---|
/// | write | shared, on its bytes | a new record |
/// | record a lease | exclusive, from its first write on | writes there, other records, a removal |
/// | remove | exclusive, beyond any image | a new record, another removal |
///
/// So nodes write one piece concurrently, and a node that pauses within a write holds up only a lease
/// that must replace those very bytes.
///
/// A file for each lease would need no locks, but would write every byte twice.
struct LeaseFence {
    /// An open image file.
    struct File {
        let id: String
        let path: String
        let descriptor: Int32
    }

    private let path: String

    /// Together a quarter of a second, because the other images wait meanwhile.
    private static let maxAttempts = 500
    private static let retryMicroseconds: UInt32 = 500

    init(in directory: String) { path = directory + "/.leases" }

    /// Calls `write`, unless a newer lease has written to the file or an older one still does.
    func write(
        _ count: Int, to file: File, at offset: Int, under lease: UInt64, _ write: () -> Bool
    ) -> ImageFileResult {
        for _ in 0..<Self.maxAttempts {
            guard record(lease, for: file, from: offset) else { return .failed }
            let result = file.locked(F_RDLCK, from: offset, count: count) {
                () -> ImageFileResult? in
                guard file.isCurrent else { return .fenced }
                guard let newest = recordedLease(of: file.id) else { return .failed }
                guard newest == lease else { return newest > lease ? .fenced : nil }
                return write() ? .done : .failed
            }
            if let result { return result }
            usleep(Self.retryMicroseconds)
        }
        return .fenced
    }

    /// True if a lease from after this position of the log has written to the image's file.
    func hasLease(of id: String, after position: UInt64) -> Bool {
        access("\(path)/\(id)", F_OK) == 0 && recordedLease(of: id) ?? 0 > position
    }

    /// Removes an image's file and its record, unless they belong to a later lease. A node that holds
    /// the lock meanwhile will remove them itself.
    func remove(_ id: String, at filePath: String, absentAt position: UInt64) {
        func unlinkBoth() {
            guard recordedLease(of: id) ?? 0 <= position else { return }
            // Once the file is gone, the lock no longer protects the record.
            unlink("\(path)/\(id)")
            unlink(filePath)
        }
        let creation = hasLease(of: id, after: 0) ? O_CREAT : 0
        let descriptor = open(filePath, O_RDWR | O_CLOEXEC | creation, 0o640)
        guard descriptor >= 0 else {
            if errno != ENOENT { unlinkBoth() }
            return
        }
        defer { close(descriptor) }
        let file = File(id: id, path: filePath, descriptor: descriptor)
        _ = file.locked(F_WRLCK, from: Int(Images.maxLength), count: 0) { () -> Bool? in
            if file.isCurrent { unlinkBoth() }
            return true
        }
    }

    // MARK: Records

    /// Does nothing if the lease is not the newest, or the lock is taken. False if the disk fails.
    private func record(_ lease: UInt64, for file: File, from offset: Int) -> Bool {
        guard let known = recordedLease(of: file.id) else { return false }
        guard known < lease else { return true }
        let isRecorded = file.locked(F_WRLCK, from: offset, count: 0) { () -> Bool? in
            guard file.isCurrent else { return nil }
            guard let known = recordedLease(of: file.id) else { return false }
            guard known < lease else { return nil }
            let record = openRecord(of: file.id)
            guard record >= 0 else { return false }
            var value = lease.littleEndian
            let isWritten = pwrite(record, &value, 8, 0) == 8
            return close(record) == 0 && isWritten
        }
        return isRecorded ?? true
    }

    /// 0 if there is none; nil if the disk fails.
    private func recordedLease(of id: String) -> UInt64? {
        let record = openRecord(of: id)
        guard record >= 0 else { return nil }
        defer { close(record) }
        var value = UInt64.zero
        return pread(record, &value, 8, 0) < 0 ? nil : UInt64(littleEndian: value)
    }

    /// Always with `O_CREAT`, because an NFS client may have cached that the record is absent.
    private func openRecord(of id: String) -> Int32 {
        func attempt() -> Int32 { open("\(path)/\(id)", O_RDWR | O_CREAT | O_CLOEXEC, 0o640) }
        let record = attempt()
        guard record < 0, errno == ENOENT else { return record }
        mkdir(path, 0o770)
        return attempt()
    }
}

extension LeaseFence.File {
    /// False if another node has removed the file since it was opened.
    fileprivate var isCurrent: Bool {
        var opened = stat()
        var named = stat()
        return fstat(descriptor, &opened) == 0 && stat(path, &named) == 0
            && opened.st_ino == named.st_ino
    }

    /// Nil if another process holds a conflicting lock. A `count` of 0 has no end. On a file system
    /// without locks, `body` runs without one.
    fileprivate func locked<Value>(
        _ type: Int32, from offset: Int, count: Int, _ body: () -> Value?
    )
        -> Value?
    {
        func set(_ type: Int32) -> Bool {
            var request = flock(
                l_type: Int16(type), l_whence: Int16(SEEK_SET), l_start: offset, l_len: count,
                l_pid: 0)
            return fcntl(descriptor, F_SETLK, &request) == 0
        }
        guard set(type) else { return errno == EAGAIN || errno == EACCES ? nil : body() }
        defer { _ = set(F_UNLCK) }
        return body()
    }
}
