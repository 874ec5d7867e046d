import Glibc
import LiveLoop
import ProgramKit
import Protocols

/// Why `parley backup` or `parley restore` has failed.
struct BackupError: Error, CustomStringConvertible {
    let description: String

    init(_ text: String) { description = text }

    /// The failure of the last system call.
    init(at path: String) {
        let reason = String(cString: strerror(errno))
        description = "\(path): \(reason)"
    }
}

/// File operations for backups and restores.
enum BackupFiles {
    static func write(_ bytes: [UInt8], to file: Int32, _ path: String) throws(BackupError) {
        let isWritten = bytes.withUnsafeBytes { bytes in
            transferAll(bytes.count) {
                Glibc.write(file, bytes.baseAddress! + $0, bytes.count - $0)
            }
        }
        guard isWritten else { throw BackupError(at: path) }
    }

    /// Nil unless all bytes can be read.
    static func read(_ count: Int, at offset: Int, from file: Int32, _ mode: ReadMode = .cached)
        -> [UInt8]?
    {
        readAll(count, from: file, at: offset, mode)
    }

    /// Like `Files.chunk`, but a regular file is synced, and read from the medium.
    static func storedChunk(of file: Int32) -> [UInt8]? {
        var status = stat()
        guard fstat(file, &status) == 0 else { return nil }
        guard status.st_mode & S_IFMT == S_IFREG else { return Files.chunk(of: file) }
        let offset = lseek(file, 0, SEEK_CUR)
        guard offset > 0 || fsync(file) == 0 || errno == EINVAL || errno == EROFS else {
            return nil
        }
        let count = min(max(status.st_size - offset, 0), 4 << 20)
        guard lseek(file, count, SEEK_CUR) >= 0 else { return nil }
        return read(count, at: offset, from: file, .medium)
    }

    /// Makes the name of a file durable.
    static func syncDirectory(of path: String) throws(BackupError) {
        let parent = path.lastIndex(of: "/").map { String(path[...$0]) } ?? "."
        let directory = open(parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        // A directory may be writable without being readable.
        guard directory >= 0 else { return sync() }
        defer { close(directory) }
        // Some network file systems cannot sync a directory.
        guard fsync(directory) == 0 || errno == EINVAL else { throw BackupError(at: parent) }
    }
}

/// A file that gets its name only once it is complete and synced. Otherwise it is deleted.
final class PendingFile {
    let path: String
    let descriptor: Int32
    private var isFinished = false

    /// Fails while another command writes the same file, because their bytes would mix.
    init(_ path: String, mode: mode_t) throws(BackupError) {
        let part = path + ".part"
        let descriptor = open(part, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, mode)
        guard descriptor >= 0 else { throw BackupError(at: path) }
        do throws(BackupError) {
            guard Self.lock(descriptor, named: part) else {
                throw BackupError("\(path): another command is writing to it")
            }
            // A killed command may have left it.
            guard ftruncate(descriptor, 0) == 0 else { throw BackupError(at: path) }
        } catch {
            close(descriptor)
            throw error
        }
        self.path = path
        self.descriptor = descriptor
    }

    /// False if another process holds the file, or has finished it since it was opened.
    private static func lock(_ descriptor: Int32, named path: String) -> Bool {
        // Some network file systems have no locks.
        guard flock(descriptor, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK else {
            return false
        }
        var opened = stat()
        var named = stat()
        return fstat(descriptor, &opened) == 0 && stat(path, &named) == 0
            && opened.st_ino == named.st_ino
    }

    deinit {
        if !isFinished { unlink(path + ".part") }
        close(descriptor)
    }

    func finish() throws(BackupError) {
        guard fsync(descriptor) == 0, rename(path + ".part", path) == 0 else {
            throw BackupError(at: path)
        }
        isFinished = true
    }
}

/// The blocks of a replay whose result is not kept. The first 32 MiB stay in memory, and the rest
/// goes to a temporary file without a name.
final class ScratchBlocks: BlockStore {
    let keepsAllBlocks = false
    private var memory = MemoryBlockStore()
    private var memoryBytes = 0
    private var offsets: [BlockName: Int] = [:]
    private var file: Int32 = -1
    /// `/tmp` is often in memory.
    private let directory = getenv("TMPDIR").map { String(cString: $0) } ?? "/var/tmp"

    deinit { if file >= 0 { close(file) } }

    func read(_ name: BlockName) -> DataBlock? {
        guard let offset = offsets[name] else { return memory.read(name) }
        return BackupFiles.read(name.length, at: offset, from: file).flatMap {
            DataBlock(name, verifying: $0)
        }
    }

    func write(_ block: DataBlock) throws {
        guard memoryBytes >= 32 << 20 else {
            memoryBytes += block.bytes.count
            return memory.write(block)
        }
        let description = "a temporary file in \(directory) (TMPDIR)"
        if file < 0 {
            var template = Array("\(directory)/parley-XXXXXX".utf8CString)
            file = mkstemp(&template)
            guard file >= 0 else { throw BackupError(at: description) }
            unlink(template)
        }
        offsets[block.name] = lseek(file, 0, SEEK_CUR)
        try BackupFiles.write(block.bytes, to: file, description)
    }
}
