import Glibc

/// Stores image files in one directory. A dedicated thread reads, writes and hashes them.
///
/// ```
/// .3f2a.image         the file that the node reads and writes
/// 3f2a_cat.png        a human-readable hard link, added once the image is complete
/// ```
///
/// The naming lets the node recognize its files, so it never touches others in the same directory.
///
/// Steps are performed in order, and consecutive writes share one sync. The log has a separate
/// thread and separate files.
final class ImageStore: @unchecked Sendable {
    // `steps`, `results`, `failure` and `isStopping` are guarded by the monitor; the thread owns
    // the rest.

    private let path: String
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
    private let loop: Loop
    private var waker: Waker!
    /// The images that have files, each with the name of its human-readable link if it has one.
    private var names: [String: String?] = [:]
    /// The most recently used file.
    private var open: (id: String, descriptor: Int32)?
    /// Writes to that file that are not synced yet.
    private var unsynced: [UInt64] = []
    private let directory: Int32
    private let writer = DirectWriter()
    /// The images are on the same file system as the data directory.
    let sharesDataDisk: Bool
    /// Many small images would otherwise leave no inode for the next log segment.
    private static let reservedInodes = 256

    /// Opens the directory, creating it if necessary. The closures are called on the loop's thread.
    init(
        loop: Loop, path: String, dataPath: String, onFailure: @escaping (String) -> Void,
        onResult: @escaping (UInt64, ImageFileResult) -> Void
    ) throws(StartError) {
        // Errors are ignored: opening the directory reports them.
        try? FileExecutor.makeDirectories(path)
        directory = Glibc.open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard directory >= 0, access(path, R_OK | W_OK | X_OK) == 0 else {
            let reason = errnoMessage(errno)
            if directory >= 0 { Glibc.close(directory) }
            throw StartError(
                "the image directory \(path) cannot be used: \(reason) (SHARED_DIR)")
        }
        var (own, data) = (stat(), stat())
        sharesDataDisk =
            stat(path, &own) == 0 && stat(dataPath, &data) == 0 && own.st_dev == data.st_dev
        self.path = path
        self.loop = loop
        waker = loop.addWaker { [unowned self] in
            let (done, failure) = monitor.locked {
                if exchange(&resultBytes, with: 0) >= Self.maximumResultBytes { monitor.signal() }
                return (exchange(&results, with: []), self.failure.take())
            }
            if let failure { onFailure(errnoMessage(failure)) }
            for (number, result) in done { onResult(number, result) }
        }
        thread = startThread("images") { self.run() }
    }

    /// Queues a step for the thread.
    func perform(_ number: UInt64, _ step: ImageFileStep) {
        monitor.locked { steps.append((number, step)) }
        monitor.signal()
    }

    /// Lets the thread finish its queue, then joins it.
    func stop() {
        monitor.locked { isStopping = true }
        monitor.signal()
        pthread_join(thread, nil)
        loop.retireWaker()
    }

    // MARK: On the thread

    private func run() {
        findFiles()
        while let steps = next() {
            for (number, step) in steps {
                if case .write(let id, let offset, let bytes) = step {
                    if hasFreeSpace, let file = file(of: id, creates: true),
                        write(bytes, to: file, at: offset)
                    {
                        unsynced.append(number)
                    } else {
                        recordFailure()
                        // Results must be reported in the order of the steps.
                        sync()
                        report([number], .failed)
                    }
                } else {
                    sync()
                    report([number], perform(step))
                }
            }
            sync()
        }
        closeFile()
        close(directory)
    }

    /// Waits for steps and returns all that are queued; `nil` when the thread should exit.
    private func next() -> [(UInt64, ImageFileStep)]? {
        monitor.locked {
            while steps.isEmpty {
                if isStopping { return nil }
                monitor.wait()
            }
            return exchange(&steps, with: [])
        }
    }

