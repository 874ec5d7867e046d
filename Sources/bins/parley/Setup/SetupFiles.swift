import Glibc
import LiveCodecs
import ProgramKit

/// Why a cluster cannot be created, installed, started or stopped.
struct SetupError: Error, CustomStringConvertible {
    let description: String

    init(_ text: String) { description = text }

    /// The failure of a system call.
    init(at path: String, code: Int32 = errno) {
        description = "\(path): \(String(cString: strerror(code)))"
    }
}

/// File operations for keys, certificates and settings.
enum SetupFiles {
    static func exists(_ path: String) -> Bool { access(path, F_OK) == 0 }

    /// The absolute path without symbolic links.
    static func resolved(_ path: String) throws -> String {
        guard let result = realpath(path, nil) else { throw SetupError(at: path) }
        defer { free(result) }
        return try String(utf8: result)
    }

    static func parent(of path: String) -> String? {
        path.lastIndex(of: "/").map { String(path[..<$0]) }
    }

    /// Creates a directory and its parents, unless they exist.
    static func makeDirectory(_ path: String, mode: mode_t = 0o700) throws {
        guard !path.isEmpty, !exists(path) else { return }
        if let parent = parent(of: path) { try makeDirectory(parent, mode: mode) }
        guard mkdir(path, mode) == 0 || errno == EEXIST else { throw SetupError(at: path) }
    }

    static func bytes(of path: String) throws -> [UInt8] {
        guard let bytes = Files.contents(of: path) else { throw SetupError(at: path) }
        return bytes
    }

    /// The cluster key in a file, as hex digits. Generates it if the file does not exist.
    static func clusterKey(at path: String) throws -> String {
        if !exists(path) { try write(hexString(randomBytes(32)) + "\n", to: path) }
        let text = try words(in: path).joined()
        do { return hexString(try EncryptionKey(hex: text).bytes) } catch {
            throw SetupError("\(path) has \(error)")
        }
    }

    /// The words of a text file; none if it does not exist.
    static func words(in path: String) throws -> [String] {
        guard exists(path) else { return [] }
        return try Files.text(of: path).split(whereSeparator: \.isWhitespace).map(String.init)
    }

    /// Replaces a file atomically and durably, unless it already has this content.
    static func write(
        _ text: String, to path: String, mode: mode_t = 0o600, group: gid_t? = nil
    ) throws {
        guard Files.contents(of: path) != Array(text.utf8) else { return }
        let file = try PendingFile(path, mode: mode)
        if let group, fchown(file.descriptor, .max, group) != 0 { throw SetupError(at: path) }
        try BackupFiles.write(Array(text.utf8), to: file.descriptor, path)
        try file.finish()
        try BackupFiles.syncDirectory(of: path)
    }

    /// Copies a file, if it exists, to the first free name of `PATH.old1`, `PATH.old2` and so on.
    static func keepCopy(of path: String) throws {
        guard exists(path) else { return }
        var number = 1
        while exists("\(path).old\(number)") { number += 1 }
        try write(Files.text(of: path), to: "\(path).old\(number)")
    }

    /// Holds a lock on the file until the process exits.
    static func lock(_ path: String, against commands: String) throws {
        let file = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0o600)
        guard file >= 0 else { throw SetupError(at: path) }
        guard flock(file, LOCK_EX | LOCK_NB) == 0 else {
            throw errno == EWOULDBLOCK
                ? SetupError("another \(commands) is running") : SetupError(at: path)
        }
    }
}
