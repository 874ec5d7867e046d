import ParleyKernel
import ParleyLog
import CUV
import Glibc

/// Performs file operations in one directory with POSIX calls. Used by one thread at a time.
///
/// It makes no decisions: `ParleyLog` determines what is written where and when it is synced.
package final class FileExecutor {
    /// The maximum number of files kept open for writing; the oldest is closed first.
    private static let maximumOpenFiles = 4

    package let path: String
    private let directory: Int32
    private let lock: Int32
    private let readMode: ReadMode
    private var isClosed = false
    private var open: [(name: String, descriptor: Int32, mode: Int32)] = []
    /// Large deleted files whose space is not freed yet, each with its remaining length.
    private var deleted: [(descriptor: Int32, length: Int)] = []

    /// Called after each operation, on the thread that performed it.
    package var observer: (@Sendable (FileOperation) -> Void)?
    /// Called with the size of a write that has found no space. If it returns true, the write is
    /// retried. A sync is never retried.
    package var makeSpace: ((Int) -> Bool)?
    /// The number of file and directory syncs so far.
    package private(set) var syncs: UInt64 = 0
    package private(set) var bytesWritten: UInt64 = 0

    /// Opens the directory, creating it if necessary, and locks it against other processes for the
    /// lifetime of the executor.
    ///
    /// - Parameter isReadOnly: True if nothing will be written, which allows a read-only file
    ///   system. The directory is then being checked or restored, so `content` reads the medium.
    package init(path: String, isReadOnly: Bool = false) throws(StorageError) {
        try Self.makeDirectories(path)
        let directory = Glibc.open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard directory >= 0 else { throw .unreadable(path: path, code: errno) }
        var lock = openat(directory, DataFile.lockName, O_RDWR | O_CREAT | O_CLOEXEC, 0o640)
        if lock < 0, errno == EROFS, isReadOnly {
            // A node may still be writing to the directory through another mount, so take its lock.
            // Without a lock file there is no such node.
            lock = openat(directory, DataFile.lockName, O_RDONLY | O_CLOEXEC)
            if lock < 0, errno == ENOENT {
                lock = openat(directory, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC)
            }
        }
        guard lock >= 0 else {
            let code = errno
            Glibc.close(directory)
            throw .unreadable(path: path, code: code)
        }
        guard flock(lock, LOCK_EX | LOCK_NB) == 0 else {
            let code = errno
            let process = Self.readProcessID(lock)
            Glibc.close(lock)
            Glibc.close(directory)
            guard code == EWOULDBLOCK else { throw .unreadable(path: path, code: code) }
            throw .inUse(path: path, process: process)
        }
        self.path = path
        self.directory = directory
        self.lock = lock
        readMode = isReadOnly ? .medium : .cached
        // The process ID is only informational, so write errors such as a full disk are ignored.
        ftruncate(lock, 0)
        let text = Array("\(getpid())\n".utf8)
        pwrite(lock, text, text.count, 0)
    }

    deinit { close() }

    /// Closes all files and releases the lock. Idempotent; no other call may follow.
    package func close() {
        guard !isClosed else { return }
        isClosed = true
        for file in open { Glibc.close(file.descriptor) }
        open = []
        for file in deleted { Glibc.close(file.descriptor) }
        deleted = []
        // Closing its descriptor is what releases the lock.
        Glibc.close(lock)
        Glibc.close(directory)
    }

    /// Performs the operations in order and stops at the first failure.
    package func perform(_ operations: [FileOperation]) throws(StorageFailure) {
        for operation in operations { try perform(operation) }
    }

    func perform(_ operation: FileOperation) throws(StorageFailure) {
        switch operation {
        case .create(let name):
            closeFile(name)
            _ = try openFile(name, O_CREAT | O_TRUNC, "create")
        case .append(let name, let bytes):
            try write(bytes, to: name, at: nil)
        case .write(let name, let offset, let bytes):
            try write(bytes, to: name, at: offset)
        case .overwrite(let name, let bytes):
            let file = try openFile(name, 0, "open", mode: 0)
            let wrote = withSpace(bytes.count) { pwrite(file, bytes, bytes.count, 0) }
            if wrote != bytes.count { throw failure("write", name) }
        case .truncate(let name, let length):
            let file = try openFile(name, 0, "open")
            if withSpace(0, { ftruncate(file, off_t(length)) }) != 0 {
                throw failure("truncate", name)
            }
        case .punchHole(let name, let range): try punchHole(in: name, range)
        case .sync(let name):
            let file = try openFile(name, 0, "open")
            if fdatasync(file) != 0 { throw failure("sync", name) }
            syncs += 1
            // The next write must not go to a pack that another program has deleted or replaced.
            if DataFile.packNumber(name) != nil { closeFile(name) }
        case .rename(let from, let to):
            closeFile(from)
            closeFile(to)
            if withSpace(0, { renameat(directory, from, directory, to) }) != 0 {
                throw failure("rename", from)
            }
        case .delete(let name):
            closeFile(name)
            if freesIncrementally { holdOpenIfLarge(of: name) }
            // Deleting a missing file is not an error.
            if unlinkat(directory, name, 0) != 0 && errno != ENOENT {
                throw failure("delete", name)
            }
        case .syncDirectory:
            if fsync(directory) != 0 { throw failure("sync the directory", "") }
            syncs += 1
        }
        observer?(operation)
    }

    /// Overwrites a file with its own content. After a failed sync Linux marks the pages clean, and
    /// the next sync skips them. Rewriting marks them dirty again, so that they reach the disk.
    package func rewrite(_ name: String) throws(StorageFailure) {
        if let bytes = content(of: name) { try write(bytes, to: name, at: 0) }
    }

    /// Without an offset, writes at the end of the file.
    private func write(_ bytes: [UInt8], to name: String, at offset: Int?) throws(StorageFailure) {
        // With O_APPEND, Linux would ignore the offset.
        let file = try openFile(name, 0, "open", mode: offset == nil ? O_APPEND : 0)
        let isComplete = bytes.withUnsafeBytes { bytes in
            transferAll(bytes.count) { done in
                let start = bytes.baseAddress! + done
                let rest = bytes.count - done
                return withSpace(rest) {
                    guard let offset else { return Glibc.write(file, start, rest) }
                    return pwrite(file, start, rest, off_t(offset + done))
                }
            }
        }
        guard isComplete else { throw failure("write", name) }
        bytesWritten += UInt64(bytes.count)
    }

    private func punchHole(in name: String, _ range: Range<Int>) throws(StorageFailure) {
        let file = try openFile(name, 0, "open", mode: 0)
        var status = stat()
        guard fstat(file, &status) == 0 else { throw failure("write", name) }
        // The last page is freed only by a hole that covers all of it.
        var range = range.clamped(to: 0..<Int(status.st_size) + Int(status.st_blksize))
        let mode = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE
        guard !range.isEmpty, range.lowerBound < status.st_size,
            withSpace(0, { fallocate(file, mode, off_t(range.lowerBound), off_t(range.count)) })
                != 0
        else { return }
        guard errno == EOPNOTSUPP else { throw failure("write", name) }
        // Without holes, the space is freed only with the whole file.
        range = range.clamped(to: 0..<Int(status.st_size))
        let zeros = [UInt8](repeating: 0, count: min(range.count, 1 << 20))
        let isComplete = transferAll(range.count) { done in
            let count = min(range.count - done, zeros.count)
            return withSpace(count) { pwrite(file, zeros, count, off_t(range.lowerBound + done)) }
        }
        guard isComplete else { throw failure("write", name) }
    }

    /// Repeats a system call for as long as it lacks space and `makeSpace` allows.
    private func withSpace<Result: SignedInteger>(_ bytes: Int, _ call: () -> Result) -> Result {
        while true {
            let result = call()
            let code = errno
            if result < 0, code == ENOSPC || code == EDQUOT, let makeSpace {
                // Closing a deleted file frees it, and is safe before the deletion is durable.
                if let file = deleted.popLast() {
                    Glibc.close(file.descriptor)
                    continue
                }
                if makeSpace(bytes) { continue }
            }
            errno = code
            return result
        }
    }

    // MARK: Deleted files

    /// How many bytes of a deleted file are freed at a time.
    private static let bytesFreedPerStep = 4 << 20

    /// True while deleted files still occupy disk space.
    var hasSpaceToFree: Bool { !deleted.isEmpty }
    package var bytesToFree: Int { deleted.reduce(0) { $0 + $1.length } }

    /// Frees part of the space of deleted files. Call it once their deletion is durable. Freeing a
    /// gigabyte at once would stall the log for 100 ms or more.
    func freeSpace() {
        guard let file = deleted.last else { return }
        let length = max(0, file.length - Self.bytesFreedPerStep)
        if length > 0, ftruncate(file.descriptor, off_t(length)) == 0 {
            deleted[deleted.count - 1].length = length
        } else {
            Glibc.close(file.descriptor)
            deleted.removeLast()
        }
    }

    /// If true, `freeSpace` releases the space of large deleted files incrementally. False during
    /// startup, which needs the space immediately.
    var freesIncrementally = false

    /// Holds a large file open across its deletion: its space is freed only when the last
    /// descriptor is closed. Only the largest files are held, because descriptors are limited.
    private func holdOpenIfLarge(of name: String) {
        let file = openat(directory, name, O_WRONLY | O_CLOEXEC)
        guard file >= 0 else { return }
        var status = stat()
        if fstat(file, &status) == 0, status.st_nlink == 1, status.st_size > Self.bytesFreedPerStep
        {
            deleted.append((file, Int(status.st_size)))
            deleted.sort { $0.length > $1.length }
            if deleted.count > Self.maximumOpenFiles {
                Glibc.close(deleted.removeLast().descriptor)
            }
        } else {
            Glibc.close(file)
        }
    }

    /// The names of the directory's entries, without `.` and `..`.
    package func names() throws(StorageError) -> [String] {
        guard let entries = listDirectory(path) else { throw .unreadable(path: path, code: errno) }
        return entries.map(\.name)
    }

    /// Fails if the file cannot be opened for reading.
    package func checkReadable(_ name: String) throws(StorageFailure) {
        let file = openat(directory, name, O_RDONLY | O_CLOEXEC)
        guard file >= 0 else { throw failure("read", name) }
        Glibc.close(file)
    }

    /// The `errno` of the last failure to open a file for reading.
    package private(set) var readError: Int32?

    /// The content of a file; `nil` when it cannot be read.
    package func content(of name: String) -> [UInt8]? {
        let file = openat(directory, name, O_RDONLY | O_CLOEXEC)
        guard file >= 0 else {
            readError = errno
            return nil
        }
        defer { Glibc.close(file) }
        var status = stat()
        guard fstat(file, &status) == 0, status.st_mode & S_IFMT == S_IFREG else { return nil }
        return readAll(Int(status.st_size), from: file, at: 0, readMode)
    }

    /// - Parameter mode: `O_APPEND` or 0; nil if either will do. A file that is open in the other
    ///   mode is reopened.
    private func openFile(
        _ name: String, _ flags: Int32, _ step: StaticString, mode: Int32? = nil
    ) throws(StorageFailure) -> Int32 {
        if let file = open.first(where: { $0.name == name }) {
            if mode == nil || mode == file.mode { return file.descriptor }
            closeFile(name)
        }
        let mode = mode ?? O_APPEND
        let flags = DataFile.packNumber(name) == nil ? flags : flags | O_CREAT
        let descriptor = withSpace(0) {
            openat(directory, name, O_WRONLY | O_CLOEXEC | mode | flags, 0o640)
        }
        guard descriptor >= 0 else { throw failure(step, name) }
        if open.count == Self.maximumOpenFiles { Glibc.close(open.removeFirst().descriptor) }
        open.append((name, descriptor, mode))
        return descriptor
    }

    private func closeFile(_ name: String) {
        guard let index = open.firstIndex(where: { $0.name == name }) else { return }
        Glibc.close(open.remove(at: index).descriptor)
    }

    private func failure(_ step: StaticString, _ name: String) -> StorageFailure {
        let code = errno
        return StorageFailure(
            step: name.isEmpty ? "\(step)" : "\(step) \(name)", directory: path, code: code)
    }

    /// Creates the directory and its parents.
    package static func makeDirectories(_ path: String) throws(StorageError) {
        var prefix = ""
        for part in path.split(separator: "/", omittingEmptySubsequences: false) {
            prefix += part
            if !prefix.isEmpty && mkdir(prefix, 0o750) != 0 && errno != EEXIST {
                // mkdir may also fail for an existing parent, for example on a read-only file
                // system.
                let code = errno
                var status = stat()
                guard stat(prefix, &status) == 0 else {
                    throw .cannotCreate(path: path, code: code)
                }
            }
            prefix += "/"
        }
    }

    private static func readProcessID(_ lock: Int32) -> Int32? {
        var text = [UInt8](repeating: 0, count: 16)
        let count = pread(lock, &text, text.count, 0)
        let digits = text.prefix(max(0, count)).prefix { $0 >= 48 && $0 <= 57 }
        return Int32(String(decoding: digits, as: UTF8.self))
    }
}
