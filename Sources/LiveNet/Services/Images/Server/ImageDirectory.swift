import Glibc
import LiveCodecs
import LiveLoop
import Protocols

/// The directory with a node's image files. One thread uses it.
///
/// ```
/// .3f2a.image         the file that the node reads and writes
/// 3f2a_cat.png        a human-readable hard link, added once the image is complete
/// ```
///
/// The naming lets the node recognize its files, so it never touches others in the same directory.
/// No file stays open after a `sync`, because that would hide its deletion.
final class ImageDirectory {
    private let path: String
    private var descriptor: Int32
    private var marks: DirectoryMarks
    /// Nil if no other node can be using the directory.
    private let fence: LeaseFence?
    /// The images that have files, each with the name of its human-readable link if it has one.
    private var names: [String: String?] = [:]
    /// Readable names that are not links to an internal file, by the ID with which they begin. A copy
    /// of the directory may have left out the hidden files.
    private var separateFiles: [String: String] = [:]
    /// The files with writes that are not synced yet.
    private var unsynced: [(id: String, descriptor: Int32)] = []
    private var hasNewNames = false
    private let writer = DirectWriter()
    private let verifier = PieceVerifier()

    private static let maxUnsyncedFiles = 16

    /// Opens the directory, creating it if necessary. If that fails, so does its inspection.
    init(path: String, mayBeShared: Bool) {
        descriptor = Self.open(path)
        self.path = path
        marks = DirectoryMarks(in: path)
        fence = mayBeShared ? LeaseFence(in: path) : nil
    }

    /// Creates the directory if necessary, and throws unless the node can use it.
    static func requireUsable(_ path: String) throws(StartError) {
        let descriptor = open(path)
        defer { if descriptor >= 0 { Glibc.close(descriptor) } }
        guard descriptor >= 0, access(path, R_OK | W_OK | X_OK) == 0 else {
            throw StartError(
                "the image directory \(path) cannot be used: \(errnoMessage(errno)) (SHARED_DIR)")
        }
    }

    private static func open(_ path: String) -> Int32 {
        // Errors are ignored: opening the directory reports them.
        try? FileExecutor.makeDirectories(path)
        return Glibc.open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
    }

    func close() {
        marks.close()
        Glibc.close(descriptor)
    }

    /// A write is durable only after the next `sync`. If it fails, `errno` says why.
    func perform(_ step: ImageFileStep) -> ImageFileResult {
        switch step {
        case .inspect, .claim: return performAnywhere(step)
        case .read, .readPart, .hash:
            // Bytes are verified against their hashes, wherever they come from.
            let result = performAnywhere(step)
            return result == .failed && !marks.isAttached ? .detached : result
        default:
            guard marks.isAttached else { return .detached }
            let result = performAnywhere(step)
            let error = errno
            defer { errno = error }
            // The volume may have gone during the step.
            return marks.isAttached ? result : .detached
        }
    }

