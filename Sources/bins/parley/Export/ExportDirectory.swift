import Glibc
import LiveCodecs
import ProgramKit

/// The directory of an export.
///
/// A new export is written into the subdirectory `parley-export.unfinished`, and its manifest last. Only
/// then do its files replace the earlier ones, again with the manifest last. If the command is killed
/// between those renames, the next one completes them. A sibling directory could be swapped in one step,
/// but not with a mount point or on NFS.
///
/// Files are only ever created anew, by a plain name within an open directory, so that no write can
/// follow a link.
final class ExportDirectory {
    private let root: OpenDirectory
    private let draft: OpenDirectory
    private let files: OpenDirectory

    /// The first member of a manifest has this value.
    static let format = "parley-export"
    private static let manifest = "manifest.json"
    private static let draftName = "parley-export.unfinished"
    private static let images = "files"
    /// The earlier export's images wait in the draft for their removal.
    private static let replacedImages = "replaced"
    private static let tables = [
        "rooms", "users", "messages", "images", "jobs", "schedules", "read_positions",
        "subscriptions", "restrictions",
    ].map { $0 + ".jsonl" }
    private static let ownNames = [manifest, draftName, images] + tables

    /// Creates the directory, or opens an earlier export.
    init(_ path: String) throws {
        guard mkdir(path, 0o700) == 0 || errno == EEXIST else { throw BackupError(at: path) }
        let root = try OpenDirectory(path)
        // Some network file systems have no locks.
        guard flock(root.descriptor, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK else {
            throw DataError("\(path): another export is writing to it")
        }
        let names = Files.names(in: path)
        guard Self.hasManifest(root) || names.isEmpty || names.contains(Self.draftName) else {
            throw DataError("\(path) is neither empty nor an export; name a new directory")
        }
        // It could end up in the hands of the user whose export this is.
        if let other = names.first(where: { !Self.ownNames.contains($0) }) {
            throw DataError(
                "\(path) has \(Output.sanitized(other)), which is not part of an export; name a new directory"
            )
        }
        guard fchmod(root.descriptor, 0o700) == 0 else { throw BackupError(at: path) }
        let draft = try root.makeSubdirectory(Self.draftName)
        if Self.hasManifest(draft) { try Self.publish(draft, in: root) }
        try Self.clear(draft)
        self.root = root
        self.draft = draft
        files = try draft.makeSubdirectory(Self.images)
    }

    private static func hasManifest(_ directory: OpenDirectory) -> Bool {
        let flags = O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC
        let file = openat(directory.descriptor, manifest, flags)
        guard file >= 0 else { return false }
        defer { close(file) }
        return JSONObject(Files.chunk(of: file) ?? []).string("format") == format
    }

    func table(_ name: String) throws -> ExportFile { try ExportFile(name + ".jsonl", in: draft) }

    func image(_ name: String) throws -> ExportFile { try ExportFile(name, in: files) }

    /// Gives an image a second name. Returns the first on a file system without hard links.
    func linkImage(_ name: String, as new: String) -> String {
        linkat(files.descriptor, name, files.descriptor, new, 0) == 0 ? new : name
    }

    func removeImage(_ name: String) throws { try files.remove(name) }

    /// Replaces the earlier export. All other files must be finished.
    func finish(manifest: [UInt8]) throws {
        let part = Self.manifest + ".part"
        let file = try ExportFile(part, in: draft)
        try file.addLine(manifest)
        try file.finish()
        try files.sync()
        try draft.sync()
        try draft.move(part, to: draft, as: Self.manifest)
        try draft.sync()
        try Self.publish(draft, in: root)
        try removeDraft()
    }

    /// Frees the space of a failed export, and of the images that a finished one has replaced.
    func removeDraft() throws {
        // The earlier export may be partly replaced already.
        guard !Self.hasManifest(draft) else { return }
        try Self.clear(draft)
        // Without a manifest, the draft's name marks the directory as an export's.
        if Self.hasManifest(root) { try root.removeSubdirectory(Self.draftName) }
    }

    /// Moves a complete draft into place. It can be repeated from any point.
    private static func publish(_ draft: OpenDirectory, in root: OpenDirectory) throws {
        try root.remove(manifest)
        try root.sync()
        if draft.contains(images), root.contains(images) {
            try root.move(images, to: draft, as: replacedImages)
        }
        for name in [images] + tables where draft.contains(name) {
            try draft.move(name, to: root, as: name)
        }
        try root.sync()
        try draft.move(manifest, to: root, as: manifest)
        try root.sync()
    }

    private static func clear(_ draft: OpenDirectory) throws {
        for name in [images, replacedImages] { try draft.removeSubdirectory(name) }
        try draft.removeFiles()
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
    fileprivate init(_ name: String, in directory: OpenDirectory) throws {
        precondition(!name.utf8.contains(UInt8(ascii: "/")), "a name cannot leave its directory")
        let path = "\(directory.path)/\(name)"
        try directory.remove(name)
        let descriptor = openat(
            directory.descriptor, name, O_WRONLY | O_CREAT | O_EXCL | O_APPEND | O_CLOEXEC, 0o600)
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
        try add(bytes)
        try add([UInt8(ascii: "\n")])
        position.lines += 1
    }

    func addLines(_ lines: JSONLines) throws {
        guard lines.count > 0 else { return }
        try addLine(lines.text)
        position.lines += lines.count - 1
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