    /// Images must leave space for the log, which may be on the same disk. Admission control does not
    /// cover the copies that a node fetches.
    private var hasFreeSpace: Bool {
        var disk = statvfs()
        guard fstatvfs(directory, &disk) == 0 else { return true }
        let margin = DiskUsage.imageMargin(capacity: Int(clamping: disk.f_blocks * disk.f_frsize))
        let lacksInodes = disk.f_favail < min(Self.reservedInodes, Int(clamping: disk.f_files / 4))
        guard disk.f_bavail * disk.f_frsize < margin || lacksInodes else { return true }
        errno = ENOSPC
        return false
    }

    private func report(_ numbers: [UInt64], _ result: ImageFileResult) {
        monitor.locked {
            results += numbers.map { ($0, result) }
            if case .bytes(let bytes, _) = result { resultBytes += bytes.count }
        }
        waker.wake()
        monitor.locked {
            while resultBytes >= Self.maximumResultBytes, !isStopping { monitor.wait() }
        }
    }

    private func sync() {
        guard !unsynced.isEmpty, let open else { return }
        let isSynced = fdatasync(open.descriptor) == 0
        if !isSynced { recordFailure() }
        report(unsynced, isSynced ? .done : .failed)
        unsynced = []
    }

    private func recordFailure() {
        let code = errno
        monitor.locked { failure = code }
    }

    private func perform(_ step: ImageFileStep) -> ImageFileResult {
        switch step {
        case .write: preconditionFailure("writes are synced together, in run()")
        case .read(let id, let offset, let count):
            guard let file = file(of: id, creates: false),
                let bytes = readAll(Int(count), from: file, at: Int(offset))
            else { return .failed }
            return .bytes(bytes, hash: sha256(bytes))
        case .assignName(let id, let name): return assignName(id, name) ? .done : .failed
        case .remove(let id):
            if open?.id == id { closeFile() }
            if let readableName = names.removeValue(forKey: id) {
                if let readableName { unlink("\(path)/\(readableName)") }
                unlink(file(of: id))
            }
            return .done
        case .list:
            let unnamed = names.filter { $0.value == nil }
            return .names(names.keys.sorted(), unnamed: unnamed.keys.sorted())
        }
    }

    private func closeFile() {
        sync()
        if let open { close(open.descriptor) }
        open = nil
    }

    private func file(of id: String) -> String { "\(path)/\(ImageName.internalName(of: id))" }

    private func file(of id: String, creates: Bool) -> Int32? {
        if let open, open.id == id { return open.descriptor }
        closeFile()
        let file = Glibc.open(
            file(of: id), O_RDWR | O_CLOEXEC | (creates ? O_CREAT : 0), 0o640)
        guard file >= 0 else { return nil }
        open = (id, file)
        guard names[id] == nil else { return file }
        guard fsync(directory) == 0 else {
            closeFile()
            return nil
        }
        names[id] = .some(nil)
        return file
    }

    private func write(_ bytes: [UInt8], to file: Int32, at offset: UInt64) -> Bool {
        bytes.withUnsafeBytes { writer.write($0, to: file, at: Int(offset)) }
    }

    /// Hard-links a complete image under a human-readable name, with an extension that matches its
    /// content. On a file system without hard links the image gets no such name.
    private func assignName(_ id: String, _ name: String) -> Bool {
        guard let file = file(of: id, creates: false) else { return false }
        // Fast path for the periodic scrub, which calls this for every image.
        if let existing = names[id] ?? nil, isSameFile(file, "\(path)/\(existing)") { return true }
        let size = lseek(file, 0, SEEK_END)
        guard size >= 0 else { return false }
        let start = readAll(min(12, Int(size)), from: file, at: 0) ?? []
        let new = ImageName.file(of: id, name, startingWith: start)
        let (internalPath, readableName) = (self.file(of: id), "\(path)/\(new)")
        if link(internalPath, readableName) != 0, !isSameFile(file, readableName) {
            // Copying a directory may have turned the two links into two files.
            let part = "\(internalPath).part"
            guard hasSameSize(file, readableName), link(internalPath, part) == 0,
                rename(part, readableName) == 0
            else {
                return false
            }
        }
        names[id] = new
        return fsync(directory) == 0
    }