    private func performAnywhere(_ step: ImageFileStep) -> ImageFileResult {
        switch step {
        case .inspect:
            let isListed = findFiles()
            guard var contents = marks.inspect(), isListed else { return .failed }
            // Any file may have a name such as `notes_1.txt`, but not with an ID of ours.
            contents.images = Array(names.keys) + separateFiles.keys.filter(ImageName.isGenerated)
            contents.isPrivate = fence == nil
            return .inspected(contents)
        case .claim(let mark, let outdated): return marks.claim(mark, replacing: outdated)
        case .write(let id, let offset, let bytes, let lease, let isRepair):
            return write(bytes, to: id, at: Int(offset), under: lease, isRepair: isRepair)
        case .read(let id, let offset, let count):
            return read(image: id, offset, count).map { .bytes($0, hash: sha256($0)) } ?? .failed
        case .readPart(let id, let part, let piece, let start, _):
            return verifier.read(
                Int(part.lowerBound - start)..<Int(part.upperBound - start), of: piece
            ) {
                read(image: id, start + UInt64($0.lowerBound), UInt64($0.count), $1)
            }
        case .testWrite(let count):
            return hasFreeSpace && Self.canWrite(count, in: path) ? .done : .failed
        case .digest: preconditionFailure("a digest needs no file")
        case .hash(let id, let offset, let count):
            guard syncFile(ImageName.internalName(of: id), in: path),
                let bytes = read(file(of: id), offset, count, .medium)
            else { return .failed }
            return .bytes([], hash: sha256(bytes))
        case .probe(let id, let length):
            let isPresent = status(of: file(of: id)).map { $0.st_size >= length } ?? false
            let hasLostName = (names[id] ?? nil).map { status(of: "\(path)/\($0)") == nil } ?? false
            return .probed(
                isPresent: isPresent, hasLostName: hasLostName, marks: marks.read() ?? [])
        case .assignName(let id, let name): return assignName(id, name) ? .done : .failed
        case .remove(let id, let position):
            remove(id, absentAt: position)
            return .done
        case .list:
            guard findFiles() else { return .failed }
            let unnamed = names.filter { $0.value == nil }
            return .names(names.keys.sorted(), unnamed: unnamed.keys.sorted())
        }
    }

    private func file(of id: String) -> String { "\(path)/\(ImageName.internalName(of: id))" }

    private func status(of path: String) -> stat? {
        var status = stat()
        return stat(path, &status) == 0 ? status : nil
    }

    /// Uses the readable name if the internal one fails.
    private func read(
        image id: String, _ offset: UInt64, _ count: UInt64, _ mode: ReadMode = .cached
    ) -> [UInt8]? {
        read(file(of: id), offset, count, mode)
            ?? (separateFiles[id] ?? names[id] ?? nil).flatMap {
                read("\(path)/\($0)", offset, count, mode)
            }
    }

    private func read(_ path: String, _ offset: UInt64, _ count: UInt64, _ mode: ReadMode = .cached)
        -> [UInt8]?
    {
        let file = Glibc.open(path, O_RDONLY | O_CLOEXEC)
        guard file >= 0 else { return nil }
        defer { Glibc.close(file) }
        return readAll(Int(count), from: file, at: Int(offset), mode)
    }

    // MARK: Writing

    private func write(
        _ bytes: [UInt8], to id: String, at offset: Int, under lease: UInt64, isRepair: Bool
    ) -> ImageFileResult {
        let size = status(of: file(of: id))?.st_size
        // A repair in place takes no space.
        guard (size ?? 0) - bytes.count >= offset || hasFreeSpace else { return .failed }
        var file = unsynced.first { $0.id == id }?.descriptor ?? -1
        if file < 0 {
            file = Glibc.open(self.file(of: id), O_RDWR | O_CREAT | O_CLOEXEC, 0o640)
            guard file >= 0 else { return .failed }
            unsynced.append((id, file))
        }
        if size == nil || names[id] == nil { hasNewNames = true }
        if names[id] == nil { names[id] = .some(nil) }
        func writeBytes() -> Bool {
            isRepair && readAll(bytes.count, from: file, at: offset, .medium) == bytes
                || bytes.withUnsafeBytes { writer.write($0, to: file, at: offset) }
        }
        guard let fence else { return writeBytes() ? .done : .failed }
        let shared = LeaseFence.File(id: id, path: self.file(of: id), descriptor: file)
        let result = fence.write(bytes.count, to: shared, at: offset, under: lease, writeBytes)
        // The slowest node often comes after the next request, with bytes that are safe by then.
        guard result == .fenced, fence.hasLease(of: id, after: lease) else { return result }
        return readAll(bytes.count, from: file, at: offset, .medium) == bytes ? .done : .fenced
    }

    private func remove(_ id: String, absentAt position: UInt64) {
        if let index = unsynced.firstIndex(where: { $0.id == id }) {
            Glibc.close(unsynced.remove(at: index).descriptor)
        }
        let others = [names.removeValue(forKey: id) ?? nil, separateFiles.removeValue(forKey: id)]
        guard fence?.hasLease(of: id, after: position) != true else { return }
        for case let name? in others { unlink("\(path)/\(name)") }
        if let fence {
            fence.remove(id, at: file(of: id), absentAt: position)
        } else {
            unlink(file(of: id))
        }
    }

