import Glibc
import ProgramKit

/// Where `parley images get-image` writes. A file is replaced only once the download is complete.
final class DownloadTarget {
    private let name: String
    private let descriptor: Int32
    /// Nil for standard output, a device or a pipe.
    private let pending: PendingFile?
    private let isTerminal: Bool

    /// These name an open descriptor, even if that leads to a regular file.
    private static let descriptorPaths = ["/dev/stdout", "/dev/stderr", "/dev/fd/", "/proc/"]

    /// `-` is standard output.
    init(_ path: String) throws(BackupError) {
        var existing = stat()
        let exists = stat(path, &existing) == 0
        let isStream =
            exists && existing.st_mode & S_IFMT != S_IFREG
            || Self.descriptorPaths.contains(where: path.hasPrefix)
        var pending: PendingFile?
        let descriptor: Int32
        if path == "-" {
            descriptor = dup(STDOUT_FILENO)
        } else if isStream {
            descriptor = open(path, O_WRONLY | O_TRUNC | O_CLOEXEC)
        } else {
            guard !exists || access(path, W_OK) == 0 else { throw BackupError(at: path) }
            let file = try PendingFile(Self.followingLinks(path), mode: 0o640)
            // Not every file system has modes.
            if exists { fchmod(file.descriptor, existing.st_mode & 0o777) }
            pending = file
            descriptor = dup(file.descriptor)
        }
        guard descriptor >= 0 else { throw BackupError(at: path) }
        name = path == "-" ? "standard output" : path
        isTerminal = isatty(descriptor) == 1
        self.descriptor = descriptor
        self.pending = pending
    }

    deinit { close(descriptor) }

    private static func followingLinks(_ path: String) -> String {
        guard let resolved = realpath(path, nil) else { return path }
        defer { free(resolved) }
        return String(cString: resolved)
    }

    func add(_ bytes: [UInt8]) throws(BackupError) {
        // Anybody may have uploaded the content, so it must not control a terminal.
        let shown =
            isTerminal
            ? Array(Output.forTerminal(String(decoding: bytes, as: UTF8.self)).utf8) : bytes
        try BackupFiles.write(shown, to: descriptor, name)
    }

    func finish() throws(BackupError) { try pending?.finish() }
}
