import Console
import LiveCodecs
import Glibc

/// The directory of an export.
///
/// It holds `parley-export.unfinished` from before the first change until all data is on disk. That
/// file then becomes `manifest.json`. Files are only ever created anew, by a plain name within an
/// open directory, so that no write can follow a link.
final class ExportDirectory {
    private let path: String
    private let root: Int32
    private let files: Int32

    /// The first member of a manifest has this value.
    static let format = "parley-export"
    private static let manifest = "manifest.json"
    private static let marker = "parley-export.unfinished"
    private static let tables = [
        "rooms", "users", "messages", "images", "jobs", "schedules", "read_positions",
        "subscriptions", "restrictions",
    ]
    private static let ownNames =
        [manifest, marker, marker + ".part", "files"] + tables.map { $0 + ".jsonl" }

    /// Creates the directory, or takes over an earlier export and removes its images.
    init(_ path: String) throws {
        guard mkdir(path, 0o700) == 0 || errno == EEXIST else { throw BackupError(at: path) }
        let root = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard root >= 0 else { throw BackupError(at: path) }
        // Some network file systems have no locks.
        guard flock(root, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK else {
            throw DataError("\(path): another export is writing to it")
        }
        let names = Files.names(in: path)
        let isFinished = Self.hasManifest(root)
        guard isFinished || names.isEmpty || names.contains(Self.marker) else {
            throw DataError("\(path) is neither empty nor an export; name a new directory")
        }
        // It could end up in the hands of the user whose export this is.
        if let other = names.first(where: { !Self.ownNames.contains($0) }) {
            throw DataError(
                "\(path) has \(Output.sanitized(other)), which is not part of an export; name a new directory"
            )
        }
        guard fchmod(root, 0o700) == 0,
            !isFinished || renameat(root, Self.manifest, root, Self.marker) == 0
        else { throw BackupError(at: path) }
        if names.isEmpty { _ = try ExportFile(Self.marker, in: root, path) }
        try BackupFiles.syncDirectory(of: path + "/")
        self.path = path
        self.root = root
        files = try Self.emptyDirectory("files", in: root, path + "/files")
    }

    private static func hasManifest(_ root: Int32) -> Bool {
        let file = openat(root, manifest, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC)
        guard file >= 0 else { return false }
        defer { close(file) }
        return JSONObject(Files.chunk(of: file) ?? []).string("format") == format
    }

    /// Opens a subdirectory, and removes what it contains without listing it in memory.
    private static func emptyDirectory(_ name: String, in root: Int32, _ path: String) throws
        -> Int32
    {
        // This removes only what is not a directory, such as a link to one.
        unlinkat(root, name, 0)
        guard mkdirat(root, name, 0o700) == 0 || errno == EEXIST else {
            throw BackupError(at: path)
        }
        let directory = openat(root, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
        guard directory >= 0, fchmod(directory, 0o700) == 0, let list = fdopendir(dup(directory))
        else { throw BackupError(at: path) }
        defer { closedir(list) }
        while let entry = readdir(list) {
            let file = withUnsafePointer(to: &entry.pointee.d_name) {
                $0.withMemoryRebound(to: CChar.self, capacity: 256) { String(cString: $0) }
            }
            guard file == "." || file == ".." || unlinkat(directory, file, 0) == 0 else {
                throw BackupError(at: "\(path)/\(file)")
            }
        }
        return directory
    }

    func table(_ name: String) throws -> ExportFile {
        try ExportFile(name + ".jsonl", in: root, path)
    }

    func image(_ name: String) throws -> ExportFile {
        try ExportFile(name, in: files, path + "/files")
    }

    /// Gives an image a second name. Returns the first on a file system without hard links.
    func linkImage(_ name: String, as new: String) -> String {
        linkat(files, name, files, new, 0) == 0 ? new : name
    }

    func removeImage(_ name: String) throws {
        guard unlinkat(files, name, 0) == 0 else { throw BackupError(at: "\(path)/files/\(name)") }
    }

    /// Marks the export as complete. All other files must be finished.
    func finish(manifest: [UInt8]) throws {
        try BackupFiles.syncDirectory(of: path + "/files/")
        let next = Self.marker + ".part"
        let file = try ExportFile(next, in: root, path)
        try file.addLine(manifest)
        try file.finish()
        // At any moment there is either the marker or the manifest.
        guard renameat(root, next, root, Self.marker) == 0,
            renameat(root, Self.marker, root, Self.manifest) == 0
        else { throw BackupError(at: path) }
        try BackupFiles.syncDirectory(of: path + "/")
    }
}

/// A new file of an export, with buffered writes.
final class ExportFile {
    /// How far a file has been written.
    struct Position {
        var bytes = 0
        var lines = 0
    }

    private let descriptor: Int32
    private let path: String
    private var buffer: [UInt8] = []
    private(set) var position = Position()

    /// Replaces whatever has this name.
    fileprivate init(_ name: String, in directory: Int32, _ directoryPath: String) throws {
        precondition(!name.utf8.contains(UInt8(ascii: "/")), "a name cannot leave its directory")
        let path = "\(directoryPath)/\(name)"
        unlinkat(directory, name, 0)
        let descriptor = openat(
            directory, name, O_WRONLY | O_CREAT | O_EXCL | O_APPEND | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw BackupError(at: path) }
        self.descriptor = descriptor
        self.path = path
    }

    deinit { close(descriptor) }

    func add(_ bytes: [UInt8]) throws {
        buffer += bytes
        position.bytes += bytes.count
        if buffer.count >= 256 << 10 { try flush() }
    }

    func addLine(_ bytes: [UInt8]) throws {
        try add(bytes + [UInt8(ascii: "\n")])
        position.lines += 1
    }

    /// Discards what was added after `earlier`.
    func rewind(to earlier: Position) throws {
        try flush()
        guard ftruncate(descriptor, earlier.bytes) == 0 else { throw BackupError(at: path) }
        position = earlier
    }

    func finish() throws {
        try flush()
        guard fsync(descriptor) == 0 else { throw BackupError(at: path) }
    }

    private func flush() throws {
        try BackupFiles.write(buffer, to: descriptor, path)
        buffer.removeAll(keepingCapacity: true)
    }
}