    var usage: ImageDiskUsage? { ImageDiskUsage(of: descriptor) }

    /// Admission control does not cover the copies that a node fetches.
    private var hasFreeSpace: Bool {
        guard usage?.isFull == true else { return true }
        errno = ENOSPC
        return false
    }

    var isSyncDue: Bool { unsynced.count >= Self.maxUnsyncedFiles }

    /// Returns the images whose writes may not be durable, and why.
    func sync() -> (failed: [String], error: Int32?) {
        var failed = [String]()
        var error = Int32?.none
        let files = exchange(&unsynced, with: [])
        for (id, file) in files {
            if fdatasync(file) != 0 {
                error = errno
                failed.append(id)
            }
            Glibc.close(file)
        }
        // A readable name alone is not worth a sync: it is assigned again if it gets lost.
        guard hasNewNames, !files.isEmpty else { return (failed, error) }
        guard fsync(descriptor) == 0 else { return (files.map(\.id), errno) }
        hasNewNames = false
        return (failed, error)
    }

    // MARK: Names

    /// Hard-links a complete image under a human-readable name, with an extension that matches its
    /// content. On a file system without hard links the image gets no such name.
    private func assignName(_ id: String, _ name: String) -> Bool {
        let internalPath = file(of: id)
        guard let own = status(of: internalPath) else { return false }
        // Another node that shares the directory may have created the link.
        func isLinked(_ name: String) -> Bool {
            let other = status(of: "\(path)/\(name)")
            return other?.st_ino == own.st_ino && other?.st_dev == own.st_dev
        }
        if let existing = names[id] ?? nil, isLinked(existing) { return true }
        let start = read(internalPath, 0, UInt64(min(12, own.st_size))) ?? []
        let new = ImageName.file(of: id, name, startingWith: start)
        if link(internalPath, "\(path)/\(new)") != 0, !isLinked(new) {
            // Copying the directory, or deleting the internal name, has left a separate file.
            let part = "\(internalPath).part"
            var other = stat()
            guard lstat("\(path)/\(new)", &other) == 0, other.st_mode & S_IFMT == S_IFREG,
                other.st_size == own.st_size, link(internalPath, part) == 0,
                rename(part, "\(path)/\(new)") == 0
            else { return false }
        }
        names[id] = new
        separateFiles[id] = nil
        return true
    }

    /// True if the internal file is shorter than this one, as while it is being repaired from it.
    private func isSourceOfRepair(_ name: String, of id: String) -> Bool {
        guard let own = status(of: file(of: id)), own.st_nlink == 1 else { return false }
        return own.st_size < status(of: "\(path)/\(name)")?.st_size ?? 0
    }

    /// Finds the node's image files and their human-readable links. The directory itself may have
    /// been deleted or replaced.
    @discardableResult
    func findFiles() -> Bool {
        let reopened = Self.open(path)
        guard reopened >= 0 else { return false }
        Glibc.close(exchange(&descriptor, with: reopened))
        guard let entries = listDirectory(path) else { return false }
        var idsByInode: [UInt: String] = [:]
        var others: [(UInt, String)] = []
        names = [:]
        separateFiles = [:]
        for (file, name) in entries {
            if let id = ImageName.id(of: name) {
                idsByInode[file] = id
                names[id] = .some(nil)
            } else {
                others.append((file, name))
            }
        }
        // The name must match as well: on some file systems all files have the same inode number.
        for (file, name) in others {
            guard let end = name.firstIndex(of: "_") else { continue }
            let id = String(name[..<end])
            if idsByInode[file] == id {
                names[id] = name
            } else if names[id] == nil || isSourceOfRepair(name, of: id) {
                separateFiles[id] = name
            }
        }
        // A process that was killed may have left files whose names are not durable.
        hasNewNames = true
        return true
    }
}