    private func hasSameSize(_ file: Int32, _ path: String) -> Bool {
        var (fileStatus, other) = (stat(), stat())
        return fstat(file, &fileStatus) == 0 && lstat(path, &other) == 0
            && other.st_mode & S_IFMT == S_IFREG && fileStatus.st_size == other.st_size
    }

    /// True if both are the same file. Another node that shares the directory may have created the
    /// link.
    private func isSameFile(_ file: Int32, _ path: String) -> Bool {
        var (fileStatus, other) = (stat(), stat())
        return fstat(file, &fileStatus) == 0 && stat(path, &other) == 0
            && fileStatus.st_ino == other.st_ino
            && fileStatus.st_dev == other.st_dev
    }

    /// True if the directory contains a node's image files.
    static func hasImages(in path: String) -> Bool {
        (listDirectory(path) ?? []).contains { ImageName.id(of: $0.name) != nil }
    }

    /// Finds the node's image files and their human-readable links.
    private func findFiles() {
        var idsByInode: [UInt: String] = [:]
        var others: [(UInt, String)] = []
        for (file, name) in listDirectory(path) ?? [] {
            if let id = ImageName.id(of: name) {
                idsByInode[file] = id
                names[id] = .some(nil)
            } else {
                others.append((file, name))
            }
        }
        // The name must match as well: on some file systems all files have the same inode number.
        for (file, name) in others {
            if let id = idsByInode[file], name.hasPrefix("\(id)_") { names[id] = name }
        }
    }
}

/// The names of an image's files.
public enum ImageName {
    /// The internal name, under which nodes read and write the image.
    public static func internalName(of id: String) -> String { ".\(id).image" }

    /// The image ID in an internal name; nil for any other file.
    static func id(of name: String) -> String? {
        name.hasPrefix(".") && name.hasSuffix(".image") && name.utf8.count > 7
            ? String(name.dropFirst().dropLast(6)) : nil
    }

    /// The human-readable name, such as `3f2a_cat.png`. `start` is a prefix of the content.
    static func file(of id: String, _ name: String, startingWith start: [UInt8]) -> String {
        "\(id)_\(sanitized(name, startingWith: Array(start.prefix(12))))"
    }

    private static let signatures: [(start: [UInt8], fileExtension: String)] = [
        ([0x89, 0x50, 0x4E, 0x47], "png"), ([0xFF, 0xD8, 0xFF], "jpg"),
        (Array("GIF8".utf8), "gif"), (Array("BM".utf8), "bmp"),
    ]

    /// The file extension for an image that begins with these bytes; nil if the format is unknown.
    static func fileExtension(startingWith start: [UInt8]) -> String? {
        if start.starts(with: Array("RIFF".utf8)), start.suffix(4) == Array("WEBP".utf8)[...] {
            return "webp"
        }
        return signatures.first { start.starts(with: $0.start) }?.fileExtension
    }

    /// Replaces the characters that are special to a shell or a file system. Corrects the extension
    /// to match the content, if the format is known.
    package static func sanitized(_ name: String, startingWith start: [UInt8]) -> String {
        let replaced = name.utf8.suffix(100).map { byte -> UInt8 in
            switch byte {
            case 0x30...0x39, 0x41...0x5A, 0x61...0x7A, 0x2D, 0x2E: byte
            default: 0x5F
            }
        }
        var stem = String(decoding: replaced, as: UTF8.self)
        while stem.hasPrefix(".") || stem.hasPrefix("-") { stem.removeFirst() }
        let fileExtension = fileExtension(startingWith: start)
        let parts = stem.split(separator: ".", omittingEmptySubsequences: false)
        let currentExtension = parts.count > 1 ? parts.last.map { $0.lowercased() } : nil
        if let currentExtension,
            fileExtension == nil || currentExtension == fileExtension
                || currentExtension == "jpeg" && fileExtension == "jpg"
        {
            return stem
        }
        let base = parts.count > 1 ? parts.dropLast().joined(separator: ".") : stem
        return "\(base.isEmpty ? "image" : base).\(fileExtension ?? "bin")"
    }
}
